/**
 * Counts and times of the executions of one statement. They are plain data, and those of several periods or nodes can
 * be added up. Times are also kept in a histogram with logarithmic buckets, from which percentiles are estimated.
 */

export interface RunCounts {
  /** Executions that succeeded. `ms`, `squares`, `minMs` and `maxMs` describe only these. */
  calls: number;
  ms: number;
  /** Sum of the squares of the times, for the standard deviation. */
  squares: number;
  minMs: number;
  maxMs: number;
  /** Rows returned or changed. */
  rows: number;
  failures: number;
  failedMs: number;
  maxFailedMs: number;
  rowsRead: number;
  /** The time for which all executions were suspended. */
  waitMs: number;
  /** The histogram of all executions, from the bucket `firstBucket` on. */
  buckets: number[];
  firstBucket: number;
}

/**
 * Each bucket is 19% wider than the one before it. The first ends at 4 microseconds, and the last begins after an hour.
 */
const BUCKETS_PER_DOUBLING = 4;
const BUCKETS = 122;
const SHORTEST_MS = 1 / 256;

export function noRuns(): RunCounts {
  return {
    calls: 0,
    ms: 0,
    squares: 0,
    minMs: Infinity,
    maxMs: 0,
    rows: 0,
    failures: 0,
    failedMs: 0,
    maxFailedMs: 0,
    rowsRead: 0,
    waitMs: 0,
    buckets: [],
    firstBucket: 0,
  };
}

export function countCall(counts: RunCounts, ms: number, rows: number, rowsRead: number): void {
  counts.calls++;
  counts.ms += ms;
  counts.squares += ms * ms;
  if (ms < counts.minMs) counts.minMs = ms;
  if (ms > counts.maxMs) counts.maxMs = ms;
  counts.rows += rows;
  counts.rowsRead += rowsRead;
  addToBucket(counts, bucketOf(ms), 1);
}

export function countFailure(counts: RunCounts, ms: number, rowsRead: number): void {
  counts.failures++;
  counts.failedMs += ms;
  if (ms > counts.maxFailedMs) counts.maxFailedMs = ms;
  counts.rowsRead += rowsRead;
  addToBucket(counts, bucketOf(ms), 1);
}

export function sumOfRuns(parts: readonly (RunCounts | undefined)[]): RunCounts {
  const sum = noRuns();
  for (const part of parts) {
    if (part === undefined) continue;
    sum.calls += part.calls;
    sum.ms += part.ms;
    sum.squares += part.squares;
    sum.minMs = Math.min(sum.minMs, part.minMs);
    sum.maxMs = Math.max(sum.maxMs, part.maxMs);
    sum.rows += part.rows;
    sum.failures += part.failures;
    sum.failedMs += part.failedMs;
    sum.maxFailedMs = Math.max(sum.maxFailedMs, part.maxFailedMs);
    sum.waitMs += part.waitMs;
    sum.rowsRead += part.rowsRead;
    part.buckets.forEach((count, i) => addToBucket(sum, part.firstBucket + i, count));
  }
  return sum;
}

/** The time of all executions, including those that failed. */
export function spentMs({ ms, failedMs }: RunCounts): number {
  return ms + failedMs;
}

export function longestMs({ maxMs, maxFailedMs }: RunCounts): number {
  return Math.max(maxMs, maxFailedMs);
}

/** Sum of the squared deviations from the mean time of the calls. */
export function spreadOf({ calls, ms, squares }: RunCounts): number {
  return calls < 2 ? 0 : Math.max(0, squares - (ms * ms) / calls);
}

/**
 * Estimates the time that the fraction `share` of the executions did not exceed. Undefined if the histogram is empty.
 */
export function percentileMs(counts: RunCounts, share: number): number | undefined {
  const { buckets, firstBucket } = counts;
  let left = Math.ceil(share * buckets.reduce((sum, count) => sum + count, 0));
  for (const [i, count] of buckets.entries()) {
    if (left <= count) {
      const place = firstBucket + i - 1 + (left - 0.5) / count;
      const ms = SHORTEST_MS * 2 ** (place / BUCKETS_PER_DOUBLING);
      return Math.min(Math.max(ms, counts.failures === 0 ? counts.minMs : 0), longestMs(counts));
    }
    left -= count;
  }
  return undefined;
}

function bucketOf(ms: number): number {
  if (ms <= SHORTEST_MS) return 0;
  return Math.min(Math.ceil(Math.log2(ms / SHORTEST_MS) * BUCKETS_PER_DOUBLING), BUCKETS - 1) | 0;
}

function addToBucket(counts: RunCounts, bucket: number, count: number): void {
  const { buckets } = counts;
  if (buckets.length === 0) counts.firstBucket = bucket;
  for (; counts.firstBucket > bucket; counts.firstBucket--) buckets.unshift(0);
  const at = bucket - counts.firstBucket;
  while (buckets.length <= at) buckets.push(0);
  buckets[at] = (buckets[at] ?? 0) + count;
}
