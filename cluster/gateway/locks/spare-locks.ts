/**
 * Releases the locks of rows that a statement has locked and then rejected. A lookup by key locks its rows in the
 * request that reads them, so it tests its other conditions only afterwards.
 *
 * Such a lock is *spare* until the statement accepts or writes the row, or locks it again for another reason. The locks
 * that are still spare when the statement ends return to their earlier strength. Their rows stay in the read set, so
 * serializability does not depend on any of this. A key without a row stays locked, since an INSERT often follows.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { KvSpareLocks, LockedRow } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import type { Footprint } from '../footprint.ts';

type Parts = Pick<Footprint, 'grants' | 'writes' | 'rows'>;

export class SpareLocks implements KvSpareLocks {
  releaseCount = 0;
  readonly #footprint: Parts;
  /** Each key has the `lockCount` from which its requests may be undone. */
  #spare: Map<Key, number> | undefined;
  /** Likewise, the keys that were locked for statements that have not run yet (lock-ahead.ts). */
  #ahead: Map<Key, number> | undefined;
  /** Likewise, the keys that were locked for rows that the current statement has not reached yet. */
  #laterRows: Map<Key, number> | undefined;

  constructor(footprint: Parts) {
    this.#footprint = footprint;
  }

  get lockCount(): number {
    return this.#footprint.grants.count;
  }

  add(keys: readonly Key[], since: number): void {
    const spare = (this.#spare ??= new Map<Key, number>());
    for (const key of keys) {
      this.#laterRows?.delete(key);
      // Further rows have span locks, which cannot be released one by one.
      if (spare.size >= bulkSizes.rowLocks.value) continue;
      spare.set(key, Math.min(since, spare.get(key) ?? this.#ahead?.get(key) ?? since));
    }
  }

  /** Call this before the request. The keys replace those of the previous one, whose statements have run. */
  noteAhead(keys: readonly Key[]): void {
    this.#ahead = new Map(keys.map((key) => [key, this.lockCount]));
  }

  /** Call this before the request. */
  noteLaterRows(keys: readonly Key[]): void {
    const { locks } = this.#footprint.grants;
    for (const key of keys)
      if (!locks.has(key)) (this.#laterRows ??= new Map<Key, number>()).set(key, this.lockCount);
  }

  /** Returns whether there was a lock to release. */
  releaseLaterRows(): boolean {
    const later = this.#laterRows;
    this.#laterRows = undefined;
    return later !== undefined && this.#undo(later);
  }

  keep(keys: readonly Key[]): void {
    if ((this.#spare ?? this.#ahead ?? this.#laterRows) === undefined) return;
    for (const key of keys) {
      this.#spare?.delete(key);
      this.#ahead?.delete(key);
      this.#laterRows?.delete(key);
    }
  }

  keepMissing(rows: readonly LockedRow[]): void {
    for (const { key, value } of rows) if (value === undefined) this.keep([key]);
  }

  /** Returns whether there was a lock to release. */
  release(): boolean {
    const hadLaterRows = this.releaseLaterRows();
    const spare = this.#spare;
    this.#spare = undefined;
    return (spare !== undefined && this.#undo(spare)) || hadLaterRows;
  }

  #undo(spare: Map<Key, number>): boolean {
    const { grants, writes, rows } = this.#footprint;
    for (const key of spare.keys()) if (writes.get(key) !== undefined) spare.delete(key);
    if (spare.size === 0 || !grants.releaseKeys(spare)) return false;
    this.releaseCount++;
    rows.forget(spare.keys());
    return true;
  }
}
