/** Runs the progress checker on a few seeds, and on the mutant of each promise. `npm run progress` runs more. */
import { expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { checkProgress, reportOf } from '../progress/checker.ts';
import { PROGRESS_MUTANTS } from '../progress/mutants.ts';
import { scaledSample, scaledSeeds } from '../support/property-runs.ts';

const CHEAP = { nodes: 3, ranges: 'one', isPooled: false } as const;
const FAILED_BEFORE = [
  1010, 2079, 2113, 2353, 2601108863, 3083, 3092, 3218, 3251, 3293, 700047, 700305, 900086, 900240,
  131340, 131435, 131574, 131625, 131826, 132004,
];

it.each([...scaledSeeds(3), ...scaledSample(FAILED_BEFORE)])(
  'keeps every promise with seed %i',
  async (seed) => {
    expect(reportOf(await checkProgress(seed))).toBeUndefined();
  },
);

it.each(PROGRESS_MUTANTS)(
  'finds that $promise only with $rule',
  async ({ rule, promise, application }) => {
    const check = async (): Promise<string | undefined> =>
      reportOf(await checkProgress(1, { ...application, ...CHEAP }));
    expect(await check()).toBeUndefined();
    expect(await withBroken(rule, check)).toContain(`broken: ${promise}`);
  },
);
