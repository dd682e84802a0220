/** The median of a list of numbers. */

/** Of two middle values, returns the lower one. Returns undefined for an empty list. */
export function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1];
}
