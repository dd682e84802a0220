/**
 * Compiles subqueries in expressions. Expressions are synchronous, so a subquery that has to wait throws
 * `EvaluationWait`. It then runs to completion, and the expression is evaluated again. A bounded cache keeps the
 * results by their outer values. A subquery that is evaluated for many rows may instead run once for all of them
 * (hashed-subquery.ts).
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { resumed, wait } from '../../../base/steps.ts';
import type { ColumnId, Scalar, SubqueryScalar } from '../../algebra/scalar.ts';
import type { EvaluationRecord } from '../../exec/evaluation-wait.ts';
import { emptyWait, evaluationRecord, keepResult, suspend } from '../../exec/evaluation-wait.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Operator } from '../../exec/operator.ts';
import { Yielder, visitRows } from '../../exec/operator.ts';
import {
  AppendOperator,
  RowsOperator,
  onlyRow,
  tooManyRows,
} from '../../exec/operators/row-operators.ts';
import type { BinaryOperator } from '../../functions/function-types.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { CompileEnv } from '../../compile/compile-scalar.ts';
import { compileCopy, compileScalar } from '../../compile/compile-scalar.ts';
import { keyType, matchKeyFor } from './equi-keys.ts';
import type { Frame } from '../frame.ts';
import { subqueryFrame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { PlanNode } from '../plan-node.ts';
import type { OuterColumns, RowEnv } from '../../compile/row-env.ts';
import { KeySet } from '../../exec/key-map.ts';
import { outputIds } from '../../algebra/rel.ts';
import {
  canRepeat,
  columnsIn,
  freeColumns,
  isLeakproof,
  mayWait,
  relsIn,
} from '../../algebra/walk.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { decorrelate } from '../../optimize/decorrelate.ts';
import type { ScanNode } from './build-scan.ts';
import type { BeforeRun, Gather, HashedPlan, ResultOf } from './hashed-subquery.ts';
import {
  batchedRuns,
  breakEvenRuns,
  hashCost,
  hashedResults,
  isHashed,
} from './hashed-subquery.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import { equalityOf, planNarrowing } from '../filters/narrowing.ts';
import { BOOL } from '../../types/sql-type.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { RowGoal } from '../row-goal.ts';
import { FIRST_ROW } from '../row-goal.ts';
import type { IdentityKey } from '../../types/identity.ts';
import { identityKey } from '../../types/identity.ts';
import { abandonTask } from '../../exec/speculation.ts';
import type { BatchedSubquery, CompiledSubquery } from '../lookups/subquery-look-ups.ts';
import { preparedRows } from '../lookups/subquery-look-ups.ts';
import { DeferredOperator } from '../../exec/operators/deferred-operator.ts';
import { PAIR_COST } from '../../optimize/cost.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A separately planned query, with the outer columns that it references. */
export interface Subplan {
  readonly node: PlanNode;
  readonly env: RowEnv;
  readonly outer: OuterColumns;
  /** True if the query may return a different result each time it runs. */
  readonly isVolatile: boolean;
}

/** Cost of storing one hashed result. It is below that of caching a row, so that a table is not read for both. */
const RESULT_COST = 1.5;
const RESULTS_MAX = threshold('build-subquery.RESULTS_MAX', 1000, 1);
const ANY_FIRST_ROWS = threshold('build-subquery.ANY_FIRST_ROWS', 8, 1);

/** The cached results of a subquery, by the identity of its outer values. */
class Results<T> extends Map<IdentityKey, T> {
  #bytes = 0;

  keep(key: IdentityKey, result: T, bytesMax: number): void {
    const keyBytes = typeof key === 'string' ? key.length : 0;
    const bytes = keyBytes + (result instanceof Compared ? result.bytes : 0);
    if (this.size >= RESULTS_MAX.value || this.#bytes + bytes > bytesMax) {
      this.clear();
      this.#bytes = 0;
    }
    this.#bytes += bytes;
    this.set(key, result);
  }
}

