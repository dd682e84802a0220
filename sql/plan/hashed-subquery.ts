/**
 * A correlated subquery that can be run once for all rows outside (sql/optimize/decorrelate.ts). Nobody knows beforehand
 * for how many it will be evaluated: so it is run for each until that has cost as much as running it once for all would,
 * and from then on its results are found by key.
 *
 * It goes on for each row where there is no memory for the results, or one of them fails: nobody may ask for that one.
 */
import type { Steps } from '../../src/base/steps.ts';
import type { CompileEnv } from '../compile/compile-scalar.ts';
import { compileScalar } from '../compile/compile-scalar.ts';
import type { Frame } from '../compile/frame.ts';
import { SqlError } from '../errors/sql-error.ts';
import { EvaluationWait } from '../exec/evaluation-wait.ts';
import { ABSENT, NumberedKeys } from '../exec/numbered-keys.ts';
import { MemoryBudget } from '../exec/memory-budget.ts';
import { Breather, visitRows } from '../exec/operator.ts';
import type { JoinKeyOf } from '../exec/operators/join-operators.ts';
import type { Row } from '../types/datum.ts';
import type { EquiKey } from './equi-keys.ts';
import { compileKey, keyOfRow } from './equi-keys.ts';
import type { PlanNode } from './plan-node.ts';

export interface HashedPlan {
  readonly node: PlanNode;
  readonly env: CompileEnv;
  /** The outside stands left. */
  readonly keys: readonly EquiKey[];
  readonly isFirstOnly: boolean;
  /** So many runs for one row cost as much as this one. */
  readonly afterRuns: number;
}

/** What a subquery gives for a row outside. May throw `EvaluationWait`. */
export type ResultOf<T> = (row: Row, frame: Frame) => T;
/** The result of a key with one more row, which is not kept; `known` undefined: it is the first. */
export type Gather<T> = (known: T | undefined, row: Row, frame: Frame) => T;

interface Results<T> {
  readonly keys: NumberedKeys;
  readonly values: readonly T[];
  /** Of all keys that have no rows, once one was asked for. */
  ofNone?: { readonly value: T };
}

/** Of an execution. */
interface State<T> {
  runs: number;
  isTried: boolean;
  results: Results<T> | undefined;
}

/** To run a subplan at all, in rows read. */
export const RUN_COST = 100;
/** Who has read all of a table is in conflict with all who write it, however small it is. */
const ALL_COST_MIN = 5000;

/** How many runs for one row cost as much as one for all; both costs in rows read. */
export function runsWorth(costOfAll: number, costOfOne: number): number {
  return Math.max(costOfAll, ALL_COST_MIN) / (RUN_COST + costOfOne);
}

/** Classes of SQLSTATE: of cardinality, of data, of memory, and of limits. */
const OWN_FAILURES = /^(21|22|53|54)/;

/** `forOne` calls `beforeRun` whenever it has to run the query. */
export function hashedResults<T>(
  plan: HashedPlan,
  env: CompileEnv,
  forOne: (beforeRun: (frame: Frame) => void) => ResultOf<T>,
  gather: Gather<T>,
): ResultOf<T> {
  const types = plan.keys.map(({ type }) => type);
  const outer = plan.keys.map(({ left }) => compileScalar(left, env));
  const inner = plan.keys.map(({ right }) => compileScalar(right, plan.env));
  const resultOf = forOne((frame) => {
    let known = frame.memo.get(plan) as State<T> | undefined;
    if (known === undefined)
      frame.memo.set(plan, (known = { runs: 0, isTried: false, results: undefined }));
    const state = known;
    if (state.isTried || state.runs++ < plan.afterRuns) return;
    state.isTried = true;
    throw new EvaluationWait(() =>
      runOnce(plan, { state, gather, keyOf: keyOfRow(inner, types, frame) }, frame),
    );
  });
  const keyOf = compileKey(outer, types);
  return (row, frame) => {
    const results = (frame.memo.get(plan) as State<T> | undefined)?.results;
    if (results === undefined) return resultOf(row, frame);
    const key = keyOf(row, frame);
    const number = key === undefined ? ABSENT : results.keys.find(key);
    if (number !== ABSENT) return results.values[number] as T;
    results.ofNone ??= { value: resultOf(row, frame) };
    return results.ofNone.value;
  };
}

function* runOnce<T>(
  { node, isFirstOnly }: HashedPlan,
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
  const operator = node.open(frame);
  try {
    yield* visitRows(operator, take, new Breather(frame.execution));
    state.results = { keys, values };
    // It goes with what the frame keeps.
    frame.memo.set(budget, budget);
  } catch (error) {
    budget.reset();
    if (!(error instanceof SqlError) || !OWN_FAILURES.test(error.sqlState)) throw error;
  } finally {
    operator.close();
  }
}
