/**
 * Adaptive execution of a correlated subquery that can be decorrelated (sql/optimize/decorrelate.ts). The number of
 * outer rows is not known in advance. The subquery therefore runs once per row until that has cost as much as one
 * decorrelated run. After that run, results are looked up in a hash table.
 *
 * Per-row execution continues if the results do not fit in memory or computing one of them fails, because no outer row
 * may need the failing result.
 */
import type { Steps } from '../../../base/steps.ts';
import type { CompileEnv } from '../../compile/compile-scalar.ts';
import { compileScalar } from '../../compile/compile-scalar.ts';
import type { Frame } from '../frame.ts';
import { isPlanDependent } from '../../errors/plan-dependent.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';
import { ABSENT, NumberedKeys } from '../../exec/numbered-keys.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import { Yielder, visitRows } from '../../exec/operator.ts';
import type { JoinKeyOf } from '../../exec/operators/join-operators.ts';
import type { Row } from '../../types/datum.ts';
import type { EquiKey } from './equi-keys.ts';
import { compileKey } from './equi-keys.ts';
import type { JoinValues } from '../filters/join-values.ts';
import { cacheFrame, joinValuesIn } from '../filters/join-values.ts';
import type { Narrowing } from '../filters/narrowing.ts';
import type { PlanNode } from '../plan-node.ts';
import { SEEK_COST } from '../../optimize/cost.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isIntegerType } from '../../types/sql-type.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface HashedPlan {
  readonly node: PlanNode;
  readonly env: CompileEnv;
  /** The correlation equalities, with the outer expression on the left. */
  readonly keys: readonly EquiKey[];
  readonly isFirstOnly: boolean;
  /** Narrows the read of the plan to the outer values whose results are used. */
  readonly narrowing: Narrowing | undefined;
  /** Number of per-row runs that cost as much as one run of this plan. */
  readonly afterRuns: number;
  /** The cost of a run within a batch, as a fraction of a per-row run. */
  readonly runsOfLookUp: number;
}

/** Returns a subquery's result for an outer row. May throw `EvaluationWait`. */
export type ResultOf<T> = (row: Row, frame: Frame) => T;
/**
 * Folds one more row into the result for a key, without retaining the row. `known` is undefined for the key's first
 * row.
 */
export type Gather<T> = (known: T | undefined, row: Row, frame: Frame) => T;

interface Results<T> {
  readonly keys: NumberedKeys;
  readonly values: readonly T[];
  readonly joinValues: JoinValues | undefined;
  /** The result for all keys that have no rows. It is computed on first use. */
  ofNone?: { readonly value: T };
}

/** The state of a hashed subquery within one execution. */
interface State<T> {
  runs: number;
  isTried: boolean;
  results: Results<T> | undefined;
}

/** Fixed cost of running a subplan once, in units of one row read. */
export const RUN_COST = 100;
/**
 * Minimum cost charged for the decorrelated run. A full scan conflicts with every writer of the table, however small
 * the table is.
 */
const ALL_COST_MIN = threshold('hashed-subquery.ALL_COST_MIN', 5000, 1);
/** Any key but a single integer is hashed as a string. */
const STRING_KEY_COST = 3;

/** Returns how many per-row runs cost as much as one run for all rows. Both costs are in units of one row read. */
export function breakEvenRuns(costOfAll: number, costOfOne: number): number {
  return Math.max(costOfAll, ALL_COST_MIN.value) / (RUN_COST + costOfOne);
}

/** Returns the cost of a run within a batch, as a fraction of a per-row run. */
export function batchedRuns(costOfOne: number, costOfRows = costOfOne): number {
  return Math.min(1, (SEEK_COST + costOfRows) / (RUN_COST + costOfOne));
}

/** Returns the extra cost of one row's key over an integer key, in units of one row read. */
export function hashCost(key: readonly { readonly type: SqlType }[]): number {
  return key.length <= 1 && key.every(({ type }) => isIntegerType(type)) ? 0 : STRING_KEY_COST;
}

/** Returns true if the hashed plan has the results, or will compute them for the next outer row. */
export function isHashed(plan: HashedPlan, { memo }: Frame): boolean {
  const state = memo.get(plan) as State<unknown> | undefined;
  if (state === undefined) return false;
  return state.isTried ? state.results !== undefined : state.runs >= plan.afterRuns;
}

export type BeforeRun = (frame: Frame, isBatched: boolean) => void;

/**
 * Returns a subquery evaluator that switches to the hashed plan after enough runs. `forOne` builds the per-row
 * evaluator, which must call `beforeRun` each time it runs the query.
 */
export function hashedResults<T>(
  plan: HashedPlan,
  env: CompileEnv,
  forOne: (beforeRun: BeforeRun) => ResultOf<T>,
  gather: Gather<T>,
): ResultOf<T> {
  const types = plan.keys.map(({ type }) => type);
  const outer = plan.keys.map(({ left }) => compileScalar(left, env));
  const inner = plan.keys.map(({ right }) => compileScalar(right, plan.env));
  const [outerKeyIn, innerKeyIn] = [compileKey(outer, types), compileKey(inner, types)];
  const resultOf = forOne((frame, isBatched) => {
    let known = frame.memo.get(plan) as State<T> | undefined;
    if (known === undefined)
      frame.memo.set(plan, (known = { runs: 0, isTried: false, results: undefined }));
    const state = known;
    const { runs } = state;
    state.runs += isBatched ? plan.runsOfLookUp : 1;
    if (isBatched || state.isTried || runs < plan.afterRuns) return;
    state.isTried = true;
    throw new EvaluationWait(() =>
      runOnce(plan, { state, gather, keyOf: innerKeyIn(frame) }, frame),
    );
  });
  return (row, frame) => {
    const results = (frame.memo.get(plan) as State<T> | undefined)?.results;
    if (results === undefined || results.joinValues?.add(row, frame) === false) {
      return resultOf(row, frame);
    }
    const key = outerKeyIn(frame)(row);
    const number = key === undefined ? ABSENT : results.keys.find(key);
    if (number !== ABSENT) return results.values[number] as T;
    results.ofNone ??= { value: resultOf(row, frame) };
    return results.ofNone.value;
  };
}

function* runOnce<T>(
  { node, isFirstOnly, narrowing }: HashedPlan,
  {
    state,
    gather,
    keyOf,
  }: { readonly state: State<T>; readonly gather: Gather<T>; readonly keyOf: JoinKeyOf },
  frame: Frame,
): Steps<void> {
  const budget = new MemoryBudget('subquery', frame.execution);
  const keys = new NumberedKeys();
  const values: T[] = [];
  const take = (row: Row): void => {
    const key = keyOf(row);
    if (key === undefined) return;
    const number = keys.find(key);
    if (number !== ABSENT && isFirstOnly) return;
    budget.addRow(row);
    if (number === ABSENT) values[keys.add(key)] = gather(undefined, row, frame);
    else values[number] = gather(values[number], row, frame);
  };
  const joinValues = joinValuesIn(narrowing, frame);
  const operator = node.open(cacheFrame(frame, joinValues));
  try {
    yield* visitRows(operator, take, new Yielder(frame.execution));
    state.results = { keys, values, joinValues };
    // The budget is released together with the frame's cached results.
    frame.memo.set(budget, budget);
  } catch (error) {
    budget.reset();
    if (!isPlanDependent(error)) throw error;
  } finally {
    operator.close();
  }
}
