/** Costs set operations. A union gives an order by merging its branches, each of which is ordered in its own way. */
import { must } from '../../../base/assert.ts';
import type { DistinctRel, Rel, SetRel, SortKeyRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import type { ColumnId } from '../../algebra/scalar.ts';
import { canRepeat, rewriteScalar } from '../../algebra/walk.ts';
import { rowsOf } from '../cardinality.ts';
import type { Costed, PlanRequest, PlanSearch } from '../cost.ts';
import { BUILD_COST, PAIR_COST, streaming } from '../cost.ts';
import { isRewriteOn } from '../rewrites.ts';
import { chooseOrder } from './choose-sort.ts';
import { isColumnKey } from './sort-orders.ts';
import { MERGED_INPUTS_MAX } from './merged-scans.ts';

export function chooseSetOperation(
  search: PlanSearch,
  rel: SetRel,
  keys: readonly SortKeyRel[],
  request: PlanRequest,
): Costed | undefined {
  const isUnion = rel.operator === 'union';
  if (keys.length > 0) {
    if (!isUnion) return undefined;
    return rel.isAll
      ? merged(search, rel, keys, request)
      : search.ordered(asDistinct(rel), keys, request);
  }
  const goal = isUnion ? request.goal : Infinity;
  const inputs = rel.inputs.map((input) =>
    search.best(input, { columns: branchColumns(rel, input, request.columns), goal }),
  );
  const all = sumOf(inputs);
  const startup = must(inputs[0]).startup + (isUnion ? 0 : must(inputs[1]).total);
  return streaming({ ...all, startup }, isUnion && rel.isAll ? 0 : BUILD_COST, rowsOf(rel));
}

function merged(
  search: PlanSearch,
  rel: SetRel,
  keys: readonly SortKeyRel[],
  { columns, goal }: PlanRequest,
): Costed | undefined {
  if (!isRewriteOn('merge union branches') || rel.inputs.length > MERGED_INPUTS_MAX.value)
    return undefined;
  if (!keys.every(isColumnKey) || !canRepeat(rel)) return undefined;
  const inputs = rel.inputs.map((input) => {
    const request = { columns: branchColumns(rel, input, columns), goal };
    return chooseOrder(search, input, branchKeys(rel, input, keys), request);
  });
  if (inputs.every(({ presorted }) => presorted.length === 0)) return undefined;
  return streaming(sumOf(inputs), Math.log2(inputs.length) * PAIR_COST);
}

function sumOf(inputs: readonly Costed[]): Costed {
  return inputs.reduce((a, b) => ({
    rows: a.rows + b.rows,
    startup: a.startup + b.startup,
    total: a.total + b.total,
  }));
}

/** The search memoizes by identity, so each UNION is rewritten only once. */
const distincts = new WeakMap<SetRel, DistinctRel>();

/** Returns a UNION as a DISTINCT over a UNION ALL. */
export function asDistinct(rel: SetRel): DistinctRel {
  return distincts.getOrInsertComputed(rel, () => ({
    kind: 'distinct',
    input: { ...rel, isAll: true },
    on: undefined,
  }));
}

/** Returns true if the branches must compute an output column. Only UNION ALL does not compare whole rows. */
export function isComputed(rel: SetRel, id: ColumnId, wanted: ReadonlySet<ColumnId>): boolean {
  return rel.operator !== 'union' || !rel.isAll || wanted.has(id);
}

function branchColumns(rel: SetRel, branch: Rel, wanted: ReadonlySet<ColumnId>): Set<ColumnId> {
  const given = outputColumns(branch);
  return new Set(
    rel.columns.flatMap(({ id }, i) => (isComputed(rel, id, wanted) ? must(given[i]).id : [])),
  );
}

/** Translates sort keys to the columns of a branch. They keep their types, and so their collations. */
export function branchKeys(rel: SetRel, branch: Rel, keys: readonly SortKeyRel[]): SortKeyRel[] {
  const given = outputColumns(branch);
  return keys.map((key) => ({
    ...key,
    expr: rewriteScalar(key.expr, (part) => {
      if (part.kind !== 'column') return undefined;
      const own = given[rel.columns.findIndex(({ id }) => id === part.id)];
      return own && { ...part, id: own.id, name: own.name };
    }),
  }));
}
