/** Runs the SQL checker in the simulator on fixed seeds, and shows that it detects broken rules. */
import { describe, expect, it } from 'vitest';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { Coverage, MECHANISMS } from '../sql-checker/coverage.ts';
import { THEMES } from '../sql-checker/generator.ts';
import { checkSimulated } from '../sql-checker/simulated.ts';

/** A search goes on to further seeds only if a change of timing makes the first ones miss their goal. */
const SEEDS_MAX = 24;

const MUTANTS: readonly { rule: Rule; theme: string; seed: number }[] = [
  { rule: 'TXN-23', theme: 'jobs', seed: 5 },
  { rule: 'TXN-24', theme: 'jobs', seed: 1 },
  { rule: 'TXN-27', theme: 'serial-ledger', seed: 1 },
];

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

  it.each(MUTANTS)('detects that $rule is broken', async ({ rule, theme, seed: first }) => {
    let report: string | undefined;
    // Odd seeds have no faults, and are cheaper.
    for (let seed = first; report === undefined && seed < first + SEEDS_MAX; seed += 2)
      report = await checkSimulated({ seed, theme, broken: rule, shrinksMax: 0 });
    expect(report).toContain('no serial order gives the responses');
  });
});
