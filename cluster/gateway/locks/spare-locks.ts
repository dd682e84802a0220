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
import type { AheadLock } from './lock-ahead.ts';

type Parts = Pick<Footprint, 'grants' | 'writes' | 'rows'>;

export class SpareLocks implements KvSpareLocks {
  releaseCount = 0;
  readonly #footprint: Parts;
  /** Each key has the `lockCount` from which its requests may be undone. */
  #spare: Map<Key, number> | undefined;
  /** Likewise, the keys that were locked before their turn (lock-ahead.ts), with the number of their statement. */
  #ahead: Map<Key, { readonly since: number; readonly statement: number }> | undefined;
  /** The statement of the last entry of `#ahead`, or Infinity if the entries are not in statement order. */
  #lastAhead = 0;
  #statement = 0;

  constructor(footprint: Parts) {
    this.#footprint = footprint;
  }

  get lockCount(): number {
    return this.#footprint.grants.count;
  }

  add(keys: readonly Key[], since: number): void {
    const spare = (this.#spare ??= new Map<Key, number>());
    for (const key of keys) {
      const first = this.#ahead?.get(key)?.since ?? since;
      this.#ahead?.delete(key);
      // Further rows have span locks, which cannot be released one by one.
      if (spare.size >= bulkSizes.rowLocks.value) continue;
      spare.set(key, Math.min(since, spare.get(key) ?? first));
    }
  }

  /** Call this before the request. */
  noteAhead(locks: readonly Pick<AheadLock, 'key' | 'distance'>[]): void {
    const { grants } = this.#footprint;
    for (const { key, distance } of locks) {
      if (grants.locks.has(key)) continue;
      const statement = this.#statement + distance;
      if (this.#ahead === undefined) this.#lastAhead = statement;
      this.#lastAhead = statement >= this.#lastAhead ? statement : Infinity;
      (this.#ahead ??= new Map()).set(key, { since: grants.count, statement });
    }
  }

  isAhead(key: Key): boolean {
    return this.#ahead?.has(key) === true;
  }

  get hasAhead(): boolean {
    return this.#ahead !== undefined && this.#ahead.size > 0;
  }

  /** Releases the unused locks of the next statements, up to this distance. Returns whether there was one. */
  releaseAhead(distanceMax = Infinity): boolean {
    if (this.#ahead === undefined) return false;
    const due = new Map<Key, number>();
    for (const [key, { since, statement }] of this.#ahead) {
      if (statement > this.#statement + distanceMax) {
        if (this.#lastAhead < Infinity) break;
        continue;
      }
      due.set(key, since);
      this.#ahead.delete(key);
    }
    if (this.#ahead.size === 0) this.#ahead = undefined;
    return this.#undo(due);
  }

  keep(keys: readonly Key[]): void {
    if ((this.#spare ?? this.#ahead) === undefined) return;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      this.#spare?.delete(key);
      this.#ahead?.delete(key);
    }
  }

  keepMissing(rows: readonly LockedRow[]): void {
    for (let i = 0; i < rows.length; i++) {
      const { key, value } = rows[i] as LockedRow;
      if (value === undefined) this.keep([key]);
    }
  }

  /** Ends a statement. Returns whether there was a lock to release. */
  release(): boolean {
    const hadUnused = this.#ahead !== undefined && this.releaseAhead(0);
    this.#statement++;
    const spare = this.#spare;
    this.#spare = undefined;
    return (spare !== undefined && this.#undo(spare)) || hadUnused;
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
