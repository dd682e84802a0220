/** One transaction's use of hot rows (hot-rows.ts): the turns that it must take, and the cycle that it has lost. */
import { must } from '../../../base/assert.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { Key } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type HotRows, nameOfScan } from './hot-rows.ts';
import type { TrackedRead } from './read-tracker.ts';
import { appended } from '../../../base/short-list.ts';

/** A transaction that locks more rows does not show which of them formed its cycle. Nor does a larger read. */
const ROWS_MAX = threshold('turn-taker.ROWS_MAX', 16, 2);

export class TurnTaker {
  hasWaited = false;
  readonly #hot: HotRows;
  readonly #mayUse: (tableId: number) => boolean;
  #used: Set<Key> | undefined;
  #taken: Set<Key> | undefined;
  #lockedKeys: Key[] = [];
  #hasReported = false;

  /** `mayUse` tells whether the transaction may delay all other blocks that use a table's hot rows. */
  constructor(hot: HotRows, mayUse: (tableId: number) => boolean) {
    this.#hot = hot;
    this.#mayUse = mayUse;
  }

  /** Returns the turn keys to reserve before these rows, in order. */
  turnsFor(names: readonly Key[]): Key[] {
    const turns: Key[] = [];
    for (const name of names.slice(0, ROWS_MAX.value)) {
      if (!this.#hot.has(name) || !this.#allows(name)) continue;
      (this.#used ??= new Set()).add(name);
      const turn = this.#hot.turnOf(name);
      if (turn === undefined || this.#taken?.has(turn) === true || !this.#allows(turn)) continue;
      (this.#taken ??= new Set()).add(turn);
      turns.push(turn);
    }
    return turns.sort();
  }

  noteLock(key: Key): void {
    if (this.#lockedKeys.length <= ROWS_MAX.value)
      this.#lockedKeys = appended(this.#lockedKeys, key);
  }

  /** The rows of the cycle are those that it has locked, and those of `reads`, which have changed or waited. */
  noteLostCycle(reads: readonly TrackedRead[]): void {
    if (this.#hasReported) return;
    this.#hasReported = true;
    if (this.#lockedKeys.length > ROWS_MAX.value) return;
    const names = new Set(this.#lockedKeys);
    for (const { tableId, scan, keys } of reads) {
      const own = scan ? [nameOfScan(tableId, scan.span, scan.filter)] : keys;
      if (own.length <= ROWS_MAX.value) for (const name of own) names.add(name);
    }
    this.#hot.noteCycle([...names].filter((name) => this.#allows(name)));
  }

  end(): void {
    if (this.#used !== undefined && !this.#hasReported)
      this.#hot.noteUse(this.#used, this.hasWaited);
  }

  #allows(name: Key): boolean {
    return this.#mayUse(must(tableIdOf(name)));
  }
}
