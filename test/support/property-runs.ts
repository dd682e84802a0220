/** Scales the number of random cases in the expensive property tests, which is small by default to keep CI quick. */
const SCALE = Number(process.env['PROPERTY_SCALE'] ?? 1);

export function scaledRuns(count: number): number {
  return Math.ceil(count * SCALE);
}
