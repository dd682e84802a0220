/** The scenarios of the transaction rules about snapshots, locks and validation. */
import { LEFT } from '../reshaping.ts';
import type { Scenarios, Stage } from './stage.ts';
import { increment, onStage, read } from './stage.ts';

/** Runs the statements after an acknowledged commit of rows 1 and 101, whose participants are still only prepared. */
async function afterUnresolvedCommit(stage: Stage, ...texts: string[]): Promise<string> {
  const reader = await stage.connect(3);
  stage.holdCommitDecisions();
  await stage.sql(2, increment(1, 101));
  return stage.finish(reader.send(...texts));
}

/** Ann's `query` depends on row 1, and she writes row 2. Ben reads row 2, and writes row 1 first. Returns how Ann ends. */
async function writeSkew(stage: Stage, query: string): Promise<string> {
  const ann = await stage.connect(3, 'BEGIN', query);
  await stage.sql(2, 'BEGIN', read(2), increment(1), 'COMMIT');
  return ann.run(increment(2), 'COMMIT');
}

/** Returns whether an update of row 1 waits for an open block that has run `query`. */
async function delaysUpdate(stage: Stage, query: string): Promise<boolean> {
  await stage.connect(3, 'BEGIN', query);
  let isWaiting = true;
  void (await stage.connect(2))
    .send('BEGIN', increment(1), 'COMMIT')
    .then(() => (isWaiting = false));
  await stage.untilBlocked();
  return isWaiting;
}

const MUST_ABORT = { intact: '40001', broken: 'COMMIT' };

