/** Tests how the nodes' reports are combined into a cluster snapshot, and the event descriptions derived from it. */
import { describe, expect, it } from 'vitest';
import type { LastingFault } from '../../../src/app/console/demo/fault-changes.ts';
import { withFault } from '../../../src/app/console/demo/fault-changes.ts';
import { NO_FAULTS } from '../../../src/app/console/faults.ts';
import type { CollectedReports } from '../../../src/app/console/merge-reports.ts';
import { mergeReports } from '../../../src/app/console/merge-reports.ts';
import type {
  Faults,
  NodeReport,
  ReplicaDetail,
  TxnAtReplica,
} from '../../../src/app/console/cluster-snapshot.ts';

const THREE = [1, 2, 3];
const FIVE = [1, 2, 3, 4, 5];

type ReportFields = Partial<Pick<NodeReport, 'members' | 'hears' | 'wallMs' | 'transactions'>> &
  Partial<Pick<ReplicaDetail, 'role' | 'term' | 'commitIndex'>> & {
    /** The term of each log entry. */
    readonly terms?: readonly number[];
    readonly voters?: readonly number[];
  };

/** Builds one node's report for a cluster with a single range, which node 1 leads by default. */
function part(id: number, fields: ReportFields = {}): NodeReport {
  const { members = THREE, terms = [1], term = 1, commitIndex = 1, voters = members } = fields;
  const { role = id === 1 ? 'leader' : 'follower', hears = members.filter((each) => each !== id) } =
    fields;
  const both = { term, commitIndex, lastIndex: terms.length, isQuiet: false };
  const log = terms.map((term, i) => ({ index: i + 1, term, words: 'commit' }));
  return {
    id,
    members,
    hears,
    isReady: true,
    wallMs: fields.wallMs ?? 0,
    replicaCount: 1,
    ranges: [{ ...both, id: 1, start: 'a key', table: 7, voters, isLeader: role === 'leader' }],
    replicas: [{ ...both, range: 1, node: id, role, leaseMs: 0, appliedIndex: 1, log }],
    messages: [],
    transactions: fields.transactions ?? [],
  };
}

function pictureOf(parts: readonly NodeReport[], more: Partial<CollectedReports> = {}) {
  return mergeReports({ atMs: 0, look: [], parts, ...more });
}

function describeChanges(
  parts: readonly NodeReport[],
  more?: Partial<CollectedReports>,
): readonly string[] {
  return pictureOf(parts, more).sentences.map(({ text }) => text);
}

function after(nodes: readonly number[], ...all: readonly LastingFault[]): { faults: Faults } {
  return {
    faults: all.reduce((faults, fault) => withFault(faults, fault, nodes, []).faults, NO_FAULTS),
  };
}

const whole = THREE.map((id) => part(id));

describe('the event descriptions', () => {
  it('for a healthy cluster', () => {
    expect(describeChanges(whole)).toEqual([
      'All 3 nodes are connected, and the range has a leader.',
    ]);
    expect(describeChanges([part(1, { members: [1] })])).toEqual([
      'This single-node cluster is available: one node is a quorum.',
    ]);
  });

  it('for a partitioned node, from the injected fault or from what the nodes report', () => {
    const expected = [
      'Node 3 has no quorum (1 of 3 nodes) and cannot accept writes.',
      'Nodes 1 and 2 have a quorum (2 of 3 nodes) and remain available.',
    ];
    expect(describeChanges(whole, after(THREE, { kind: 'cutOff', nodes: [3] }))).toEqual(expected);
    expect(
      describeChanges([part(1, { hears: [2] }), part(2, { hears: [1] }), part(3, { hears: [] })]),
    ).toEqual(expected);
  });

  it('for a partitioned node, as seen from that node', () => {
    expect(describeChanges([part(3, { hears: [] })], { seenFrom: 3 })).toEqual([
      'Node 3 has no quorum (1 of 3 nodes) and cannot accept writes.',
      'This is the view from node 3: the nodes that it cannot reach may still have a quorum.',
      'Node 1 is not responding to node 3: it may be down, starting, busy or partitioned.',
      'Node 2 is not responding to node 3: it may be down, starting, busy or partitioned.',
    ]);
  });

  it('do not call a node isolated if its peers are connected but have not reported', () => {
    expect(describeChanges([part(3)], { seenFrom: 3 }).join()).not.toMatch(/no quorum|leader/);
    expect(describeChanges([part(1), part(2)], { seenFrom: 1 })).toEqual([
      'Node 3 is connected, but is not responding to node 1: it is busy, or runs a version without the console.',
    ]);
  });

  it('for one broken network link', () => {
    expect(describeChanges(whole, after(THREE, { kind: 'cut', a: 3, b: 2 }))).toEqual([
      'Nodes 2 and 3 cannot reach each other directly: other nodes relay their messages.',
    ]);
  });

  it('for partitions of three against two, and half against half', () => {
    const five = FIVE.map((id) => part(id, { members: FIVE }));
    expect(describeChanges(five, after(FIVE, { kind: 'cutOff', nodes: [1, 2] }))).toEqual([
      'Nodes 1 and 2 have no quorum (2 of 5 nodes) and cannot accept writes.',
      'Nodes 3, 4 and 5 have a quorum (3 of 5 nodes) and remain available.',
      'Range 1 needs a leader: a follower starts an election after about a second without a heartbeat.',
    ]);
    const members = [1, 2, 3, 4];
    const four = members.map((id) => part(id, { members }));
    expect(
      describeChanges(four, after(members, { kind: 'cutOff', nodes: [1, 2] })).join(),
    ).not.toMatch(/have a quorum/);
  });

  it('for a majority that has too few replicas of a range', () => {
    const five = FIVE.map((id) => part(id, { members: FIVE, voters: THREE }));
    expect(describeChanges(five, after(FIVE, { kind: 'cutOff', nodes: [1, 2] }))[1]).toBe(
      'Nodes 3, 4 and 5 have a quorum (3 of 5 nodes) and remain available, except for range 1, with too few replicas on these nodes.',
    );
  });

  it('for an uncommitted entry, an election, and the entries that a deposed leader loses', () => {
    expect(describeChanges([part(1, { terms: [1, 1] }), part(2), part(3)])).toContain(
      'Node 1 has uncommitted entry 2 of range 1: a leader commits an entry once 2 of 3 replicas have it on disk.',
    );
    expect(describeChanges([part(1, { role: 'candidate', term: 2 }), part(2), part(3)])).toContain(
      'Node 1 is a candidate for range 1 in term 2: it needs 2 of 3 votes.',
    );
    const next = { term: 2, terms: [1, 1, 2], commitIndex: 3 };
    const parts = [
      part(1, { terms: [1, 1, 1, 1] }),
      part(2, { ...next, role: 'leader' }),
      part(3, next),
    ];
    expect(pictureOf(parts).ranges).toMatchObject([
      { leader: 2, term: 2, commitIndex: 3, lastIndex: 4 },
    ]);
    expect(describeChanges(parts).slice(0, 2)).toEqual([
      'Node 1 is a stale leader of range 1: node 2 was elected in term 2.',
      expect.stringMatching(/^Node 1 will discard uncommitted entries 3 to 4 of range 1: /),
    ]);
  });

  it('for clock skew, slow disks, and paused or killed nodes', () => {
    const faults = after(
      THREE,
      { kind: 'clock', node: 1, offsetMs: -3_600_000 },
      { kind: 'disk', node: 1, delayMs: 500 },
      { kind: 'pause', node: 2 },
      { kind: 'kill', node: 3 },
    );
    expect(describeChanges([part(1)], faults).map((text) => text.split(':')[0])).toEqual([
      'Node 1 has no quorum (1 of 3 nodes) and cannot accept writes.',
      'Node 1 has a clock that is an hour behind',
      'Node 1 has a slow disk (500 ms extra per fsync)',
      'Node 2 is paused',
      'Node 3 is down',
    ]);
    expect(describeChanges([part(1), part(2, { wallMs: 9000 }), part(3, { wallMs: 300 })])).toEqual(
      [expect.stringMatching(/^Node 2 has a clock that is 8.7 s ahead/)],
    );
  });
});

