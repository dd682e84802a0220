/** Which reads reserve and why, how the evidence fades, and which rows become hot. */
import { describe, expect, it } from 'vitest';
import { tablePrefix } from '../../../../base/kv/keyspace.ts';
import type { KvPeers } from '../../../../base/kv/peer-question.ts';
import type { Key } from '../../../../base/span.ts';
import { HotRows } from '../../../../cluster/gateway/reservations/hot-rows.ts';
import type { ReadFacts } from '../../../../cluster/gateway/reservations/policy.ts';
import {
  QUIET_RUNS,
  RULES,
  chooseReservation,
} from '../../../../cluster/gateway/reservations/policy.ts';
import { ReadEvidence } from '../../../../cluster/gateway/reservations/read-evidence.ts';

const KNOWN = { runs: 9, written: 0, followed: 0, conflictRuns: 0 };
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
      evidence.noteRun('s', false, false);
    expect(runs).toBe(QUIET_RUNS);
  });
});

describe('hot rows', () => {
  const [a, b, c, d] = [1, 2, 3, 4].map((n) => `${tablePrefix(20_000)}${n}`) as [
    Key,
    Key,
    Key,
    Key,
  ];

  /** Returns two nodes. The second hears what the first tells its peers. */
  function pair() {
    let answer: (request: object) => unknown = () => undefined;
    const peers = {
      onQuestion: (_: unknown, given: typeof answer) => (answer = given),
      askPeers: (_: unknown, request: object) => Promise.resolve([answer(request)]),
    } as unknown as KvPeers;
    return [new HotRows(peers), new HotRows(peers)] as const;
  }

  it('get a turn on all nodes at the second cycle on the same rows', () => {
    const [node, peer] = pair();
    node.noteCycle([a, b]);
    node.noteCycle([b, c]);
    expect([a, b, c].map((row) => node.turnOf(row))).toEqual([undefined, undefined, undefined]);
    node.noteCycle([b, a]);
    expect(node.turnOf(a)).toBeDefined();
    expect([a, b, c].map((row) => peer.turnOf(row))).toEqual([
      node.turnOf(a),
      node.turnOf(a),
      undefined,
    ]);
  });

  it('share a turn only once a cycle has joined them', () => {
    const [node, peer] = pair();
    const turnCount = () => new Set([a, b, c, d].map((row) => peer.turnOf(row))).size;
    for (const rows of [
      [a, b],
      [a, b],
      [c, d],
      [c, d],
    ])
      node.noteCycle(rows);
    expect(turnCount()).toBe(2);
    node.noteCycle([b, d]);
    expect(turnCount()).toBe(1);
  });

  it('cool down unless blocks wait for their turn and use two of them', () => {
    const [node] = pair();
    for (let i = 0; i < 2; i++) node.noteCycle([a, b]);
    for (let i = 0; i < 100; i++) node.noteUse(new Set([a, b]), true);
    for (let i = 0; i < 16; i++) node.noteUse(new Set([a]), true);
    expect([node.has(a), node.has(b)]).toEqual([false, true]);
    for (let i = 0; i < 16; i++) node.noteUse(new Set([a, b]), false);
    expect(node.isEmpty).toBe(true);
  });
});

it('a rule that is switched off affects neither the reason nor the mode', () => {
  const evidence = { ...CONFLICTED, runs: 0 };
  expect(choice({ evidence })).toBe('exclusive: conflicted');
  expect(choice({ evidence }, 'new')).toBe('shared: conflicted');
  expect(choice({ evidence }, 'conflicted')).toBe('exclusive: new');
});
