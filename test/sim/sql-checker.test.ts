/** Runs the SQL checker in the simulator on fixed seeds. */
import { describe, expect, it } from 'vitest';
import { Coverage, MECHANISMS } from '../sql-checker/coverage.ts';
import { THEMES } from '../sql-checker/generator.ts';
import { checkSimulated } from '../sql-checker/simulated.ts';

/** A search goes on to further seeds only if a change of timing makes the first ones miss their goal. */
const SEEDS_MAX = 24;

describe('the SQL checker', () => {
  it('finds no violation on 3 and 6 nodes, with and without faults, and uses every mechanism', async () => {
    const coverage = new Coverage();
    const check = async (seed: number, theme?: string): Promise<void> => {
      const again = `npm run soak -- --only sql --seed ${seed}${theme ? ` --theme ${theme}` : ''}`;
      expect(await checkSimulated({ seed, theme, shrinksMax: 0 }, coverage), again).toBeUndefined();
    };
    for (const [i, { name }] of THEMES.entries()) await check(i + 1, name);
    for (let seed = 1; seed <= SEEDS_MAX; seed++) {
      if (coverage.missing(MECHANISMS).length === 0) break;
      await check(seed);
    }
    expect(coverage.missing(MECHANISMS)).toEqual([]);
  });
});
