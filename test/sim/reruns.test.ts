/** Tests that work which runs again after a conflict finishes, and delays only the writers of its rows (TXN-43). */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId, rangeId } from '../../base/ids.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import type { Actor } from './mutants/stage.ts';
import { Stage, increment, read } from './mutants/stage.ts';
import { LEFT } from './reshaping.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';

/** A table in a set mode learns no reservations, so every wait of a read is that of a rerun. */
async function start() {
  const stage = await Stage.startUnsealed(3);
  await stage.sql(
    3,
    `ALTER TABLE t SET (concurrency_mode = 'locking')`,
    'CREATE TABLE totals (id serial PRIMARY KEY, n bigint, at timestamptz)',
    'CREATE FUNCTION pause(s float) RETURNS int LANGUAGE sql AS $$ SELECT 0 FROM pg_sleep(s) $$',
  );
  return stage;
}

/** Returns the number of runs that node 3 has repeated. */
function reruns(stage: Stage) {
  const { counters } = must(stage.cluster.at(3).node).status();
  return ['txnRetries', 'txnReplays', 'statementRestarts'].reduce(
    (sum, name) => sum + must(counters[name]),
    0,
  );
}

/** Runs `work` while clients of nodes 1 and 2 keep sending these transactions, none of which may fail. */
async function beside<T>(stage: Stage, writers: string[][], work: () => Promise<T>) {
  const state = { isOver: false };
  const actors = [];
  for (const i of writers.keys()) actors.push(await stage.connect(1 + (i % 2)));
  const loops = actors.map(async (actor, i) => {
    const results = new Set<string>();
    while (!state.isOver) {
      results.add(await actor.send(...must(writers[i])));
      await actor.send('ROLLBACK', 'SELECT pg_sleep(0.02)');
    }
    return [...results];
  });
  await stage.world.run(50);
  const result = await work();
  state.isOver = true;
  const results = (await stage.world.settle(Promise.all(loops))).flat();
  expect(results.filter((each) => /^\d/.test(each))).toEqual([]);
  expect(stage.cluster.fatal).toEqual([]);
  return result;
}

async function triesOf(actor: Actor, texts: string[]) {
  for (let tries = 1; ; tries++) {
    if ((await actor.send('BEGIN', ...texts, 'COMMIT')) === 'COMMIT' || tries > 10) return tries;
    await actor.send('ROLLBACK');
  }
}

/** Returns a session whose last blocks have failed because of row 1, which they read. */
async function failed(stage: Stage, times: number, query = read(1), write = increment(102)) {
  const actor = await stage.connect(3);
  for (let i = 0; i < times; i++) {
    await actor.run('BEGIN', query, write);
    await stage.sql(1, increment(1), read(102));
    expect(await actor.run('COMMIT')).toBe('40001');
  }
  return actor;
}

async function isBlocked(stage: Stage, sent: Promise<string>) {
  await stage.untilBlocked();
  return (await Promise.race([sent, Promise.resolve('blocked')])) === 'blocked';
}

/** Creates the role `tenant`, which sees the rows of `t` that satisfy the condition. */
function withPolicy(condition: string) {
  return `CREATE ROLE tenant; GRANT ALL ON t, totals, totals_id_seq TO tenant;
    ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON t USING (${condition})`;
}

const FILL = `INSERT INTO t SELECT generate_series(200, 1500), 0, 'x'`;

const WRITERS = [
  [increment(1)],
  ['BEGIN', increment(2), 'SELECT pg_sleep(0.03)', increment(101), 'COMMIT'],
  [`INSERT INTO t SELECT 1000 + nextval('totals_id_seq'), 1, 'x' FROM generate_series(1, 2)`],
];

it.each([
  [2, false],
  [3, true],
])(
  'after %i failures, a scan delays the writers of rows that it rejects: %s',
  async (times, isDelayed) => {
    const stage = await start();
    const query = 'SELECT sum(n) FROM t WHERE id % 100 = 1';
    const actor = await failed(stage, times, query);
    await actor.run('BEGIN', query, increment(102));
    expect(await isBlocked(stage, (await stage.connect(1)).send(increment(2)))).toBe(isDelayed);
    expect(await isBlocked(stage, (await stage.connect(1)).send(increment(1)))).toBe(true);
    expect(await actor.run('COMMIT')).toBe('COMMIT');
  },
);

