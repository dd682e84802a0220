/** Records when the list-append clients committed. Times are in milliseconds from `performance.now()`. */

export class Availability {
  readonly #commitsMs: number[] = [];

  committed(): void {
    this.#commitsMs.push(performance.now());
  }

  /** Returns the longest time without any commit in the given period. */
  longestGapMs(fromMs: number, toMs: number): number {
    let last = fromMs;
    let longest = 0;
    for (const endMs of this.#commitsMs) {
      if (endMs < fromMs || endMs > toMs) continue;
      longest = Math.max(longest, endMs - last);
      last = endMs;
    }
    return Math.max(longest, toMs - last);
  }
}
