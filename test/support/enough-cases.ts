/** Checks that a random test has reached the code that it is meant for, so that it cannot pass without testing it. */
import { expect } from 'vitest';
import { IS_FULL_SIZE, PROPERTY_SEED } from './property-runs.ts';

/**
 * `exceeded` applies to the default seed. The count varies widely between seeds, so another seed needs only one case. A
 * run of a reduced size can miss the code by chance, and is not judged.
 */
export function expectEnoughCases(count: number, exceeded = 0): void {
  if (!IS_FULL_SIZE) return;
  const bound = PROPERTY_SEED === 1 ? exceeded : 0;
  expect(count, 'the cases that reached the tested code').toBeGreaterThan(bound);
}