export const ISOLATION = {
  'TXN-1': {
    violation: 'a snapshot misses a commit that its gateway has not heard of',
    play: onStage(async (stage) => {
      const [writer, reader] = [await stage.connect(1), await stage.connect(3)];
      stage.holdLinks([1, 2], [3]);
      stage.leap(1);
      await writer.run(increment(1));
      return stage.finish(reader.send('BEGIN', read(1)));
    }),
    intact: '1',
    broken: '0',
  },
  'TXN-2': {
    violation: 'two reads see half of another transaction',
    play: onStage(async (stage) => {
      const reader = await stage.connect(3, 'BEGIN');
      const first = await reader.run(read(1));
      await stage.sql(3, increment(1, 101));
      return [first, await reader.run(read(101))];
    }),
    intact: ['0', '0'],
    broken: ['0', '1'],
  },
  'TXN-3': {
    violation: 'a latest read misses an acknowledged commit',
    play: onStage((stage) => afterUnresolvedCommit(stage, read(1))),
    intact: '1',
    broken: '0',
  },
  'TXN-4': {
    violation: 'a snapshot read misses an acknowledged commit',
    play: onStage((stage) => afterUnresolvedCommit(stage, 'BEGIN', read(1))),
    intact: '1',
    broken: '0',
  },
  'TXN-5': {
    violation: 'two commits are ordered against what a reader has seen',
    play: onStage(
      async (stage) => {
        const reader = await stage.connect(1);
        const writer = await stage.connect(1, 'BEGIN', increment(1));
        stage.holdLinks([2, 3], [1]);
        stage.leap(2);
        await stage.sql(2, increment(101));
        // This read follows the write of row 101, and precedes that of row 1.
        await reader.run(read(1));
        await stage.finish(writer.send('COMMIT'));
        return reader.run('SELECT id FROM t WHERE n = 1 ORDER BY row_revision');
      },
      3,
      { usesLeases: true },
    ),
    intact: '101 1',
    broken: '1 101',
  },
  'TXN-6': {
    violation: 'a transaction commits although another has written the row that it had locked',
    play: onStage(async (stage) => {
      const holder = await stage.connect(3, 'BEGIN', `${read(1)} FOR UPDATE`, increment(101));
      stage.cluster.crash(1);
      await stage.untilNode1IsReplaced();
      await stage.sql(2, increment(1));
      return holder.run('COMMIT');
    }),
    ...MUST_ABORT,
  },
  'TXN-7': {
    violation: 'write skew',
    play: onStage((stage) => writeSkew(stage, read(1))),
    ...MUST_ABORT,
  },
  'TXN-13': {
    violation: 'a read and a locking read see half of another transaction',
    play: onStage(async (stage) => {
      const reader = await stage.connect(3, 'BEGIN');
      const first = await reader.run(read(1));
      await stage.sql(2, increment(1, 101));
      return [first, await reader.run(`${read(101)} FOR UPDATE`)];
    }),
    intact: ['0', '40001'],
    broken: ['0', '1'],
  },
  'TXN-16': {
    violation: 'a lagging follower serves a stale read',
    play: onStage(async (stage) => {
      const reader = await stage.connect(3);
      stage.holdRaft(LEFT, ({ to }) => to === 3);
      await stage.sql(1, increment(1));
      return stage.finish(reader.send('BEGIN', read(2), read(1)));
    }),
    intact: '1',
    broken: '0',
  },
  'TXN-18': {
    violation: 'a foreign key references a deleted row',
    play: onStage(async (stage) => {
      const deleter = await stage.connect(
        2,
        // A deferred constraint takes no lock, so only the validation protects it.
        'CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES t INITIALLY DEFERRED)',
      );
      const inserter = await stage.connect(3, 'BEGIN', 'INSERT INTO child VALUES (1, 1)');
      const deletion = deleter.send('DELETE FROM t WHERE id = 1');
      await stage.untilBlocked();
      await inserter.run('COMMIT');
      await stage.finish(deletion);
      return {
        orphans: await stage.sql(
          1,
          'SELECT count(*) FROM child WHERE parent NOT IN (SELECT id FROM t)',
        ),
      };
    }),
    intact: { orphans: '0' },
    broken: { orphans: '1' },
  },
  'TXN-19': {
    violation: 'a historical read misses an earlier commit',
    play: onStage(async (stage) => {
      const reader = await stage.connect(3);
      stage.holdCommitDecisions();
      await stage.sql(2, increment(1, 101));
      await stage.world.run(6000);
      return stage.finish(reader.send(`SELECT n FROM t AS OF SYSTEM TIME '-3s' WHERE id = 1`));
    }),
    intact: '1',
    broken: '0',
  },
  'TXN-20 old row': {
    violation: 'write skew through a row that leaves a result',
    play: onStage((stage) => writeSkew(stage, 'SELECT count(*) FROM t WHERE n = 0')),
    ...MUST_ABORT,
  },
  'TXN-20 used column': {
    violation: 'write skew through a row that changes within a result',
    play: onStage((stage) => writeSkew(stage, 'SELECT sum(n) FROM t WHERE n >= 0')),
    ...MUST_ABORT,
  },
  'TXN-20 in flight': {
    violation: 'write skew through a row that enters a result while it is replicated',
    play: onStage(async (stage) => {
      const query = 'SELECT count(*) FROM t WHERE id BETWEEN 1 AND 9 AND n = 1';
      const ben = await stage.connect(2, 'BEGIN', read(2));
      const ann = await stage.connect(3, 'BEGIN', query);
      await ben.run(increment(1));
      stage.holdRaft(LEFT, ({ kind }) => kind === 'append');
      const first = ben.send('COMMIT');
      await stage.untilBlocked();
      // An earlier write would reserve the query's rows, and Ben would wait.
      return stage.finish(Promise.all([first, ann.send(increment(2), 'COMMIT')]));
    }),
    intact: ['COMMIT', '40001'],
    broken: ['COMMIT', 'COMMIT'],
  },
  'TXN-21': {
    violation: 'a replay commits although it updates fewer rows than the client was told',
    play: onStage((stage) => writeSkew(stage, `${increment(101)} AND (${read(1)}) = 0`)),
    ...MUST_ABORT,
  },
  'TXN-21 nextval': {
    violation: 'a replay draws another sequence number, and so fails needlessly',
    play: onStage(async (stage) => {
      await stage.sql(3, 'CREATE SEQUENCE s');
      return writeSkew(stage, `SELECT nextval('s'); SELECT (${read(1)}) >= 0`);
    }),
    intact: 'COMMIT',
    broken: '40001',
  },
  'TXN-22': {
    violation: 'write skew through a read whose reservation has expired',
    play: onStage(async (stage) => {
      // The gateway learns that this query precedes a write of its row, and reserves the row from then on.
      for (let i = 0; i < 3; i++) await stage.sql(3, 'BEGIN', read(1), increment(1), 'COMMIT');
      return writeSkew(stage, read(1));
    }),
    ...MUST_ABORT,
  },
  'TXN-44': {
    violation: 'an update waits for a block that has only counted the rows',
    play: onStage(async (stage) => {
      await stage.sql(3, 'ALTER TABLE t SET (concurrency_mode = reserving)');
      return delaysUpdate(stage, 'SELECT count(*) FROM t');
    }),
    intact: false,
    broken: true,
  },
  'TXN-47': {
    violation: 'an update waits for a reader, although the mode is set to locking',
    play: onStage(async (stage) => {
      await stage.sql(3, 'ALTER TABLE t SET (concurrency_mode = locking)');
      await stage.sql(3, 'BEGIN', read(1), increment(1), 'COMMIT');
      return delaysUpdate(stage, read(1));
    }),
    intact: false,
    broken: true,
  },
  'TXN-23': {
    violation: 'write skew through a SKIP LOCKED scan that found no row',
    play: onStage((stage) =>
      writeSkew(stage, 'SELECT id FROM t WHERE n = 1 FOR UPDATE SKIP LOCKED'),
    ),
    ...MUST_ABORT,
  },
  'TXN-27': {
    violation: 'a ledger gets a later balance under a lower sequence number',
    play: onStage(async (stage) => {
      await stage.sql(3, 'CREATE TABLE ledger (id serial PRIMARY KEY, balance int)');
      const late = await stage.connect(3, 'BEGIN', `SELECT nextval('ledger_id_seq')`);
      await stage.sql(2, 'INSERT INTO ledger (balance) VALUES (100)');
      const newest = 'SELECT balance FROM ledger ORDER BY id DESC LIMIT 1';
      return late.run(`INSERT INTO ledger SELECT lastval(), 10 + (${newest})`, 'COMMIT');
    }),
    ...MUST_ABORT,
  },
  'TXN-41': {
    violation: 'a replay stores a newer row beside an older time',
    play: onStage(async (stage) => {
      await stage.sql(3, 'CREATE TABLE invoice (units int, at timestamptz DEFAULT now())');
      const biller = await stage.connect(3, 'BEGIN', `INSERT INTO invoice ${read(1)} RETURNING at`);
      await stage.sql(2, increment(1));
      return biller.run('COMMIT');
    }),
    ...MUST_ABORT,
  },
  'TXN-45': {
    violation: 'a waiter for an idle block keeps its turn, and stops all other writers',
    play: onStage(async (stage) => {
      await stage.sql(3, `ALTER TABLE t SET (concurrency_mode = 'serial')`);
      await stage.connect(1, 'BEGIN', increment(1));
      for (const id of [1, 2]) {
        void (await stage.connect(1 + id)).send(increment(id));
        await stage.untilBlocked();
      }
      return stage.sql(3, 'SELECT pg_sleep(3)', read(2));
    }),
    intact: '1',
    broken: '0',
  },
  'TXN-42': {
    violation: 'a later number commits first, although both follow an update of one row',
    play: onStage(
      async (stage) => {
        await stage.sql(3, 'CREATE TABLE outbox (id serial)');
        const publish = ['BEGIN', increment(1), 'INSERT INTO outbox DEFAULT VALUES'];
        await stage.connect(3, ...publish);
        void (await stage.connect(2)).send(...publish, 'COMMIT');
        await stage.untilBlocked();
        return stage.sql(1, 'SELECT count(*) FROM outbox');
      },
      3,
      { deferAfterWaits: 0 },
    ),
    intact: '0',
    broken: '1',
  },
  'TXN-43': {
    violation: 'a statement that reads for longer than the pauses of a writer never commits',
    play: onStage(async (stage) => {
      const writes = Array.from({ length: 40 }, () => [increment(1), 'SELECT pg_sleep(0.02)']);
      const [writer, slow] = [await stage.connect(1), await stage.connect(3)];
      void writer.send(...writes.flat());
      return slow.run(`INSERT INTO t SELECT 103, sum(n), pg_sleep(0.04)::text FROM t`);
    }),
    intact: 'INSERT 0 1',
    broken: '40001',
  },
  'TXN-46': {
    violation: 'a writer waits for a reservation, and no view shows it',
    play: onStage(async (stage) => {
      await stage.sql(3, `ALTER TABLE t SET (concurrency_mode = 'reserving')`);
      await stage.connect(3, 'BEGIN', read(1));
      void (await stage.connect(2)).send(increment(1));
      await stage.untilBlocked();
      return stage.sql(1, 'SELECT wait_event FROM pg_stat_activity WHERE wait_event IS NOT NULL');
    }),
    intact: 'reservation',
    broken: '',
  },
  'TXN-42 replay': {
    violation: 'a number that was drawn after a missed lock wait commits after a later one',
    play: onStage(async (stage) => {
      await stage.sql(
        3,
        'CREATE SEQUENCE s',
        `ALTER TABLE t SET (concurrency_mode = 'optimistic')`,
      );
      const holder = await stage.connect(1, 'BEGIN', increment(1));
      const late = await stage.connect(3, 'BEGIN', read(2), increment(1), `SELECT nextval('s')`);
      await holder.run(`SELECT nextval('s')`, 'COMMIT');
      return late.run('COMMIT');
    }),
    ...MUST_ABORT,
  },
  'TXN-13 catalog': {
    violation: 'a dump combines an older list of tables with newer rows',
    play: onStage(async (stage) => {
      const dump = await stage.connect(3, 'BEGIN READ ONLY', 'SELECT count(*) FROM pg_class');
      await stage.sql(
        2,
        'BEGIN',
        increment(1),
        'ALTER TABLE t RENAME n TO m',
        'ALTER TABLE t RENAME m TO n',
        'COMMIT',
      );
      return dump.run('LOCK TABLE t IN ACCESS SHARE MODE', read(1));
    }),
    intact: '0',
    broken: '1',
  },
  'TXN-34': {
    violation: 'a commit overwrites a row that another transaction has locked',
    play: onStage(async (stage) => {
      // Locks become optimistic once the table has had writers without contention.
      for (let i = 0; i < 3; i++) {
        await stage.sql(3, 'BEGIN', read(101), increment(2), 'COMMIT');
        await stage.untilBlocked();
      }
      stage.holdRequests(({ kind }) => kind === 'tryLock');
      const writer = await stage.connect(3, 'BEGIN', read(101), increment(1));
      await stage.connect(1, 'BEGIN', `${read(1)} FOR UPDATE`);
      void writer.send('COMMIT');
      await stage.untilBlocked();
      return stage.sql(2, read(1));
    }),
    intact: '0',
    broken: '1',
  },
} satisfies Scenarios;
