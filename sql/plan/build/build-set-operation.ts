/** Plans DISTINCT, UNION, INTERSECT and EXCEPT. */
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { DistinctRel, ProjectItem, Rel, SetRel } from '../../algebra/rel.ts';
import { outputColumns, outputIds } from '../../algebra/rel.ts';
import { columnsIn } from '../../algebra/walk.ts';
import { columnScalar } from '../../binder/bind-context.ts';
import { DistinctOperator, SetOperator } from '../../exec/operators/hash-operators.ts';
import { appendBranches } from '../branches.ts';
import { rowKeyFor } from '../../exec/row-keys.ts';
import type { RowKeyOf } from '../../exec/row-keys.ts';
import { buildInput } from './build-keyed.ts';
import type { Frame } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import { setAsJoin } from './repeated-joins.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';

const SET_FRACTION = 0.5;

export function buildDistinct(builder: PlanBuilder, rel: DistinctRel, needs: Needs): PlanNode {
  const outputs = outputColumns(rel.input);
  const on = rel.on ?? outputs.map(columnScalar);
  const columns = new Set(needs.columns);
  for (const scalar of on) columnsIn(scalar, columns);
  const input = builder.buildFor(rel.input, { columns, limit: Infinity });
  const keyOf = compileKey(builder, on, input);
  return {
    columns: input.columns,
    isOrdered: false,
    children: [input],
    rows: Math.max(1, input.rows * SET_FRACTION),
    title: 'Distinct',
    details: rel.on === undefined ? [] : [`On: ${on.map(formatScalar).join(', ')}`],
    open: (frame) => new DistinctOperator(input.open(frame), keyOf(frame), frame.execution),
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
  const inputs = rel.inputs.map((input) => operandOf(builder, rel, input));
  const facts = {
    columns: rel.columns.map((column) => column.id),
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
  return {
    ...facts,
    rows: Math.max(1, left.rows * SET_FRACTION),
    title: `${operator === 'intersect' ? 'Intersect' : 'Except'}${isAll ? ' All' : ''}`,
    open: (frame) =>
      new SetOperator(
        { left: left.open(frame), right: right.open(frame) },
        { kind: operator, isAll },
        keyOf,
        frame.execution,
      ),
  };
}

/** Plans one input of a set operation, with its columns in the order of the operation's output. */
function operandOf(builder: PlanBuilder, rel: SetRel, side: Rel): PlanNode {
  const given = outputColumns(side);
  const items = rel.columns.map((column, i): ProjectItem => {
    return { column, expr: columnScalar(must(given[i])) };
  });
  const input: Rel = { kind: 'project', input: side, items };
  return buildInput(builder, { whole: rel, input }, outputIds(input));
}
