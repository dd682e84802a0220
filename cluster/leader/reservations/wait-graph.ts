/**
 * Finds cycles among the waits of one range, for the reservation table. The waits must not change while a graph is in
 * use. If there is no cycle, all searches together visit each transaction once.
 */
import type { TxnId } from '../../../base/ids.ts';

export class WaitGraph {
  readonly #blockersOf: (txnId: TxnId) => readonly TxnId[];
  readonly #reachesCycle = new Map<TxnId, boolean>();

  constructor(blockersOf: (txnId: TxnId) => readonly TxnId[]) {
    this.#blockersOf = blockersOf;
  }

  /** Returns one of `blockers` from which a chain of waits leads back to `txnId`. */
  blockerInCycle(txnId: TxnId, blockers: readonly TxnId[]): TxnId | undefined {
    return blockers.some(this.#leadsToCycle) ? this.#blockerBackTo(txnId, blockers) : undefined;
  }

  #blockerBackTo(txnId: TxnId, blockers: readonly TxnId[]): TxnId | undefined {
    const seen = new Set<TxnId>();
    const leadsBack = (from: TxnId): boolean => {
      if (from === txnId) return true;
      if (seen.has(from) || !this.#leadsToCycle(from)) return false;
      seen.add(from);
      return this.#blockersOf(from).some(leadsBack);
    };
    return blockers.find(leadsBack);
  }

  /** Returns these transactions, and all that they wait for, directly or indirectly. */
  reachedFrom(txnIds: readonly TxnId[]): ReadonlySet<TxnId> {
    const found = new Set(txnIds);
    for (const txnId of found) for (const next of this.#blockersOf(txnId)) found.add(next);
    return found;
  }

  readonly #leadsToCycle = (txnId: TxnId): boolean => {
    const known = this.#reachesCycle.get(txnId);
    if (known !== undefined) return known;
    // A search that comes back here before this one has finished has found a cycle.
    this.#reachesCycle.set(txnId, true);
    const isReached = this.#blockersOf(txnId).some(this.#leadsToCycle);
    this.#reachesCycle.set(txnId, isReached);
    return isReached;
  };
}
