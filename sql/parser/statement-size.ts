/**
 * Estimates the memory of syntax trees and plans while they are built. The length of the text is not a usable measure:
 * one long literal takes little memory, while `SELECT * FROM a_view` may take megabytes.
 */
import type { Steps } from '../../base/steps.ts';
import { requireHeap } from '../errors/out-of-memory.ts';

/** A running total for all sessions. Only a difference within one synchronous stretch of code is meaningful. */
let builtBytes = 0;

/** Accounts for a part of a syntax tree or plan. Fails with 53200 if the heap is too full. */
export function noteBuilt(bytes: number): void {
  builtBytes += bytes;
  requireHeap(bytes);
}

export interface Sized<T> {
  readonly value: T;
  readonly bytes: number;
}

export function sized<T>(build: () => T): Sized<T> {
  const before = builtBytes;
  const value = build();
  return { value, bytes: builtBytes - before };
}

/** Measures the bytes that `steps` builds, excluding what other sessions build while it waits. */
export function* sizedSteps<T>(steps: Steps<T>): Steps<Sized<T>> {
  let bytes = 0;
  let resume = (): ReturnType<Steps<T>['next']> => steps.next();
  for (;;) {
    const { value: step, bytes: more } = sized(resume);
    bytes += more;
    if (step.done === true) return { value: step.value, bytes };
    try {
      const answer = yield step.value;
      resume = () => steps.next(answer);
    } catch (error) {
      resume = () => steps.throw(error);
    }
  }
}
