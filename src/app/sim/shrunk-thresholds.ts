/** Shrinks the thresholds of `base/thresholds.ts` for one run, in a combination that a seed determines. */
import { crc32 } from 'node:zlib';
import type { Random } from '../../../base/env/env.ts';
import type { Threshold, ThresholdChoice } from '../../../base/thresholds.ts';
import { chooseThresholds, declaredThresholds } from '../../../base/thresholds.ts';
import { seededRandom } from './world.ts';

/** Returns the value of a threshold, or undefined to leave it as it is. */
export type Overrides = (threshold: Threshold) => number | undefined;

/** Values by the names of their thresholds. */
export type ThresholdValues = Readonly<Record<string, number>>;

/**
 * The share of the thresholds that a run shrinks. A small share matters too: one shrunk threshold often keeps the data
 * from reaching another.
 */
const SHARES = [0.1, 0.3, 0.6, 1];
const DOUBLINGS_MAX = 3;

/** Each threshold has its own random stream, so a new threshold does not change what a seed draws for the others. */
export function drawThresholds(seed: number, givenShare?: number): Overrides {
  const streamOf = (name: string) => seededRandom(crc32(`${seed} ${name}`));
  const share = givenShare ?? SHARES[streamOf('share').int(0, SHARES.length - 1)] ?? 1;
  return (threshold) => {
    const random = streamOf(threshold.name);
    return random.next() < share ? drawSmall(threshold, random, DOUBLINGS_MAX) : undefined;
  };
}

export function drawSmall(
  { usual, least }: Threshold,
  random: Random,
  doublingsMax: number,
): number {
  const factor = 2 ** random.int(0, doublingsMax);
  const value = least === 0 ? factor >> 1 : least * factor;
  return value < usual ? value : least;
}

/** Returns the values that the overrides give to the declared thresholds, sorted by name. */
export function valuesOf(overrides: Overrides): ThresholdValues {
  const entries = declaredThresholds().flatMap((threshold) => {
    const value = overrides(threshold);
    return value === undefined ? [] : [[threshold.name, value] as const];
  });
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Formats the values as the argument of `quorate sim --thresholds`. */
export function formatThresholds(values: ThresholdValues): string {
  const pairs = Object.entries(values).map(([name, value]) => `${name}=${value}`);
  return pairs.join(',') || 'none';
}

/**
 * Returns a subset of `values` with which `fails` still holds, and from which no single value can be removed (delta
 * debugging). `fails` must hold for `values`.
 */
export async function minimizeThresholds(
  values: ThresholdValues,
  fails: (values: ThresholdValues) => Promise<boolean>,
): Promise<ThresholdValues> {
  let kept = Object.entries(values);
  for (let size = kept.length; size > 0;) {
    const countBefore = kept.length;
    for (let at = 0; at < kept.length;) {
      const rest = kept.toSpliced(at, size);
      if (await fails(Object.fromEntries(rest))) kept = rest;
      else at += size;
    }
    // A removal changes the run, so an earlier value may no longer be needed.
    if (size > 1 || kept.length === countBefore) size = size > 1 ? Math.ceil(size / 2) : 0;
  }
  return Object.fromEntries(kept);
}

/** Applies the overrides on top of those that are in effect. Returns a function that removes them again. */
export function overrideThresholds(overrides: Overrides): () => void {
  let outer: ThresholdChoice;
  chooseThresholds((before) => {
    outer = before;
    return (threshold) => overrides(threshold) ?? before(threshold);
  });
  return () => chooseThresholds(() => outer);
}

export async function withThresholds<T>(overrides: Overrides, run: () => Promise<T>): Promise<T> {
  const restore = overrideThresholds(overrides);
  try {
    return await run();
  } finally {
    restore();
  }
}
