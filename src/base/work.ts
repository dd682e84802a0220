/** Long computations, written as generators so that whoever runs them can let others have a turn in between. */

/** A computation that never waits. It may be interrupted where it yields the number of rows that it has handled. */
export type Work<T = void> = Generator<number, T, undefined>;

/** For work that is known to be little, or where nobody can give way. */
export function atOnce<T>(work: Work<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

const PART_ITEMS = 64;

/** Goes through the places below `count`, some at a time. */
export function* inParts(count: number, handle: (from: number, to: number) => void): Work {
  for (let from = 0; from < count; from += PART_ITEMS) {
    const to = Math.min(from + PART_ITEMS, count);
    handle(from, to);
    yield to - from;
  }
}
