/** Tests `RaftGroup`: which log entries it keeps after a restart, and how it behaves without data. */
import { describe, expect, it } from 'vitest';
import { decodeMessage, encodeMessage } from '../../../../cluster/raft/codec.ts';
import type { Message } from '../../../../cluster/raft/messages.ts';
import type { NodeId } from '../../../../base/ids.ts';
import { nodeId } from '../../../../base/ids.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { nextCampaigners } from '../../../../cluster/store/campaigns.ts';
import { RaftGroup } from '../../../../cluster/store/raft-group.ts';
import { raftOptionsOf } from '../../../../src/app/node/raft-settings.ts';
import { DEFAULT_SETTINGS } from '../../../../src/app/node/config.ts';
import { SimDisk } from '../../../../src/app/sim/disk.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { silentLogger } from '../../../../src/app/sim/world.ts';
import type { OpenedLog } from '../../../../storage/raftlog/raft-log-store.ts';
import { RaftLogStore } from '../../../../storage/raftlog/raft-log-store.ts';
import { ReplicaBench } from '../../../support/replica-bench.ts';
import { ManualScheduler } from '../../../support/manual-scheduler.ts';
import { TS_ZERO } from '../../../../base/timestamp.ts';
import { encodeCommand } from '../../../../cluster/replica/command.ts';

const A = nodeId(1);
const B = nodeId(2);

function openLog(disk: SimDisk): Promise<OpenedLog> {
  const ports = {
    scheduler: new ManualScheduler('automatic'),
    log: silentLogger,
    clock: nodeClock,
  };
  return RaftLogStore.open(disk, { segmentBytes: 1 << 16, segmentsMax: 3 }, ports);
}

/**
 * Restarts a group with a checkpoint at index 100 and term 5. Its log contains `entries`, given as pairs of index and
 * term.
 */
async function restart(
  disk: SimDisk,
  entries: readonly (readonly [number, number])[],
  isVotingMember = (): boolean => true,
  isOverfull = (): boolean => false,
): Promise<{
  readonly group: RaftGroup;
  readonly log: RaftLogStore;
  readonly sent: Message[];
  readonly snapshots: NodeId[];
}> {
  const bench = await ReplicaBench.open();
  const { host } = bench.replica;
  const { state } = bench.replica;
  state.appliedIndex = 100;
  state.appliedTerm = 5;
  const before = await openLog(disk);
  const data = Buffer.alloc(20);
  await before.store.append({
    ranges: [
      {
        rangeId: state.rangeId,
        truncateFrom: undefined,
        entries: entries.map(([index, term]) => ({ index, term, data })),
        hardState: { term: 8, vote: 0 },
      },
    ],
  });
  await before.store.close();
  const sent: Message[] = [];
  const snapshots: NodeId[] = [];
  state.descriptor = { ...state.descriptor, replicas: [A, B, nodeId(3)] };
  const { store: log, ranges } = await openLog(disk);
  const group = new RaftGroup(
    {
      env: host.env,
      self: host.self,
      log,
      sendRaft: (_to, _range, bytes) => void sent.push(decodeMessage(bytes)),
      sendSnapshot: (_group, to) => {
        snapshots.push(to);
        return Promise.resolve(undefined);
      },
      requestSnapshot: () => undefined,
      onFatal: (error) => {
        throw error as Error;
      },
      schedule: () => undefined,
      onSplit: () => undefined,
      takeOver: () => Promise.resolve(false),
      onMerged: () => undefined,
      isVotingMember,
      isOverfull,
      disk: { isFull: false, isInReserve: false, standsAside: () => false, tryTake: () => true },
      isBacklogged: () => false,
      isCongested: isOverfull,
    },
    host,
    { state, log: ranges.get(state.rangeId), ticks: 0 },
    raftOptionsOf(DEFAULT_SETTINGS),
  );
  await log.whenIdle();
  return { group, log, sent, snapshots };
}

const span = (from: number, to: number, term: number): (readonly [number, number])[] =>
  Array.from({ length: to - from + 1 }, (_, i) => [from + i, term]);

it('resumes with the entries after its checkpoint, and can read those before it', async () => {
  const { group, log } = await restart(new SimDisk(), [...span(90, 100, 5), ...span(101, 105, 7)]);
  expect(group.raft.lastIndex).toBe(105);
  expect(log.firstIndex(group.rangeId)).toBe(90);
});

it('commits an entry that a leader reports as committed only if its index and term match', async () => {
  const { group } = await restart(new SimDisk(), [...span(90, 100, 5), ...span(101, 105, 7)]);
  group.learnCommitted({ index: 103, term: 6 });
  group.learnCommitted({ index: 106, term: 7 });
  expect(group.raft.commitIndex).toBe(100);
  group.learnCommitted({ index: 103, term: 7 });
  expect(group.raft.commitIndex).toBe(103);
});

it.each([
  ['has entries of another history in the place of a snapshot', span(90, 105, 7)],
  ['has entries of another history that end before a snapshot', span(90, 99, 7)],
])('%s: the entries are discarded permanently', async (_what, entries) => {
  const disk = new SimDisk();
  const { group, log } = await restart(disk, entries);
  expect(group.raft.lastIndex).toBe(100);
  expect(group.raft.hardState).toEqual({ term: 8, vote: 0 });
  expect(log.firstIndex(group.rangeId)).toBeUndefined();
  disk.crash({ next: () => 0, int: (min) => min, bytes: (n) => new Uint8Array(n) }, 0);
  const { ranges } = await openLog(disk);
  expect(ranges.get(group.rangeId)?.entries).toEqual([]);
});

