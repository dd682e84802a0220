/**
 * Lets synchronous expression evaluation wait for asynchronous work, such as fetching sequence values.
 *
 * A function that has to wait throws an `EvaluationWait`. The driver (`evaluating`) does the work and then evaluates
 * the expression again from the start. An evaluation may therefore run several times. Its side effects are recorded,
 * and later runs replay their results instead of repeating them.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { NO_STEPS, resumed, run, wait } from '../../base/steps.ts';
import { notSupported } from '../errors/sql-error.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { CallTarget } from '../functions/eval-context.ts';
import type { CallOutcome } from '../functions/offloaded-call.ts';
import type { Datum, Row } from '../types/datum.ts';
import { BULK_STEPS, stepsDone } from '../../base/work-budget.ts';

/**
 * An error that never runs the constructor of `Error`. That would walk the stack even with a `stackTraceLimit` of 0,
 * which costs more than the rest of a short wait.
 */
const StacklessError = function () {} as unknown as new () => Error;
StacklessError.prototype = Error.prototype;

export class EvaluationWait extends StacklessError {
  override readonly name = 'EvaluationWait';
  override readonly message = 'expression evaluation is suspended until a result is available';
  /**
   * Does the work that the evaluation waits for. `rows` is a prefetch hint: the number of similar evaluations that are
   * certain to run, including this one, or undefined if unknown.
   */
  readonly resolve: (rows: number | undefined) => Steps<void>;

  constructor(resolve: (rows: number | undefined) => Steps<void>) {
    super();
    this.resolve = resolve;
  }
}

/**
 * Throws an `EvaluationWait`, for callers that wait in most executions. V8 looks up the source position of every throw,
 * which is slow in optimized code, and it does not optimize a function that never returns.
 */
export function suspend(resolve: EvaluationWait['resolve']): never {
  throw new EvaluationWait(resolve);
}

/** Throws a caught wait again, outside optimized code as `suspend` does. */
export function passOn(waiting: EvaluationWait): never {
  throw waiting;
}

/**
 * Thrown to wait for a call in a worker process, or to yield to the event loop before a costly call. Only expressions
 * compiled by `RowEnv.compileOffloading` throw it. A caller that evaluates outside of `evaluating` must not resolve it,
 * but repeat the evaluation within `evaluating`.
 */
export class OffloadWait extends EvaluationWait {}

/** The side effects of one evaluation, in order, with their results: `nextval`, `setval` and routine calls. */
export class EvaluationRecord {
  #done: { readonly action: string; readonly result: unknown }[] | undefined;
  #at = 0;
  /** Whether the evaluation has yielded before a costly call. */
  hasYielded = false;
  /**
   * Whether this run has drawn a value, such as a UUID, that a replay of the transaction draws again (TXN-21). A wait
   * discards that value. A subquery or routine then always waits, so that the replay discards the same values.
   */
  hasDrawn = false;
  offloaded: Map<CallTarget, { readonly args: Row; readonly outcome: CallOutcome }> | undefined;
  /** The results that `pinnedResult` has found in a cache. */
  pinned: Map<string, unknown> | undefined;

  /** The prefetch hint for `EvaluationWait.resolve`, or a function that computes it. */
  readonly #rows: number | (() => number) | undefined;

  constructor(rows?: number | (() => number)) {
    this.#rows = rows;
  }

  get rowsAhead(): number | undefined {
    return typeof this.#rows === 'function' ? this.#rows() : this.#rows;
  }

  /** Restarts the replay, because the same evaluation is about to run again. */
  rewind(): void {
    this.hasDrawn = false;
    this.#at = 0;
  }

  clear(): void {
    this.#done = undefined;
    this.hasYielded = this.hasDrawn = false;
    this.offloaded = this.pinned = undefined;
    this.#at = 0;
  }

  /** Returns the result that an earlier run recorded for `action` at this position, or undefined if there is none. */
  replay(action: string): unknown {
    const done = this.#done?.[this.#at];
    if (done?.action !== action) return undefined;
    this.#at++;
    return done.result;
  }

  add(action: string, result: unknown): void {
    const done = { action, result };
    // If this run took a different path than the earlier one, the remaining recorded actions no longer apply.
    if (this.#done === undefined) this.#done = [done];
    else {
      this.#done.length = this.#at;
      this.#done.push(done);
    }
    this.#at++;
  }
}

/**
 * The record of the innermost running evaluation. A module variable is safe because evaluations are synchronous. They
 * nest when a subquery runs without waiting.
 */
let running: EvaluationRecord | undefined;

export function evaluationRecord(): EvaluationRecord | undefined {
  return running;
}

/** The most waits that one evaluation may request. Normally it needs a few per function call. */
const WAITS_MAX = 10000;

/** The rest of an evaluation that has to wait. */
export class Suspended<T> {
  readonly steps: Steps<T>;

