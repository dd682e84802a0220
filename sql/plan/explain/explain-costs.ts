/**
 * The costs that EXPLAIN shows. They combine the planner's row estimates with the cost constants of the join order
 * search. The unit is one row read in a sequential scan. These totals are only for display and never choose a plan.
 */
import { BUILD_COST, OUTPUT_COST, PAIR_COST, PROBE_COST } from '../../optimize/join-search.ts';
import { SCATTERED_COST } from '../../optimize/access-path.ts';
import { LOOKUP_COST } from '../../optimize/join-look-ups.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { typeLength } from '../../types/type-registry.ts';

/** The cost until the first row and until the last row, including all child nodes. */
export interface Cost {
  readonly startup: number;
  readonly total: number;
}

interface Input extends Cost {
  readonly rows: number;
}

/** Computes the cost of a node from its inputs and its number of output `rows`. */
export type CostOf = (inputs: readonly Input[], rows: number) => Cost;

const NOTHING: Input = { startup: 0, total: 0, rows: 0 };
/** Assumed width of a value whose type has no fixed size. */
const VARYING_BYTES = 32;

/** The cost of a node that passes rows on as they arrive. */
export const streamCost: CostOf = (inputs, rows) => ({
  startup: inputs[0]?.startup ?? 0,
  total: inputs.reduce((sum, { total }) => sum + total, rows * OUTPUT_COST),
});

export const aggregateCost: CostOf = ([input = NOTHING], rows) => {
  const startup = input.total + input.rows * PROBE_COST;
  return { startup, total: startup + rows * OUTPUT_COST };
};

export const bitmapCost: CostOf = ([keys = NOTHING]) => ({
  startup: keys.total,
  total: keys.total + keys.rows * SCATTERED_COST,
});

export function sortCost(limit = Infinity): CostOf {
  return ([input = NOTHING], rows) => {
    const startup = input.total + rows * Math.log2(Math.min(rows, limit) + 1) * PAIR_COST;
    return { startup, total: startup + rows * OUTPUT_COST };
  };
}

export function limitCost(offset = 0): CostOf {
  return ([input = NOTHING], rows) => {
    const until = (row: number): number =>
      input.startup + (input.total - input.startup) * Math.min(1, row / Math.max(1, input.rows));
    return { startup: until(offset), total: until(offset + rows) };
  };
}

export const hashJoinCost: CostOf = ([left = NOTHING, right = NOTHING], rows) =>
  joinCost(left, { once: right.total + right.rows * BUILD_COST, each: PROBE_COST }, rows);

export const loopJoinCost: CostOf = ([left = NOTHING, right = NOTHING], rows) =>
  joinCost(left, { once: right.total, each: right.rows * PAIR_COST }, rows);

export const lookupJoinCost: CostOf = ([left = NOTHING, right = NOTHING], rows) =>
  joinCost(left, { once: 0, each: LOOKUP_COST + right.total }, rows);

/** Computes a join's cost from a one-time cost, `once`, and a cost per left row, `each`. */
function joinCost(
  left: Input,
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
