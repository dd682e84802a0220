/** Shrinks the thresholds of `base/thresholds.ts` for one run, in a combination that a seed determines. */
import { crc32 } from 'node:zlib';
import type { Threshold, ThresholdChoice } from '../../../base/thresholds.ts';
import { chooseThresholds } from '../../../base/thresholds.ts';
import { seededRandom } from './world.ts';

/** Returns the value of a threshold, or undefined to leave it as it is. */
export type Overrides = (threshold: Threshold) => number | undefined;

/**
 * The share of the thresholds that a run shrinks. A small share matters too: one shrunk threshold often keeps the data
 * from reaching another.
 */
const SHARES = [0.1, 0.3, 0.6, 1];
const DOUBLINGS_MAX = 3;

/** Each threshold has its own random stream, so a new threshold does not change what a seed draws for the others. */
export function drawThresholds(seed: number): Overrides {
  const streamOf = (name: string) => seededRandom(crc32(`${seed} ${name}`));
  const share = SHARES[streamOf('share').int(0, SHARES.length - 1)] ?? 1;
  return ({ name, usual, least }) => {
    const random = streamOf(name);
    if (random.next() >= share) return undefined;
    const factor = 2 ** random.int(0, DOUBLINGS_MAX);
    const value = least === 0 ? factor >> 1 : least * factor;
    return value < usual ? value : least;
  };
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