  constructor(steps: Steps<T>) {
    this.steps = steps;
  }
}

/**
 * Calls `evaluate` until it completes, resolving each `EvaluationWait` that it throws. `rows` is the prefetch hint for
 * `EvaluationWait.resolve`.
 */
export function* evaluating<T>(evaluate: () => T, rows?: number): Steps<T> {
  const record = new EvaluationRecord(rows);
  const outcome = attempt(record, evaluate, undefined, undefined);
  return outcome instanceof EvaluationWait ? yield* repeating(record, evaluate, outcome) : outcome;
}

/** Like `evaluating`, but makes the first attempt at once. No generator is allocated unless it has to wait. */
export function evaluatedNow<A, B, T>(
  evaluate: (a: A, b: B) => T,
  a: A,
  b: B,
  rows?: number,
): T | Suspended<T> {
  const record = new EvaluationRecord(rows);
  const outcome = attempt(record, evaluate, a, b);
  if (!(outcome instanceof EvaluationWait)) return outcome;
  return new Suspended(repeating(record, evaluate.bind(undefined, a, b), outcome));
}

function* repeating<T>(
  record: EvaluationRecord,
  evaluate: () => T,
  first: EvaluationWait,
): Steps<T> {
  let outcome: T | EvaluationWait = first;
  for (let waits = 0; outcome instanceof EvaluationWait; waits++) {
    if (waits >= WAITS_MAX) throw outcome;
    yield* outcome.resolve(record.rowsAhead);
    record.rewind();
    outcome = attempt(record, evaluate, undefined, undefined);
  }
  return outcome;
}

/** Runs an evaluation once, and returns its result or its wait. Throwing the wait again would be slow. */
function attempt<A, B, T>(
  record: EvaluationRecord,
  evaluate: (a: A, b: B) => T,
  a: A,
  b: B,
): T | EvaluationWait {
  const around = running;
  running = record;
  try {
    return evaluate(a, b);
  } catch (error) {
    if (error instanceof EvaluationWait) return error;
    throw error;
  } finally {
    running = around;
  }
}

/** Runs an evaluation that can wait only for offloaded calls. No generator is allocated unless it has to wait. */
export function evaluatedOrOffloaded<A, B, T>(
  evaluate: (a: A, b: B) => T,
  a: A,
  b: B,
): MaybePromise<T> {
  try {
    return evaluate(a, b);
  } catch (error) {
    if (!(error instanceof OffloadWait)) throw error;
    return run(evaluating(evaluate.bind(undefined, a, b)));
  }
}

/**
 * Evaluates a condition. Returns undefined if it needs an offloaded call; the caller must then repeat it within
 * `evaluating`.
 */
export function unlessOffloaded(holds: () => boolean): boolean | undefined {
  try {
    return holds();
  } catch (error) {
    if (error instanceof OffloadWait) return undefined;
    throw error;
  }
}

/** The part of a `Yielder` that a loop of evaluations uses. */
interface Pace {
  isDue(rows?: number): boolean;
  yieldNow(): Steps<void>;
}

/** A series of evaluations that share one record. */
interface Loop {
  readonly record: EvaluationRecord;
  readonly pace: Pace | undefined;
  /** The number of waits of the current evaluation. */
  waits: number;
}

interface EachLoop<T> extends Loop {
  readonly items: readonly T[];
  at: number;
}

/** Runs evaluations of a loop. Returns true if more remain, and the loop has to yield first. */
type Stride<L, A> = (loop: L, argument: A) => boolean;

function startLoop<L extends Loop, A>(stride: Stride<L, A>, loop: L, argument: A): Steps<void> {
  const outcome = attempt(loop.record, stride, loop, argument);
  return outcome === false ? NO_STEPS : continueLoop(stride, loop, argument, outcome);
}

function* continueLoop<L extends Loop, A>(
  stride: Stride<L, A>,
  loop: L,
  argument: A,
  first: true | EvaluationWait,
): Steps<void> {
  const { record, pace } = loop;
  let outcome: boolean | EvaluationWait = first;
  for (; outcome !== false; outcome = attempt(record, stride, loop, argument)) {
    if (outcome === true) yield* must(pace).yieldNow();
    else {
      if (loop.waits++ >= WAITS_MAX) throw outcome;
      yield* outcome.resolve(record.rowsAhead);
      record.rewind();
    }
  }
}

/**
 * Runs `evaluate` on each item as a separate evaluation. Cheaper than `evaluating`, which allocates a generator per
 * call. With `pace`, it yields after expensive items. The caller counts the rows.
 */
export function* evaluatingEach<T>(
  items: readonly T[],
  evaluate: (item: T) => void,
  pace?: Pace,
): Steps<void> {
  yield* startEvaluatingEach(items, evaluate, pace);
}

/** Like `evaluatingEach`, but begins at once, and returns the remaining steps. */
export function startEvaluatingEach<T>(
  items: readonly T[],
  evaluate: (item: T) => void,
  pace?: Pace,
): Steps<void> {
  const record = new EvaluationRecord(() => items.length - loop.at);
  const loop: EachLoop<T> = { record, pace, waits: 0, items, at: 0 };
  return startLoop(evaluateItems, loop, evaluate);
}

function evaluateItems<T>(loop: EachLoop<T>, evaluate: (item: T) => void): boolean {
  const { items, record, pace } = loop;
  let endSteps = stepsDone() + BULK_STEPS.value;
  while (loop.at < items.length) {
    evaluate(items[loop.at] as T);
    record.clear();
    loop.waits = 0;
    if (++loop.at === items.length || stepsDone() < endSteps) continue;
    if (pace?.isDue(0) === true) return true;
    endSteps = stepsDone() + BULK_STEPS.value;
  }
  return false;
}

/** Calls `step` until it returns false. Each call is a separate evaluation. */
export function* evaluatingWhile(
  step: () => boolean,
  pace: Pace,
  rowsLeft?: () => number,
): Steps<void> {
  yield* startEvaluatingWhile(step, pace, rowsLeft);
}

/** Like `evaluatingWhile`, but begins at once, and returns the remaining steps. */
export function startEvaluatingWhile(
  step: () => boolean,
  pace: Pace,
  rowsLeft?: () => number,
): Steps<void> {
  return startLoop(evaluateSteps, { record: new EvaluationRecord(rowsLeft), pace, waits: 0 }, step);
}

function evaluateSteps(loop: Loop, step: () => boolean): boolean {
  while (step()) {
    loop.record.clear();
    loop.waits = 0;
    if (loop.pace?.isDue() === true) return true;
  }
  return false;
}

/**
 * Calls `compute` in the first run of the current evaluation, and returns the recorded result in later runs. `compute`
 * must not record any action itself.
 */
export function firstResult<T extends Datum>(action: string, compute: () => T): T {
  const known = running?.replay(action) as T | undefined;
  if (known !== undefined) return known;
  const result = compute();
  running?.add(action, result);
  return result;
}

/**
 * Looks up a result that a wait has put into a bounded cache, and keeps it until the current evaluation ends. Otherwise
 * an evaluation that needs more results than the cache holds would never finish. Keys must be unique among all caches.
 */
export function pinnedResult<T>(
  cache: { get(key: string): T | undefined } | undefined,
  key: string,
): T | undefined {
  const result = (running?.pinned?.get(key) as T | undefined) ?? cache?.get(key);
  if (result !== undefined && running !== undefined)
    (running.pinned ??= new Map()).set(key, result);
  return result;
}

/**
 * Runs `steps` from within an evaluation and returns their result. They run only once, even if the evaluation is
 * repeated.
 */
export function once<T>(action: string, steps: () => Steps<T>): T {
  const record = running;
  const done = record?.replay(action) as [T] | undefined;
  if (done !== undefined) return done[0];
  const started = steps();
  const first = firstStepOf(started);
  if (first.done !== true) return suspendIn(started, first.value, recorderOf(must(record), action));
  record?.add(action, [first.value]);
  if (record?.hasDrawn === true) throw emptyWait();
  return first.value;
}

function recorderOf(record: EvaluationRecord, action: string): (result: unknown) => void {
  return (result) => record.add(action, [result]);
}

/** Returns a wait without any work, which only makes the evaluation run again. */
export function emptyWait(): EvaluationWait {
  return new EvaluationWait(() => wait(undefined));
}

/**
 * Runs `steps` from within an evaluation. Returns their result if they finish without waiting, and otherwise throws an
 * `EvaluationWait` that finishes them. `keep` receives the result in both cases.
 */
export function waitFor<T>(steps: Steps<T>, keep?: (result: T) => void): T {
  const first = firstStepOf(steps);
  if (first.done !== true) return suspendIn(steps, first.value, keep);
  keep?.(first.value);
  return first.value;
}

/** Expressions that the steps evaluate must not be recorded as part of the current evaluation. */
function firstStepOf<T>(steps: Steps<T>): IteratorResult<Promise<unknown>, T> {
  const around = running;
  if (around === undefined)
    throw notSupported('user-defined functions are not supported in this context');
  running = undefined;
  try {
    return steps.next();
  } finally {
    running = around;
  }
}

/** A separate function, because a closure in the caller would cost an allocation in the calls that do not wait. */
function suspendIn<T>(
  steps: Steps<T>,
  waiting: Promise<unknown>,
  keep: ((result: T) => void) | undefined,
): never {
  return suspend(() => keepResult(resumed(steps, waiting), keep));
}

/**
 * Does the work of a wait. If it finishes synchronously, that saves an exception and a second run of the evaluation. An
 * evaluation that has drawn a value always waits (`hasDrawn`).
 */
export function resolveOrSuspend(resolve: EvaluationWait['resolve']): void {
  if (running?.hasDrawn !== false) suspend(resolve);
  const steps = resolve(running.rowsAhead);
  const first = firstStepOf(steps);
  if (first.done !== true) suspendIn(steps, first.value, undefined);
}

/** Passes the result of `steps` to `keep`. A generator closure in its place would create a prototype for each wait. */
export function* keepResult<T>(
  steps: Steps<T>,
  keep: ((result: T) => void) | undefined,
): Steps<void> {
  const result = yield* steps;
  keep?.(result);
}
