/**
 * Subqueries in expressions. An expression cannot wait: a subquery that has to throws `EvaluationWait`, runs to its end,
 * and the expression is evaluated again. Results are kept by the values taken from outside, a bounded number of them.
 * One that is evaluated for many rows may be run once for all of them: hashed-subquery.ts.
 */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import { resumed } from '../../src/base/steps.ts';
import type { ColumnId, SubqueryScalar } from '../algebra/scalar.ts';
import type { EvaluationRecord } from '../exec/evaluation-wait.ts';
import { EvaluationWait, evaluationRecord } from '../exec/evaluation-wait.ts';
import { MemoryBudget } from '../exec/memory-budget.ts';
import type { Operator } from '../exec/operator.ts';
import { Breather, visitRows } from '../exec/operator.ts';
import { onlyRow, tooManyRows } from '../exec/operators/row-operators.ts';
import type { BinaryOperator } from '../functions/function-types.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { CompileEnv } from '../compile/compile-scalar.ts';
import { compileColumn, compileScalar } from '../compile/compile-scalar.ts';
import { keyType, matchKeyFor } from './equi-keys.ts';
import type { Compiled, Frame } from '../compile/frame.ts';
import { NO_ROW } from '../compile/frame.ts';
import type { PlanNode } from './plan-node.ts';
import type { OuterColumns, RowEnv } from '../compile/row-env.ts';
import { KeySet } from '../exec/key-map.ts';
import { outputIds } from '../algebra/rel.ts';
import { columnsIn } from '../algebra/walk.ts';
import { decorrelate } from '../optimize/decorrelate.ts';
import type { ScanNode } from './build-scan.ts';
import type { Gather, HashedPlan, ResultOf } from './hashed-subquery.ts';
import { hashedResults, runsWorth } from './hashed-subquery.ts';
import type { PlanBuilder } from './plan-builder.ts';
import type { IdentityKey } from '../types/identity.ts';
import { identityKey } from '../types/identity.ts';

/** A query planned on its own, with the columns that it takes from outside. */
export interface Subplan {
  readonly node: PlanNode;
  readonly env: RowEnv;
  readonly outer: OuterColumns;
  /** It may give something else each time it runs. */
  readonly isVolatile: boolean;
}

const RESULTS_MAX = 1000;

/** The cached results of a subquery, by the identity of its outer values. */
class Results<T> extends Map<IdentityKey, T> {
  #bytes = 0;

  keep(key: IdentityKey, result: T, bytesMax: number): void {
    const keyBytes = typeof key === 'string' ? key.length : 0;
    const bytes = keyBytes + (result instanceof Compared ? result.bytes : 0);
    if (this.size >= RESULTS_MAX || this.#bytes + bytes > bytesMax) {
      this.clear();
      this.#bytes = 0;
    }
    this.#bytes += bytes;
    this.set(key, result);
  }
}

/** The frame that a subplan runs in, for a row outside. */
export function subplanFrames(
  { outer }: Subplan,
  env: CompileEnv,
): (row: Row, frame: Frame) => Frame {
  const columns = outer.columns.map((column) => compileColumn(column, env));
  return (row, frame) => {
    const { execution, parameters, ctx, memo } = frame;
    const values = columns.length === 0 ? NO_ROW : columns.map((column) => column(row, frame));
    return { execution, parameters, ctx, outer: values, memo };
  };
}

interface SubqueryPlans {
  /** For one row outside. */
  readonly subplan: Subplan;
  /** For all of them. */
  readonly hashed: HashedPlan | undefined;
}

export function planSubquery(builder: PlanBuilder, scalar: SubqueryScalar): SubqueryPlans {
  const { found } = builder;
  const columns = subqueryColumns(scalar);
  const first = found.scans.length;
  const subplan = builder.subplan(scalar.query, columns);
  const own = found.scans.slice(first);
  const whole = decorrelate(scalar.query, () => -++found.made);
  const keys = (whole?.ties ?? []).flatMap(({ outer, inner }) => {
    const type = keyType(outer.type, inner.type);
    return type === undefined ? [] : { left: outer, right: inner, type };
  });
  if (keys.length !== whole?.ties.length) return { subplan, hashed: undefined };
  const wanted = new Set(columns);
  for (const { right } of keys) columnsIn(right, wanted);
  const { node, env, outer } = builder.subplan(whole.rel, wanted);
  // What it reads says nothing of the statement, which may never come to it.
  const cost = costOf(found.scans.splice(first + own.length));
  // NB: a query of WITH may take columns from outside, too.
  if (outer.columns.length > 0) return { subplan, hashed: undefined };
  found.keyed++;
  const afterRuns = runsWorth(cost, costOf(own.filter(({ readsMany }) => readsMany)));
  return {
    subplan,
    hashed: {
      node,
      env,
      keys,
      afterRuns,
      isFirstOnly: whole.isFirstOnly === true || scalar.mode === 'exists',
    },
  };
}

