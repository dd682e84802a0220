/** The scenarios of the Raft, node, range and storage rules. */
import { must } from '../../../base/assert.ts';
import type { NodeId } from '../../../base/ids.ts';
import { nodeId } from '../../../base/ids.ts';
import { withBroken } from '../../../src/app/sim/mutants.ts';
import type { Member } from '../../../src/app/sim/raft-cluster.ts';
import { RaftCluster, encodeConfigChange } from '../../../src/app/sim/raft-cluster.ts';
import { flipStored } from '../../../src/app/sim/value-flips.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { readEntries } from '../../../storage/engine/read-entries.ts';
import { headSpan } from '../../../storage/mvcc/mvcc-key.ts';
import { LEFT, RIGHT } from '../reshaping.ts';
import type { Scenario, Scenarios } from './stage.ts';
import { increment, onStage, read } from './stage.ts';

/** Plays the script on a Raft group with voters 1 to 3 and spare nodes 4 and 5. Returns the violated Raft rule. */
function inRaftGroup(
  script: (group: RaftCluster, leader: Member, followers: NodeId[]) => void,
): Scenario['play'] {
  const play = (): string => {
    const group = new RaftCluster({ size: 5, voters: 3 }, seededRandom(1));
    group.settle(100);
    const leader = must(group.leader());
    script(
      group,
      leader,
      [1, 2, 3].map(nodeId).filter((id) => id !== leader.id),
    );
    try {
      group.settle(100);
      return 'none';
    } catch (error) {
      return (error as Error).message.replace(/:.*/, '');
    }
  };
  return (broken) => withBroken(broken, () => Promise.resolve(play()));
}

/** Flips the bit on the leader's disk that turns the `x` of row 2 into a `y`, and reads the row there. */
const readDamagedRow = onStage(async (stage) => {
  const { at, world, cluster } = stage;
  await world.settle(at.node(1).store.checkpoints.takeNext());
  const { start, end } = headSpan(must(at.replica(1, LEFT)).state.descriptor);
  const entry = must((await readEntries(cluster.at(1).engine.iterate(start, end))).at(-1));
  await flipStored(cluster.at(1), entry, 8 * entry[1].lastIndexOf('x'));
  // The restart empties the caches.
  await cluster.stop(1);
  await at.boot(1);
  await at.until(() => at.node(1).isReady);
  await at.lead(LEFT, 1);
  return (await stage.connect(1)).run('SELECT pad FROM t WHERE id = 2');
});

export const REPLICAS = {
  'RAFT-6': {
    violation: 'the old voters elect a leader that lacks a commit of the new voters',
    play: inRaftGroup((group, { id }, followers) => {
      for (const old of followers) for (const other of [id, 4, 5]) group.cutPair(old, other, false);
      group.propose(
        id,
        encodeConfigChange({ voters: [id, 4, 5].map(nodeId), outgoing: [], learners: [] }),
      );
      group.propose(id, 'write');
    }),
    intact: 'none',
    broken: 'RAFT-4',
  },
  'RAFT-7': {
    violation: 'a follower applies an entry that the leader then loses in a crash',
    play: inRaftGroup((group, { id, node }, followers) => {
      const follower = group.at(must(followers[0]));
      group.propose(id, 'write');
      group.deliver(group.wire.findIndex(({ to }) => to === follower.id));
      group.sync(follower.id);
      if (node.isLeftTo(follower.id, node.lastIndex))
        follower.node.commitWithLeader(node.lastIndex, node.term);
      group.collect(follower.id);
      group.wire = [];
      group.crash(id);
      group.isolate(follower.id);
    }),
    intact: 'none',
    broken: 'RAFT-4',
  },
  'NODE-1': {
    violation: 'a node with an old disk and a lagging node form a majority that lacks a commit',
    play: onStage(async (stage) => {
      const { at, cluster } = stage;
      await stage.leadEverything(1);
      const reader = await stage.connect(2);
      await cluster.stop(3);
      const oldDisk = cluster.copyDisk(3);
      await at.boot(3);
      await at.until(() => at.node(3).isReady);
      await stage.untilBlocked();
      at.cutOff([2]);
      await stage.sql(1, increment(1));
      cluster.crash(1);
      cluster.replaceDisk(3, oldDisk);
      stage.heal();
      await at.boot(3);
      return reader.run(read(1));
    }),
    intact: '58000',
    broken: '0',
  },
  'RANGE-1': {
    violation: 'a new leader writes below a snapshot, which then sees half of the transaction',
    play: onStage(
      async (stage) => {
        await stage.leadEverything(1);
        const reader = await stage.connect(1, 'BEGIN');
        stage.holdLinks([1], [2, 3]);
        stage.leap(1);
        const first = reader.send(read(1));
        await stage.untilNode1IsReplaced();
        await stage.sql(2, increment(1, 101));
        const firstValue = await stage.finish(first);
        // Until it has heard from a majority again, node 1 refuses reads at once.
        await stage.world.run(1000);
        // After a slow election, it has also refused the waiting read. The client then begins again.
        const left =
          firstValue === '58000' ? await reader.run('ROLLBACK', 'BEGIN', read(1)) : firstValue;
        return [left, await reader.run(read(101))];
      },
      3,
      { usesLeases: true },
    ),
    intact: ['1', '1'],
    broken: ['0', '1'],
  },
  'RANGE-2': {
    violation: 'the right half of a split misses a commit that was prepared before the split',
    play: onStage(async (stage) => {
      stage.holdCommitDecisions();
      await stage.sql(3, increment(2, 101));
      const reader = await stage.connect(1, 'ALTER TABLE t SPLIT AT VALUES (2)');
      return stage.finish(reader.send(read(2)));
    }),
    intact: '1',
    broken: '0',
  },
  'RANGE-3': {
    violation: 'a merge loses a commit that the right range prepared after its freeze',
    play: onStage(async (stage) => {
      const { at, world } = stage;
      const writer = await stage.connect(3, 'BEGIN', increment(-1, 101));
      const reader = await stage.connect(1);
      stage.holdCommitDecisions();
      const { done } = await at.beginMerge();
      await at.until(() => must(at.replica(1, RIGHT)).state.merges.frozenBy > 0);
      const replicate = stage.holdRaft(LEFT, ({ kind }) => kind === 'append');
      await stage.untilBlocked();
      const commit = writer.send('COMMIT');
      await stage.untilBlocked();
      replicate();
      await world.settle(done);
      return [await world.settle(commit), await stage.finish(reader.send(read(101)))];
    }),
    intact: ['COMMIT', '1'],
    broken: ['COMMIT', '0'],
  },
  'RANGE-5': {
    violation: 'one damaged replica makes a row unavailable',
    play: readDamagedRow,
    intact: 'x',
    broken: '58000',
  },
  'ENGINE-5': {
    violation: 'a flipped bit becomes a wrong value',
    play: readDamagedRow,
    intact: 'x',
    broken: 'y',
  },
} satisfies Scenarios;
