/** Runs the SQL checker in the simulator on fixed seeds. The runs are short, and `npm run soak` has the long ones. */
import { describe, expect, it } from 'vitest';
import { Coverage, MECHANISMS } from '../sql-checker/coverage.ts';
import { THEMES } from '../sql-checker/generator.ts';
import { checkSimulated } from '../sql-checker/simulated.ts';

const LENGTH = 0.4;
/** Further seeds run only until every mechanism has been used. */
const SEEDS_MAX = 60;

describe('the SQL checker, on 3 and 6 nodes, with and without faults', () => {
  const coverage = new Coverage();
  const check = async (seed: number, theme?: string): Promise<void> => {
    const options = { seed, theme, length: LENGTH, shrinksMax: 0 };
    const again = `npm run soak -- --only sql --seed ${seed}${theme ? ` --theme ${theme}` : ''}`;
    expect(await checkSimulated(options, coverage), again).toBeUndefined();
  };

  it.each(THEMES.map(({ name }, i) => [name, i + 1] as const))(
    'finds no violation in %s',
    async (theme, seed) => {
      const before = coverage.count('committed');
      await check(seed, theme);
      expect(coverage.count('committed')).toBeGreaterThan(before);
    },
  );

  it('uses every mechanism', async () => {
    for (let seed = 1; seed <= SEEDS_MAX && coverage.missing(MECHANISMS).length > 0; seed++) {
      await check(seed);
    }
    expect(coverage.missing(MECHANISMS)).toEqual([]);
  });
});
