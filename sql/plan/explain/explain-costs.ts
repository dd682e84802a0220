/**
 * The costs that EXPLAIN shows. They apply the cost model (cost.ts) to the nodes that were built, and leave out the
 * search's allowances for round trips, skew, growth and conflicts.
 */
import { SCATTERED_COST } from '../../optimize/access-path.ts';
import type { Cost, Costed } from '../../optimize/cost.ts';
import {
  BUILD_COST,
  OUTPUT_COST,
  PAIR_COST,
  PROBE_COST,
  SEEK_COST,
  blocking,
  costUntil,
  sorting,
} from '../../optimize/cost.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { typeLength } from '../../types/type-registry.ts';

/** Computes the cost of a node from its inputs and its number of output `rows`. */
export type CostOf = (inputs: readonly Costed[], rows: number) => Cost;

const NOTHING: Costed = { startup: 0, total: 0, rows: 0 };
/** Assumed width of a value whose type has no fixed size. */
const VARYING_BYTES = 32;

/** The cost of a node that passes rows on as they arrive. */
export const streamCost: CostOf = (inputs, rows) => ({
  startup: inputs[0]?.startup ?? 0,
  total: inputs.reduce((sum, { total }) => sum + total, rows * OUTPUT_COST),
});

export const aggregateCost: CostOf = ([input = NOTHING], rows) => blocking(input, PROBE_COST, rows);

export const bitmapCost: CostOf = ([keys = NOTHING]) => ({
  startup: keys.total,
  total: keys.total + keys.rows * SCATTERED_COST,
});

export function sortCost(limit = Infinity): CostOf {
  return ([input = NOTHING]) => sorting(input, limit);
}

export function limitCost(offset = 0): CostOf {
  return ([input = NOTHING], rows) => ({
    startup: costUntil(input, offset),
    total: costUntil(input, offset + rows),
  });
}

export const hashJoinCost: CostOf = ([left = NOTHING, right = NOTHING], rows) =>
  joinCost(left, { once: right.total + right.rows * BUILD_COST, each: PROBE_COST }, rows);

export const loopJoinCost: CostOf = ([left = NOTHING, right = NOTHING], rows) =>
  joinCost(left, { once: right.total, each: right.rows * PAIR_COST }, rows);

export const lookupJoinCost: CostOf = ([left = NOTHING, right = NOTHING], rows) =>
  joinCost(left, { once: 0, each: SEEK_COST + right.total }, rows);

/** Computes a join's cost from a one-time cost, `once`, and a cost per left row, `each`. */
function joinCost(
  left: Costed,
  { once, each }: { readonly once: number; readonly each: number },
  rows: number,
): Cost {
  return {
    startup: once + left.startup,
    total: once + left.total + left.rows * each + rows * OUTPUT_COST,
  };
}

/** Estimates the width of a row in bytes. */
export function widthOf(types: readonly SqlType[]): number {
  return types.map(typeLength).reduce((sum, size) => sum + (size > 0 ? size : VARYING_BYTES), 0);
}
