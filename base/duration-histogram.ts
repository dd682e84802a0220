/**
 * A histogram of durations with fixed buckets, as in Prometheus. Counts from different nodes and times can therefore be
 * added and subtracted, which is not possible with percentiles.
 */

/** Inclusive upper bounds. One more bucket takes longer durations. Peers and stored metrics depend on these values. */
export const BUCKET_BOUNDS_MS: readonly number[] = [
  0.1, 0.15, 0.25, 0.4, 0.6, 1, 1.5, 2.5, 4, 6, 10, 15, 25, 40, 60, 100, 150, 250, 400, 600, 1000,
  1500, 2500, 4000, 6000, 10_000, 15_000, 25_000, 40_000, 60_000,
];

export class DurationHistogram {
  readonly counts: number[] = new Array<number>(BUCKET_BOUNDS_MS.length + 1).fill(0);

  add(ms: number): void {
    let bucket = 0;
    while (ms > (BUCKET_BOUNDS_MS[bucket] ?? Infinity)) bucket++;
    this.counts[bucket] = (this.counts[bucket] ?? 0) + 1;
  }
}

export function totalOf(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

/**
 * Estimates a quantile between 0 and 1 by linear interpolation within its bucket, like `histogram_quantile` in
 * Prometheus. Returns undefined if the histogram is empty.
 */
export function quantileMs(counts: readonly number[], quantile: number): number | undefined {
  let rank = totalOf(counts) * quantile;
  for (const [bucket, count] of counts.entries()) {
    if (count > 0 && rank <= count) {
      const lowMs = BUCKET_BOUNDS_MS[bucket - 1] ?? 0;
      return lowMs + (((BUCKET_BOUNDS_MS[bucket] ?? lowMs) - lowMs) * rank) / count;
    }
    rank -= count;
  }
  return undefined;
}
