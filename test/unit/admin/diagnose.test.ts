/** Tests the diagnoses that operators get from the nodes' status reports. */
import { expect, it } from 'vitest';
import { backupNotes } from '../../../src/app/admin/diagnose-backups.ts';
import { diagnose } from '../../../src/app/admin/diagnose.ts';
import type {
  BackupStatus,
  Incidents,
  NodeStatus,
  PeerStatus,
  QueriedNode,
  RecentStatus,
} from '../../../src/app/admin/status.ts';
import { clusterMetricsOf } from '../../../src/app/console/cluster-metrics.ts';
import { DurationHistogram } from '../../../base/duration-histogram.ts';

const HOSTS = ['a', 'b', 'c'];

function node(nodeId: number, changes: Partial<NodeStatus> = {}): NodeStatus {
  const peers: PeerStatus[] = HOSTS.flatMap((host, i) =>
    i + 1 === nodeId ? [] : { nodeId: i + 1, host, isUp: true, roundTripMs: 1, clockAheadMs: 0 },
  );
  const status = {
    nodeId,
    host: HOSTS[nodeId - 1],
    peers,
    isReady: true,
    warnings: [],
    ranges: [],
    replicationLag: [],
    counters: {},
    ...recently({ syncMs: 0.5 }),
    disk: { freeBytes: 2 ** 39, sizeBytes: 2 ** 40 },
    memory: { budgetBytes: 2 ** 31 },
  };
  return { ...status, ...changes } as unknown as NodeStatus;
}

function textsOf(asked: readonly QueriedNode[]): readonly string[] {
  return diagnose(asked).findings.map(({ text }) => text);
}

/** Diagnoses three nodes. `changes` modifies the status of the second, and undefined means that it does not respond. */
function findings(changes: Partial<NodeStatus> | undefined): readonly string[] {
  const seeing = (id: number): NodeStatus => {
    const peers = node(id).peers.map((peer) => ({ ...peer, isUp: peer.nodeId !== 2 || !!changes }));
    return node(id, { peers });
  };
  const nodes = [seeing(1), changes && node(2, changes), seeing(3)];
  return textsOf(
    nodes.map((status, i) => ({ address: `${HOSTS[i]}:7480`, ...(status && { status }) })),
  );
}

const far = (change: Partial<PeerStatus>): PeerStatus[] => [
  { nodeId: 1, host: 'a', isUp: true },
  { nodeId: 3, host: 'c', isUp: true, ...change },
];

it('reports nothing for a healthy cluster', () => {
  expect(findings({})).toEqual([]);
});

it.each([
  [
    undefined,
    [
      'b:7480 does not answer: start the node',
      '2 of 3 nodes are ready, and a majority needs 2: start or repair the other nodes before',
    ],
  ],
  [
    { isReady: false, waitsFor: 'it is being rebuilt' },
    ['2 of 3 nodes are ready', 'node 2: it is being rebuilt'],
  ],
  [recently({ syncMs: 33 }), ['node 2: its disk is slow: syncing the Raft log takes 33 ms']],
  [recently({ loopDelayMs: 80 }), ['node 2: the event loop lags by 80 ms']],
  [{ counters: { logLinesDropped: 4 } }, ['node 2: 4 lines could not be written to its log file']],
  [{ warnings: ['node.crt expires in 9 days'] }, ['node 2: node.crt expires in 9 days']],
  [
    { peers: far({ clockAheadMs: 1500 }) },
    ['the clock of node 3 is 1.5 s ahead of the clock of node 2'],
  ],
  [
    { peers: far({ clockAheadMs: -200 }) },
    ['the clock of node 2 is 200 ms ahead of the clock of node 3'],
  ],
  [{ peers: far({ roundTripMs: 180 }) }, ['a round trip between nodes 2 and 3 takes 180 ms']],
  [{ peers: far({ isUp: false }) }, ['nodes 2 and 3 cannot reach each other']],
  [{ peers: far({ via: 1 }) }, ['nodes 2 and 3 cannot reach each other directly']],
  [{ peers: far({ roundTripMs: 180, host: 'b' }) }, ['check the CPU load of their host']],
])('%j', (changes, expected) => {
  const found = findings(changes);
  expect(found).toEqual(expected.map((text) => expect.stringContaining(text) as string));
});

