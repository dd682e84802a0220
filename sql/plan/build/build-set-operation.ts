/** Plans DISTINCT, UNION, INTERSECT and EXCEPT. */
import { must } from '../../../base/assert.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type {
  DistinctRel,
  ProjectItem,
  Rel,
  SetRel,
  SortKeyRel,
  SortRel,
} from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import { canRepeat, mayBeObservedRel } from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import {
  DistinctOperator,
  OrderedDistinctOperator,
  SetOperator,
} from '../../exec/operators/hash-operators.ts';
import { appendBranches, mergeBranches } from '../branches.ts';
import { rowKeyFor } from '../../exec/row-keys.ts';
import type { RowKeyOf } from '../../exec/row-keys.ts';
import { buildInput, canCache } from './build-keyed.ts';
import type { Frame } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import { setAsJoin } from './repeated-joins.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import type { Operator } from '../../exec/operator.ts';
import { withoutAdjacentDuplicates } from '../../exec/operators/presorted-operators.ts';
import { dependentKeys } from '../../optimize/dependent-keys.ts';
import { withColumnsOf } from '../../optimize/cost.ts';
import {
  chooseDistinct,
  distinctKeysOf,
  ownOrderOf,
} from '../../optimize/order/choose-grouping.ts';
import {
  asDistinct,
  branchKeys,
  chooseSetOperation,
  isComputed,
} from '../../optimize/order/choose-set-operation.ts';
import { exprsOf } from '../../optimize/order/choose-sort.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { requestOf } from '../plan-node.ts';
import type { RowGoal } from '../row-goal.ts';
import { goalBelow } from '../row-goal.ts';
import { isVarying } from './build-shared.ts';
import { goalOfExactSort } from './build-sort.ts';
import { buildGroupedInput, formatKeys, hashedInSegments } from './presorted-input.ts';
import { compileSortKeys } from './sort-keys.ts';

const SET_FRACTION = 0.5;

const TITLES = { adjacent: 'Unique', segmented: 'Incremental Distinct', hashed: 'Distinct' };

export function buildDistinct(builder: PlanBuilder, rel: DistinctRel, needs: Needs): PlanNode {
  const { order, goal } = needs;
  const on = distinctKeysOf(rel);
  const columns = withColumnsOf(needs.columns, on);
  const request = requestOf(needs);
  const ordered = order && chooseDistinct(builder.search, rel, order.keys, request);
  const choice = ordered ?? must(chooseDistinct(builder.search, rel, [], request));
  const { input, method, presorted } = buildGroupedInput(builder, rel.input, choice, {
    columns,
    goal,
  });
  const dependent = dependentKeys(rel.input, on);
  const keyOf = compileKey(
    builder,
    on.filter((key) => !dependent.has(key)),
    input,
  );
  const env = builder.env(input.columns);
  const segmentKeys = method === 'segmented' && {
    presorted: compileSortKeys(presorted, env),
    output: compileSortKeys(ownOrderOf(rel) ?? presorted, env),
  };
  return {
    columns: input.columns,
    isOrdered: ordered !== undefined && method !== 'hashed',
    children: [input],
    rows: choice.rows,
    title: TITLES[method],
    details: [
      ...(rel.on === undefined ? [] : [`On: ${on.map(formatScalar).join(', ')}`]),
      ...formatKeys('Presorted Key', segmentKeys ? presorted : []),
    ],
    open: (frame) => {
      const [rows, key] = [input.open(frame), keyOf(frame)];
      if (method === 'adjacent') return withoutAdjacentDuplicates(rows, key, frame.execution);
      const hash = (some: Operator): Operator => new DistinctOperator(some, key, frame.execution);
      if (segmentKeys) return hashedInSegments(rows, segmentKeys, hash, frame);
      return rel.on === undefined
        ? hash(rows)
        : new OrderedDistinctOperator(rows, key, frame.execution);
    },
  };
}

/** Compiles `scalars` into a function that computes the hash key of a row of `input`. */
function compileKey(
  builder: PlanBuilder,
  scalars: readonly Scalar[],
  input: PlanNode,
): (frame: Frame) => RowKeyOf {
  const env = builder.env(input.columns);
  const compiled = scalars.map((scalar) => env.compile(scalar));
  const keyOf = rowKeyFor(scalars.map((scalar) => scalar.type));
  return (frame) => (row) => keyOf(compiled.map((c) => c(row, frame)));
}