function costOf(scans: readonly ScanNode[]): number {
  return scans.reduce((sum, { path }) => sum + path.rows * path.rowCost, 0);
}

function subqueryColumns(scalar: SubqueryScalar): ReadonlySet<ColumnId> {
  const columns = new Set<ColumnId>();
  if (scalar.column !== undefined) columns.add(scalar.column.id);
  const given = outputIds(scalar.query);
  for (const { right } of scalar.comparisons) {
    for (const id of columnsIn(right)) if (given.has(id)) columns.add(id);
  }
  return columns;
}

/** In place of the value of a key that has several rows. */
const SEVERAL = Symbol('several rows');

export function compileSubquery(
  scalar: SubqueryScalar,
  plans: SubqueryPlans,
  env: CompileEnv,
): Compiled {
  switch (scalar.mode) {
    case 'exists':
      return resultsOf(plans, env, runExists, () => () => true);
    case 'scalar': {
      const slotIn = (of: CompileEnv): number => must(of.slotOf(must(scalar.column).id));
      const slot = slotIn(plans.subplan.env);
      const run = function* (operator: Operator): Steps<Datum> {
        const row = yield* onlyRow(operator);
        return row?.[slot] ?? null;
      };
      const valueOf = resultsOf<Datum | typeof SEVERAL>(plans, env, run, (of) => {
        const at = slotIn(of);
        return (known, row) => (known === undefined ? (row[at] ?? null) : SEVERAL);
      });
      return (row, frame) => {
        const value = valueOf(row, frame);
        if (value === SEVERAL) throw tooManyRows();
        return value;
      };
    }
    case 'any':
      return compileAny(scalar, plans, env);
  }
}

function* runExists(operator: Operator): Steps<Datum> {
  try {
    return (yield* operator.next()) !== undefined;
  } finally {
    operator.close();
  }
}

/** `run` makes a result of the rows of the subplan; what `gatherIn` gives does so of those of the hashed one. */
function resultsOf<T>(
  { subplan, hashed }: SubqueryPlans,
  env: CompileEnv,
  run: (operator: Operator, frame: Frame) => Steps<T>,
  gatherIn: (env: CompileEnv) => Gather<T>,
): ResultOf<T> {
  if (hashed === undefined) return memoized(subplan, env, run);
  return hashedResults(
    hashed,
    env,
    (beforeRun) => memoized(subplan, env, run, beforeRun),
    gatherIn(hashed.env),
  );
}