it('does not advise starting a silent node that its peers reach', () => {
  const answers = [1, 3].map((id) => ({ address: '', status: node(id) }));
  expect(textsOf([...answers, { address: 'b:7480', nodeId: 2 }])).toEqual([
    expect.stringContaining('b:7480 does not answer, although its peers reach it'),
  ]);
});

it('names a host whose loss would cost the cluster its majority', () => {
  const nodes = [1, 2, 3].map((id) => {
    const status = node(id);
    const peers = status.peers.map((peer) => ({ ...peer, host: 'a' }));
    return { address: 'a:1', status: { ...status, host: 'a', peers } };
  });
  expect(textsOf(nodes)).toEqual([expect.stringContaining('3 of 3 nodes are on a')]);
});

it("computes the majority from a range's replicas, not from all nodes", () => {
  const ranges = [
    [1, 2, 3],
    [1, 4, 5],
  ].map((voters, rangeId) => ({ rangeId, voters, isLeader: true }));
  const peers = [2, 3, 4, 5].map((nodeId) => ({ nodeId, host: `h${nodeId}`, isUp: nodeId < 4 }));
  const statuses = [node(1, { ranges, peers } as unknown as NodeStatus), node(2), node(3)];
  expect(textsOf(statuses.map((status) => ({ address: '', status })))).toEqual([
    expect.stringMatching(/one range \(1, 4, 5\), 1 of 3 nodes are ready, .*quorate recover/),
    expect.stringContaining('node 4 is not responding'),
    expect.stringContaining('node 5 is not responding'),
  ]);
});

it('advises adding a node to a cluster of two in which both are ready', () => {
  const answers = [1, 2].map((id) => {
    const status = node(id);
    const peers = status.peers.filter(({ nodeId }) => nodeId !== 3);
    return { address: '', status: { ...status, peers } };
  });
  expect(textsOf(answers)).toContainEqual(expect.stringMatching(/^2 of 2 nodes .*: add nodes/));
});

function backups(changes: Partial<BackupStatus>): Partial<NodeStatus> {
  return { backups: [{ location: 'file:a', kind: 'continuous', state: 'running', ...changes }] };
}

it.each<[Partial<BackupStatus>, string | undefined]>([
  [{}, undefined],
  [{ restorableAgeMs: 12_000 }, undefined],
  [{ restorableAgeMs: 86_400_000, kind: 'incremental', state: 'done' }, undefined],
  [{ restorableAgeMs: 300_000 }, 'the backup to file:a is 5 min behind'],
  [{ feedLagMs: 300_000 }, 'the backup to file:a has a change feed that is 5 min behind'],
  [{ problem: 'damaged' }, 'the backup to file:a has a damaged or missing file'],
  [{ problem: 'retention', state: 'done' }, 'the backup to file:a cannot remove expired files'],
  [{ state: 'retrying' }, 'the backup to file:a is retrying after an error'],
  [{ state: 'failed', kind: 'full' }, 'the backup to file:a has failed'],
])('diagnoses the backup job %j', (job, finding) => {
  const expected: unknown[] = finding === undefined ? [] : [expect.stringContaining(finding)];
  expect(findings(backups(job))).toEqual(expected);
});

it('notes the newest restorable point that any node knows, or that there is no backup', () => {
  const ages = [300_000, 4000].map((ms, i) => node(i + 1, backups({ restorableAgeMs: ms })));
  expect(backupNotes(ages)).toEqual(['the newest restorable point in file:a is 4 s old']);
  expect(backupNotes([node(1, { backups: [] })])).toEqual([expect.stringContaining('no backup')]);
  expect(findings({ backups: [] })).toEqual([]);
  expect(backupNotes([node(1)])).toEqual([]);
});

/** Returns the verdict, followed by the id, severity and node of each finding. */
function summaryOf(nodes: readonly (NodeStatus | undefined)[]): string {
  const { verdict, findings: found } = diagnose(
    nodes.map((status, i) => ({ address: `${i}`, ...(status && { status }) })),
  );
  return [verdict, ...found.map((each) => `${each.id} ${each.severity} ${each.node ?? '-'}`)].join(
    ', ',
  );
}

