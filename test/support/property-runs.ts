/** Scales the number of cases and the duration of the expensive random tests and sweeps. `.ci/run` sets it below 1. */
export const PROPERTY_SCALE = Number(process.env['PROPERTY_SCALE'] ?? 1);
export const PROPERTY_SEED = Number(process.env['PROPERTY_SEED'] ?? 1);
export const IS_FULL_SIZE = PROPERTY_SCALE >= 1;

export function scaledRuns(count: number): number {
  return Math.ceil(count * PROPERTY_SCALE);
}

/** Returns evenly spaced cases of a sweep, or all of them at full size. `PROPERTY_SEED` shifts the selection. */
export function scaledSample<T>(cases: readonly T[]): T[] {
  const count = scaledRuns(cases.length);
  const shift = Math.abs(PROPERTY_SEED - 1);
  return cases.filter((_, i) => ((i + shift) * count) % cases.length < count);
}
