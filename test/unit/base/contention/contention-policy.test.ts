import { expect, it } from 'vitest';
import type { Expiries } from '../../../../base/contention/contention-policy.ts';
import { automaticMode } from '../../../../base/contention/contention-policy.ts';

const NOW = 1e9;
const LATER = NOW + 1;

it.each<[Expiries, number, string]>([
  [{}, 0, 'locking'],
  [{ free: LATER }, 0, 'optimistic'],
  [{ free: LATER, overlap: LATER }, 0, 'locking'],
  [{ free: LATER }, 1, 'locking'],
  [{ free: LATER, outsider: LATER }, 0, 'locking'],
  [{ free: LATER, collision: LATER, outsider: NOW }, 0, 'optimistic'],
])('with the evidence %j and %i commits to go, chooses %s', (until, collisionCommits, mode) => {
  const table = { until, setting: undefined, freeCommits: 0, collisionCommits };
  expect(automaticMode(table, NOW).mode).toBe(mode);
});
