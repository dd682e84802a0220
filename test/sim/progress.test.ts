/**
 * Runs the progress checker on a few seeds, and on the mutant of each promise. `npm run progress` runs more. The seeds
 * ignore `PROPERTY_SEED`, because about one seed in a hundred fails (docs/internals/testing.md).
 */
import { expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { checkProgress, reportOf } from '../progress/checker.ts';
import { PROGRESS_MUTANTS } from '../progress/mutants.ts';
import { scaledRuns } from '../support/property-runs.ts';

const CHEAP = { nodes: 3, ranges: 'one', isPooled: false } as const;

it.each(Array.from({ length: scaledRuns(3) }, (_, i) => 1 + i))(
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
