/**
 * Estimates the memory of syntax trees and plans while they are built. Text length is no measure for it: one long literal
 * takes little, and `SELECT * FROM a_view` may take megabytes.
 */
import type { Steps } from '../../src/base/steps.ts';
import { requireHeap } from '../errors/out-of-memory.ts';

/** Only differences within one synchronous run mean anything. */
let builtBytes = 0;

/** Counts a part of a syntax tree or plan. Fails with 53200 if the heap has no room for it. */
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

/** Like `sized`, but leaves out what other sessions build while the steps wait. */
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
