/**
 * Finds the sessions that hold a turn, reservations or seals while they wait for an idle session (TXN-45).
 *
 * The waits-for graph gives the transactions that such a session waits for, directly or indirectly. One message to each
 * of their gateways asks how long they have been waiting for their clients. A gateway that does not answer counts as
 * having busy sessions.
 */
import type { TxnId } from '../../../base/ids.ts';
import { txnNode } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { HolderState, WaitReport } from '../../protocol/bodies/locks.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { Transport } from '../../transport/transport.ts';
import type { LockCensus } from './lock-census.ts';
import type { LockWaiters } from './lock-waiters.ts';
import { blockerIdleTimes, blockersFrom, graphOf } from './wait-graph.ts';

export class IdleBlockers {
  readonly #transport: Transport;
  readonly #waiters: LockWaiters;

  constructor(transport: Transport, census: LockCensus, waiters: LockWaiters) {
    this.#transport = transport;
    this.#waiters = waiters;
    const stateOf = (txnId: TxnId): HolderState => ({
      txnId,
      clientMs: census.groupOf(txnId)?.idleness?.clientMs ?? 0,
      isWaiting: waiters.of(txnId).length > 0,
    });
    transport.register(MESSAGES.deadlockIdle, (txnIds) => txnIds.map(stateOf));
  }

  /** Updates the idle times of this gateway's waiters. Resolves to whether one of them has given something up. */
  async check(reports: readonly WaitReport[]): Promise<boolean> {
    const waiters = this.#waiters.withIdleLimits();
    if (waiters.length === 0 || isBroken('TXN-45')) return false;
    const graph = graphOf(reports);
    const ids = waiters.map(({ txnId }) => txnId);
    const times = blockerIdleTimes(graph, await this.#statesOf(blockersFrom(graph, ids)));
    const remaining = waiters.filter((waiter) => this.#waiters.of(waiter.txnId).includes(waiter));
    let hasGivenUp = false;
    for (const [idleness, own] of Map.groupBy(remaining, ({ group }) => group?.idleness)) {
      if (idleness === undefined) continue;
      idleness.blockerMs = Math.max(...own.map(({ txnId }) => times.get(txnId) ?? 0));
      for (const listener of idleness.listeners) if (listener.checkIdle()) hasGivenUp = true;
    }
    return hasGivenUp;
  }

  async #statesOf(txnIds: Iterable<TxnId>): Promise<HolderState[]> {
    const replies = await Promise.all(
      Array.from(Map.groupBy(txnIds, txnNode), ([node, some]) =>
        this.#transport.ask(node, MESSAGES.deadlockIdle, some),
      ),
    );
    return replies.flatMap((states = []) => states);
  }
}
