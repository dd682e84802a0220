/**
 * Counts the calls of functions on large values in this process. A `Breather` looks at the clock only every few rows; when
 * this number has changed it looks at once, because a single row may have used up the time slice.
 */

let count = 0;

export function noteLargeCall(): void {
  count = (count + 1) & 0xfffffff;
}

export function largeCallCount(): number {
  return count;
}
