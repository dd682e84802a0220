/** The median of a list of numbers. */

/** Returns the lower middle value if the count is even, and undefined for an empty list. */
export function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1];
}