function noIncidents(): Incidents {
  return { unavailable: [], noQuorumMs: [], elections: [], starvedMs: [], overloadedMs: [] };
}

function recently(changes: Partial<RecentStatus>): Partial<NodeStatus> {
  return {
    recent: {
      responseTimes: [],
      responses: 1000,
      errors: {},
      incidents: noIncidents(),
      ...changes,
    },
  };
}

function after(changes: Partial<Incidents>): Partial<NodeStatus> {
  return recently({ incidents: { ...noIncidents(), ...changes } });
}

function responsesOf(count: number, ms: number): Partial<NodeStatus> {
  const histogram = new DurationHistogram();
  for (let i = 0; i < count; i++) histogram.add(ms);
  return recently({ responseTimes: histogram.counts });
}

it.each<[Partial<NodeStatus>, string]>([
  [recently({ syncMs: 14 }), 'healthy'],
  [recently({ syncMs: 32 }), 'degraded, slow-disk warning 2'],
  [recently({ syncMs: 32, syncLoopDelayMs: 20 }), 'healthy'],
  [recently({ errors: { '23': 3, '42': 2 } }), 'healthy'],
  [recently({ errors: { '23': 900 } }), 'healthy, application-errors notice -'],
  [recently({ errors: { '28': 50 } }), 'healthy, failed-logins notice -'],
  [recently({ errors: { '40001': 40 } }), 'degraded, conflicts warning -'],
  [recently({ errors: { '40001': 40 }, responses: 1e6 }), 'healthy, conflicts notice -'],
  [recently({ errors: { '58': 10 }, responses: 1e6 }), 'degraded, server-errors warning -'],
  [after({ unavailable: [0, 0, 1] }), 'degraded, outage warning -'],
  [after({ noQuorumMs: [0, 5000] }), 'healthy'],
  [after({ noQuorumMs: [0, 20_000] }), 'healthy, outage notice 2'],
  [after({ elections: [200, 100] }), 'healthy, elections notice -'],
  [after({ elections: [1, 0, 2, 1] }), 'degraded, elections warning -'],
  [after({ starvedMs: [600] }), 'healthy'],
  [after({ starvedMs: [0, 9000] }), 'healthy, stalls notice 2'],
  [after({ starvedMs: [600, 600], overloadedMs: [0, 0, 600] }), 'degraded, stalls warning 2'],
  [
    { peers: far({ roundTripMs: 400, clockAheadMs: 190 }), ...recently({ loopDelayMs: 350 }) },
    'degraded, cpu warning 2',
  ],
  [recently({ indexMisses: 9 }), 'healthy'],
  [recently({ indexMisses: 10 }), 'healthy, missing-index notice -'],
  [responsesOf(3, 5000), 'healthy'],
  [responsesOf(100, 300), 'healthy, high-latency notice -'],
  [responsesOf(100, 5000), 'degraded, high-latency warning -'],
  [
    { replicationLag: [{ nodeId: 3, entries: 9, ms: 8000 }] },
    'degraded, replication-lag warning 3',
  ],
  [{ rssBytes: 0.95 * 2 ** 31 }, 'degraded, memory warning 2'],
  [{ clientCount: 95, clientsMax: 100 }, 'degraded, connections warning 2'],
  [{ disk: { freeBytes: 2e9, sizeBytes: 1e11 } }, 'degraded, disk-space warning 2'],
  [{ disk: { freeBytes: 2e9, sizeBytes: 4e9 } }, 'healthy'],
  [
    { disk: { freeBytes: 2e10, sizeBytes: 1e11 }, ...recently({ diskFullInMs: 1e6 }) },
    'degraded, disk-filling warning 2',
  ],
])('gives a verdict, case %#', (changes, expected) => {
  expect(summaryOf([node(1), node(2, changes), node(3)])).toBe(expected);
});

it.each<[Partial<RecentStatus>, string]>([
  [{ syncMs: 32, usualSyncMs: 30 }, 'healthy, slow-disk notice 1'],
  [{ syncMs: 32, usualSyncMs: 2 }, 'degraded, slow-disk warning 1'],
  [{ syncMs: 80, usualSyncMs: 80 }, 'degraded, slow-disk warning 1'],
])('judges the disk of a single node: %j', (changes, expected) => {
  expect(summaryOf([node(1, { peers: [], ...recently(changes) })])).toBe(expected);
});