describe('a statement beside steady writers', () => {
  const SLOW = '(SELECT pause(0.2))';
  it.each([
    `INSERT INTO totals (n) SELECT sum(n) + ${SLOW} FROM t`,
    `INSERT INTO totals (n, at) SELECT sum(n) + ${SLOW}, now() FROM t`,
    `UPDATE t SET pad = n + ${SLOW}`,
    `UPDATE t SET pad = (SELECT max(n) + ${SLOW} FROM t) || now()::text WHERE id = 102`,
    `INSERT INTO t SELECT id, n + ${SLOW}, 'y' FROM t ON CONFLICT (id) DO UPDATE SET pad = excluded.n`,
    `DO $$ BEGIN PERFORM FROM totals FOR UPDATE SKIP LOCKED;
       INSERT INTO totals (n) SELECT sum(n) + ${SLOW} FROM t; END $$`,
    `DO $$ DECLARE v int; BEGIN FOR i IN 1..100 LOOP SELECT n INTO v FROM t WHERE id = i; END LOOP;
       UPDATE t SET n = n + 1 WHERE id = 102; END $$`,
    `DO $$ DECLARE at timestamptz := now(); BEGIN
       INSERT INTO totals (n, at) SELECT sum(n) + ${SLOW}, at FROM t; END $$`,
    `DELETE FROM t WHERE id > 1000 AND n > ${SLOW}`,
    `DO $$ DECLARE r t; BEGIN FOR i IN 1..2 LOOP SELECT * INTO r FROM t WHERE id = i;
       PERFORM pause(0.1); UPDATE t SET n = r.n + 1 WHERE id = i; END LOOP; END $$`,
  ])('finishes after one or two reruns: %s', async (text) => {
    const stage = await start();
    const actor = await stage.connect(3);
    const result = await beside(stage, WRITERS, () => actor.run(text));
    expect(result).toMatch(/^[A-Z]/);
    expect(reruns(stage)).toBeOneOf([1, 2]);
  });

  it.each([
    ['30s', '1s'],
    ['1s', '50ms'],
  ])('keeps its reservations with a timeout of %s, if theirs is %s', async (own, theirs) => {
    const stage = await start();
    await stage.sql(1, `ALTER TABLE t SET (concurrency_mode = 'reserving')`);
    const actor = await stage.connect(3, `SET reservation_timeout = '${own}'`);
    const block = ['BEGIN', read(1), increment(1), 'COMMIT', 'SELECT pg_sleep(0.3)'];
    const result = await beside(stage, [[`SET reservation_timeout = '${theirs}'`, ...block]], () =>
      actor.run('INSERT INTO totals (n) SELECT sum(n) + pause(1.5) FROM t'),
    );
    expect([result, reruns(stage)]).toEqual(['INSERT 0 1', 1]);
  });

  it('keeps its reservations while its node stalls', async () => {
    const stage = await start();
    const [actor, writer] = [await stage.connect(3), await stage.connect(1)];
    await stage.leadEverything(1);
    const copying = actor.send('INSERT INTO totals (n) SELECT sum(n) + pause(1) FROM t');
    await stage.untilBlocked();
    await writer.run(increment(1));
    await stage.world.run(1000);
    const writing = writer.send(increment(1));
    must(stage.cluster.at(3).process).pause();
    await stage.world.run(2500);
    must(stage.cluster.at(3).process).resume();
    expect(await stage.finish(Promise.all([copying, writing]))).toEqual(['INSERT 0 1', 'UPDATE 1']);
    expect(reruns(stage)).toBe(1);
  });

  it('finishes an index scan of many rows under row security, and reserves no hidden row', async () => {
    const stage = await start();
    await stage.sql(1, FILL, 'CREATE INDEX ON t (pad)', withPolicy('id <> 2'));
    const actor = await stage.connect(3, 'SET ROLE tenant', 'SET enable_seqscan = off');
    const hidden = ['SET statement_timeout = 100', increment(2)];
    const result = await beside(stage, [[increment(1400)], hidden], () =>
      actor.run(`INSERT INTO totals (n) SELECT sum(n) + ${SLOW} FROM t WHERE pad = 'x'`),
    );
    expect([result, reruns(stage)]).toEqual(['INSERT 0 1', 1]);
  });

  it('makes them wait for as long as it runs, also across a split and a leadership transfer', async () => {
    const stage = await start();
    const [actor, writer] = [await stage.connect(3), await stage.connect(1)];
    const copying = actor.send('INSERT INTO totals (n) SELECT sum(n) + pause(15) FROM t');
    await stage.untilBlocked();
    await writer.run(increment(1));
    await stage.world.run(15_000);
    const result = await beside(stage, WRITERS, async () => {
      await stage.at.lead(LEFT, 2);
      await stage.sql(1, 'ALTER TABLE t SPLIT AT VALUES (2)');
      return stage.world.settle(copying);
    });
    expect([result, reruns(stage)]).toEqual(['INSERT 0 1', 1]);
  });

  it('commits staged writes beside a writer that uses the ranges in the opposite order', () =>
    withBulkSizes({ partBytes: 4000 }, async () => {
      const stage = await start();
      await stage.sql(1, FILL);
      const actor = await stage.connect(3);
      const backward = ['BEGIN', increment(101), 'SELECT pg_sleep(0.2)', increment(1), 'COMMIT'];
      const copy = 'INSERT INTO totals (n) SELECT n + (SELECT pause(0.3)) FROM t';
      expect(await beside(stage, [backward], () => actor.run(copy))).toBe('INSERT 0 1306');
      expect(reruns(stage)).toBe(1);
    }));
});

