/**
 * Subqueries in expressions. An expression cannot wait: a subquery that has to throws `EvaluationWait`, runs to its end,
 * and the expression is evaluated again. Results are kept by the values taken from outside, a bounded number of them.
 */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { resumed } from '../../src/base/steps.ts';
import type { SubqueryScalar } from '../algebra/scalar.ts';
import type { EvaluationRecord } from '../exec/evaluation-wait.ts';
import { EvaluationWait, evaluationRecord } from '../exec/evaluation-wait.ts';
import { MemoryBudget } from '../exec/memory-budget.ts';
import type { Operator } from '../exec/operator.ts';
import { Breather } from '../exec/operator.ts';
import { onlyRow } from '../exec/operators/row-operators.ts';
import type { RowKey } from '../exec/row-keys.ts';
import { rowKeyFor } from '../exec/row-keys.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { CompileEnv } from '../compile/compile-scalar.ts';
import { compileColumn, compileScalar } from '../compile/compile-scalar.ts';
import { keyType, matchKeyFor } from './equi-keys.ts';
import type { Compiled, Frame } from '../compile/frame.ts';
import { NO_ROW } from '../compile/frame.ts';
import type { PlanNode } from './plan-node.ts';
import type { OuterColumns, RowEnv } from '../compile/row-env.ts';
import { KeySet } from '../exec/key-map.ts';

/** A query planned on its own, with the columns that it takes from outside. */
export interface Subplan {
  readonly node: PlanNode;
  readonly env: RowEnv;
  readonly outer: OuterColumns;
  /** It may give something else each time it runs. */
  readonly isVolatile: boolean;
}

const RESULTS_MAX = 1000;

/** The frame that a subplan runs in, for a row outside. */
export function subplanFrames(
  { outer }: Subplan,
  env: CompileEnv,
): (row: Row, frame: Frame) => Frame {
  const columns = outer.columns.map((column) => compileColumn(column, env));
  if (columns.length === 0) return (_row, frame) => ({ ...frame, outer: NO_ROW });
  return (row, frame) => ({ ...frame, outer: columns.map((column) => column(row, frame)) });
}

export function compileSubquery(
  scalar: SubqueryScalar,
  subplan: Subplan,
  env: CompileEnv,
): Compiled {
  switch (scalar.mode) {
    case 'exists':
      return memoized(subplan, env, runExists, (found) => found);
    case 'scalar': {
      const slot = must(subplan.env.slotOf(must(scalar.column).id));
      const run = function* (operator: Operator): Steps<Datum> {
        const row = yield* onlyRow(operator);
        return row?.[slot] ?? null;
      };
      return memoized(subplan, env, run, (value) => value);
    }
    case 'any':
      return compileAny(scalar, subplan, env);
  }
}

function* runExists(operator: Operator): Steps<Datum> {
  try {
    return (yield* operator.next()) !== undefined;
  } finally {
    operator.close();
  }
}

/** `run` makes a result of the rows, `use` the value of it for the row outside. */
function memoized<T>(
  subplan: Subplan,
  env: CompileEnv,
  run: (operator: Operator, frame: Frame) => Steps<T>,
  use: (result: T, row: Row, frame: Frame) => Datum,
): Compiled {
  const frameFor = subplanFrames(subplan, env);
  if (subplan.isVolatile && subplan.outer.columns.length > 0) {
    return eachTime(subplan, frameFor, run, use);
  }
  const keyOf = rowKeyFor(subplan.outer.columns.map((column) => column.type));
  return (row, frame) => {
    const inner = frameFor(row, frame);
    let results = frame.memo.get(subplan) as Map<RowKey, T> | undefined;
    if (results === undefined) frame.memo.set(subplan, (results = new Map()));
    const key = keyOf(inner.outer);
    const known = results.get(key);
    if (known !== undefined || results.has(key)) return use(known as T, row, frame);
    const kept = results;
    const keep = (result: T): void => {
      if (kept.size >= RESULTS_MAX) kept.clear();
      kept.set(key, result);
    };
    const steps = run(subplan.node.open(inner), inner);
    const first = steps.next();
    if (first.done !== true) {
      throw new EvaluationWait(function* (): Steps<void> {
        keep(yield* resumed(steps, first.value));
      });
    }
    keep(first.value);
    return use(first.value, row, frame);
  };
}

