/**
 * Coroutines for code that only sometimes has to wait, written as generators: `const rows = yield*
 * wait(cursor.next())`.
 *
 * An `async` function always creates a promise and suspends at every `await`. A `Steps` generator continues
 * synchronously if the value is available. A statement whose reads are all served from memory therefore completes in
 * one event-loop iteration, without any promise. These generators yield only promises, and only through `wait`.
 */
import type { MaybePromise } from './maybe-promise.ts';

export type Steps<T> = Generator<Promise<unknown>, T, unknown>;

/**
 * A generator that has finished. A function that usually has nothing to do can return it, and avoid allocating a
 * generator with room for all its variables.
 */
export const NO_STEPS: Steps<undefined> = wait(undefined);
NO_STEPS.next();

/** Returns the value, suspending only if it is a promise. This is the equivalent of `await`. */
export function* wait<T>(value: MaybePromise<T>): Steps<T> {
  if (value instanceof Promise) return (yield value) as T;
  return value;
}

/**
 * Runs the generator to completion. Returns its result directly if it never had to wait, and a promise otherwise. An
 * error is thrown or becomes a rejection accordingly.
 */
export function run<T>(steps: Steps<T>): MaybePromise<T> {
  const first = steps.next();
  return first.done === true ? first.value : continueAsync(steps, first.value);
}

/** Sums the time for which generators have been suspended. */
export interface WaitTime {
  readonly clock: { monotonicMs(): number };
  ms: number;
}

/** The `catch` and `finally` clauses around a generator. They cost less than a second generator that wraps it. */
export interface Guard {
  readonly waited?: WaitTime;
  /** Returns the error to throw instead. */
  failureOf(error: unknown): Steps<unknown>;
  end(): void;
}

/** Like `run`, within the clauses of `guard`. */
export function runGuarded<T>(steps: Steps<T>, guard: Guard): MaybePromise<T> {
  let first: IteratorResult<Promise<unknown>, T>;
  try {
    first = steps.next();
  } catch (error) {
    return run(fail(guard, error));
  }
  if (first.done !== true) return continueAsync(steps, first.value, guard);
  guard.end();
  return first.value;
}

function* fail(guard: Guard, error: unknown): Steps<never> {
  try {
    throw yield* guard.failureOf(error);
  } finally {
    guard.end();
  }
}

async function continueAsync<T>(
  steps: Steps<T>,
  waiting: Promise<unknown>,
  guard?: Guard,
): Promise<T> {
  for (;;) {
    let result: IteratorResult<Promise<unknown>, T>;
    const waited = guard?.waited;
    const sinceMs = waited?.clock.monotonicMs() ?? 0;
    try {
      let value: unknown;
      try {
        value = await waiting;
      } finally {
        if (waited !== undefined) waited.ms += waited.clock.monotonicMs() - sinceMs;
      }
      result = steps.next(value);
    } catch (error) {
      // An error thrown by the generator also lands here. The generator has then finished, so `throw` rethrows the
      // error.
      try {
        result = steps.throw(error);
      } catch (thrown) {
        if (guard === undefined) throw thrown;
        return run(fail(guard, thrown));
      }
    }
    if (result.done === true) {
      guard?.end();
      return result.value;
    }
    waiting = result.value;
  }
}

/** Continues a generator that was already started and is suspended on the promise `waiting`. */
export function* resumed<T>(steps: Steps<T>, waiting: Promise<unknown>): Steps<T> {
  for (let next = waiting; ;) {
    let result: IteratorResult<Promise<unknown>, T>;
    try {
      const value = yield next;
      result = steps.next(value);
    } catch (error) {
      // If the generator itself threw, it has finished, and `throw` rethrows the error.
      result = steps.throw(error);
    }
    if (result.done === true) return result.value;
    next = result.value;
  }
}
