/** Tests that the former names of faults and workloads still select one. */
import { expect, it } from 'vitest';
import { resolveAlias } from '../../../src/app/sim/aliases.ts';
import { WORKLOADS } from '../../../src/app/sim/workloads/index.ts';
import { FAULTS, LASTING_FAULTS } from '../../../src/app/sim/fault-kinds.ts';

const ALL_FAULTS = [...FAULTS, ...LASTING_FAULTS];

it.each([
  'late news',
  'unheard hand-over',
  'absence',
  'unheard commit',
  'leader ahead',
  'near horizon',
  'late births',
])('accepts the former fault name "%s"', (name) => {
  expect(ALL_FAULTS).toContain(resolveAlias(name));
});

it.each(['crowd', 'families', 'fresh', 'holds', 'pasts', 'streams', 'tills'])(
  'accepts the former workload name "%s"',
  (name) => {
    expect(Object.keys(WORKLOADS)).toContain(resolveAlias(name));
  },
);

it('leaves current names unchanged', () => {
  const names = [...ALL_FAULTS, ...Object.keys(WORKLOADS)];
  expect(names.map(resolveAlias)).toEqual(names);
});
