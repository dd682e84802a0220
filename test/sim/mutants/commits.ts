/** The scenarios of the transaction rules about atomic commit, recovery and row programs. */
import { nodeId } from '../../../base/ids.ts';
import { CollectingSink } from '../../../src/app/sim/collecting-sink.ts';
import { RIGHT } from '../reshaping.ts';
import type { Scenarios, Stage } from './stage.ts';
import { increment, onStage, read } from './stage.ts';

/** Returns the result of `work`, or 'blocked' if it cannot finish now. */
async function unlessBlocked<T>(stage: Stage, work: Promise<T>): Promise<T | 'blocked'> {
  await stage.untilBlocked();
  return Promise.race([work, Promise.resolve('blocked' as const)]);
}

export const COMMITS = {
  'TXN-8': {
    violation: 'a transaction commits without the participant that never got its prepare',
    play: onStage(async (stage) => {
      const writer = await stage.connect(3, 'BEGIN', increment(1, 101));
      stage.holdPrepares(RIGHT);
      const commit = writer.send('COMMIT');
      await stage.untilBlocked();
      stage.cluster.crash(2);
      return [await stage.finish(commit), await writer.run(read(1, 101))];
    }),
    intact: ['40001', '0 0'],
    broken: ['COMMIT', '1 0'],
  },
  'TXN-9': {
    violation: 'a commit is acknowledged before another node knows of it, and is lost',
    play: onStage(async (stage) => {
      // Otherwise the commit may need a clock round, because of the latest reads of the setup (TXN-5).
      await stage.gather(1);
      const writer = await stage.connect(1, 'BEGIN', increment(1));
      stage.at.cutOff([1]);
      const commit = await unlessBlocked(stage, writer.send('COMMIT'));
      stage.cluster.crash(1);
      return [commit, await stage.sql(3, read(1))];
    }),
    intact: ['blocked', '0'],
    broken: ['COMMIT', '0'],
  },
  'TXN-11 marker': {
    violation: 'a late prepare commits a transaction that recovery has aborted',
    play: onStage(async (stage) => {
      const writer = await stage.connect(3, 'BEGIN', increment(1, 101));
      const deliverPrepare = stage.holdPrepares(RIGHT);
      stage.holdRequests(({ kind, rangeId }) => kind === 'resolve' && rangeId === RIGHT);
      const commit = writer.send('COMMIT');
      await stage.untilBlocked();
      // The read waits for the prepare record of row 1, and starts its recovery.
      await stage.sql(1, read(1));
      deliverPrepare();
      return [await stage.finish(commit), await writer.run(read(1))];
    }),
    intact: ['40001', '0'],
    broken: ['COMMIT', '0'],
  },
  'TXN-11': {
    violation: 'a commit whose reply is lost is reported as aborted',
    play: onStage(async (stage) => {
      const writer = await stage.connect(3, 'BEGIN', `${increment(1)} RETURNING n`);
      stage.cluster.net.cut(nodeId(1), nodeId(3));
      const commit = writer.send('COMMIT');
      await stage.untilBlocked();
      stage.cluster.crash(1);
      return [await stage.finish(commit), await writer.run(read(1))];
    }),
    intact: ['COMMIT', '1'],
    broken: ['40001', '1'],
  },
  'TXN-12': {
    violation: 'a participant aborts its half of a commit that the anchor has forgotten',
    play: onStage(async (stage) => {
      stage.holdCommitDecisions(RIGHT);
      const allowRecovery = stage.holdRequests(({ kind }) => kind === 'vote');
      const client = await stage.connect(3, increment(1, 101));
      const rows = client.send(read(1, 101));
      await stage.world.run(2000);
      // An entry with a much later timestamp moves the anchor's outcome horizon past the commit.
      stage.leap(1, 120_000);
      await stage.sql(1, increment(2));
      allowRecovery();
      return stage.finish(rows);
    }),
    intact: '1 1',
    broken: '1 0',
  },
  'TXN-14': {
    violation: 'two commits wait for each other',
    play: onStage(async (stage) => {
      const ann = await stage.connect(1, 'BEGIN', read(1));
      const ben = await stage.connect(2, 'BEGIN', read(101), increment(1));
      await ann.run(increment(101));
      // Each commit prepares at its own node before the other one arrives there.
      stage.holdLinks([1, 2], [1, 2]);
      const commits = Promise.all([ann.send('COMMIT'), ben.send('COMMIT')]);
      await stage.untilBlocked();
      stage.heal();
      return { isDeadlocked: (await unlessBlocked(stage, commits)) === 'blocked' };
    }),
    intact: { isDeadlocked: false },
    broken: { isDeadlocked: true },
  },
  'TXN-15': {
    violation: 'a pipelined statement overtakes its predecessor',
    play: onStage(async (stage) => {
      const { session } = await stage.connect(3);
      const statements = [1, 2].map((id) => ({ statement: increment(id), parameters: [] }));
      for (const { statement } of statements)
        await stage.world.settle(Promise.resolve(session.parse(statement, statement, [])));
      const sendBoth = async (): Promise<unknown> =>
        session.pipeline(statements, {
          begin: () => new CollectingSink(() => session.format()),
          end: () => true,
        });
      // Only statements that the leader has seen before are pipelined.
      for (let i = 0; i < 5; i++) await stage.world.settle(sendBoth());
      await stage.connect(1, 'BEGIN', increment(1));
      void sendBoth();
      await stage.untilBlocked();
      return stage.sql(2, read(1, 2));
    }),
    intact: '5 5',
    broken: '5 6',
  },
  'TXN-34 deferred': {
    violation: 'a row program loses an update beside a prepared write',
    play: onStage(async (stage) => {
      const writer = await stage.connect(1, increment(2));
      stage.holdCommitDecisions();
      await stage.sql(3, increment(1, 101));
      return [await stage.finish(writer.send(increment(1))), await writer.run(read(1))];
    }),
    intact: ['UPDATE 1', '2'],
    broken: ['UPDATE 1', '1'],
  },
} satisfies Scenarios;