function memoized<T>(
  subplan: Subplan,
  env: CompileEnv,
  run: (operator: Operator, frame: Frame) => Steps<T>,
  beforeRun?: (frame: Frame) => void,
): ResultOf<T> {
  const frameFor = subplanFrames(subplan, env);
  if (subplan.isVolatile && subplan.outer.columns.length > 0) {
    return eachTime(subplan, frameFor, run);
  }
  return (row, frame) => {
    const inner = frameFor(row, frame);
    let results = frame.memo.get(subplan) as Results<T> | undefined;
    if (results === undefined) frame.memo.set(subplan, (results = new Results()));
    const key = identityKey(inner.outer);
    const known = results.get(key);
    if (known !== undefined) return known;
    beforeRun?.(frame);
    const kept = results;
    const keep = (result: T): void => kept.keep(key, result, frame.execution.workMemBytes);
    const steps = run(subplan.node.open(inner), inner);
    const first = steps.next();
    if (first.done !== true) {
      throw new EvaluationWait(function* (): Steps<void> {
        keep(yield* resumed(steps, first.value));
      });
    }
    keep(first.value);
    return first.value;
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
): ResultOf<T> {
  return (row, frame) => {
    const record = evaluationRecord();
    const known = frame.memo.get(subplan) as Result<T> | undefined;
    if (known !== undefined && known.record === record) return known.value;
    const inner = frameFor(row, frame);
    throw new EvaluationWait(function* (): Steps<void> {
      const value = yield* run(subplan.node.open(inner), inner);
      frame.memo.set(subplan, { record, value });
    });
  };
}

/** The rows of a query that something is compared with. */
class Compared {
  /** Where the comparison is by order, of those without NULL only the one that it holds for most easily. */
  readonly rows: Row[] = [];
  /** Of rows without NULL, where all comparisons are equalities. */
  readonly keys: KeySet | undefined;
  /** Rows with a NULL, which no key finds. */
  readonly keyless: Row[] = [];
  bytes = 0;

  constructor(hasKeys: boolean) {
    this.keys = hasKeys ? new KeySet() : undefined;
  }
}

const BY_ORDER: ReadonlySet<string> = new Set(['<', '<=', '>', '>=']);

/** Of `x < ANY (...)` and its kin, where the operator can compare the values of the query with each other, too. */
function orderIn(comparisons: SubqueryScalar['comparisons']): BinaryOperator['impl'] | undefined {
  const [only, ...more] = comparisons;
  if (only === undefined || more.length > 0) return undefined;
  const { symbol, leftType, rightType, impl } = only.operator;
  const isOneType = leftType.oid === rightType.oid && rightType.name !== 'record';
  return isOneType && BY_ORDER.has(symbol) ? impl : undefined;
}

/** `rows`: at most one with a value, and one with NULL. */
function keepExtreme(rows: Row[], next: Row, holds: (a: Datum, b: Datum) => boolean): void {
  const value = next[0] ?? null;
  const at = rows.findIndex(([kept]) => (kept === null) === (value === null));
  if (at < 0) rows.push(next);
  else if (value !== null && holds(rows[at]?.[0] ?? null, value)) rows[at] = next;
}

function compileAny(scalar: SubqueryScalar, plans: SubqueryPlans, env: CompileEnv): Compiled {
  const { subplan } = plans;
  const { comparisons } = scalar;
  const lefts = comparisons.map((comparison) => compileScalar(comparison.left, env));
  const impls = comparisons.map((comparison) => comparison.operator.impl);
  const types = comparisons.flatMap(({ operator, left, right }) => {
    return operator.symbol === '=' ? (keyType(left.type, right.type) ?? []) : [];
  });
  const keyOf = types.length === comparisons.length ? matchKeyFor(types) : undefined;

  const byOrder = orderIn(comparisons);

  const none = (): Compared => new Compared(keyOf !== undefined);
  const gatherIn = (of: CompileEnv): Gather<Compared> => {
    const rights = comparisons.map((comparison) => compileScalar(comparison.right, of));
    return (known, row, frame) => {
      const compared = known ?? none();
      const values = rights.map((right) => right(row, frame));
      if (byOrder !== undefined) {
        keepExtreme(compared.rows, values, (a, b) => byOrder(a, b, frame.ctx) === true);
        return compared;
      }
      compared.rows.push(values);
      const key = keyOf?.(values);
      if (key === undefined) compared.keyless.push(values);
      else compared.keys?.add(key);
      return compared;
    };
  };
  const gather = gatherIn(subplan.env);

  const run = function* (operator: Operator, frame: Frame): Steps<Compared> {
    const { execution } = frame;
    const isOnce = subplan.outer.columns.length === 0;
    const budget = MemoryBudget.ofNode('subquery', execution);
    // It goes with what the frame keeps.
    if (isOnce) frame.memo.set(budget, budget);
    const compared = none();
    const take = (row: Row): void => {
      if (byOrder === undefined) budget.addRow(row);
      gather(compared, row, frame);
    };
    try {
      yield* visitRows(operator, take, new Breather(execution));
      compared.bytes = budget.bytes;
    } finally {
      operator.close();
      if (!isOnce) budget.reset();
    }
    return compared;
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
  const comparedOf = resultsOf(plans, env, run, gatherIn);
  return (row, frame) => use(comparedOf(row, frame), row, frame);
}
