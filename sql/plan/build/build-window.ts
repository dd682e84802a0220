/** Builds the node that evaluates window functions over sorted rows. See `WindowRel`. */
import type {
  FrameBoundRel,
  FrameRel,
  SortKeyRel,
  SortRel,
  WindowCallRel,
  WindowRel,
} from '../../algebra/rel.ts';
import { scalarKey } from '../../algebra/scalar-key.ts';
import { columnsIn, scalarsOf } from '../../algebra/walk.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { WindowOperator } from '../../exec/operators/window-operator.ts';
import type { WindowCall } from '../../exec/operators/window-operator.ts';
import type { FrameBound, FrameShape } from '../../exec/windows/frame.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { Needs, PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { evaluateIn, predicateIn } from '../../compile/row-env.ts';
import { compileSortKeys } from './sort-keys.ts';
import { chooseWindow, lookaheadOf, windowOrder } from '../../optimize/order/choose-window.ts';
import { requestOf } from '../plan-node.ts';
import { goalOfInput } from '../row-goal.ts';
import { goalOfExactSort } from './build-sort.ts';
import { formatKeys } from './presorted-input.ts';

export function buildWindow(builder: PlanBuilder, rel: WindowRel, needs: Needs): PlanNode {
  const { columns, order, goal } = needs;
  const wanted = new Set(columns);
  for (const scalar of scalarsOf(rel)) columnsIn(scalar, wanted);
  for (const call of rel.calls) wanted.delete(call.column.id);
  const sorted: SortRel = { kind: 'sort', input: rel.input, keys: windowOrder(rel) };
  const ahead = lookaheadOf(rel);
  const choice = chooseWindow(builder.search, rel, order?.keys ?? [], requestOf(needs));
  const isOrdered = order !== undefined && choice !== undefined;
  const inputGoal = choice?.inputGoal ?? Infinity;
  // If no result depends on later rows, the input can end where the output does. With an ORDER BY of the same keys
  // above, a vector index may then supply it.
  const endsTogether = inputGoal < Infinity && ahead.until === 'row' && ahead.rows === 0;
  const sameGoal = isOrdered ? goal : goalOfExactSort(sorted, goal);
  const input = builder.buildFor(sorted.keys.length === 0 ? rel.input : sorted, {
    columns: wanted,
    limit: Infinity,
    goal: endsTogether ? sameGoal : goalOfInput(goal, inputGoal),
  });
  const env = builder.env(input.columns);
  const partitionBy = compileSortKeys(rel.partitionBy, env);
  const orderBy = compileSortKeys(rel.orderBy, env);
  const frames = [...new Map(rel.calls.map(({ frame }) => [frameKey(frame), frame])).values()];
  const shapes = frames.map((frame) => compileFrame(frame, rel.orderBy, env));
  const places = new Map(frames.map((frame, i) => [frameKey(frame), i]));
  const calls = rel.calls.map((call) => {
    return compileCall(call, places.get(frameKey(call.frame)) ?? 0, env);
  });
  return {
    columns: [...input.columns, ...rel.calls.map((call) => call.column.id)],
    rows: input.rows,
    isOrdered,
    title: 'WindowAgg',
    details: [
      ...formatKeys('Partition Key', rel.partitionBy),
      ...formatKeys('Order Key', rel.orderBy),
    ],
    children: [input],
    open: (frame) =>
      new WindowOperator(
        input.open(frame),
        {
          partitionBy: partitionBy.map((key) => key(frame)),
          orderBy: orderBy.map((key) => key(frame)),
        },
        {
          ahead,
          calls: calls.map((call) => call(frame)),
          shapes: () => shapes.map((shape) => shape(frame)),
        },
        frame.execution,
      ),
  };
}

// -- frames ---------------------------------------------------------------------------------------------------------

function frameKey({ mode, start, end, exclusion }: FrameRel): string {
  const bounds = [start, end].map(({ kind, offset }) => {
    return `${kind} ${offset === undefined ? '' : scalarKey(offset)}`;
  });
  return `${mode} ${bounds.join()} ${exclusion}`;
}

function compileFrame(
  { mode, start, end, exclusion }: FrameRel,
  orderBy: readonly SortKeyRel[],
  env: RowEnv,
): (frame: Frame) => FrameShape {
  const [key] = orderBy;
  const value = mode === 'range' && key !== undefined ? env.compile(key.expr) : undefined;
  const isDescending = key?.isDescending ?? false;
  const bounds = [
    compileBound(start, { which: 'starting', isDescending }, env),
    compileBound(end, { which: 'ending', isDescending }, env),
  ] as const;
  return (frame) => ({
    mode,
    exclusion,
    start: bounds[0](frame),
    end: bounds[1](frame),
    order:
      key === undefined || value === undefined
        ? undefined
        : { ...key, valueOf: (row) => value(row, frame) },
  });
}

function compileBound(
  { kind, offset, range }: FrameBoundRel,
  { which, isDescending }: { readonly which: string; readonly isDescending: boolean },
  env: RowEnv,
): (frame: Frame) => FrameBound {
  if (offset === undefined) return () => ({ kind, count: 0, compare: undefined });
  const compiled: Compiled = env.compile(offset);
  return (frame) => {
    const value = compiled(NO_ROW, frame);
    if (value === null) {
      const message = `frame ${which} offset must not be null`;
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
    }
    if (range !== undefined) {
      // In descending order, preceding rows have greater values.
      const isBefore = (kind === 'preceding') !== isDescending;
      return {
        kind,
        count: 0,
        compare: (a, base) => range.compare(a, { base, offset: value, isBefore }, frame.ctx),
      };
    }
    const count = Number(value);
    if (count >= 0) return { kind, count, compare: undefined };
    const message = `frame ${which} offset must not be negative`;
    throw new SqlError(SQLSTATE.INVALID_PRECEDING_OR_FOLLOWING_SIZE, message);
  };
}

// -- calls ----------------------------------------------------------------------------------------------------------

function compileCall(
  { fn, args, filter }: WindowCallRel,
  shape: number,
  env: RowEnv,
): (frame: Frame) => WindowCall {
  const compiled = args.map((arg) => env.compile(arg));
  const condition = filter === undefined ? undefined : env.compile(filter);
  return (frame) => {
    const values = compiled.map((arg) => evaluateIn(arg, frame));
    if (!('init' in fn)) return { kind: 'function', fn, args: values, shape };
    return {
      kind: 'aggregate',
      shape,
      call: {
        aggregate: { ...fn, final: (state) => fn.final(state, frame.ctx) },
        args: values,
        distinct: undefined,
        orderBy: [],
        filter: condition === undefined ? undefined : predicateIn(condition, frame),
      },
    };
  };
}