it('is unavailable if no node serves, or if no node reaches a majority', () => {
  const alone = (id: number): NodeStatus =>
    node(id, { peers: node(id).peers.map((peer) => ({ ...peer, isUp: false })) });
  expect(summaryOf([undefined])).toBe('unavailable, node-down critical -');
  expect(summaryOf([node(1, { peers: [], isReady: false })])).toMatch(/^unavailable/);
  expect(summaryOf([1, 2, 3].map(alone))).toMatch(/^unavailable, no-quorum critical/);
  expect(summaryOf([node(1), node(2), alone(3)])).toMatch(/^degraded, partition warning/);
});

it.each([
  [{ state: 'streaming', lagMs: 59_000 }, []],
  [{ state: 'retrying' }, []],
  [{ state: 'streaming', lagMs: 180_000 }, ['is 3 min behind its publisher']],
  [{ state: 'retrying', error: 'error 08006' }, ['is retrying after error 08006']],
  [
    { state: 'stopped', error: 'error 23505', hint: 'Run SKIP.' },
    ['has stopped with error 23505', 'Run SKIP.'],
  ],
] as const)('diagnoses a subscription that reports %j', (status, parts) => {
  const found = findings({ subscriptions: [{ database: 'shop', name: 'move', ...status }] });
  expect(found).toHaveLength(Math.min(parts.length, 1));
  for (const part of parts) expect(found[0]).toContain(part);
});

it('explains an outage that is over by its cause', () => {
  expect(
    findings(after({ unavailable: [0, 0, 9], elections: [0, 0, 3, 1], starvedMs: [0, 0, 7000] })),
  ).toEqual([
    expect.stringMatching(/^an outage failed 9 requests .* 2 min ago.*node 2 stalled at about/),
    expect.stringMatching(/^node 2: .* 7 s .* starved of CPU time/),
    expect.stringMatching(/^4 elections replaced a lost leader/),
  ]);
  const [unrelated] = findings(after({ unavailable: [1], starvedMs: [0, 0, 0, 7000] }));
  expect(unrelated).toContain('check the logs');
});

it.each([
  { elections: [1, 0, 0, 0, 1], starvedMs: [0, 0, 0, 0, 7000] },
  { elections: [1], starvedMs: [60, 0, 0, 0, 7000] },
])('does not blame an earlier stall for the last election: %j', (incidents) => {
  const found = findings(after(incidents)).find((text) => text.includes('lost leader'));
  expect(found).toContain('check the logs');
});

it('tells a node that is kept from running from one that is busy with its own work', () => {
  const lagging = (incidents: Partial<Incidents>) =>
    findings(recently({ ...after(incidents).recent, loopDelayMs: 80 }));
  expect(lagging({ starvedMs: [900] })).toEqual([expect.stringMatching(/lags .* starved of CPU/)]);
  expect(lagging({ overloadedMs: [900] })).toEqual([expect.stringMatching(/lags .* its own work/)]);
});

it('gives the console the same findings as the command line', () => {
  const status = node(1, { peers: [], ...recently({ errors: { '40001': 1 } }) });
  const shown = clusterMetricsOf({ atMs: 0, members: [1], readings: [{ status, metrics: {} }] });
  expect(textsOf([{ address: 'a', status }])[0]).toContain("the console's Activity tab");
  expect(shown.findings[0]?.text).toContain(": the console's Activity tab");
});

it.each([
  [0, undefined],
  [700, 700],
])(
  'keeps the address of a dead node in the console, and shows its lag of %s ms as %s',
  (ms, lagMs) => {
    const status = node(1, {
      peers: [{ nodeId: 2, host: 'b', isUp: false }],
      replicationLag: [{ nodeId: 2, entries: 0, ms }],
    });
    const shown = clusterMetricsOf({
      atMs: 0,
      members: [1, 2],
      readings: [{ status, metrics: {} }],
    });
    expect(shown.members[1]).toEqual({ id: 2, state: 'down', host: 'b', lagMs });
  },
);
