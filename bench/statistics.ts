/** Summary statistics for repeated measurements: median, range, mean and margin of error. */

export function sumBy<Item>(items: readonly Item[], valueOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + valueOf(item), 0);
}

export function meanOf(values: readonly number[]): number {
  return sumBy(values, Number) / values.length;
}

export interface Spread {
  readonly count: number;
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** Returns the median and range of the values, or zeros for an empty list. */
export function spreadOf(values: readonly number[]): Spread {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] ?? 0;
  const median = sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? 0) + upper) / 2;
  return { count: sorted.length, median, min: sorted[0] ?? 0, max: sorted.at(-1) ?? 0 };
}

export interface Estimate {
  readonly mean: number;
  /** Two standard errors, which is roughly a 95 % confidence interval when there are a few dozen values. */
  readonly margin: number;
}

export function estimateOf(values: readonly number[]): Estimate {
  const [count, mean] = [values.length, meanOf(values)];
  const squares = sumBy(values, (value) => (value - mean) ** 2);
  return { mean, margin: count < 2 ? Infinity : 2 * Math.sqrt(squares / (count - 1) / count) };
}
