import { describe, expect, it } from 'vitest';
import type { Expiries, TableRecord } from '../../../../base/contention/contention-policy.ts';
import { automaticMode, reservationOf } from '../../../../base/contention/contention-policy.ts';

const NOW = 1e9;
const LATER = NOW + 1;

function tableWith(until: Expiries, setting?: TableRecord['setting']): TableRecord {
  return { until, setting, freeCommits: 0 };
}

describe('the contention policy', () => {
  it.each<[Expiries, string]>([
    [{}, 'locking'],
    [{ free: LATER }, 'optimistic'],
    [{ free: LATER, overlap: LATER }, 'locking'],
    [{ free: LATER, collision: LATER }, 'locking'],
    [{ free: LATER, collision: NOW, contention: NOW }, 'optimistic'],
    [{ collision: LATER, contention: LATER }, 'reserving'],
  ])('with the evidence %j chooses %s', (until, mode) => {
    expect(automaticMode(tableWith(until), NOW).mode).toBe(mode);
  });

  it.each<[Expiries, number, number, string, string]>([
    [{}, 1, 0.5, 'nothing', 'shared'],
    [{}, 0, 0.4, 'nothing', 'nothing'],
    [{ write: LATER }, 0.5, 1, 'exclusive', 'exclusive'],
    [{ write: LATER }, 0.02, 0.02, 'nothing', 'exclusive'],
    [{ write: LATER }, 0.01, 0.02, 'nothing', 'shared'],
    [{ write: LATER }, 0, 0.01, 'nothing', 'nothing'],
  ])(
    'a site with %j and the shares %d and %d reserves %s, or %s after a conflict',
    (until, written, writing, usual, contended) => {
      const inTable = (...table: Parameters<typeof tableWith>): string =>
        reservationOf(tableWith(...table), { until, written, writing }, false, NOW) ?? 'nothing';
      expect(inTable({})).toBe(usual);
      expect(inTable({ contention: LATER })).toBe(contended);
      for (const mode of ['optimistic', 'locking', 'serial'] as const)
        expect(inTable({ contention: LATER }, mode)).toBe('nothing');
      expect(inTable({}, 'reserving')).toBe('exclusive');
    },
  );

  it('does not reserve for an unknown statement that locks its rows', () => {
    expect(reservationOf(tableWith({ contention: LATER }), undefined, true, NOW)).toBeUndefined();
  });
});