/** Returns a function that builds the subplan's frame for an outer row. */
export function subplanFrames(
  { outer }: Subplan,
  env: CompileEnv,
): (row: Row, frame: Frame) => Frame {
  const columns = outer.columns.map((column) => compileCopy(column, env));
  return (row, frame) => {
    const values = columns.length === 0 ? NO_ROW : columns.map((column) => column(row, frame));
    return subqueryFrame(frame, values);
  };
}

interface SubqueryPlans {
  /** The plan that runs for a single outer row. */
  readonly subplan: Subplan;
  /** The decorrelated plan that runs once for all outer rows, if one exists. */
  readonly hashed: HashedPlan | undefined;
}

/** `outerEnv` is the environment of the expression that contains the subquery. */
export function planSubquery(
  builder: PlanBuilder,
  scalar: SubqueryScalar,
  outerEnv: CompileEnv,
): SubqueryPlans {
  const { found } = builder;
  const columns = subqueryColumns(scalar);
  const first = found.scans.length;
  const subplan = builder.subplan(scalar.query, columns, goalOf(scalar));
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
  // The hashed plan may never run, so its scans are removed from the statement's list of scans.
  const scans = found.scans.splice(first + own.length);
  const hashedRows = scans.reduce((sum, { rows }) => sum + rows, 0);
  const sorts = relsIn(whole.rel).some(({ kind }) => kind === 'sort');
  const rowCost = hashCost(keys) + (sorts ? Math.log2(1 + hashedRows) * PAIR_COST : 0);
  const cost = costOf(scans) + hashedRows * rowCost + node.rows * RESULT_COST;
  // The decorrelated plan can still be correlated through a WITH query that references outer columns.
  if (outer.columns.length > 0) return { subplan, hashed: undefined };
  found.keyed++;
  const costOfOne = costOf(own.filter(({ readsMany }) => readsMany));
  const afterRuns = breakEvenRuns(cost, costOfOne);
  const ties = keys.flatMap(({ left: right, right: left }): Scalar[] => {
    const operator = equalityOf(left, right);
    return operator === undefined ? [] : [{ kind: 'binary', type: BOOL, operator, left, right }];
  });
  return {
    subplan,
    hashed: {
      narrowing: planNarrowing(whole.rel, ties, outerEnv, found),
      node,
      env,
      keys,
      afterRuns,
      runsOfLookUp: batchedRuns(costOfOne, costOf(own.filter(({ stopsEarly }) => !stopsEarly))),
      isFirstOnly: whole.isFirstOnly === true || scalar.mode === 'exists',
    },
  };
}

function goalOf(scalar: SubqueryScalar): RowGoal | undefined {
  if (scalar.mode === 'exists') return FIRST_ROW;
  // A goal would let a sort become an approximate nearest-neighbor search.
  if (!stopsAtMatch(scalar) || relsIn(scalar.query).some(({ kind }) => kind === 'sort'))
    return undefined;
  // The plan is chosen for all rows, because none may match.
  return {
    rows: Math.max(1, rowsOf(scalar.query)),
    at: () => ANY_FIRST_ROWS.value,
    isExact: false,
  };
}

