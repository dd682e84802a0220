/**
 * Chooses how GROUP BY and DISTINCT find their groups. Input that is ordered by some of the keys yields the groups in
 * that order, and the first of them early. An input is never sorted for this purpose, because hashing costs less.
 */
import { uncollated, withCollationAs } from '../../algebra/collated.ts';
import { withoutLosslessCasts } from '../../algebra/lossless-casts.ts';
import type { AggregateRel, DistinctRel, Rel, SortKeyRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { scalarKey } from '../../algebra/scalar-key.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { scalarsOf } from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { isNondeterministic } from '../../types/text/collation.ts';
import { rowsOf } from '../cardinality.ts';
import type { Costed, PlanRequest, PlanSearch } from '../cost.ts';
import { BUILD_COST, PROBE_COST, blocking, cheapest, streaming, withColumnsOf } from '../cost.ts';
import { isRewriteOn } from '../rewrites.ts';
import { groupOrder } from '../sorted-inputs.ts';
import type { InputRequest } from './choose-sort.ts';
import { ROW_WISE_COST, exprsOf, inGroups, satisfies } from './choose-sort.ts';
import { chooseExtremes } from './extremes.ts';
import { projectsSideEffects } from './side-effects.ts';
import {
  LEADING_KEYS_MAX,
  essentialKeys,
  isColumnKey,
  isConstantIn,
  isRepeatable,
  rowsPerValue,
} from './sort-orders.ts';

export interface GroupingChoice extends Costed, InputRequest {
  /**
   * `adjacent` compares each row with the one before. `segmented` hashes the rows for a few values of the presorted
   * keys at a time. `hashed` has one hash table for all rows.
   */
  readonly method: 'adjacent' | 'segmented' | 'hashed';
  /** An equivalent relation that reads one row for each `min` and `max`. */
  readonly extremes?: Rel;
}

interface Grouping extends PlanRequest {
  readonly input: Rel;
  readonly by: readonly Scalar[];
  readonly groups: number;
  /** True if a group's state can outgrow memory. Only hash aggregation charges and spills it. */
  readonly keepsRows: boolean;
}

export function chooseAggregate(
  search: PlanSearch,
  rel: AggregateRel,
  keys: readonly SortKeyRel[],
  { goal }: PlanRequest,
): GroupingChoice | undefined {
  const grouping: Grouping = {
    input: rel.input,
    by: exprsOf(rel.groupBy),
    groups: rowsOf(rel),
    keepsRows: rel.calls.some(
      (call) => call.isDistinct || call.orderBy.length > 0 || call.aggregate.keepsRows,
    ),
    columns: withColumnsOf([], scalarsOf(rel)),
    goal,
  };
  const mayStream = rel.sets === undefined && rel.groupBy.length > 0;
  const streamed = mayStream ? streamedAggregate(search, rel, keys, grouping) : undefined;
  if (keys.length > 0 || (streamed !== undefined && goal >= grouping.groups)) return streamed;
  const all = search.best(rel.input, { columns: grouping.columns, goal: Infinity });
  const whole = hashed(blocking(all, PROBE_COST, grouping.groups), Infinity);
  const extremes = chooseExtremes(search, rel);
  if (extremes !== undefined) return { ...whole, ...extremes };
  return cheapest([whole, streamed], goal);
}

function streamedAggregate(
  search: PlanSearch,
  rel: AggregateRel,
  keys: readonly SortKeyRel[],
  grouping: Grouping,
): GroupingChoice | undefined {
  const below = keys.flatMap((key) => {
    const value = withoutLosslessCasts(key.expr);
    const item = rel.groupBy.find(
      ({ column }) => value.kind === 'column' && column.id === value.id,
    );
    if (item === undefined || isNondeterministic(key.expr.type)) return [];
    return { ...key, expr: withCollationAs(key.expr, item.expr) };
  });
  if (below.length < keys.length) return undefined;
  if (grouping.goal >= grouping.groups) {
    const order = grouping.keepsRows ? undefined : groupOrder(rel, below, grouping.columns);
    return order && overOrdered(search, grouping, order);
  }
  if (keys.length > 0) return overOrdered(search, grouping, below);
  const candidates = search.isExhausted ? [] : grouping.by.slice(0, LEADING_KEYS_MAX.value);
  return cheapest(
    candidates.map((expr) =>
      overOrdered(search, grouping, [{ expr, isDescending: false, isNullsFirst: false }]),
    ),
    grouping.goal,
  );
}

export function distinctKeysOf(rel: DistinctRel): readonly Scalar[] {
  return rel.on ?? outputColumns(rel.input).map(columnScalar);
}

/** Returns the ORDER BY of a DISTINCT ON. It decides which row of each group is kept, and the result must follow it. */
export function ownOrderOf({ on, input }: DistinctRel): readonly SortKeyRel[] | undefined {
  return on !== undefined && input.kind === 'sort' ? input.keys : undefined;
}

export function chooseDistinct(
  search: PlanSearch,
  rel: DistinctRel,
  keys: readonly SortKeyRel[],
  { columns: wanted, goal }: PlanRequest,
): GroupingChoice | undefined {
  const { input } = rel;
  const by = distinctKeysOf(rel);
  const groupRows = rowsPerValue(input, by);
  const columns = withColumnsOf(wanted, by);
  const groups = rowsOf(input) / groupRows;
  const grouping = { input, by, groups, keepsRows: false, columns, goal };
  const own = ownOrderOf(rel);
  if (own !== undefined) {
    const end = own.findIndex((key) => !isGroupKey(key, by));
    const leading = end < 0 ? own : own.slice(0, end);
    const sorted = satisfies(input, own, keys) ? overOrdered(search, grouping, leading) : undefined;
    if (sorted !== undefined || keys.length > 0) return sorted;
  } else if (keys.length > 0) {
    const sorted = keys.every(isColumnKey) ? overOrdered(search, grouping, keys) : undefined;
    return sorted?.method === 'adjacent' || goal < groups ? sorted : undefined;
  }
  const inputGoal = goal < groups ? Math.ceil(goal * groupRows) : Infinity;
  const all = search.best(input, { columns, goal: inputGoal });
  return hashed(streaming(all, BUILD_COST, groups), inputGoal);
}

function hashed(cost: Costed, inputGoal: number): GroupingChoice {
  return { ...cost, method: 'hashed', presorted: [], inputGoal };
}

/** Costs the grouping of an input that is ordered by `keys`. Returns undefined unless they are all group keys. */
function overOrdered(
  search: PlanSearch,
  { input, by, groups, keepsRows, columns, goal }: Grouping,
  keys: readonly SortKeyRel[],
): GroupingChoice | undefined {
  // DISTINCT ON has to keep the order of its sort, so that case is not optional.
  const isOptional = input.kind !== 'sort';
  if (isOptional && (!isRewriteOn('group ordered input') || projectsSideEffects(input)))
    return undefined;
  if (!keys.every((key) => isGroupKey(key, by))) return undefined;
  const presorted = essentialKeys(input, keys);
  const isAdjacent =
    !keepsRows &&
    by.every((expr) => keys.some((key) => isGroupKey(key, [expr])) || isConstantIn(input, expr));
  if (presorted.length === 0 && !isAdjacent) return undefined;
  const segmentRows = rowsPerValue(input, exprsOf(presorted));
  const inputGoal =
    goal < groups ? Math.ceil((goal * rowsOf(input)) / groups + segmentRows) : Infinity;
  const ordered = search.ordered(input, presorted, { columns, goal: inputGoal });
  if (ordered === undefined) return undefined;
  const perRow = PROBE_COST + (goal < groups ? ROW_WISE_COST : 0);
  const method = isAdjacent ? 'adjacent' : 'segmented';
  return { ...inGroups(ordered, segmentRows, perRow, groups), method, presorted, inputGoal };
}

/** Returns true if two rows tie in the sort key exactly when they agree in one of the expressions. */
function isGroupKey(key: SortKeyRel, by: readonly Scalar[]): boolean {
  if (!isRepeatable(key) || isNondeterministic(key.expr.type)) return false;
  const value = scalarKey(uncollated(key.expr));
  return by.some((expr) => scalarKey(uncollated(expr)) === value && !isNondeterministic(expr.type));
}
