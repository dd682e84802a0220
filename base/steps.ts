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

async function continueAsync<T>(steps: Steps<T>, waiting: Promise<unknown>): Promise<T> {
  for (let next = waiting; ;) {
    let result: IteratorResult<Promise<unknown>, T>;
    try {
      const value = await next;
      result = steps.next(value);
    } catch (error) {
      // An error thrown by the generator also lands here. The generator has then finished, so `throw` rethrows the
      // error.
      result = steps.throw(error);
    }
    if (result.done === true) return result.value;
    next = result.value;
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
