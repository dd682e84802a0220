/** Builds the plan nodes for GROUP BY and aggregates. */
import { must } from '../../../base/assert.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type {
  AggregateCallRel,
  AggregateRel,
  GroupingSetsRel,
  ProjectItem,
} from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { columnsIn, mayWait, scalarsOf, isVolatile } from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { onlyWhere } from '../../binder/expressions/predicates.ts';
import { AggregateOperator } from '../../exec/operators/aggregate-operator.ts';
import type { GroupBy } from '../../exec/operators/aggregate-operator.ts';
import { GroupAggregateOperator } from '../../exec/operators/group-aggregate.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { GroupingSetsOperator } from '../../exec/operators/grouping-sets-operator.ts';
import type { Evaluate } from '../../compile/row-env.ts';
import type { RowKeyOf } from '../../exec/row-keys.ts';
import { rowKeyFor } from '../../exec/row-keys.ts';
import { supportsPartialAggregation } from '../../functions/aggregates/partial-aggregates.ts';
import { compileCall, groupColumns, mergingCall } from './aggregate-calls.ts';
import type { PushedReduction } from '../fragments/distribute-scan.ts';
import type { PlanNode } from '../plan-node.ts';
import { evaluateIn } from '../../compile/row-env.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { aggregateCost } from '../explain/explain-costs.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import { withCostlyColumns } from './costly-columns.ts';
import type { Operator } from '../../exec/operator.ts';
import { dependentKeys } from '../../optimize/dependent-keys.ts';
import { withColumnsOf } from '../../optimize/cost.ts';
import type { GroupingChoice } from '../../optimize/order/choose-grouping.ts';
import { chooseAggregate } from '../../optimize/order/choose-grouping.ts';
import { exprsOf } from '../../optimize/order/choose-sort.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import { requestOf } from '../plan-node.ts';
import { noteExtremes } from './note-scan-uses.ts';
import { buildGroupedInput, formatKeys, hashedInSegments } from './presorted-input.ts';
import { compileSortKeys } from './sort-keys.ts';
import type { Frame } from '../frame.ts';
import { aggregateLookUps } from '../lookups/aggregate-look-ups.ts';
import { operatorLookUps } from '../lookups/row-look-ups.ts';

const TITLES = {
  adjacent: 'Group Aggregate',
  segmented: 'Incremental Hash Aggregate',
  hashed: 'Hash Aggregate',
};

export function buildAggregate(
  builder: PlanBuilder,
  written: AggregateRel,
  needs: Needs,
): PlanNode {
  const rel = precomputed(written, builder.newId);
  const choice = chooseAggregate(builder.search, rel, needs.order?.keys ?? [], requestOf(needs));
  if (choice?.extremes !== undefined) return builder.build(choice.extremes, needs.columns);
  const node = buildGroups(builder, rel, needs, choice);
  noteExtremes(builder.found.advisors, rel);
  return node;
}