it.each([1, 101])(
  'a migration wins a cycle with an older block that has reserved row %i',
  async (id) => {
    const stage = await Stage.startUnsealed(3);
    const [older, migration] = [await stage.connect(1), await stage.connect(3)];
    await older.run('BEGIN', read(id));
    await stage.world.run(100);
    await migration.run('BEGIN', 'ALTER TABLE t ADD c int');
    const waiting = older.send(increment(id), 'COMMIT');
    expect(await migration.run('UPDATE t SET c = n', 'COMMIT')).toBe('COMMIT');
    expect(await stage.world.settle(waiting)).toBe('COMMIT');
  },
);

it.each([
  ['SHARE', 1],
  ['SHARE ROW EXCLUSIVE', 1],
  ['SHARE ROW EXCLUSIVE', 101],
])(
  'a block with a table lock in %s mode wins a cycle with an older one that has reserved row %i',
  async (mode, id) => {
    const stage = await Stage.startUnsealed(3);
    const [older, locker] = [await stage.connect(1), await stage.connect(3)];
    await older.run('BEGIN', read(id));
    await stage.world.run(100);
    await locker.run('BEGIN', `LOCK TABLE t IN ${mode} MODE`);
    const waiting = older.send(increment(id), 'COMMIT');
    expect(await locker.run(increment(id), 'COMMIT')).toBe('COMMIT');
    expect(await stage.world.settle(waiting)).toBe('40001');
  },
);

it('a migration reserves its earlier reads at its schema change', async () => {
  const stage = await start();
  const [actor, writer] = [await stage.connect(3), await stage.connect(2)];
  await actor.run('BEGIN', 'SELECT sum(n) FROM t WHERE id < 100');
  expect(await isBlocked(stage, writer.send(increment(101)))).toBe(false);
  await actor.run('ALTER TABLE totals ADD c int');
  const writing = writer.send(increment(1));
  expect(await isBlocked(stage, writing)).toBe(true);
  const reasons =
    'SELECT reservation_reason FROM pg_stat_activity WHERE reservation_reason IS NOT NULL';
  expect(await stage.sql(1, reasons)).toBe('only run');
  expect([await actor.run('COMMIT'), await stage.finish(writing)]).toEqual(['COMMIT', 'UPDATE 1']);
});

