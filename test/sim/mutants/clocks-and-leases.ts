/** The scenarios of the clock and lease rules. */
import { must } from '../../../base/assert.ts';
import { nodeId } from '../../../base/ids.ts';
import { unixMsOf } from '../../../base/timestamp.ts';
import { LEFT } from '../reshaping.ts';
import type { Scenario, Scenarios, Stage } from './stage.ts';
import { increment, onStage, read } from './stage.ts';

/** Node 1 is stopped and partitioned while its successor increments row 1. It then runs the statements. */
export async function atDeposedLeader(
  stage: Stage,
  how: 'paused' | 'suspended' | 'frozen',
  ...texts: string[]
): Promise<string> {
  const reader = await stage.connect(1, read(1));
  const { process, clock } = stage.cluster.at(1);
  process?.pause();
  if (how === 'suspended') clock.suspend();
  if (how === 'frozen') clock.freeze();
  stage.holdLinks([2, 3], [1]);
  await stage.untilNode1IsReplaced();
  stage.leap(2);
  await stage.sql(2, increment(1));
  clock.wake();
  process?.resume();
  return stage.finish(reader.send(...texts));
}

function withLeases(script: (stage: Stage) => Promise<unknown>): Scenario['play'] {
  return onStage(script, 3, { usesLeases: true });
}

export const CLOCKS_AND_LEASES = {
  'CLOCK-1': {
    violation: 'a restart takes the clock below a published timestamp',
    play: onStage(async (stage) => {
      const { at, world, cluster } = stage;
      const published = stage.leap(1);
      await world.settle(at.node(1).kv.advanceClock(published));
      for (const id of [1, 2, 3]) cluster.crash(id);
      for (const id of [2, 3]) await at.boot(id);
      return { isCovered: (await stage.gather(3)) >= published };
    }),
    intact: { isCovered: true },
    broken: { isCovered: false },
  },
  'CLOCK-2': {
    violation: 'a snapshot lies below an acknowledged commit',
    play: onStage(async (stage) => {
      // Otherwise the commit may need a clock round, because of the latest reads of the setup (TXN-5).
      await stage.gather(1);
      const writer = await stage.connect(1, 'BEGIN', increment(1));
      const beforeCommit = stage.leap(1);
      const commit = await writer.run('COMMIT');
      stage.at.cutOff([1]);
      return { commit, isCovered: (await stage.gather(3)) > beforeCommit };
    }),
    intact: { commit: 'COMMIT', isCovered: true },
    broken: { commit: 'COMMIT', isCovered: false },
  },
  'CLOCK-4': {
    violation: 'one wrong wall clock moves the whole cluster into the future',
    play: onStage(async (stage) => {
      stage.cluster.at(1).clock.skewMs += 60 * 60_000;
      await stage.sql(1, increment(1));
      const aheadMs = unixMsOf(await stage.gather(3)) - stage.cluster.at(3).clock.wallMs();
      return { minutesAhead: Math.round(Math.abs(aheadMs) / 60_000) };
    }),
    intact: { minutesAhead: 0 },
    broken: { minutesAhead: 60 },
  },
  'CLOCK-5': {
    violation: 'a node that used to lead every range takes a stale snapshot',
    play: withLeases(async (stage) => {
      await stage.leadEverything(1);
      return atDeposedLeader(stage, 'paused', 'BEGIN', read(1));
    }),
    intact: '1',
    broken: '0',
  },
  'CLOCK-5 only range': {
    violation: 'a write is ordered before a commit in another range that its client knew of',
    play: onStage(async (stage) => {
      const writer = await stage.connect(1);
      stage.holdLinks([2, 3], [1]);
      stage.leap(2);
      await stage.sql(2, increment(101));
      await stage.finish(writer.send(increment(1)));
      return writer.run('SELECT id FROM t WHERE n = 1 ORDER BY row_revision');
    }),
    intact: '101 1',
    broken: '1 101',
  },
  'LEASE-8': {
    violation: 'a leader whose connections were reset serves a stale read',
    play: withLeases(async (stage) => {
      const reader = await stage.connect(1, read(1));
      const writer = await stage.connect(2, read(1));
      // A split vote would outlast the lease.
      stage.holdRaft(LEFT, ({ kind, from }) => kind === 'prevote' && from === 3);
      stage.at.cutOff([1]);
      // Only the followers notice.
      for (const id of [2, 3])
        stage.cluster.net['ports'].get(nodeId(id))?.handlers.onPeerDown(nodeId(1));
      await stage.at.until(() => stage.at.replica(2, LEFT)?.raft.isLeader === true);
      stage.leap(2);
      await writer.run(increment(1));
      return stage.finish(reader.send(read(1)));
    }),
    intact: '1',
    broken: '0',
  },
  'LEASE-1': {
    violation: 'a new leader misses the last commit of its predecessor',
    play: onStage(async (stage) => {
      const { at, cluster } = stage;
      await stage.sql(1, increment(1));
      // The followers do not learn that the entry is committed, and the next leader cannot commit its own.
      at.cutOff([1]);
      cluster.crash(1);
      stage.holdRaft(LEFT, ({ kind }) => kind === 'append');
      const successor = (): number | undefined =>
        [2, 3].find((id) => at.replica(id, LEFT)?.raft.isLeader);
      await at.until(() => successor() !== undefined);
      await stage.untilBlocked();
      const reader = await stage.connect(must(successor()));
      return stage.finish(reader.send(read(1)));
    }),
    intact: '1',
    broken: '0',
  },
  'LEASE-2': {
    violation: 'a leader serves a stale read after it has transferred its leadership',
    play: withLeases(async (stage) => {
      const reader = await stage.connect(1);
      await stage.transferUnnoticed();
      await stage.sql(2, increment(1));
      return stage.finish(reader.send(read(1)));
    }),
    intact: '1',
    broken: '0',
  },
  'LEASE-3': {
    violation: 'the right half of a split misses a commit that was prepared during the split',
    play: onStage(async (stage) => {
      const writer = await stage.connect(3, 'BEGIN', increment(2, 101));
      const reader = await stage.connect(1);
      stage.holdCommitDecisions();
      const replicate = stage.holdRaft(LEFT, ({ kind }) => kind === 'append');
      const split = reader.send('ALTER TABLE t SPLIT AT VALUES (2)');
      await stage.untilBlocked();
      const commit = writer.send('COMMIT');
      await stage.untilBlocked();
      replicate();
      await stage.world.settle(split);
      return [await stage.world.settle(commit), await stage.finish(reader.send(read(2)))];
    }),
    intact: ['COMMIT', '1'],
    broken: ['COMMIT', '0'],
  },
  'LEASE-4': {
    violation: 'a leader serves a stale read after its machine was suspended',
    play: withLeases((stage) => atDeposedLeader(stage, 'suspended', read(1))),
    intact: '1',
    broken: '0',
  },
  'LEASE-5': {
    violation: 'a leader serves a stale read after its lease has expired',
    play: withLeases((stage) => atDeposedLeader(stage, 'paused', read(1))),
    intact: '1',
    broken: '0',
  },
} satisfies Scenarios;
