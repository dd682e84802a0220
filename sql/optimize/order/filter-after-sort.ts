/**
 * Tests correlated subqueries after the sort of `ORDER BY ... LIMIT`, so that they stop running at the limit. If few
 * rows pass, every row is still tested only once, and the loss is a full sort instead of a top-k sort.
 */
import type { LimitRel, Rel, SortRel } from '../../algebra/rel.ts';
import {
  canRepeat,
  freeColumns,
  isLeakproof,
  mapInputs,
  mayBeObservedRel,
  usesAny,
} from '../../algebra/walk.ts';
import { chooseAccess } from '../access-path.ts';
import { rowsOf } from '../cardinality.ts';
import { isLarge } from '../estimate.ts';
import { expectedRows } from '../expected-values.ts';
import { scanOf } from '../join-look-ups.ts';
import { filtered, hasCorrelatedSubquery } from '../push-filters.ts';
import { isRewriteOn } from '../rewrites.ts';
import { isPassedThrough } from '../substitution.ts';
import { essentialKeys } from './sort-orders.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The sort must be expected to have this many rows for each one that the limit reads. */
const ROWS_PER_RESULT_MIN = threshold('filter-after-sort.ROWS_PER_RESULT_MIN', 10, 1);
/** A larger sort would probably spill. */
const SORTED_ROWS_MAX = threshold('filter-after-sort.SORTED_ROWS_MAX', 50_000, 16);

export function filterAfterSort(rel: LimitRel): LimitRel {
  const visit = (part: Rel): Rel => {
    if (part.kind === 'project') return mapInputs(part, visit);
    return (part.kind === 'sort' ? filteredLast(part, rel) : undefined) ?? part;
  };
  return isRewriteOn('filter after sort') ? { ...rel, input: visit(rel.input) } : rel;
}

function filteredLast(sort: SortRel, limit: LimitRel): Rel | undefined {
  const { input, keys } = sort;
  if (input.kind === 'project') {
    const computed = input.items.filter((item) => !isPassedThrough(item));
    const ids = new Set(computed.map(({ column }) => column.id));
    if (input.isBarrier === true || input.guarded !== undefined) return undefined;
    if (keys.some(({ expr }) => usesAny(expr, ids))) return undefined;
    const below = filteredLast({ ...sort, input: input.input }, limit);
    return below && { ...input, input: below };
  }
  const found = input.kind === 'filter' && input.input.kind === 'scan' ? scanOf(input) : undefined;
  const late = found?.conjuncts.filter(hasCorrelatedSubquery) ?? [];
  if (found === undefined || late.length === 0 || !isLarge(found.scan)) return undefined;
  // The keys are then computed for rows that the filter discards, so they must not be able to fail.
  if (!keys.every(({ expr }) => isLeakproof(expr))) return undefined;
  if (freeColumns(limit).size > 0 || !canRepeat(limit) || mayBeObservedRel(limit)) return undefined;
  const early = found.conjuncts.filter((each) => !late.includes(each));
  const candidates = filtered(found.scan, early);
  const [rows, wanted] = [rowsOf(candidates), expectedRows(limit) ?? Infinity];
  if (rows < wanted * ROWS_PER_RESULT_MIN.value || rows > SORTED_ROWS_MAX.value) return undefined;
  // An index that has the order stops early without any sort.
  const order = { keys: essentialKeys(input, keys).slice(0, 1), limit: wanted };
  if (chooseAccess(found.scan, early, order).isOrdered) return undefined;
  return filtered({ ...sort, input: candidates }, late);
}
