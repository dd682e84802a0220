/**
 * A leader's row leases (TXN-50). A transaction's first lock request travels beside its gather, so the snapshot may turn
 * out to be above the leader's clock. A row lease promises that the reply is valid at that snapshot too: no other
 * transaction writes those rows, or changes their tables, below a timestamp in the near future.
 *
 * The locks normally keep such writers out. One that gets past them does not wait, and takes a timestamp above the
 * lease, as with a read lease (read-lease-table.ts).
 */
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import type { TxnId } from '../../../base/ids.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanContains } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO, addMs, maxTimestamp, minTimestamp } from '../../../base/timestamp.ts';
import type { LockRequest, Write } from '../../protocol/requests.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';

/** How far a lease reaches beyond the wall clock. It should cover the duration of a gather, and the clock skew. */
const ROW_LEASE_MS = 250;

interface RowLease {
  readonly txnId: TxnId;
  readonly keys: readonly Key[];
  readonly fences: readonly TableFence[];
  readonly until: Timestamp;
}

interface Writer {
  readonly txnId: TxnId;
  readonly fenceWrites: readonly { readonly tableId: number }[];
}

/**
 * Leases the locked rows of a first request, and returns the end of the lease. Rows that other transactions may write
 * meanwhile get none, because each write would move the clock ahead.
 */
export function leaseRows(
  replica: Replica,
  leader: LeaderState,
  { txnId, keys, fences, strength }: LockRequest,
): Timestamp | undefined {
  const { hlc, settings } = replica.host;
  if (!settings.shortcuts['row-leases'] || strength === 'key share') return undefined;
  // The wall clock, and not the HLC, so that writes cannot push the HLC ever further ahead.
  const wanted = addMs(hlc.wall(), ROW_LEASE_MS);
  replica.keepCeilingAhead(leader, wanted);
  const until = minTimestamp(wanted, replica.state.ceiling);
  const lease = { txnId, keys, fences, until };
  return (leader.rowLeases ??= new RowLeases()).add(lease) ? until : undefined;
}

export class RowLeases {
  readonly byTxn = new ChurnMap<TxnId, RowLease>();
  readonly #byKey = new ChurnMap<Key, Set<RowLease>>();

  /** Returns false if the transaction already has a lease. Its gateway may be relying on that one. */
  add(lease: RowLease): boolean {
    if (this.byTxn.has(lease.txnId)) return false;
    this.byTxn.set(lease.txnId, lease);
    for (const key of lease.keys)
      this.#byKey.set(key, (this.#byKey.get(key) ?? new Set()).add(lease));
    return true;
  }

  remove(txnId: TxnId): RowLease | undefined {
    const lease = this.byTxn.get(txnId);
    if (lease === undefined) return undefined;
    this.byTxn.delete(txnId);
    for (const key of lease.keys) {
      const leases = this.#byKey.get(key);
      leases?.delete(lease);
      if (leases?.size === 0) this.#byKey.delete(key);
    }
    return lease;
  }

  /** Returns the timestamp that a commit must exceed because of the leases of other transactions. */
  floorFor(
    { txnId, fenceWrites }: Writer,
    writes: readonly Write[],
    stagedSpans: readonly Span[],
  ): Timestamp {
    let floor = TS_ZERO;
    const pass = (lease: RowLease): void => {
      if (lease.txnId === txnId || isBroken('TXN-50')) return;
      reached('row lease: a write had to pass it');
      floor = maxTimestamp(floor, lease.until);
    };
    for (const { key } of writes) this.#byKey.get(key)?.forEach(pass);
    if (fenceWrites.length + stagedSpans.length === 0) return floor;
    const changed = new Set(fenceWrites.map(({ tableId }) => tableId));
    const isStaged = (key: Key): boolean => stagedSpans.some((span) => spanContains(span, key));
    for (const lease of this.byTxn.values())
      if (lease.fences.some(({ tableId }) => changed.has(tableId)) || lease.keys.some(isStaged))
        pass(lease);
    return floor;
  }

  /** The end of the last lease. */
  get until(): Timestamp {
    let last = TS_ZERO;
    for (const { until } of this.byTxn.values()) last = maxTimestamp(last, until);
    return last;
  }
}
