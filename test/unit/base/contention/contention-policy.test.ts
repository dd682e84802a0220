import { describe, expect, it } from 'vitest';
import type {
  Expiries,
  Outcomes,
  TableRecord,
} from '../../../../base/contention/contention-policy.ts';
import {
  NO_OUTCOMES,
  admissionLimitOf,
  automaticMode,
  needsSuspension,
  reservationOf,
  withOutcome,
} from '../../../../base/contention/contention-policy.ts';

const NOW = 1e9;
const LATER = NOW + 1;
const TWO_MINUTES = 120_000;

function tableWith(until: Expiries, setting?: TableRecord['setting']): TableRecord {
  return { until, setting, freeCommits: 0 };
}

const outcomes = (aborts: number, commits: number): Outcomes => ({
  aborts,
  commits,
  lastEndMs: NOW,
});

describe('the contention policy', () => {
  it.each<[Expiries, string]>([
    [{}, 'locking'],
    [{ free: LATER }, 'optimistic'],
    [{ free: LATER, overlap: LATER }, 'locking'],
    [{ free: LATER, collision: LATER }, 'locking'],
    [{ free: LATER, collision: NOW, contention: NOW }, 'optimistic'],
    [{ collision: LATER, contention: LATER }, 'reserving'],
    [{ contention: LATER, suspension: LATER }, 'locking'],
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
    [{ order: LATER, write: LATER }, 1, 1, 'table', 'table'],
    [{ order: LATER, write: LATER }, 0.4, 0.4, 'nothing', 'exclusive'],
  ])(
    'a site with %j and the shares %d and %d reserves %s, or %s after a conflict',
    (until, written, writing, usual, contended) => {
      const inTable = (...table: Parameters<typeof tableWith>): string =>
        reservationOf(tableWith(...table), { until, written, writing }, false, NOW) ?? 'nothing';
      expect(inTable({})).toBe(usual);
      expect(inTable({ contention: LATER })).toBe(contended);
      expect(inTable({ contention: LATER }, 'locking')).toBe(usual);
      expect(inTable({ contention: LATER }, 'serial')).toBe('nothing');
      expect(inTable({ contention: LATER, suspension: LATER })).toBe('nothing');
    },
  );

  it('does not reserve for an unknown statement that locks its rows', () => {
    expect(reservationOf(tableWith({ contention: LATER }), undefined, true, NOW)).toBeUndefined();
  });

  it.each<[string, Outcomes, Outcomes, boolean]>([
    ['nothing is known', NO_OUTCOMES, NO_OUTCOMES, false],
    ['only two have aborted', outcomes(2, 0), NO_OUTCOMES, false],
    ['few abort', outcomes(8, 56), NO_OUTCOMES, false],
    ['many abort', outcomes(3, 12), NO_OUTCOMES, true],
    ['not many more abort without reservations', outcomes(3, 12), outcomes(30, 34), true],
    ['far more abort without reservations', outcomes(3, 12), outcomes(34, 30), false],
    [
      'that was long ago',
      outcomes(3, 12),
      { ...outcomes(34, 30), lastEndMs: NOW - TWO_MINUTES },
      true,
    ],
    [
      'many aborted long ago',
      { ...outcomes(3, 12), lastEndMs: NOW - TWO_MINUTES },
      NO_OUTCOMES,
      false,
    ],
  ])('decides on a suspension if %s', (_, reserved, suspended, expected) => {
    expect(needsSuspension(reserved, suspended, NOW)).toBe(expected);
  });

  it('admits fewer transactions as more of them abort', () => {
    const limits = [0, 8, 14, 18, 64].map((aborts) =>
      admissionLimitOf(outcomes(aborts, 64 - aborts), NOW),
    );
    expect(limits).toEqual([1225, 11, 3, 1, 1]);
    expect(admissionLimitOf(outcomes(64, 0), NOW + TWO_MINUTES)).toBe(9);
  });

  it('gives old outcomes less weight', () => {
    let counted = outcomes(64, 0);
    for (let i = 0; i < 300; i++) counted = withOutcome(counted, false, NOW);
    expect([Math.round(counted.aborts), Math.round(counted.commits)]).toEqual([1, 63]);
  });
});
