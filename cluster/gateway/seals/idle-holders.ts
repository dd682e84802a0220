/**
 * Limits the waits for sealed blocks that are idle (TXN-63). Such a block must keep its seals, because its client may
 * overlook a failed COMMIT. So the waiting statement fails, and in the end the idle session is closed.
 */
import { type TxnId, txnNode } from '../../../base/ids.ts';
import { IdleBlocker } from '../../../base/kv/kv-errors.ts';
import type { SealHolderState, SealWait } from '../../protocol/bodies/locks.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { Transport } from '../../transport/transport.ts';
import type { LockCensus } from '../locks/lock-census.ts';
import type { LockWaiters, Waiter } from '../locks/lock-waiters.ts';

export class IdleHolders {
  readonly #transport: Transport;
  readonly #census: LockCensus;
  readonly #waiters: LockWaiters;

  constructor(transport: Transport, census: LockCensus, waiters: LockWaiters) {
    this.#transport = transport;
    this.#census = census;
    this.#waiters = waiters;
    transport.register(MESSAGES.sealWaits, (waits) => waits.flatMap((wait) => this.#onWait(wait)));
  }

  /** A holder that waits for an idle session is idle too, but is not ended. One that ends here is not reported. */
  #onWait({ holder, waiter }: SealWait): SealHolderState[] {
    const group = this.#census.groupOf(holder);
    const idleMs = group?.idleness?.ms ?? 0;
    if (group === undefined || idleMs === 0 || group.endIdleBlocker?.(waiter) === true) return [];
    return [{ txnId: holder, processId: group.processId ?? 0, idleMs }];
  }

  /** Asks the gateways of the holders that this gateway's transactions wait for, and fails the overdue waits. */
  async check(): Promise<void> {
    const waiters = this.#waiters.forSeals();
    if (waiters.length === 0) return;
    const waits = new Map<TxnId, SealWait>();
    for (const { holders = [], group } of waiters)
      for (const holder of holders) waits.set(holder, { holder, waiter: group?.processId ?? 0 });
    const replies = await Promise.all(
      Array.from(
        Map.groupBy(waits.values(), ({ holder }) => txnNode(holder)),
        ([node, some]) => this.#transport.ask(node, MESSAGES.sealWaits, some),
      ),
    );
    const states = new Map(replies.flatMap((some = []) => some.map((each) => [each.txnId, each])));
    for (const waiter of this.#waiters.forSeals()) this.#failIfOverdue(waiter, states);
  }

  #failIfOverdue(waiter: Waiter, states: ReadonlyMap<TxnId, SealHolderState>): void {
    const timeoutMs = waiter.group?.idleBlockerTimeoutMs?.() ?? 0;
    if (timeoutMs === 0 || this.#census.sealsOf(waiter.txnId)?.isCommitting === true) return;
    for (const holder of waiter.holders ?? []) {
      const state = states.get(holder);
      if (state === undefined || state.idleMs < timeoutMs) continue;
      waiter.end?.(new IdleBlocker(state.processId, state.idleMs));
      return;
    }
  }
}
