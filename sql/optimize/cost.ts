/**
 * The cost model, and the question that the plan search answers (plan-search.ts). The unit of cost is one row of a
 * sequential scan.
 */
import type { Rel, SortKeyRel } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { columnsIn } from '../algebra/walk.ts';

/** Inserting a row into a hash table. */
export const BUILD_COST = 1;
/** Searching a hash table. */
export const PROBE_COST = 0.5;
/** Passing a row on. */
export const OUTPUT_COST = 0.3;
/** Comparing two rows. */
export const PAIR_COST = 0.3;
/** Finding one key, or the start of one span, in an index. */
export const SEEK_COST = 20;
/** One round trip to the ranges of an index. The lookups of a batch share it. */
export const REQUEST_COST = 40;

/** The cost until the first row and until the last row, including all inputs. */
export interface Cost {
  readonly startup: number;
  readonly total: number;
}

/** A possible plan for a relation. `rows` and `total` describe its whole result, whatever the row goal. */
export interface Costed extends Cost {
  readonly rows: number;
}

/**
 * What a consumer asks of a relation. Outer values are not listed here: they are conditions inside the relation, on
 * columns that it does not produce.
 */
export interface PlanRequest {
  /** The columns that the consumer reads. Those of other relations are ignored. */
  readonly columns: ReadonlySet<ColumnId>;
  /** The number of rows that the consumer is expected to read, or Infinity for all. */
  readonly goal: number;
}

/** Both methods are memoized by the identity of `rel`, and build nothing. */
export interface PlanSearch {
  /** Returns the plan that reaches the goal at the lowest cost, in any order. */
  best(rel: Rel, request: PlanRequest): Costed;
  /** Returns the best plan in the order of `keys`, or undefined if the consumer has to sort. No keys mean any order. */
  ordered(rel: Rel, keys: readonly SortKeyRel[], request: PlanRequest): Costed | undefined;
  /** True once the search has used up its budget. Only one alternative should then be costed for each relation. */
  readonly isExhausted: boolean;
}

/** Returns the cost of reading the first `goal` rows. */
export function costUntil({ startup, total, rows }: Costed, goal: number): number {
  return goal >= rows ? total : startup + ((total - startup) * goal) / rows;
}

/** Returns the alternative that reaches the goal at the lowest cost. The earlier one wins a tie. */
export function cheapest<T extends Costed>(
  alternatives: readonly (T | undefined)[],
  goal: number,
): T | undefined {
  let best: T | undefined;
  for (const each of alternatives) {
    if (each === undefined) continue;
    if (best === undefined || costUntil(each, goal) < costUntil(best, goal)) best = each;
  }
  return best;
}

/** Costs an operator that spends `perRow` on each input row as it arrives, and returns `rows` rows. */
export function streaming(input: Costed, perRow: number, rows = input.rows): Costed {
  return { rows, startup: input.startup, total: input.total + input.rows * perRow };
}

/** Costs an operator that spends `perRow` on every input row before it returns the first of its `rows` rows. */
export function blocking(input: Costed, perRow: number, rows = input.rows): Costed {
  const startup = input.total + input.rows * perRow;
  return { rows, startup, total: startup + rows * OUTPUT_COST };
}

/** Costs a sort that keeps the first `limit` rows. */
export function sorting(input: Costed, limit = Infinity): Costed {
  return blocking(input, Math.log2(Math.min(input.rows, limit) + 1) * PAIR_COST);
}

/** Returns the cost of matching two inputs by a hash table on the `stored` rows, or else by comparing all pairs. */
export function matchingCost(streamed: number, stored: number, isHashed: boolean): number {
  const hashing = stored * BUILD_COST + streamed * PROBE_COST;
  if (isHashed) return hashing;
  // An underestimate makes a nested loop quadratic, so tiny inputs are not taken at their word.
  const [fewer, more] = [Math.min(streamed, stored), Math.max(streamed, stored)];
  return hashing + Math.max(fewer, 2) * Math.max(more, 30) * PAIR_COST;
}

/** Returns `columns` together with those that the expressions use. */
export function withColumnsOf(
  columns: Iterable<ColumnId>,
  scalars: readonly Scalar[],
): Set<ColumnId> {
  const all = new Set(columns);
  for (const scalar of scalars) columnsIn(scalar, all);
  return all;
}
