/** Checks that a random test has reached the code that it is meant for, so that it cannot pass without testing it. */
import { expect } from 'vitest';
import { IS_FULL_SIZE } from './property-runs.ts';

/** A run of a reduced size has so few cases that it can miss the code by chance. Only a full run is judged. */
export function expectEnoughCases(count: number, exceeded = 0): void {
  if (IS_FULL_SIZE)
    expect(count, 'the cases that reached the tested code').toBeGreaterThan(exceeded);
}
