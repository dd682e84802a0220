/**
 * Cleans up row locks whose transaction has ended (TXN-6). A gateway notifies the leaders when a transaction ends, but
 * that message can be lost, and a delayed lock request can arrive after it. So a leader periodically sends each gateway
 * the ids of its transactions that have held locks for a while. The gateway sends a release for each transaction that
 * it no longer knows.
 *
 * A leader also does this after it inherits locks or reservations by a leadership transfer, split or merge. That tells
 * the gateway where to send the release when the transaction ends.
 */
import { Cancellation } from '../../../base/cancellation.ts';
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import type { NodeId, RangeId, TxnId } from '../../../base/ids.ts';
import type { LockGroup } from '../../../base/lock-group.ts';
import type { RangeSender } from '../routing/range-sender.ts';
import type { CensusBody } from '../../protocol/bodies/locks.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { Transport } from '../../transport/transport.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The maximum number of transactions in one census message. The rest are checked once these have ended. */
const TXNS_MAX = threshold('lock-census.TXNS_MAX', 1000, 1);

interface CensusPorts {
  readonly self: NodeId;
  readonly router: RangeRouter;
  readonly transport: Transport;
  readonly sender: RangeSender;
}

/** What the deadlock detector needs of a transaction's seals (TXN-63). */
export interface HeldSeals {
  readonly isCommitting: boolean;
  /** Releases the seals, because they are part of a cycle of waits. */
  leaveCycle(): void;
}

/** What the census needs of `Grants`. */
interface Holder {
  readonly group: LockGroup | undefined;
  readonly seals?: HeldSeals | undefined;
  noteHeldAt(rangeId: number): void;
}

export class LockCensus {
  readonly #ports: CensusPorts;
  /**
   * This gateway's transactions that may hold locks. The value is the transaction's `Grants`, or the `Cancellation` of
   * a statement that runs entirely at the leader.
   */
  readonly #txns = new ChurnMap<TxnId, Holder | Cancellation>();

  constructor(ports: CensusPorts) {
    this.#ports = ports;
    ports.transport.register(MESSAGES.lockCensus, (body, { from }) => this.#onCensus(from, body));
    ports.transport.register(
      MESSAGES.lockSession,
      (txnId) => this.#txns.get(txnId)?.group?.processId ?? null,
    );
  }

  /** Registers a transaction. Must be called before its first lock request is sent. */
  enter(txnId: TxnId, owner: Holder | Cancellation): void {
    this.#txns.set(txnId, owner);
  }

  /** Returns the lock group of the session that owns the transaction. */
  groupOf(txnId: TxnId): LockGroup | undefined {
    const owner = this.#txns.get(txnId);
    return owner instanceof Cancellation ? undefined : owner?.group;
  }

  sealsOf(txnId: TxnId): HeldSeals | undefined {
    const owner = this.#txns.get(txnId);
    return owner instanceof Cancellation ? undefined : owner?.seals;
  }

  txnIds(): Iterable<TxnId> {
    return this.#txns.keys();
  }

  /** Implements `KvClient.txnIds`: returns the registered transaction ids, grouped by lock group or cancellation. */
  idsByOwner(): ReadonlyMap<unknown, readonly string[]> {
    const ids = Map.groupBy(this.#txns.keys(), (txnId) => {
      const entered = this.#txns.get(txnId);
      return entered instanceof Cancellation ? entered : entered?.group;
    });
    ids.delete(undefined);
    return ids;
  }

  leave(txnId: TxnId): void {
    this.#txns.delete(txnId);
  }

  /** Called on a leader: asks the gateway to release the locks of those transactions that have ended. */
  sendCensus(gateway: NodeId, range: RangeId, txnIds: readonly TxnId[]): void {
    const body: CensusBody = { rangeId: range, lockIds: txnIds.slice(0, TXNS_MAX.value) };
    if (gateway === this.#ports.self) this.#onCensus(gateway, body);
    else this.#ports.transport.cast(gateway, MESSAGES.lockCensus, body);
  }

  /** Handles a census on the gateway. The sender leads the range and has locks of the listed transactions. */
  #onCensus(leader: NodeId, { rangeId, lockIds }: CensusBody): void {
    this.#ports.router.noteLeader(rangeId, leader);
    for (const txnId of lockIds) {
      const owner = this.#txns.get(txnId);
      if (owner === undefined)
        this.#ports.sender.cast(leader, { kind: 'release', rangeId, generation: 0, txnId });
      else if (!(owner instanceof Cancellation)) owner.noteHeldAt(rangeId);
    }
  }
}
