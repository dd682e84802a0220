/** Runs a case of a test with shrunk thresholds, in a combination that its name and `PROPERTY_SEED` determine. */
import { crc32 } from 'node:zlib';
import type { Overrides } from '../../src/app/sim/shrunk-thresholds.ts';
import {
  drawThresholds,
  minimizeThresholds,
  valuesOf,
  withThresholds,
} from '../../src/app/sim/shrunk-thresholds.ts';
import { PROPERTY_SEED } from './property-runs.ts';

/**
 * `check` must start its own servers, and throw if it fails. With `MINIMIZE=1`, a failure is repeated to find the
 * thresholds that cause it. `isKept` names thresholds that keep their values.
 */
export async function checkShrunk(
  name: string,
  check: () => Promise<void>,
  isKept?: (threshold: string) => boolean,
  propertySeed = PROPERTY_SEED,
): Promise<void> {
  const seed = crc32(`${propertySeed} ${name}`);
  const drawn = drawThresholds(seed);
  const overrides: Overrides = (each) => (isKept?.(each.name) === true ? undefined : drawn(each));
  try {
    await withThresholds(overrides, check);
  } catch (cause) {
    const causes =
      process.env['MINIMIZE'] === '1'
        ? await causesOf(overrides, check)
        : 'Set MINIMIZE=1 to find the thresholds that cause it.';
    const seeds = `PROPERTY_SEED=${propertySeed}, combination ${seed}`;
    throw new Error(`${name} failed with shrunk thresholds (${seeds}). ${causes}`, { cause });
  }
}

async function causesOf(overrides: Overrides, check: () => Promise<void>): Promise<string> {
  const least = await minimizeThresholds(valuesOf(overrides), (values) =>
    withThresholds(({ name }) => values[name], check).then(
      () => false,
      () => true,
    ),
  );
  return `These suffice: ${JSON.stringify(least)}`;
}
