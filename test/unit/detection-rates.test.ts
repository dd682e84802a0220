/** Tests how `npm run soak` judges and reports the searches for mutants. */
import { expect, it } from 'vitest';
import type { MutantSearch } from '../soak/mutant-searches.ts';
import { DetectionRates } from '../soak/mutant-searches.ts';

function search(name: string, ifBroken?: string, ifIntact?: string): MutantSearch {
  const run: MutantSearch['run'] = (_, broken) =>
    Promise.resolve({ failure: broken === undefined ? ifIntact : ifBroken });
  return { name, rule: 'TXN-7', violation: /skew/, run };
}

it('reports an undetected mutant, and does not fail', async () => {
  const rates = new DetectionRates([
    search('a', 'skew'),
    search('b'),
    search('c', 'crash'),
    search('d'),
  ]);
  for (const seed of [4, 5, 6, 8]) expect(await rates.run(seed)).toBeUndefined();
  expect(rates.toString().split('\n').slice(1)).toEqual([
    '  a: 2 of 2 (100 %)',
    '  b: 0 of 1 (0 %)',
    '  c: 0 of 1 (0 %), and 1 with another failure',
    'never detected: b, c',
    'not tried: 1 of 4 searches',
  ]);
});

it('fails if the control run fails', async () => {
  const rates = new DetectionRates([search('a', 'skew', 'skew')]);
  expect(await rates.run(1)).toBe('the search for a fails with the rule intact:\nskew');
});