it.each([
  'COMMIT; SELECT sum(n) INTO v FROM t; INSERT INTO totals (n) VALUES (v); PERFORM pause(0.2)',
  `PERFORM FROM t WHERE id = 102 FOR UPDATE SKIP LOCKED; COMMIT;
     INSERT INTO totals (n) SELECT sum(n) + pause(0.2) FROM t`,
])('a procedure reserves its reads after a COMMIT: %s', async (body) => {
  const stage = await start();
  const [actor, writer] = [await stage.connect(3), await stage.connect(2)];
  const running = actor.send(`DO $$ DECLARE v int; BEGIN ${body}; END $$`);
  await stage.world.run(100);
  const both = [running, writer.send(increment(1))];
  expect(await stage.finish(Promise.all(both))).toEqual(['DO', 'UPDATE 1']);
});

describe('a role without a privilege on the table', () => {
  const definer = (name: string, query: string) =>
    `CREATE FUNCTION ${name}() RETURNS bigint SECURITY DEFINER LANGUAGE plpgsql
       AS $$ DECLARE v bigint; BEGIN ${query} INTO v; RETURN v; END $$`;
  const SETUP = [
    'CREATE TABLE member AS SELECT 1 AS id',
    'CREATE VIEW whole AS TABLE t',
    'CREATE VIEW odd AS SELECT * FROM t WHERE id % 2 = 1',
    'CREATE VIEW joined AS SELECT n FROM whole w JOIN member m ON w.id * m.id = 1',
    `CREATE VIEW costly AS SELECT * FROM t WHERE reverse(id::text) = '1'`,
    'CREATE FUNCTION is_member(a int) RETURNS bool STABLE LANGUAGE sql AS $$ SELECT EXISTS (SELECT FROM member WHERE id = a) $$',
    'CREATE VIEW of_members AS SELECT * FROM t WHERE is_member(id)',
    'CREATE VIEW top AS SELECT * FROM t ORDER BY abs(id - 1) LIMIT 1',
    definer('odd_sum', 'SELECT sum(n) FROM t WHERE id % 2 = 1'),
    definer('first_row', 'SELECT n FROM t WHERE id = 1'),
    definer('joined_sum', 'SELECT sum(n) FROM whole w JOIN member m ON w.id * m.id = 1'),
    'CREATE ROLE tenant; GRANT ALL ON odd, joined, costly, top, totals, totals_id_seq TO tenant',
    'GRANT SELECT ON member, of_members TO tenant',
  ];

  it('finishes through a view or a SECURITY DEFINER function', async () => {
    const stage = await start();
    await stage.sql(1, ...SETUP);
    const actor = await stage.connect(3, 'SET ROLE tenant');
    const hidden = ['SET statement_timeout = 100', increment(2)];
    await beside(stage, [['TABLE totals', increment(1)], hidden], async () => {
      for (const text of [
        'INSERT INTO totals (n) SELECT sum(n) + pause(0.2) FROM odd WHERE n >= 0',
        'INSERT INTO totals (n) SELECT odd_sum() + pause(0.2)',
        'INSERT INTO totals (n) SELECT first_row() + pause(0.2)',
        'UPDATE odd SET pad = (SELECT max(n) + pause(0.2) FROM odd) WHERE id = 101',
      ]) {
        const before = reruns(stage);
        expect(await actor.run(text), text).toMatch(/^[A-Z]/);
        expect(reruns(stage) - before, text).toBeOneOf([1, 2]);
      }
    });
  });

  it('reserves no hidden row in a third run', async () => {
    const stage = await start();
    await stage.sql(1, ...SETUP);
    const [actor, writer] = [await failed(stage, 3), await stage.connect(2)];
    await actor.run('SET ROLE tenant', 'BEGIN');
    for (const from of [
      'odd',
      'odd WHERE id = 2',
      'joined',
      'costly',
      'of_members',
      'top',
      'odd_sum()',
      'joined_sum()',
    ]) {
      expect(await actor.run(`SELECT * FROM ${from}`)).not.toMatch(/^\d\w{4}$/);
      expect(await isBlocked(stage, writer.send(increment(2))), from).toBe(false);
    }
    expect(await isBlocked(stage, writer.send(increment(1)))).toBe(true);
  });
});