interface Result<T> {
  readonly record: EvaluationRecord | undefined;
  readonly value: T;
}

/** As `memoized`, for a query whose result is new for each row: kept only while that row is evaluated. */
function eachTime<T>(
  subplan: Subplan,
  frameFor: (row: Row, frame: Frame) => Frame,
  run: (operator: Operator, frame: Frame) => Steps<T>,
  use: (result: T, row: Row, frame: Frame) => Datum,
): Compiled {
  return (row, frame) => {
    const record = evaluationRecord();
    const known = frame.memo.get(subplan) as Result<T> | undefined;
    if (known !== undefined && known.record === record) return use(known.value, row, frame);
    const inner = frameFor(row, frame);
    throw new EvaluationWait(function* (): Steps<void> {
      const value = yield* run(subplan.node.open(inner), inner);
      frame.memo.set(subplan, { record, value });
    });
  };
}

/** The rows of a query that something is compared with. */
interface Compared {
  readonly rows: readonly (readonly Datum[])[];
  /** Of rows without NULL, where all comparisons are equalities. */
  readonly keys: KeySet | undefined;
  /** Rows with a NULL, which no key finds. */
  readonly keyless: readonly (readonly Datum[])[];
}

function compileAny(scalar: SubqueryScalar, subplan: Subplan, env: CompileEnv): Compiled {
  const { comparisons } = scalar;
  const lefts = comparisons.map((comparison) => compileScalar(comparison.left, env));
  const rights = comparisons.map((comparison) => compileScalar(comparison.right, subplan.env));
  const impls = comparisons.map((comparison) => comparison.operator.impl);
  const types = comparisons.flatMap(({ operator, left, right }) => {
    return operator.symbol === '=' ? (keyType(left.type, right.type) ?? []) : [];
  });
  const keyOf = types.length === comparisons.length ? matchKeyFor(types) : undefined;

  const run = function* (operator: Operator, frame: Frame): Steps<Compared> {
    const rows: Datum[][] = [];
    const keyless: Datum[][] = [];
    const keys = new KeySet();
    const { execution } = frame;
    const { workMemBytes } = execution;
    const isOnce = subplan.outer.columns.length === 0;
    const budget = MemoryBudget.ofNode('subquery', isOnce ? execution : { workMemBytes });
    // It goes with what the frame keeps.
    if (isOnce) frame.memo.set(budget, budget);
    const breather = new Breather(execution);
    try {
      for (let b = yield* operator.next(); b !== undefined; b = yield* operator.next()) {
        for (const row of b) {
          const values = rights.map((right) => right(row, frame));
          rows.push(values);
          budget.addRow(values);
          const key = keyOf?.(values);
          if (key === undefined) keyless.push(values);
          else keys.add(key);
        }
        yield* breather.after(b.length);
      }
    } finally {
      operator.close();
    }
    return { rows, keyless, keys: keyOf === undefined ? undefined : keys };
  };

  const use = ({ rows, keys, keyless }: Compared, row: Row, frame: Frame): Datum => {
    if (rows.length === 0) return false;
    const left = lefts.map((operand) => operand(row, frame));
    if (left.every((value) => value === null)) return null;
    const key = keys === undefined ? undefined : keyOf?.(left);
    if (key !== undefined && keys?.has(key) === true) return true;
    let result: Datum = false;
    for (const right of key === undefined ? rows : keyless) {
      let holds: Datum = true;
      for (let i = 0; i < impls.length && holds !== false; i++) {
        const a = left[i] ?? null;
        const b = right[i] ?? null;
        const value = a === null || b === null ? null : must(impls[i])(a, b, frame.ctx);
        if (value !== true) holds = value;
      }
      if (holds === true) return true;
      if (holds === null) result = null;
      // With a NULL on one side no equality is true any more.
      if (holds === null && keys !== undefined) break;
    }
    return result;
  };
  return memoized(subplan, env, run, use);
}