function buildGroups(
  builder: PlanBuilder,
  given: AggregateRel,
  { columns: wanted, order, goal }: Needs,
  choice: GroupingChoice | undefined,
): PlanNode {
  const beside = dependentGroupItems(given);
  const used = withColumnsOf(wanted, exprsOf(order?.keys ?? []));
  for (const call of given.calls) call.direct?.forEach((each) => columnsIn(each, used));
  const items = given.groupBy.filter((item) => !beside.has(item) || used.has(item.column.id));
  const rel = { ...given, groupBy: items };
  const keys = items.flatMap((item, i) => (beside.has(item) ? [] : [i]));
  const columns = withColumnsOf([], [...scalarsOf(rel), ...exprsOf(choice?.presorted ?? [])]);
  const { input, method, presorted } = buildGroupedInput(builder, rel.input, choice, {
    columns,
    goal,
  });
  const isSorted = method !== 'hashed';
  const { rel: local, made } = hoisted(rel, builder.newId, (expr) => mayOffload([expr]));
  const inputColumns = [...input.columns, ...made.map(({ column }) => column.id)];
  const env = builder.env(inputColumns);
  const extend = withCostlyColumns(input.columns, made, env);
  const groupBy = local.groupBy.map((item) => env.compile(item.expr));
  const { sets } = rel;
  const keyOf =
    sets === undefined
      ? keyOfSome(items, keys)
      : rowKeyFor([...items, ...sets.marks.slice(0, 1)].map((item) => item.column.type));
  const columnsOfGroup = [...items, ...(sets?.marks ?? [])].map((item) => item.column.id);
  const calls = local.calls.map((call) => compileCall(call, env, builder.env(columnsOfGroup)));
  const exprs = items.map(({ expr }) => expr);
  const keyColumns = groupColumns(
    local.groupBy.map(({ expr }) => expr),
    env,
  );
  const rows = rowsOf(rel);
  const isParted =
    sets === undefined && !isSorted && beside.size === 0 && rel.calls.every(isPartial);
  const pushed: PushedReduction = {
    reduction: { kind: 'groups', groupBy: exprs, calls: rel.calls },
    env,
    rows,
  };
  const segmentKeys = method === 'segmented' && {
    presorted: compileSortKeys(presorted, env),
    output: compileSortKeys(order?.keys ?? [], builder.env(columnsOfGroup)),
  };
  const isWhole = groupBy.length === 0 && sets === undefined;
  const keysOfSets = sets?.members ?? [items.map((item) => !beside.has(item))];
  const openAbove = (below: Operator, frame: Frame): Operator => {
    const { execution } = frame;
    const source = extend(below, frame);
    const opened = calls.map((call) => call(frame));
    const by = {
      values: groupBy.map((c) => evaluateIn(c, frame)),
      keyOf,
      columns: keyColumns(frame),
    };
    if (segmentKeys) {
      const hash = (segment: Operator): Operator =>
        new AggregateOperator(segment, by, opened, execution);
      return hashedInSegments(source, segmentKeys, hash, frame);
    }
    if (isSorted) return new GroupAggregateOperator(source, by, opened, execution);
    if (sets === undefined) return new AggregateOperator(source, by, opened, execution);
    const repeated = new GroupingSetsOperator(source, sets.members.length, execution);
    const bySet = groupedBySet(by, sets, inputColumns.length);
    return new AggregateOperator(repeated, bySet, opened, execution);
  };
  return {
    columns: outputColumns(rel).map((column) => column.id),
    rows,
    isOrdered: isSorted && order !== undefined,
    children: [input],
    title: isWhole ? 'Aggregate' : TITLES[method],
    cost: isSorted ? undefined : aggregateCost,
    details: [
      ...(isWhole ? [] : keysOfSets.map((members) => formatGroupKey(items, members))),
      ...formatKeys('Presorted Key', segmentKeys ? presorted : []),
    ],
    lookUps:
      aggregateLookUps(segmentKeys ? undefined : input.lookUps, rel, env, keyOf) ??
      operatorLookUps(input.lookUps, openAbove),
    open: (frame) => {
      const { execution } = frame;
      const parts = isParted ? input.spread?.(frame, pushed) : undefined;
      if (parts !== undefined) {
        const values = items.map(
          (_, slot): Evaluate =>
            (row) =>
              row[slot] ?? null,
        );
        const merging = rel.calls.map((call, i) => mergingCall(call, items.length + i, frame));
        return new AggregateOperator(parts, { values, keyOf }, merging, execution);
      }
      return openAbove(input.open(frame), frame);
    },
  };
}

function isPartial({ aggregate, isDistinct, orderBy }: AggregateCallRel): boolean {
  return supportsPartialAggregation(aggregate) && !isDistinct && orderBy.length === 0;
}

function formatGroupKey(items: readonly ProjectItem[], members: readonly boolean[]): string {
  const shown = items.filter((_, i) => members[i]).map((item) => formatScalar(item.expr));
  return `Group Key: ${shown.length === 0 ? '()' : shown.join(', ')}`;
}