/** A correlated ANY can stop at its first match, if its left side is safe to evaluate before the query ends. */
function stopsAtMatch({ mode, query, comparisons }: SubqueryScalar): boolean {
  return (
    mode === 'any' &&
    isRewriteOn('stop at first match') &&
    comparisons.every((each) => isLeakproof(each.left) && !mayWait(each)) &&
    freeColumns(query).size > 0 &&
    canRepeat(query)
  );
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

interface BatchedPlans extends SubqueryPlans {
  readonly batched: BatchedSubquery | undefined;
}

/** Marks a key for which a scalar subquery has more than one row. */
const SEVERAL = Symbol('several rows');

export function compileSubquery(
  scalar: SubqueryScalar,
  plans: SubqueryPlans,
  env: CompileEnv,
): CompiledSubquery {
  const { subplan, hashed } = plans;
  const { lookUps } = subplan.node;
  const batched: BatchedSubquery | undefined = lookUps && {
    lookUps,
    frameFor: subplanFrames(subplan, env),
    most: decidingRows(scalar),
    mayNeedMore: scalar.mode === 'any' && decidingRows(scalar) < Infinity,
    hasResult: (key, frame) =>
      (hashed !== undefined && isHashed(hashed, frame)) ||
      (frame.memo.get(subplan) as Results<unknown> | undefined)?.has(key) === true,
  };
  return Object.assign(compileMode(scalar, { subplan, hashed, batched }, env), { batched });
}

/** Returns how many rows usually determine the result. It is finite only if duplicates do not affect the result. */
function decidingRows(scalar: SubqueryScalar): number {
  if (scalar.mode === 'exists') return 1;
  return orderIn(scalar.comparisons) && stopsAtMatch(scalar) ? ANY_FIRST_ROWS.value : Infinity;
}

function compileMode(
  scalar: SubqueryScalar,
  plans: BatchedPlans,
  env: CompileEnv,
): CompiledSubquery {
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

/** Reduces a subplan's rows to a result. It may return a partial result that `isEnough` has accepted. */
type Run<T> = (operator: Operator, frame: Frame, isEnough?: (partial: T) => boolean) => Steps<T>;
/** Returns whether a result, which may be partial, decides the subquery's value for an outer row. */
type Decides<T> = (result: T, row: Row, frame: Frame) => boolean;

/**
 * Returns the function that computes a subquery's result. `run` reduces the rows of the per-row subplan. `gatherIn`
 * builds the function that accumulates the rows of the hashed plan.
 */
function resultsOf<T>(
  plans: BatchedPlans,
  env: CompileEnv,
  run: Run<T>,
  gatherIn: (env: CompileEnv) => Gather<T>,
  decides?: Decides<T>,
): ResultOf<T> {
  const { hashed } = plans;
  if (hashed === undefined) return memoized(plans, env, run, decides);
  return hashedResults(
    hashed,
    env,
    (beforeRun) => memoized(plans, env, run, decides, beforeRun),
    gatherIn(hashed.env),
  );
}

function memoized<T>(
  { subplan, batched }: BatchedPlans,
  env: CompileEnv,
  run: Run<T>,
  decides: Decides<T> | undefined,
  beforeRun?: BeforeRun,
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
    if (known !== undefined && decides?.(known, row, frame) !== false) return known;
    const { realMemo } = frame.execution;
    const rows = batched && preparedRows(batched, key, frame);
    if (realMemo === undefined) beforeRun?.(frame, rows !== undefined);
    else {
      const real = (realMemo.get(subplan) as Results<T> | undefined)?.get(key);
      if (real !== undefined && decides?.(real, row, frame) !== false) return real;
      // Every runahead task of a loop would compute this result again. A rehearsal is a single task.
      if (inner.outer.length === 0 && frame.execution.locker === undefined) abandonTask();
    }
    const kept = results;
    const keep = (result: T): void => kept.keep(key, result, frame.execution.workMemBytes);
    const hasDrawn = evaluationRecord()?.hasDrawn === true;
    // A second run for the same outer values reads all rows, so that no third is needed.
    const isEnough =
      decides === undefined || known !== undefined
        ? undefined
        : (partial: T): boolean => decides(partial, row, frame);
    const steps = run(
      rows ? openAfter(rows, batched, subplan.node, inner) : subplan.node.open(inner),
      inner,
      isEnough,
    );
    const first = steps.next();
    if (first.done !== true) return suspend(() => keepResult(resumed(steps, first.value), keep));
    keep(first.value);
    if (hasDrawn) throw emptyWait();
    return first.value;
  };
}

/** Returns the rows that a batch has found. If they may be incomplete, all rows follow on demand. */
function openAfter(
  rows: readonly Row[],
  { most, mayNeedMore }: BatchedSubquery,
  node: PlanNode,
  frame: Frame,
): Operator {
  const found = new RowsOperator(rows);
  if (!mayNeedMore || rows.length < most) return found;
  const all = new DeferredOperator(() => wait(node.open(frame)), frame.execution);
  return new AppendOperator([found, all]);
}

interface Result<T> {
  readonly record: EvaluationRecord | undefined;
  readonly value: T;
}

/**
 * Runs a volatile subquery again for every outer row. The result is cached only until that row's evaluation finishes.
 */
function eachTime<T>(
  subplan: Subplan,
  frameFor: (row: Row, frame: Frame) => Frame,
  run: Run<T>,
): ResultOf<T> {
  return (row, frame) => {
    const record = evaluationRecord();
    const known = frame.memo.get(subplan) as Result<T> | undefined;
    if (known !== undefined && known.record === record) return known.value;
    const inner = frameFor(row, frame);
    return suspend(() =>
      keepResult(run(subplan.node.open(inner), inner), (value) => {
        frame.memo.set(subplan, { record, value });
      }),
    );
  };
}

/** The materialized rows of an IN or ANY subquery. */
class Compared {
  /** The subquery's rows. For an ordering comparison such as `<`, only the most extreme value and one NULL are kept. */
  readonly rows: Row[] = [];
  /** Hash keys of the rows that contain no NULL. Set only if all comparisons are equalities. */
  readonly keys: KeySet | undefined;
  /** Rows that have no hash key, such as those that contain a NULL. */
  readonly keyless: Row[] = [];
  bytes = 0;
  /** True if the subquery may have further rows. */
  isPartial = false;

  constructor(hasKeys: boolean) {
    this.keys = hasKeys ? new KeySet() : undefined;
  }
}

const BY_ORDER: ReadonlySet<string> = new Set(['<', '<=', '>', '>=']);

/**
 * Returns the operator of an ordering comparison such as `x < ANY (...)`, if it can also compare the subquery's values
 * with each other.
 */
function orderIn(comparisons: SubqueryScalar['comparisons']): BinaryOperator['impl'] | undefined {
  const [only, ...more] = comparisons;
  if (only === undefined || more.length > 0) return undefined;
  const { symbol, leftType, rightType, impl } = only.operator;
  const isOneType = leftType.oid === rightType.oid && rightType.name !== 'record';
  return isOneType && BY_ORDER.has(symbol) ? impl : undefined;
}

/**
 * Adds `next` to `rows`, which keeps at most one NULL and the one value for which the comparison is most easily true.
 */
function keepExtreme(rows: Row[], next: Row, holds: (a: Datum, b: Datum) => boolean): void {
  const value = next[0] ?? null;
  const at = rows.findIndex(([kept]) => (kept === null) === (value === null));
  if (at < 0) rows.push(next);
  else if (value !== null && holds(rows[at]?.[0] ?? null, value)) rows[at] = next;
}

function compileAny(
  scalar: SubqueryScalar,
  plans: BatchedPlans,
  env: CompileEnv,
): CompiledSubquery {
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

  const run: Run<Compared> = function* (operator, frame, isEnough) {
    const { execution } = frame;
    const isOnce = subplan.outer.columns.length === 0;
    const budget = MemoryBudget.forUnspillable('subquery', execution);
    // The budget is released together with the frame's cached results.
    if (isOnce) frame.memo.set(budget, budget);
    const compared = none();
    const take = (row: Row): void => {
      if (byOrder === undefined) budget.addRow(row);
      gather(compared, row, frame);
    };
    try {
      const yielder = new Yielder(execution);
      if (isEnough === undefined) yield* visitRows(operator, take, yielder);
      else {
        do {
          const batch = yield* operator.next();
          compared.isPartial = batch !== undefined;
          if (batch !== undefined) yield* yielder.each(batch, take);
        } while (!isEnough(compared));
      }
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
      // The remaining comparisons all involve a NULL, so none of the equalities can be true.
      if (holds === null && keys !== undefined) break;
    }
    return result;
  };
  const decides: Decides<Compared> = (compared, row, frame) =>
    !compared.isPartial || use(compared, row, frame) === true;
  // Any other comparison would test all earlier rows again after each batch.
  const stops = (keyOf ?? byOrder) !== undefined && stopsAtMatch(scalar);
  const comparedOf = resultsOf(plans, env, run, gatherIn, stops ? decides : undefined);
  return (row, frame) => use(comparedOf(row, frame), row, frame);
}
