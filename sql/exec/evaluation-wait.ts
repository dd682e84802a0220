/**
 * Expressions are evaluated synchronously, but some functions need what has to be fetched first: numbers of a
 * sequence. Such a function throws an `EvaluationWait`; whoever evaluates (`evaluating`) fetches and evaluates again.
 * So an evaluation may run several times; what it has done outside itself is recorded, and not done again.
 */
import type { Steps } from '../../src/base/steps.ts';
import { resumed, run } from '../../src/base/steps.ts';
import { notSupported } from '../errors/sql-error.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import type { CallTarget } from '../functions/eval-context.ts';
import type { CallOutcome } from '../functions/offloaded-call.ts';
import type { Datum, Row } from '../types/datum.ts';

export class EvaluationWait extends Error {
  override readonly name = 'EvaluationWait';
  /** `rows`: how many evaluations like this one are sure to come, with this one; undefined: nobody knows. */
  readonly resolve: (rows: number | undefined) => Steps<void>;

  constructor(resolve: (rows: number | undefined) => Steps<void>) {
    // NB: a stack costs more than all the rest of a short wait, and nobody reads this one.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super('an evaluation has to wait');
    Error.stackTraceLimit = stackTraceLimit;
    this.resolve = resolve;
  }
}

/**
 * The wait for a call in a worker process, or for a turn of the event loop before a costly call. Only expressions compiled
 * by `RowEnv.compileOffloading` throw it. A caller that evaluates outside of `evaluating` must not resolve it, but repeat
 * the evaluation within `evaluating`.
 */
export class OffloadWait extends EvaluationWait {}

/** What one evaluation has done outside itself, in order: numbers taken, sequences set, routines run. */
export class EvaluationRecord {
  readonly #done: { readonly action: string; readonly result: unknown }[] = [];
  #at = 0;
  /** Whether the evaluation has yielded before a costly call. */
  hasYielded = false;
  offloaded: Map<CallTarget, { readonly args: Row; readonly outcome: CallOutcome }> | undefined;

  /** The evaluation runs again from its start. */
  rewind(): void {
    this.#at = 0;
  }

  /** Another evaluation begins. */
  clear(): void {
    if (this.#done.length > 0) this.#done.length = 0;
    this.hasYielded = false;
    this.offloaded = undefined;
    this.#at = 0;
  }

  /** The result of an action that an earlier run has done at this point. */
  replay(action: string): unknown {
    const done = this.#done[this.#at];
    if (done?.action !== action) return undefined;
    this.#at++;
    return done.result;
  }

  add(action: string, result: unknown): void {
    // A run that took another way has no use for the rest.
    this.#done.length = this.#at++;
    this.#done.push({ action, result });
  }
}

/** Of the innermost: evaluations are synchronous, and a subquery that need not wait runs within the one around it. */
let running: EvaluationRecord | undefined;

export function evaluationRecord(): EvaluationRecord | undefined {
  return running;
}

/** Waits that one evaluation may ask for: a few per function call in it. */
const WAITS_MAX = 10000;

/** `rows`: see `EvaluationWait.resolve`. */
export function* evaluating<T>(evaluate: () => T, rows?: number): Steps<T> {
  const record = new EvaluationRecord();
  for (let waits = 0; ; waits++) {
    try {
      return recorded(record, evaluate);
    } catch (error) {
      if (!(error instanceof EvaluationWait) || waits >= WAITS_MAX) throw error;
      yield* error.resolve(rows);
      record.rewind();
    }
  }
}

/** For an evaluation that waits for nothing but offloaded calls. It costs no generator unless it has to wait. */
export function evaluatedOrOffloaded<A, B, T>(
  evaluate: (a: A, b: B) => T,
  a: A,
  b: B,
): MaybePromise<T> {
  try {
    return evaluate(a, b);
  } catch (error) {
    if (!(error instanceof OffloadWait)) throw error;
    return run(evaluating(() => evaluate(a, b)));
  }
}

/** Undefined: the evaluation has to be repeated within `evaluating`. */
export function unlessOffloaded(holds: () => boolean): boolean | undefined {
  try {
    return holds();
  } catch (error) {
    if (error instanceof OffloadWait) return undefined;
    throw error;
  }
}

/** As `evaluating` for each item, without a generator for each. */
export function* evaluatingEach<T>(items: readonly T[], evaluate: (item: T) => void): Steps<void> {
  let at = 0;
  let waits = 0;
  const record = new EvaluationRecord();
  const evaluateRest = (): void => {
    for (; at < items.length; at++) {
      evaluate(items[at] as T);
      record.clear();
      waits = 0;
    }
  };
  while (at < items.length) {
    try {
      recorded(record, evaluateRest);
    } catch (error) {
      if (!(error instanceof EvaluationWait) || waits++ >= WAITS_MAX) throw error;
      yield* error.resolve(items.length - at);
      record.rewind();
    }
  }
}

/** Calls `step`, each time as an evaluation of its own, until it gives false. */
export function* evaluatingWhile(
  step: () => boolean,
  pace: { isDue(): boolean; giveWay(): Steps<void> },
): Steps<void> {
  let waits = 0;
  const record = new EvaluationRecord();
  const goesOn = (): boolean => {
    while (step()) {
      record.clear();
      waits = 0;
      if (pace.isDue()) return true;
    }
    return false;
  };
  for (;;) {
    try {
      if (!recorded(record, goesOn)) return;
      yield* pace.giveWay();
    } catch (error) {
      if (!(error instanceof EvaluationWait) || waits++ >= WAITS_MAX) throw error;
      yield* error.resolve(undefined);
      record.rewind();
    }
  }
}

/** Within an evaluation: the result of `compute` in its first run. `compute` must not record anything itself. */
export function firstResult<T extends Datum>(action: string, compute: () => T): T {
  const known = running?.replay(action) as T | undefined;
  if (known !== undefined) return known;
  const result = compute();
  running?.add(action, result);
  return result;
}

/** Within an evaluation: what the steps give. They run once, however often it does. */
export function once<T>(action: string, steps: () => Steps<T>): T {
  const record = running;
  const done = record?.replay(action) as [T] | undefined;
  if (done !== undefined) return done[0];
  return waitFor(steps(), (result) => record?.add(action, [result]));
}

/** Within an evaluation: what the steps give, if they need not wait. `keep` is given it in any case. */
export function waitFor<T>(steps: Steps<T>, keep?: (result: T) => void): T {
  if (running === undefined)
    throw notSupported('a function that a user has made is not supported here');
  // NB: what they evaluate is no part of this evaluation.
  const first = recorded(undefined, () => steps.next());
  if (first.done === true) {
    keep?.(first.value);
    return first.value;
  }
  throw new EvaluationWait(function* (): Steps<void> {
    const result = yield* resumed(steps, first.value);
    keep?.(result);
  });
}

function recorded<T>(record: EvaluationRecord | undefined, evaluate: () => T): T {
  const around = running;
  running = record;
  try {
    return evaluate();
  } finally {
    running = around;
  }
}