/**
 * Builds the grouping key for GROUPING SETS. Each input row has the number of its set in `slot`. The key holds the
 * values of that set, NULL for the other grouping columns, and the set's GROUPING marks.
 */
function groupedBySet(
  { values, keyOf }: GroupBy,
  { members, marks }: GroupingSetsRel,
  slot: number,
): GroupBy {
  const groups = values.map((value, i): Evaluate => {
    const isMember = members.map((set) => set[i] === true);
    return (row) => (isMember[row[slot] as number] === true ? value(row) : null);
  });
  const markers = marks.map((mark): Evaluate => {
    return (row) => mark.values[row[slot] as number] ?? null;
  });
  const empty = [...members.keys()].filter((set) => !members[set]?.includes(true));
  return {
    values: [...groups, ...markers],
    keyOf,
    always: empty.map((set) => [
      ...values.map(() => null),
      ...marks.map((mark) => mark.values[set] ?? null),
    ]),
  };
}

function dependentGroupItems({ groupBy, input, sets }: AggregateRel): ReadonlySet<ProjectItem> {
  const dependent = dependentKeys(input, sets === undefined ? groupBy.map(({ expr }) => expr) : []);
  return new Set(groupBy.filter(({ expr }) => dependent.has(expr)));
}

/** Returns a function that computes the hash key from only the grouping values at the positions `keys`. */
function keyOfSome(items: readonly ProjectItem[], keys: readonly number[]): RowKeyOf {
  const keyOf = rowKeyFor(keys.map((i) => must(items[i]).expr.type));
  if (keys.length === items.length) return keyOf;
  return (values) => keyOf(keys.map((i) => values[i] ?? null));
}

/** Moves expressions that may have to wait, such as subqueries, into a projection below the aggregation. */
function precomputed(rel: AggregateRel, newId: () => ColumnId): AggregateRel {
  if (!scalarsOf(rel).some(mayWait)) return rel;
  const { rel: rest, made } = hoisted(rel, newId, mayWait);
  const passed = outputColumns(rel.input).map((column) => ({ column, expr: columnScalar(column) }));
  return { ...rest, input: { kind: 'project', input: rel.input, items: [...passed, ...made] } };
}

/** Replaces the chosen keys, arguments and filters by new columns, which the caller has to compute. */
function hoisted(
  rel: AggregateRel,
  newId: () => ColumnId,
  isChosen: (expr: Scalar) => boolean,
): { readonly rel: AggregateRel; readonly made: readonly ProjectItem[] } {
  const made: ProjectItem[] = [];
  const below = (expr: Scalar): Scalar => {
    const column = { id: newId(), name: 'value', type: expr.type };
    made.push({ column, expr });
    return columnScalar(column);
  };
  const placed = (expr: Scalar): Scalar => (isChosen(expr) ? below(expr) : expr);
  const groupBy = rel.groupBy.map((item) => ({ ...item, expr: placed(item.expr) }));
  const calls = rel.calls.map((call) => {
    const filter = call.filter === undefined ? undefined : placed(call.filter);
    // A hoisted filter is computed in the same projection as the arguments, so they cannot reference it.
    const condition = filter === call.filter ? filter : undefined;
    // An argument may fail for rows that its FILTER rejects. If it cannot be guarded by the filter, it is hoisted only
    // when it has to wait.
    const isGuarded =
      call.filter !== undefined && (condition === undefined || isVolatile(condition));
    const value = (expr: Scalar): Scalar => {
      if (!isChosen(expr) || (isGuarded && !mayWait(expr))) return expr;
      return below(condition === undefined ? expr : onlyWhere(condition, expr));
    };
    const orderBy = call.orderBy.map((key) => ({ ...key, expr: value(key.expr) }));
    return { ...call, args: call.args.map(value), filter, orderBy };
  });
  return { rel: { ...rel, groupBy, calls }, made };
}