describe('the cluster snapshot', () => {
  it('contains no keys, and keeps the last reports of nodes that no longer respond', () => {
    const snapshot = pictureOf([], { earlier: whole, ...after(THREE, { kind: 'kill', node: 1 }) });
    expect(JSON.stringify(snapshot)).not.toContain('a key');
    expect(snapshot.nodes.map(({ state }) => state)).toEqual(['down', 'unknown', 'unknown']);
    expect(snapshot.ranges).toMatchObject([{ name: 'table 7', leader: undefined }]);
    expect(snapshot.details[0]?.replicas).toHaveLength(3);
    expect(snapshot.sentences[0]?.text).toBe('No node is responding.');
  });

  it('lists a transaction once, even if several nodes report it', () => {
    const txn: TxnAtReplica = {
      id: '1.1',
      begunAt: 1,
      range: 1,
      locks: 0,
      vote: 'none',
      waitsFor: [],
    };
    const waiter = { ...txn, id: '2.1', begunAt: 2, waitsFor: ['1.1'] };
    const { transactions, sentences } = pictureOf([
      part(1, { transactions: [waiter, { ...txn, locks: 2, vote: 'written' }] }),
      part(2, {
        transactions: [
          { ...txn, vote: 'committed' },
          { ...txn, range: 2, vote: 'written' },
        ],
      }),
      part(3),
    ]);
    expect(transactions).toMatchObject([
      {
        id: '1.1',
        ranges: [
          { range: 1, locks: 2, vote: 'committed' },
          { range: 2, vote: 'written' },
        ],
      },
      { id: '2.1', ranges: [{ isWaiting: true }], waitsFor: ['1.1'] },
    ]);
    expect(sentences[0]?.text).toBe(
      'Transaction 2.1 is waiting for a lock in range 1, blocked by 1.1.',
    );
  });
});

describe('faults', () => {
  it('list each broken network link once', () => {
    const cut: LastingFault[] = [
      { kind: 'cut', a: 2, b: 1 },
      { kind: 'cutOff', nodes: [1, 1] },
    ];
    expect(after(THREE, ...cut).faults.cuts).toEqual([
      [1, 2],
      [1, 3],
    ]);
    expect(after(THREE, ...cut, { kind: 'mend', a: 3, b: 1 }).faults.cuts).toEqual([[1, 2]]);
  });

  it.each<[LastingFault, RegExp]>([
    [{ kind: 'kill', node: 4 }, /no node 4/],
    [{ kind: 'cut', a: 1, b: 1 }, /two nodes/],
    [{ kind: 'cutOff', nodes: THREE }, /cannot isolate all nodes/],
    [{ kind: 'restart', node: 1 }, /not down/],
    [{ kind: 'clock', node: 1, offsetMs: 1 }, /fewer than half of the clocks/],
  ])('refuse %j', (fault, why) => {
    expect(() => withFault(NO_FAULTS, fault, THREE, [2])).toThrow(why);
  });
});
