/** The scenarios of the rules that confirm a leader without a clock. */
import { LEFT, SYSTEM } from '../reshaping.ts';
import { atDeposedLeader } from './clocks-and-leases.ts';
import type { Actor, Scenarios, Stage } from './stage.ts';
import { increment, onStage, read } from './stage.ts';

/** Rows with a negative id are in the range of the sequence. */
const insertNumber = (id: number): string => `INSERT INTO t VALUES (${id}, nextval('s'), 'x')`;

/** Returns a session at node 1, which has a reserve of the sequence `s`, and a plan for `insertNumber`. */
export async function withReserve(stage: Stage): Promise<Actor> {
  await stage.at.lead(SYSTEM, 1);
  const inserts = [-2, -3, -4, -5].map(insertNumber);
  return stage.connect(1, 'CREATE SEQUENCE s', ...inserts);
}

/** Runs `work` while node 1 is frozen and replaced. When it resumes, it still gets no messages. */
export async function whileFrozen<T>(stage: Stage, work: () => Promise<T>): Promise<T> {
  const { process, clock } = stage.cluster.at(1);
  process?.pause();
  clock.freeze();
  stage.holdLinks([2, 3], [1]);
  await stage.untilNode1IsReplaced();
  const result = await work();
  clock.wake();
  process?.resume();
  return result;
}

export const CONFIRMATIONS = {
  'READ-1': {
    violation: 'a leader serves a stale read after its machine was frozen',
    play: onStage((stage) => atDeposedLeader(stage, 'frozen', read(1))),
    intact: '1',
    broken: '0',
  },
  'READ-1 shared': {
    violation: 'a read relies on a heartbeat that left before it arrived',
    play: onStage(async (stage) => {
      const [early, late] = [await stage.connect(1, increment(2)), await stage.connect(1, read(1))];
      const deliverReplies = stage.holdRaft(LEFT, ({ to }) => to === 1);
      void early.send(read(1));
      await stage.world.run(5);
      await stage.deposeUnnoticed([1], 2);
      await stage.sql(2, increment(1));
      const reading = late.send(read(1));
      await stage.world.run(1);
      deliverReplies();
      return stage.finish(reading);
    }),
    intact: '1',
    broken: '0',
  },
  'READ-2': {
    violation: 'a voter that has elected another leader confirms the old one',
    play: onStage(async (stage) => {
      const reader = await stage.connect(3, increment(2));
      await stage.deposeUnnoticed([1], 2);
      await stage.sql(2, increment(1));
      return stage.finish(reader.send(read(1)));
    }),
    intact: '1',
    broken: '0',
  },
  'READ-3': {
    violation: 'a row gets a lower sequence number than a call that had returned before',
    play: onStage(async (stage) => {
      const writer = await withReserve(stage);
      const earlier = await whileFrozen(stage, () => stage.sql(2, "SELECT nextval('s')"));
      const inserted = await stage.finish(writer.send(insertNumber(-6)));
      return { inserted, isHigher: Number(await stage.sql(2, read(-6))) > Number(earlier) };
    }),
    intact: { inserted: 'INSERT 0 1', isHigher: true },
    broken: { inserted: 'INSERT 0 1', isHigher: false },
  },
  'READ-3 seen': {
    violation: 'a block sees a sequence number that is out of order',
    play: onStage(async (stage) => {
      const writer = await withReserve(stage);
      await writer.run('BEGIN', insertNumber(-6), 'SELECT 1');
      await whileFrozen(stage, () => stage.sql(2, "SELECT nextval('s')"));
      return stage.finish(writer.send(insertNumber(-7), "SELECT currval('s')"));
    }),
    intact: '40001',
    broken: '6',
  },
} satisfies Scenarios;
