/** Which reads reserve and why, and how the evidence fades. */
import { describe, expect, it } from 'vitest';
import type { ReadFacts } from '../../../../cluster/gateway/reservations/policy.ts';
import {
  QUIET_RUNS,
  RULES,
  chooseReservation,
  mayWrite,
} from '../../../../cluster/gateway/reservations/policy.ts';
import { ReadEvidence } from '../../../../cluster/gateway/reservations/read-evidence.ts';

const KNOWN = { runs: 9, written: 0, followed: 0, writing: 0, conflictRuns: 0 };
const WRITTEN = { ...KNOWN, written: 0.5, followed: 0.5 };
const CONFLICTED = { ...KNOWN, conflictRuns: 1 };

function choice(facts: Partial<ReadFacts>, off?: string) {
  const usual = { run: undefined, writesTable: false, tableMode: 'auto', isPlain: true } as const;
  const chosen = chooseReservation(
    { ...usual, evidence: KNOWN, ...facts },
    { isOff: (name) => name === off },
  );
  return chosen === undefined ? 'nothing' : `${chosen.mode}: ${chosen.reason}`;
}

const TABLE: [Partial<ReadFacts>, string][] = [
  [{}, 'nothing'],
  [{ run: 'rerun', tableMode: undefined }, 'shared: rerun'],
  [{ run: 'rerun', tableMode: 'locking', writesTable: true }, 'exclusive: rerun'],
  [{ run: 'rerun', evidence: WRITTEN }, 'exclusive: rerun'],
  [{ run: 'only run', evidence: undefined }, 'shared: only run'],
  [{ tableMode: 'reserving' }, 'exclusive: mode'],
  [{ evidence: WRITTEN }, 'exclusive: written'],
  [{ evidence: { ...WRITTEN, followed: 0.4 } }, 'nothing'],
  [{ evidence: CONFLICTED, isPlain: false }, 'shared: conflicted'],
  [{ evidence: { ...CONFLICTED, written: 0.2 } }, 'exclusive: conflicted'],
  [{ evidence: undefined }, 'exclusive: new'],
  [{ evidence: undefined, isPlain: false }, 'nothing'],
  [{ evidence: undefined, tableMode: undefined }, 'nothing'],
];

describe('the policy', () => {
  it.each(TABLE)('for %j chooses %s', (facts, expected) => {
    expect(choice(facts)).toBe(expected);
  });

  it('has a row above for each rule', () => {
    const reasons = new Set(TABLE.map(([, expected]) => expected.split(': ')[1]));
    expect(RULES.filter(({ reason }) => !reasons.has(reason))).toEqual([]);
  });

  it.each(['optimistic', 'locking', 'serial'] as const)(
    'ignores evidence in the mode %s',
    (tableMode) => {
      for (const evidence of [undefined, WRITTEN, CONFLICTED])
        expect(choice({ tableMode, evidence })).toBe('nothing');
    },
  );

  it('forgets a conflict after a number of runs without one', () => {
    const evidence = new ReadEvidence();
    evidence.noteConflict('s');
    let runs = 0;
    for (; choice({ evidence: evidence.of('s') }) !== 'nothing'; runs++)
      evidence.noteRun('s', false, false, false);
    expect(runs).toBe(QUIET_RUNS);
  });
});

it('a statement takes no turns if its blocks hardly ever write', () => {
  const evidence = new ReadEvidence();
  expect(mayWrite(evidence.of('site'))).toBe(true);
  for (let i = 0; i < 64; i++) evidence.noteRun('site', false, false, i === 0);
  expect(mayWrite(evidence.of('site'))).toBe(false);
  for (let i = 0; i < 4; i++) evidence.noteRun('site', false, false, true);
  expect(mayWrite(evidence.of('site'))).toBe(true);
});

it('a rule that is switched off affects neither the reason nor the mode', () => {
  const evidence = { ...CONFLICTED, runs: 0 };
  expect(choice({ evidence })).toBe('exclusive: conflicted');
  expect(choice({ evidence }, 'new')).toBe('shared: conflicted');
  expect(choice({ evidence }, 'conflicted')).toBe('exclusive: new');
});
