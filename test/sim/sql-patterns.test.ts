/** Plays a few schedules of each application pattern. `npm run soak -- --only patterns` plays more. */
import { expect, it } from 'vitest';
import { PATTERNS } from '../sql-checker/patterns/patterns.ts';
import { checkPatterns } from '../sql-checker/patterns/simulated.ts';
import { scaledRuns, shiftedSeed } from '../support/property-runs.ts';

const SCHEDULES = scaledRuns(8);

it.each(PATTERNS.map((pattern, i) => [pattern.name, pattern, shiftedSeed(i + 1)] as const))(
  'keeps the invariant of %s with and without shortcuts',
  async (_, pattern, seed) => {
    const { failure, committed } = await checkPatterns({
      seed,
      patterns: [pattern],
      schedules: SCHEDULES,
    });
    expect(failure).toBeUndefined();
    expect(committed).toBeGreaterThan(9 * SCHEDULES);
  },
);

// In one of these schedules, an election delays a change of the price until another one has inserted the next period.
it('a restart does not update a newer row at the key that its first run was going to insert', async () => {
  const options = { seed: 1136601979, schedules: 6, isShrinking: false };
  expect((await checkPatterns(options)).failure).toBeUndefined();
});

it('billing begins only when the ranges of its table have leaders', async () => {
  const patterns = PATTERNS.filter(({ name }) => name === 'billing');
  expect((await checkPatterns({ seed: 13864319, patterns, schedules: 6 })).failure).toBeUndefined();
});