export function buildSetOperation(builder: PlanBuilder, rel: SetRel, needs: Needs): PlanNode {
  const joined = setAsJoin(builder, rel);
  if (joined !== undefined) return builder.build(joined, needs.columns);
  const { operator, isAll } = rel;
  const keys = needs.order?.keys ?? [];
  if (keys.length > 0 && chooseSetOperation(builder.search, rel, keys, requestOf(needs)))
    return isAll
      ? mergedUnion(builder, rel, keys, needs)
      : buildDistinct(builder, asDistinct(rel), needs);
  const columns = computedColumns(rel, needs.columns);
  const goal = operator === 'union' ? goalBelow(needs.goal, 1) : undefined;
  const inputs = rel.inputs.map((input) => operandOf(builder, rel, input, columns, goal));
  const facts = {
    columns,
    isOrdered: false,
    details: [],
    children: inputs,
  };
  const keyOf = rowKeyFor(rel.columns.map((column) => column.type));
  if (operator === 'union') {
    return {
      ...facts,
      rows: inputs.reduce((sum, input) => sum + input.rows, 0),
      title: isAll ? 'Append' : 'Union',
      open: (frame) => {
        const all = appendBranches(inputs, frame, { goal: needs.goal });
        return isAll ? all : new DistinctOperator(all, keyOf, frame.execution);
      },
    };
  }
  const [left, right] = [must(inputs[0]), must(inputs[1])];
  const maySkipInput =
    canRepeat(rel) && !mayBeObservedRel(rel) && isRewriteOn('skip after empty input');
  return {
    ...facts,
    rows: Math.max(1, left.rows * SET_FRACTION),
    title: `${operator === 'intersect' ? 'Intersect' : 'Except'}${isAll ? ' All' : ''}`,
    open: (frame) =>
      new SetOperator(
        { left: left.open(frame), right: right.open(frame) },
        { kind: operator, isAll, maySkipInput },
        keyOf,
        frame.execution,
      ),
  };
}

function mergedUnion(
  builder: PlanBuilder,
  rel: SetRel,
  keys: readonly SortKeyRel[],
  needs: Needs,
): PlanNode {
  const columns = computedColumns(rel, withColumnsOf(needs.columns, exprsOf(keys)));
  const inputs = rel.inputs.map((input) => {
    const sorted: SortRel = { kind: 'sort', input, keys: branchKeys(rel, input, keys) };
    return operandOf(builder, rel, sorted, columns, goalOfExactSort(sorted, needs.goal));
  });
  const sortKeys = compileSortKeys(keys, builder.env(columns));
  return {
    columns,
    isOrdered: true,
    children: inputs,
    rows: inputs.reduce((sum, input) => sum + input.rows, 0),
    title: 'Merge Append',
    details: formatKeys('Sort Key', keys),
    open: (frame) =>
      mergeBranches(
        inputs,
        sortKeys.map((key) => key(frame)),
        frame,
        needs.goal,
      ),
  };
}

function computedColumns(rel: SetRel, wanted: ReadonlySet<ColumnId>): ColumnId[] {
  return rel.columns.map(({ id }) => id).filter((id) => isComputed(rel, id, wanted));
}

/** Plans one input of a set operation, with its columns in the order of the operation's output. */
function operandOf(
  builder: PlanBuilder,
  rel: SetRel,
  side: Rel,
  columns: readonly ColumnId[],
  goal: RowGoal | undefined,
): PlanNode {
  const given = outputColumns(side);
  const items = rel.columns.map((column, i): ProjectItem => {
    return { column, expr: columnScalar(must(given[i])) };
  });
  const input: Rel = { kind: 'project', input: side, items };
  // A cached input serves executions with different goals.
  return builder.mayRepeat && isVarying(rel, builder.found) && canCache(input, builder)
    ? buildInput(builder, { whole: rel, input }, new Set(columns))
    : builder.buildFor(input, { columns: new Set(columns), limit: Infinity, goal });
}
