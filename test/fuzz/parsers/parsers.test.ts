/** Runs a seeded round of each parser fuzzer. Every input must produce a result or an error with a proper code. */
import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { TARGETS } from './all-targets.ts';
import { scaledRuns } from '../../support/property-runs.ts';

const SEEDS = Array.from({ length: scaledRuns(1) }, (_, i) => i + 1);

it.each(Object.entries(TARGETS))('%s', async (_, target) => {
  const problems: string[] = [];
  let inputCount = 0;
  for (const seed of SEEDS) {
    await target(seededRandom(seed), async (input, work) => {
      inputCount++;
      await work().catch((error: unknown) => {
        problems.push(`seed ${seed}: ${String(error).slice(0, 200)}: ${input.slice(0, 200)}`);
      });
    });
  }
  expect(problems).toEqual([]);
  expect(inputCount).toBeGreaterThan(30);
});
