/** Long CPU-bound computations, written as generators so that the caller can yield to the event loop between steps. */
import { threshold } from './thresholds.ts';

/**
 * A computation that never waits for I/O. It can be interrupted at each `yield`, which reports how many rows it has
 * processed since the last one.
 */
export type Work<T = void> = Generator<number, T, undefined>;

/**
 * Runs the work to completion without yielding. Use this for work that is known to be short, or where the caller cannot
 * yield.
 */
export function runToCompletion<T>(work: Work<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

const PART_ITEMS = threshold('work.PART_ITEMS', 64, 1);

/** Calls `handle` for successive slices of the indexes `[0, count)`, and yields after each. */
export function* inParts(count: number, handle: (from: number, to: number) => void): Work {
  for (let from = 0; from < count; from += PART_ITEMS.value) {
    const to = Math.min(from + PART_ITEMS.value, count);
    handle(from, to);
    yield to - from;
  }
}