it('campaigns only after the forty groups that have waited longer', async () => {
  const groups: RaftGroup[] = [];
  for (let i = 0; i < 42; i++) {
    const { group } = await restart(new SimDisk(), span(90, 100, 5));
    while (group.raft.overdueTicks < i - 1) group.tick(false);
    groups.push(group);
  }
  const chosen = nextCampaigners(groups);
  for (const group of groups) group.tick(chosen.has(group));
  const waiting = groups.flatMap(({ raft }, i) => (raft.role === 'follower' ? [i] : []));
  expect(waiting).toEqual([0, 1]);
});

function ask(group: RaftGroup, message: Partial<Message>): void {
  const whole = { from: B, to: A, term: 9, ...message } as Message;
  group.step(B, encodeMessage(whole));
  for (let ready = group.takeReady(); ready !== undefined; ready = group.takeReady()) {
    group.onPersisted(ready);
  }
}

it.each([
  [0, false],
  [1, false],
  [2, true],
])(
  'NODE-1: a candidate that is a voting member for %i of two rounds becomes leader: %s',
  async (rounds, leads) => {
    let round = 0;
    const { group } = await restart(new SimDisk(), span(90, 100, 5), () => round <= rounds);
    while (group.raft.role === 'follower') group.tick(true);
    for (const kind of ['prevoteReply', 'voteReply'] as const) {
      round++;
      ask(group, { kind, isGranted: true });
    }
    expect(group.raft.isLeader).toBe(leads);
  },
);

it('takes no entries while its memtable is overfull, but shows the leader that they are missing', async () => {
  let isOverfull = true;
  const { group, sent } = await restart(
    new SimDisk(),
    span(90, 100, 5),
    undefined,
    () => isOverfull,
  );
  const entries = [{ index: 101, term: 9, data: Buffer.alloc(20) }];
  const append = {
    kind: 'append',
    prevIndex: 100,
    prevTerm: 5,
    entries,
    commit: 100,
    sentAt: 0,
  } as const;
  ask(group, append);
  expect([group.raft.lastIndex, sent]).toEqual([100, []]);
  ask(group, { kind: 'heartbeat', commit: 100, sentAt: 0 });
  ask(group, { ...append, prevIndex: 101, prevTerm: 9, entries: [] });
  expect(sent.map(({ kind }) => kind)).toEqual(['heartbeatReply', 'appendReply']);
  isOverfull = false;
  ask(group, append);
  expect(group.raft.lastIndex).toBe(101);
});

it('answers heartbeats while many entries wait to be applied, and applies them in steps', async () => {
  const { group, sent } = await restart(new SimDisk(), span(90, 100, 5));
  const data = encodeCommand({ kind: 'noop', ts: TS_ZERO });
  const entries = span(101, 20_100, 9).map(([index, term]) => ({ index, term, data }));
  ask(group, { kind: 'append', prevIndex: 100, prevTerm: 5, entries, commit: 20_100, sentAt: 0 });
  ask(group, { kind: 'heartbeat', commit: 20_100, sentAt: 0 });
  expect(sent.at(-1)?.kind).toBe('heartbeatReply');
  group.applier.applyCommitted();
  expect(group.state.appliedIndex).toBe(2100);
});

describe('a replica without data', () => {
  it('votes after losing contact with its leader, but never becomes leader', async () => {
    const { group, sent } = await restart(new SimDisk(), span(90, 100, 5));
    group.data.markBroken();
    ask(group, { kind: 'heartbeat', commit: 0, sentAt: 0 });
    const vote = { kind: 'prevote', term: 10, lastIndex: 120, lastTerm: 9 } as const;
    ask(group, vote);
    expect(sent.filter(({ kind }) => kind === 'prevoteReply')).toMatchObject([]);
    for (let tick = 0; tick < 40; tick++) group.tick(true);
    ask(group, vote);
    expect(sent.at(-1)).toMatchObject({ kind: 'prevoteReply', isGranted: true });
    ask(group, { kind: 'timeoutNow' });
    for (let tick = 0; tick < 40; tick++) group.tick(true);
    expect(group.raft.role).toBe('follower');
  });

  it('serves no follower read, even below the closed timestamp', async () => {
    const { group } = await restart(new SimDisk(), span(90, 100, 5));
    const read = (): unknown =>
      group.readClosed(
        { kind: 'get', keys: [], ts: 1 as Timestamp, fences: [] },
        { generation: 0, index: 90 },
      );
    expect(read()).toMatchObject({ kind: 'values' });
    group.data.markBroken();
    expect(read()).toBeUndefined();
  });

  it('rejects a snapshot older than its applied index, because it has acknowledged more', async () => {
    const { group } = await restart(new SimDisk(), [...span(90, 100, 5), ...span(101, 105, 7)]);
    group.data.markBroken();
    expect([80, 99, 100, 103, 120].map((index) => group.mayInstall(index))).toEqual([
      false,
      false,
      true,
      true,
      true,
    ]);
  });

  it('can receive a snapshot from another replica even when there is no leader', async () => {
    const { group, snapshots } = await restart(new SimDisk(), span(90, 100, 5));
    group.sendSnapshotTo(B);
    expect(snapshots).toEqual([B]);
    ask(group, { kind: 'heartbeat', commit: 0, sentAt: 0 });
    group.sendSnapshotTo(B);
    expect(snapshots).toEqual([B]);
  });
});
