/** Checks that the two CI scripts leave out no test. */
import fs from 'node:fs';
import { expect, it } from 'vitest';
import { GROUPS, filesOfGate } from './gate.ts';
import { PARTS } from './parts.ts';
import { recordedCosts } from './recorded-costs.ts';
import { TIERS, filesMatching } from './tiers.ts';

/** Other tests run the files in these folders as their input, with the packed package. */
const INPUTS = ['examples', 'test/clients/{recipes,runtimes}', 'dist'];
const ALL = filesMatching(['**/*.{test,spec}.*'], INPUTS);
/** A part has two workers. Half of its 30 minutes is the reserve for a slower machine. */
const PART_SECONDS_MAX = 2 * 15 * 60;
const SEEDS = Array.from({ length: 100 }, (_, i) => 1 + i);

it('every test file is in exactly one tier', () => {
  expect(Object.values(TIERS).flat().sort()).toEqual(ALL);
});

it('every test file belongs to a part of the full run', () => {
  expect([...new Set(PARTS.flatMap(({ files }) => files))].sort()).toEqual(ALL);
});

it('every test script of package.json runs a tier, or is a static check', () => {
  const read = (file: string) => fs.readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8');
  const covered = ['all', ...Object.keys(TIERS)].map((tier) => `test:${tier}`);
  const scripts = Object.keys(JSON.parse(read('package.json')).scripts);
  const others = scripts.filter((name) => name.startsWith('test:') && !covered.includes(name));
  expect(others.filter((name) => !read('.ci/static').includes(name))).toEqual([]);
});

it('no part is too long by its recorded times', () => {
  const costOf = recordedCosts('full');
  for (const { name, files } of PARTS) {
    const seconds = files.reduce((sum, file) => sum + costOf(file), 0);
    expect(seconds, `divide ${name}`).toBeLessThan(PART_SECONDS_MAX);
  }
});

it.each(Object.entries(GROUPS))(
  'the gate rotates through all files of the group %s',
  (_, group) => {
    const costOf = recordedCosts('reduced');
    const samples = SEEDS.map((seed) => filesOfGate(group, seed));
    expect([...new Set(samples.flat())].sort()).toEqual([...group.files].sort());
    expect(new Set(samples.map(String)).size).toBe(SEEDS.length);
    expect(filesOfGate(group, 1)).toEqual(samples[0]);
    for (const sample of samples) {
      const drawn = sample.filter((file) => !group.required.includes(file));
      expect(sample.length - drawn.length).toBe(group.required.length);
      const seconds = drawn.reduce((sum, file) => sum + costOf(file), 0);
      expect(Math.floor(seconds)).toBeLessThanOrEqual(group.sampleSeconds);
    }
  },
);
