/** Tests the choice of the best leader for a range. */
import { expect, it } from 'vitest';
import { nodeId, rangeId } from '../../../../base/ids.ts';
import type { LedRange } from '../../../../cluster/placement/leader-choice.ts';
import { betterLeader, nextLeader } from '../../../../cluster/placement/leader-choice.ts';

/** Two nodes in each of two regions, and a fifth node without a locality. */
const PLACES = ['region=eu,zone=a', 'region=eu,zone=b', 'region=us,zone=a', 'region=us', undefined];
/** Round-trip times between the nodes: 2 ms within a region, 80 ms between regions, and 80 ms to the fifth node. */
const FAR_MS = [
  [0, 2, 80, 80, 80],
  [2, 0, 80, 80, 80],
  [80, 80, 0, 2, 80],
  [80, 80, 2, 0, 80],
  [80, 80, 80, 80, 0],
];
const SAME_RACK = FAR_MS.map((row) => row.map((ms) => Math.min(ms, 0.4)));

interface Case {
  readonly range?: number;
  readonly leader: number;
  readonly down?: readonly number[];
  readonly prefers?: readonly string[];
  /** Number of requests that arrive through each of the nodes 1 to 5. */
  readonly use?: readonly number[];
  readonly commits?: number;
  /** Round-trip times. The default is `FAR_MS`, and an explicit undefined means that they are unknown. */
  readonly ms?: readonly (readonly number[])[] | undefined;
}

function rangeOf(given: Case): LedRange {
  const { range = 1, leader, down = [], prefers: preference = [], use, commits = 0 } = given;
  const ms = 'ms' in given ? given.ms : FAR_MS;
  const voters = PLACES.map((locality, i) => {
    return { nodeId: nodeId(i + 1), locality, canLead: !down.includes(i + 1) };
  });
  return {
    rangeId: rangeId(range),
    leader: nodeId(leader),
    voters,
    preference,
    use: use && {
      requests: new Map(use.flatMap((times, i) => (times > 0 ? [[nodeId(i + 1), times]] : []))),
      commits,
      roundTripMs: (one, other) => ms?.[one - 1]?.[other - 1],
    },
  };
}

function chosen(given: Case): string {
  const choice = betterLeader(rangeOf(given));
  return choice === undefined ? 'stays' : `${choice.leader}: ${choice.why}`;
}

it.each<[string, Case, string]>([
  ['without a preference it stays', { leader: 1 }, 'stays'],
  ['at the place it stays', { leader: 2, prefers: ['region=eu'] }, 'stays'],
  ['a node', { leader: 1, prefers: ['node=3'] }, '3: its table prefers node=3'],
  ['a zone', { leader: 3, prefers: ['region=eu,zone=b'] }, '2: its table prefers region=eu,zone=b'],
  ['its nodes in turn', { leader: 5, prefers: ['region=eu'] }, '2: its table prefers region=eu'],
  [
    'another for the next range',
    { range: 2, leader: 5, prefers: ['region=eu'] },
    '1: its table prefers region=eu',
  ],
  [
    'who is there and up',
    { leader: 5, down: [2], prefers: ['region=eu'] },
    '1: its table prefers region=eu',
  ],
  [
    'the next place when the first is down',
    { leader: 5, down: [1, 2], prefers: ['region=eu', 'region=us'] },
    '4: its table prefers region=us',
  ],
  [
    'at the second place until the first is back',
    { leader: 4, down: [1, 2], prefers: ['region=eu', 'region=us'] },
    'stays',
  ],
  [
    'back at the first',
    { leader: 4, down: [2], prefers: ['region=eu', 'region=us'] },
    '1: its table prefers region=eu',
  ],
  ['where nobody fits it stays', { leader: 4, down: [1, 2], prefers: ['region=eu'] }, 'stays'],
])('by preference: %s', (_, range, expected) => {
  expect(chosen(range)).toBe(expected);
});