describe('a block that its client repeats', () => {
  it('commits within a few tries among many that read and write rows in different orders', async () => {
    const stage = await start();
    const ids = [-1, 1, 2, 101, 102];
    const id = (n: number) => must(ids[n % ids.length]);
    const actors = [];
    for (let i = 0; i < 12; i++) actors.push(await stage.connect(1 + (i % 3)));
    const tries: number[] = [];
    const loops = actors.map(async (actor, i) => {
      for (let n = i; n < i + 6; n++)
        tries.push(await triesOf(actor, [read(id(n)), read(id(n + i)), increment(id(3 * n + i))]));
    });
    await stage.world.settle(Promise.all(loops));
    expect(Math.max(...tries)).toBeOneOf([2, 3, 4, 5]);
    expect(await stage.sql(1, 'SELECT sum(n) FROM t')).toBe('72');
  });

  it('delays only the writers of the rows that it reads, and only once', async () => {
    const stage = await start();
    const query = 'SELECT sum(n) FROM t WHERE id % 100 = 1';
    const [actor, writer] = [await failed(stage, 1, query), await stage.connect(2)];
    await actor.run('SELECT 1', 'BEGIN', query);
    expect(
      await isBlocked(stage, writer.send(increment(2), read(1), `${read(1)} FOR UPDATE NOWAIT`)),
    ).toBe(false);
    const writing = writer.send(increment(1));
    expect(await isBlocked(stage, writing)).toBe(true);
    expect(await actor.run(increment(102), 'COMMIT')).toBe('COMMIT');
    expect(await stage.finish(writing)).toBe('UPDATE 1');
    await actor.run('BEGIN', query);
    expect(await isBlocked(stage, writer.send(increment(1)))).toBe(false);
  });

  it.each([
    ['after', '40001', 'COMMIT'],
    ['before', 'COMMIT', '40001'],
  ])(
    'if a writer began %s its first try, ends a cycle with %s for the writer and %s for itself',
    async (when, ...ends) => {
      const stage = await start();
      const begin = () => stage.connect(2, 'BEGIN', increment(101));
      const older = when === 'before' ? await begin() : undefined;
      const actor = await failed(stage, 1);
      const writer = older ?? (await begin());
      await actor.run('BEGIN', read(1));
      const both = [writer.send(increment(1), 'COMMIT'), actor.send(increment(101), 'COMMIT')];
      expect(await stage.finish(Promise.all(both))).toEqual(ends);
    },
  );

  it('wins against a later statement of a session whose older block was never repeated', async () => {
    const stage = await start();
    const [other, actor] = [await failed(stage, 1), await failed(stage, 1)];
    await actor.run('BEGIN', read(1));
    const statement = other.send(`DO $$ BEGIN ${increment(101)}; ${increment(1)}; END $$`);
    await stage.untilBlocked();
    const both = [statement, actor.send(increment(101), 'COMMIT')];
    expect(await stage.finish(Promise.all(both))).toEqual(['DO', 'COMMIT']);
  });

  it.each([
    ['a leadership transfer', 'before'],
    ['a leadership transfer', 'during'],
    ['a split', 'before'],
    ['a split', 'during'],
  ])('leaves no reservation behind if %s happens %s its end', async (change, when) => {
    const stage = await start();
    const [actor, writer] = [await failed(stage, 1), await stage.connect(2)];
    await actor.run('BEGIN', read(2));
    // The holder's node learns nothing from the range's log.
    stage.holdRaft(LEFT, ({ to }) => to === 3 || when === 'during');
    const changing =
      change === 'a split'
        ? writer.send('ALTER TABLE t SPLIT AT VALUES (2)')
        : stage.at
            .node(1)
            .kv.transferLeader(rangeId(LEFT), nodeId(2), new AbortController().signal);
    await (when === 'before' ? stage.world.settle<unknown>(changing) : stage.world.run(10));
    await actor.run('ROLLBACK');
    await stage.finish<unknown>(changing);
    expect(await isBlocked(stage, writer.send(increment(2)))).toBe(false);
  });

  it('reserves nothing on another connection', async () => {
    const stage = await start();
    await failed(stage, 1);
    await stage.connect(3, 'BEGIN', read(1));
    expect(await isBlocked(stage, (await stage.connect(2)).send(increment(1)))).toBe(false);
  });

  it('is protected as a pipeline without BEGIN too', async () => {
    const stage = await start();
    const { session } = await stage.connect(3);
    const sink = new CollectingSink(() => session.format());
    const pipeline = async () => {
      for (const text of [read(1), 'SELECT pause(0.1)', increment(102)]) {
        await session.parse('', text, []);
        session.bind('', '', []);
        await session.execute('', 0, false, sink);
      }
      await session.sync();
    };
    await beside(stage, [[read(102), increment(1)]], async () => {
      await expect(stage.world.settle(pipeline())).rejects.toMatchObject({ sqlState: '40001' });
      await stage.world.settle(pipeline());
    });
  });

  it('counts a row once, however many failed runs have read it', async () => {
    const stage = await start();
    await stage.sql(1, FILL);
    const query = `SET enable_seqscan = off; ${read(1, ...Array.from({ length: 600 }, (_, i) => 200 + 2 * i))}`;
    const [actor, writer] = [await failed(stage, 3, query), await stage.connect(2)];
    await actor.run('BEGIN', query);
    expect(await isBlocked(stage, writer.send(increment(201)))).toBe(false);
  });

  it('makes a commit wait only if its new row matches', async () => {
    const stage = await start();
    const afterSetUp = `SELECT 1; ${read(1, 2)}`;
    const [matching, other] = [await failed(stage, 1), await failed(stage, 1, afterSetUp)];
    await matching.run('BEGIN', read(1), `SELECT * FROM t WHERE pad = 'a'`);
    await other.run('BEGIN', 'SELECT 1', `SELECT * FROM t WHERE pad = 'b'`);
    const writing = (await stage.connect(2)).send(`INSERT INTO t VALUES (7, 0, 'a')`);
    expect(await isBlocked(stage, writing)).toBe(true);
    await matching.run('COMMIT');
    expect(await isBlocked(stage, writing)).toBe(false);
  });

  it('makes a large commit wait, also in an index that starts inside a staged part', () =>
    withBulkSizes({ partBytes: 4000 }, async () => {
      const stage = await start();
      // Only the first 32 indexes of a range get parts of their own.
      await stage.sql(1, 'CREATE INDEX ON totals (at);'.repeat(32), 'CREATE INDEX ON totals (n)');
      const actor = await failed(stage, 1);
      await actor.run(
        'SET enable_seqscan = off',
        'BEGIN',
        read(1),
        'SELECT * FROM totals WHERE n = 1',
      );
      void actor.send('SELECT pause(1)', 'COMMIT');
      let attempts = 0;
      stage.watchRequests((request) => {
        if (request.kind === 'stage' && request.part === 0) attempts++;
      });
      await stage.sql(1, 'INSERT INTO totals (n) SELECT generate_series(1, 30)');
      expect(attempts).toBe(2);
    }));

  it('lets lock_timeout and statement_timeout end the wait of a writer', async () => {
    const stage = await start();
    const actor = await failed(stage, 1);
    await actor.run('BEGIN', read(1), 'TABLE t');
    void actor.send('SELECT pause(5)');
    const writer = await stage.connect(2, 'SET lock_timeout = 100');
    expect(await writer.run(increment(1))).toBe('55P03');
    const insert = `INSERT INTO t VALUES (7, 0, 'x'), (107, 0, 'x')`;
    expect(await writer.run('SET lock_timeout = 0', 'SET statement_timeout = 100', insert)).toBe(
      '57014',
    );
  });

  it('reserves no row that row security hides from it', async () => {
    const stage = await start();
    await stage.sql(1, withPolicy('id % 101 = 1'));
    const actor = await failed(stage, 2, 'SET LOCAL ROLE tenant; TABLE t');
    await actor.run('BEGIN', 'SET LOCAL ROLE tenant', 'TABLE t');
    const writer = await stage.connect(2);
    expect(await isBlocked(stage, writer.send(increment(2)))).toBe(false);
    expect(await isBlocked(stage, writer.send(increment(1)))).toBe(true);
  });
});
