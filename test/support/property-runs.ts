/** The size and the seed of the random tests and sweeps. The scripts in `.ci` derive the seed from the commit. */
export const PROPERTY_SCALE = Number(process.env['PROPERTY_SCALE'] ?? 1);
export const PROPERTY_SEED = Number(process.env['PROPERTY_SEED'] ?? 1);
export const IS_FULL_SIZE = PROPERTY_SCALE >= 1;

export function scaledRuns(count: number): number {
  return Math.ceil(count * PROPERTY_SCALE);
}

/** Returns the seed itself by default, and another one for each `PROPERTY_SEED`. */
export function shiftedSeed(seed: number): number {
  return seed + PROPERTY_SEED - 1;
}

/** Returns `scaledRuns(count)` consecutive seeds, from the shifted `first` on. */
export function scaledSeeds(count: number, first = 1): number[] {
  return Array.from({ length: scaledRuns(count) }, (_, i) => shiftedSeed(first + i));
}

/** Returns evenly spaced cases of a sweep, or all of them at full size. `PROPERTY_SEED` shifts the selection. */
export function scaledSample<T>(cases: readonly T[]): T[] {
  const count = scaledRuns(cases.length);
  const shift = Math.abs(PROPERTY_SEED - 1);
  return cases.filter((_, i) => ((i + shift) * count) % cases.length < count);
}
