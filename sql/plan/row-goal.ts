/**
 * Row goals. A goal tells a plan node how many rows its consumer is expected to read, for example below a LIMIT or in
 * EXISTS. The planner then prefers plans that return their first rows early, and operators start with small batches.
 * Unless a goal is exact, it affects only performance: the node must still return all its rows on demand.
 */
import { attempt } from '../../base/kv/read-filter.ts';
import type { LimitRel, Rel } from '../algebra/rel.ts';
import { canRepeat, isVolatile, mayBeObservedRel, mayWait } from '../algebra/walk.ts';
import type { Frame } from './frame.ts';
import { FILTER_FRACTION } from '../optimize/estimate.ts';
import { expectedRows } from '../optimize/expected-values.ts';
import { rowsOf } from '../optimize/cardinality.ts';
import { isRewriteOn } from '../optimize/rewrites.ts';
import { skippedRows } from '../optimize/order/place-limits.ts';
import { threshold } from '../../base/thresholds.ts';

export interface RowGoal {
  /** The estimate for planning. */
  readonly rows: number;
  /** Returns the goal of one execution, which may be Infinity. It never waits or throws. */
  readonly at: (frame: Frame) => number;
  /** True if the consumer never reads more rows than `at` returns. */
  readonly isExact: boolean;
  /** True if the consumer never reads fewer rows either, provided that they exist. */
  readonly isReadInFull?: boolean;
  /** Returns how many of those rows an OFFSET discards. */
  readonly offsetAt?: (frame: Frame) => number;
  /** The estimate of `offsetAt`. Set only if nothing can observe whether the discarded rows are computed. */
  readonly skipped?: number | undefined;
}

export const FIRST_ROW: RowGoal = { rows: 1, at: () => 1, isExact: false };

/** Above this many rows, reading takes longer than planning. */
export const MANY_ROWS = threshold('row-goal.MANY_ROWS', 1000, 1);
const MOST_ROWS = 0.6;
const SPARE_FACTOR = 1.1;

/** Returns true if LIMIT and OFFSET can be evaluated at any time, always with the same result. */
function hasStableCounts({ limit, offset }: LimitRel): boolean {
  return ![limit, offset].some((each) => each && (isVolatile(each) || mayWait(each)));
}

/** A cursor is planned for this fraction of its rows, as with PostgreSQL's default `cursor_tuple_fraction`. */
const CURSOR_FRACTION = 0.1;
const CURSOR_FIRST_ROWS = threshold('row-goal.CURSOR_FIRST_ROWS', 50, 1);

/** Returns the goal of a whole query whose caller may fetch only the first rows. */
export function goalOfCaller(
  rel: Rel,
  fetched: number | 'cursor' | undefined,
): RowGoal | undefined {
  if (fetched === undefined || !isRewriteOn('row goal of caller')) return undefined;
  if (fetched !== 'cursor') return { rows: fetched, at: () => fetched, isExact: false };
  const rows = Math.ceil(rowsOf(rel) * CURSOR_FRACTION);
  return { rows, at: () => CURSOR_FIRST_ROWS.value, isExact: false };
}

/** Returns the goal for the input of a LIMIT. `countOf` evaluates the sum of LIMIT and OFFSET. */
export function goalOfLimit(
  rel: LimitRel,
  above: RowGoal | undefined,
  countOf: (frame: Frame) => number,
  offsetOf: (frame: Frame) => number,
): RowGoal | undefined {
  const rows = expectedRows(rel);
  if (rows === undefined) return above && goalOfInput(above, above.rows + skippedRows(rel));
  if (!hasStableCounts(rel)) return { rows, at: () => rows, isExact: false };
  // The Limit node reports an invalid count.
  const at = (frame: Frame): number => attempt(() => countOf(frame)) ?? Infinity;
  const offsetAt = (frame: Frame): number => attempt(() => offsetOf(frame)) ?? 0;
  const isExact = rel.ties === undefined;
  const maySkip = isExact && rel.offset !== undefined && canRepeat(rel) && !mayBeObservedRel(rel);
  const skipped = maySkip && isRewriteOn('offset in scan') ? skippedRows(rel) : undefined;
  return { rows, at, isExact, isReadInFull: above === undefined, offsetAt, skipped };
}

/** Returns the goal for the input of a node that is expected to pass on `fraction` of its rows. */
export function goalBelow(goal: RowGoal | undefined, fraction: number): RowGoal | undefined {
  if (goal === undefined) return undefined;
  // The estimate may be far too low, and a further batch costs less than many unused rows.
  const at = fraction >= 1 ? goal.at : (frame: Frame): number => 2 * goal.at(frame) + 2;
  return { rows: goal.rows / fraction, at, isExact: false };
}

/** Returns the goal for the input of a node that is expected to read `rows` rows in order to reach `goal`. */
export function goalOfInput(goal: RowGoal | undefined, rows: number): RowGoal | undefined {
  if (goal === undefined || rows === Infinity) return undefined;
  // As in `goalBelow`, the first batch does not rely on a high estimate.
  const factor = Math.min(2, rows / goal.rows);
  return { rows, at: (frame) => Math.ceil(goal.at(frame) * factor) + 1, isExact: false };
}

/** Like `goalBelow`, for a scan's filter. If it passes most rows, the scan reads only a few more than are wanted. */
export function goalOfFiltered(goal: RowGoal | undefined, fraction: number): RowGoal | undefined {
  const below = goalBelow(goal, FILTER_FRACTION);
  if (goal === undefined || below === undefined || fraction < MOST_ROWS) return below;
  const at = (frame: Frame): number => Math.ceil((goal.at(frame) * SPARE_FACTOR) / fraction) + 2;
  return { rows: below.rows, at, isExact: false };
}
