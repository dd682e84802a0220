/**
 * The min/max optimization. If a relation can be read in the order of a column, `min()` and `max()` of that column need
 * only the first row where it is not NULL.
 */
import { withCollationAs } from '../../algebra/collated.ts';
import { withoutLosslessCasts } from '../../algebra/lossless-casts.ts';
import type { AggregateCallRel, AggregateRel, Rel, SortKeyRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { canRepeat, columnsIn, isVolatile, mayWait, relsIn, usesAny } from '../../algebra/walk.ts';
import { constant } from '../../binder/expressions/coerce.ts';
import { BOOL, INT8 } from '../../types/sql-type.ts';
import type { Cost, PlanSearch } from '../cost.ts';
import { PROBE_COST, blocking, costUntil } from '../cost.ts';
import { filtered, pushFilters } from '../push-filters.ts';
import { isRewriteOn } from '../rewrites.ts';
import { scanOf } from '../join-look-ups.ts';
import { chooseOrder } from './choose-sort.ts';

/** Each call gets its own copy of the input. Nested aggregates would multiply the copies, and a CTE must be unique. */
const UNCOPIED: readonly Rel['kind'][] = ['aggregate', 'with', 'recursion', 'working', 'limit'];

/** Rewrites an aggregation so that each call reads a single row. Returns undefined unless that pays for every call. */
export function chooseExtremes(
  search: PlanSearch,
  rel: AggregateRel,
): (Cost & { readonly extremes: Rel }) | undefined {
  const { input, calls } = rel;
  if (rel.groupBy.length > 0 || rel.sets !== undefined || calls.length === 0) return undefined;
  if (!calls.every(isExtreme) || !isRewriteOn('read extremes')) return undefined;
  if (search.isExhausted && scanOf(input) === undefined) return undefined;
  const mayCopy = calls.length === 1 || !relsIn(input).some(({ kind }) => UNCOPIED.includes(kind));
  if (input.kind === 'limit' || !mayCopy || !canRepeat(input)) return undefined;
  const parts: Rel[] = [];
  let total = 0;
  for (const call of calls) {
    const first = firstRow(search, input, call);
    if (first === undefined) return undefined;
    parts.push({ ...rel, input: first.rel, calls: [call] });
    total += first.cost;
  }
  const extremes = parts.reduce((left, right) => ({
    kind: 'join',
    joinKind: 'inner',
    left,
    right,
    condition: undefined,
  }));
  return { extremes, startup: total, total };
}

function isExtreme({ aggregate: { name }, filter }: AggregateCallRel): boolean {
  return (name === 'min' || name === 'max') && filter === undefined;
}

function firstRow(
  search: PlanSearch,
  input: Rel,
  { aggregate, args: [argument] }: AggregateCallRel,
): { readonly rel: Rel; readonly cost: number } | undefined {
  const operand = argument && withoutLosslessCasts(argument);
  if (argument === undefined || operand === undefined) return undefined;
  // The order of an expression can come only from an index on it, which proves that it does not fail.
  const mayBeIndexed = scanOf(input) !== undefined && !isVolatile(operand) && !mayWait(operand);
  if (!(operand.kind === 'column' || mayBeIndexed) || !usesAny(operand, outputIds(input)))
    return undefined;
  const isPresent: Scalar = { kind: 'is null', type: BOOL, operand, negated: true };
  const present = pushFilters(filtered(input, [isPresent]));
  const columns = columnsIn(operand);
  const all = blocking(search.best(input, { columns, goal: Infinity }), PROBE_COST, 1);
  const isDescending = aggregate.name === 'max';
  // No value is NULL, so an index may have its NULLs at either end.
  for (const isNullsFirst of [isDescending, !isDescending]) {
    const keys: SortKeyRel[] = [
      { expr: withCollationAs(argument, operand), isDescending, isNullsFirst },
    ];
    const ordered = chooseOrder(search, present, keys, { columns, goal: 1 });
    const cost = costUntil(ordered, 1);
    if (ordered.method !== 'none' || cost > all.total) continue;
    const sorted: Rel = { kind: 'sort', input: present, keys };
    const limit = constant(INT8, 1n);
    return {
      rel: { kind: 'limit', input: sorted, limit, offset: undefined, ties: undefined },
      cost,
    };
  }
  return undefined;
}
