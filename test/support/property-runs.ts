/** Scales the number of cases and the duration of the expensive random tests. `.ci/run` sets it below 1. */
export const PROPERTY_SCALE = Number(process.env['PROPERTY_SCALE'] ?? 1);

export function scaledRuns(count: number): number {
  return Math.ceil(count * PROPERTY_SCALE);
}
