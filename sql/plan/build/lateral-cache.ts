/**
 * Keeps the rows of a lateral subquery by its outer values, so that a repeated key does not run it again. The first run
 * has already added its reads to the transaction. The cache takes no further rows once it has filled `work_mem`.
 */
import type { Rel } from '../../algebra/rel.ts';
import { relsIn } from '../../algebra/walk.ts';
import { MemoryBudget, datumBytes, rowBytes } from '../../exec/memory-budget.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { Row } from '../../types/datum.ts';
import type { IdentityKey } from '../../types/identity.ts';
import type { Frame } from '../frame.ts';
import { canBatch } from '../lookups/batch.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The cache is dropped when it has more misses than this, plus `MISSES_PER_HIT` for each hit. */
const FREE_MISSES = threshold('lateral-cache.FREE_MISSES', 1000, 1);
const MISSES_PER_HIT = threshold('lateral-cache.MISSES_PER_HIT', 20, 1);

/** Returns true if the subquery reads a table, and its outer values alone determine its rows. */
export function canReuseRows(rel: Rel): boolean {
  const readsTable = relsIn(rel).some(({ kind }) => kind === 'scan');
  return readsTable && canBatch(rel) && isRewriteOn('reuse lateral rows');
}

export class LateralCache {
  readonly #rows = new Map<IdentityKey, readonly Row[]>();
  readonly #budget: MemoryBudget;
  #missesLeft = FREE_MISSES.value;

  private constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  /** Returns the execution's cache for a plan, or undefined if it has none. */
  static of(plan: object, { memo, execution }: Frame): LateralCache | undefined {
    if (execution.speculation !== undefined) return undefined;
    let cache = memo.get(plan) as LateralCache | undefined;
    if (cache === undefined) {
      const budget = new MemoryBudget('lateral join', execution);
      // The budget is released together with the frame's cached results.
      memo.set(budget, budget).set(plan, (cache = new LateralCache(budget)));
    }
    return cache.#missesLeft > 0 ? cache : undefined;
  }

  get(key: IdentityKey): readonly Row[] | undefined {
    if (this.#missesLeft === 0) return undefined;
    const rows = this.#rows.get(key);
    this.#missesLeft += rows === undefined ? -1 : MISSES_PER_HIT.value;
    if (this.#missesLeft === 0) {
      this.#rows.clear();
      this.#budget.reset();
    }
    return rows;
  }

  set(key: IdentityKey, rows: readonly Row[]): void {
    if (this.#missesLeft === 0) return;
    let bytes = datumBytes(key);
    for (const row of rows) bytes += rowBytes(row);
    if (this.#budget.tryAdd(bytes, rows.length + 1)) this.#rows.set(key, rows);
  }
}