it.each<[string, Case, string]>([
  [
    'to its clients',
    { leader: 1, use: [0, 0, 0, 9] },
    '4: the average request latency would fall from 80.0 ms to 0.0 ms',
  ],
  ['from its clients, never', { leader: 4, use: [0, 0, 0, 9] }, 'stays'],
  ['between equal clients it stays', { leader: 1, use: [5, 0, 5] }, 'stays'],
  ['and at the other it would stay, too', { leader: 3, use: [5, 0, 5] }, 'stays'],
  ['to less than two thirds it does not go', { leader: 1, use: [36, 0, 64] }, 'stays'],
  [
    'to more it does',
    { leader: 1, use: [30, 0, 70] },
    '3: the average request latency would fall from 56.0 ms to 24.0 ms',
  ],
  [
    'to a region, though no node there has most of them',
    { leader: 1, use: [30, 0, 35, 35] },
    '4: the average request latency would fall from 56.0 ms to 24.7 ms',
  ],
  [
    'of two as near, in turn',
    { range: 2, leader: 1, use: [0, 0, 35, 35], ms: FAR_MS.map((row) => row.map(halved)) },
    '3: the average request latency would fall from 80.0 ms to 0.5 ms',
  ],
  ['where all are near it stays', { leader: 1, use: [0, 0, 0, 9], ms: SAME_RACK }, 'stays'],
  ['where nobody knows how far it is it stays', { leader: 1, use: [0, 9], ms: undefined }, 'stays'],
  [
    // Reaching a majority takes 80 ms from node 5, and also from node 1.
    'where a majority is as far, commits change nothing',
    { leader: 1, use: [0, 0, 0, 0, 9], commits: 9 },
    '5: the average request latency would fall from 160.0 ms to 80.0 ms',
  ],
  [
    // The clients are at node 5, which is down and so cannot lead.
    'only to who can lead',
    { leader: 1, down: [5], use: [0, 0, 0, 0, 9] },
    'stays',
  ],
  [
    'not away from where its table prefers it',
    { leader: 1, use: [0, 0, 9], prefers: ['region=eu'] },
    'stays',
  ],
  [
    'to the nearest where its table prefers it',
    { leader: 5, use: [0, 0, 9], prefers: ['region=eu', 'region=us'], down: [1, 2] },
    '3: its table prefers region=us',
  ],
])('by client load: %s', (_, range, expected) => {
  expect(chosen(range)).toBe(expected);
});

it('does not move to a node where slower commits would outweigh the saved round trip', () => {
  // Two nodes are close together. The third is far away and gets most requests, so it should lead unless the requests
  // are commits.
  const ms = [
    [0, 1, 50],
    [1, 0, 50],
    [50, 50, 0],
  ];
  const of = (commits: number): number | undefined =>
    betterLeader({
      rangeId: rangeId(1),
      leader: nodeId(1),
      voters: [1, 2, 3].map((id) => ({ nodeId: nodeId(id), locality: undefined, canLead: true })),
      preference: [],
      use: {
        requests: new Map([
          [nodeId(1), 20],
          [nodeId(3), 80],
        ]),
        commits,
        roundTripMs: (one, other) => ms[one - 1]?.[other - 1],
      },
    })?.leader;
  expect([of(0), of(100)]).toEqual([3, undefined]);
});

it.each<[string, Case, number | undefined]>([
  ['in turn', { leader: 1 }, 3],
  ['in turn, for the next range', { range: 2, leader: 1 }, 4],
  ['where its table prefers it', { leader: 1, prefers: ['region=eu'] }, 2],
  ['near its clients', { leader: 4, use: [0, 0, 0, 9] }, 3],
  ['nobody who is down', { leader: 1, down: [2, 3, 4, 5] }, undefined],
])('as the transfer target when the leader leaves: %s', (_, range, expected) => {
  expect(nextLeader(rangeOf(range))).toBe(expected);
});

/** Halves the round-trip time within a region, and leaves the others unchanged. */
function halved(ms: number): number {
  return ms === 2 ? 1 : ms;
}
