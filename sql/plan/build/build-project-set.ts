/** Builds the node that evaluates set-returning functions for each input row. See `ProjectSetRel`. */
import type { ProjectSetRel, SetCallRel } from '../../algebra/rel.ts';
import { columnsIn, scalarsOf } from '../../algebra/walk.ts';
import { ProjectSetOperator } from '../../exec/operators/project-set-operator.ts';
import type { PlanNode } from '../plan-node.ts';
import { evaluateIn } from '../../compile/row-env.ts';
import { formatScalar } from '../explain/format-scalar.ts';
import { compileSetCalls } from './row-sources.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import { goalBelow } from '../row-goal.ts';
import { areColumnsOf } from '../../optimize/order/sort-orders.ts';
import { rowsOfCalls } from '../../optimize/function-rows.ts';

export function buildProjectSet(
  builder: PlanBuilder,
  rel: ProjectSetRel,
  { columns, order, limit, goal }: Needs,
): PlanNode {
  const wanted = new Set(columns);
  for (const arg of scalarsOf(rel)) columnsIn(arg, wanted);
  // If every input row produces at least one output row, the limit also applies to the input.
  const needed = rel.calls.some(isNeverEmpty) ? limit : Infinity;
  const kept = order && areColumnsOf(rel.input, order.keys) ? order : undefined;
  const input = builder.build(rel.input, wanted, kept, needed, goalBelow(goal, 1));
  const env = builder.env(input.columns);
  const calls = compileSetCalls(rel.calls, env);
  return {
    columns: [...input.columns, ...rel.calls.map((call) => call.column.id)],
    rows: input.rows * rowsOfCalls(rel.calls),
    isOrdered: kept !== undefined && input.isOrdered,
    children: [input],
    title: 'ProjectSet',
    details: [
      rel.calls
        .map(({ fn, args }) => `${fn.name}(${args.map(formatScalar).join(', ')})`)
        .join(', '),
    ],
    open: (frame) =>
      new ProjectSetOperator(
        input.open(frame),
        calls.map(({ fn, args, rows }) => ({
          args: args.map((arg) => evaluateIn(arg, frame)),
          isBeside: fn.isBeside === true,
          rows: (values) => rows(values, frame.ctx),
        })),
        frame.execution,
      ),
  };
}

function isNeverEmpty({ fn, args }: SetCallRel): boolean {
  if (fn.name !== 'generate_series' || args.length !== 2) return false;
  const [from, to] = args.map((arg) => (arg.kind === 'constant' ? arg.value : null));
  return typeof from === 'number' && typeof to === 'number' && from <= to;
}
