import { describe, expect, it } from 'vitest';
import type {
  Expiries,
  Outcomes,
  SiteRecord,
  TableRecord,
} from '../../../../base/contention/contention-policy.ts';
import {
  NO_OUTCOMES,
  admissionLimitOf,
  policyOf,
  withOutcome,
} from '../../../../base/contention/contention-policy.ts';

const NOW = 1e9;
const LATER = NOW + 1;
const TEN_MINUTES = 600_000;

function tableWith(fields: Partial<TableRecord>): TableRecord {
  return {
    until: {},
    deferredUntilMs: 0,
    freeOverlaps: 0,
    reserved: NO_OUTCOMES,
    suspended: NO_OUTCOMES,
    ...fields,
  };
}

const outcomes = (aborts: number, commits: number): Outcomes => ({
  aborts,
  commits,
  lastEndMs: NOW,
});

describe('the contention policy', () => {
  it.each<[Expiries, number, number, string | undefined]>([
    [{}, 1, 1, undefined],
    [{ write: LATER }, 0.5, 1, 'exclusive'],
    [{ write: LATER }, 0.4, 1, undefined],
    [{ write: NOW }, 1, 1, undefined],
    [{ writer: LATER }, 0.02, 0.02, 'exclusive'],
    [{ writer: LATER }, 0.01, 1, undefined],
    [{ reader: LATER }, 0, 0.02, 'shared'],
    [{ reader: LATER }, 0, 0.01, undefined],
    [{ reader: LATER, writer: LATER }, 0.1, 1, 'exclusive'],
    [{ order: LATER, write: LATER }, 1, 1, 'table'],
    [{ order: LATER, writer: LATER }, 0.4, 0.4, 'exclusive'],
  ])(
    'with the evidence %j and the shares %d and %d reserves %s',
    (until, written, writing, expected) => {
      const site = { until, written, writing };
      expect(policyOf(tableWith({}), site, false, NOW).reservation).toBe(expected);
      const suspended = tableWith({ until: { suspension: LATER, contention: LATER } });
      expect(policyOf(suspended, site, false, NOW).reservation).toBeUndefined();
    },
  );

  it('shares the other reads of a contended table, unless they lock or their blocks seldom write', () => {
    const table = tableWith({ until: { contention: LATER } });
    const site = (writing: number): SiteRecord => ({ until: {}, written: 0, writing });
    expect(policyOf(table, undefined, false, NOW).reservation).toBe('shared');
    expect(policyOf(table, site(0.5), false, NOW).reservation).toBe('shared');
    expect(policyOf(table, site(0.4), false, NOW).reservation).toBeUndefined();
    expect(policyOf(table, undefined, true, NOW).reservation).toBeUndefined();
    expect(policyOf(table, undefined, false, LATER).reservation).toBeUndefined();
  });

  it('defers updates until the recorded time', () => {
    const table = tableWith({ deferredUntilMs: LATER });
    const defers = [NOW, LATER].map((ms) => policyOf(table, undefined, false, ms).defersUpdates);
    expect(defers).toEqual([true, false]);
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
      { ...outcomes(34, 30), lastEndMs: NOW - TEN_MINUTES },
      true,
    ],
    [
      'many aborted long ago',
      { ...outcomes(3, 12), lastEndMs: NOW - TEN_MINUTES },
      NO_OUTCOMES,
      false,
    ],
  ])('decides on a suspension if %s', (_, reserved, suspended, expected) => {
    const policy = policyOf(tableWith({ reserved, suspended }), undefined, false, NOW);
    expect(policy.asksForSuspension).toBe(expected);
  });

  it('admits fewer transactions as more of them abort', () => {
    const limits = [0, 8, 14, 18, 64].map((aborts) =>
      admissionLimitOf(outcomes(aborts, 64 - aborts), NOW),
    );
    expect(limits).toEqual([1225, 11, 3, 1, 1]);
    expect(admissionLimitOf(outcomes(64, 0), NOW + TEN_MINUTES)).toBe(9);
  });

  it('gives old outcomes less weight', () => {
    let counted = outcomes(64, 0);
    for (let i = 0; i < 300; i++) counted = withOutcome(counted, false, NOW);
    expect([Math.round(counted.aborts), Math.round(counted.commits)]).toEqual([1, 63]);
  });
});
