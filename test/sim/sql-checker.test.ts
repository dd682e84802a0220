/** Runs the SQL checker in the simulator. The runs are short, and `npm run soak` has the long ones. */
import { describe, expect, it } from 'vitest';
import { Coverage, MECHANISMS } from '../sql-checker/coverage.ts';
import { THEMES } from '../sql-checker/generator.ts';
import { type SimulatedOptions, checkSimulated } from '../sql-checker/simulated.ts';
import { PROPERTY_SCALE, shiftedSeed } from '../support/property-runs.ts';

const LENGTH = 0.4 * PROPERTY_SCALE;
/** Further seeds run only until every mechanism has been used. */
const SEEDS_MAX = 200;
/** Mechanisms that few runs use, and the options under which most runs of `items` use them. */
const RARE: readonly (readonly [readonly string[], Partial<SimulatedOptions>])[] = [
  [
    ['routeRowWithCommit', 'deferralsUndone', 'sqlPipelined'],
    { moves: ['update a counter'], settings: { deferAfterWaits: 0, shortcutsOff: [] } },
  ],
  [
    ['txnsOptimisticFailed'],
    { moves: ['update a row'], settings: { contentionOff: ['lock-history'], shortcutsOff: [] } },
  ],
  [
    ['reservation: an idle holder lost it'],
    {
      moves: ['read, then write back', 'count, then insert'],
      pauseMaxMs: 3000,
      length: 20,
      settings: { contentionOff: [], shortcutsOff: [] },
    },
  ],
];

describe('the SQL checker, on 3 and 6 nodes, with and without faults', () => {
  const coverage = new Coverage();
  const check = async (seed: number, theme?: string): Promise<void> => {
    const options = { seed, theme, length: LENGTH, shrinksMax: 0 };
    const again = `npm run soak -- --only sql --seed ${seed}${theme ? ` --theme ${theme}` : ''}`;
    expect(await checkSimulated(options, coverage), again).toBeUndefined();
  };

  it.each(THEMES.map(({ name }, i) => [name, shiftedSeed(i + 1)] as const))(
    'finds no violation in %s',
    async (theme, seed) => {
      const before = coverage.count('committed');
      // Faults can prevent every commit of a short run. Every second seed has none.
      for (let i = 0; i < 4 && coverage.count('committed') === before; i++)
        await check(seed + i, theme);
      expect(coverage.count('committed')).toBeGreaterThan(before);
    },
  );

  it.each(RARE)('finds no violation in runs that aim at %j', async (mechanisms, aim) => {
    // These seeds have three nodes and no faults. The next test searches for whatever they miss.
    for (let seed = 1; seed <= SEEDS_MAX; seed += 4) {
      const options = { seed, theme: 'items', length: LENGTH, shrinksMax: 0, ...aim };
      expect(await checkSimulated(options, coverage), `seed ${seed}`).toBeUndefined();
      if (coverage.missing(mechanisms).length === 0) break;
    }
  });

  it('uses every mechanism', async () => {
    for (let seed = 1; seed <= SEEDS_MAX && coverage.missing(MECHANISMS).length > 0; seed++) {
      await check(seed);
    }
    expect(coverage.missing(MECHANISMS)).toEqual([]);
  });
});
