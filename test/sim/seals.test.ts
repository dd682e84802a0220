/** TXN-63: from a block's first write on, conflicts arrive at statements, and never at COMMIT. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { scaledSeeds } from '../support/property-runs.ts';
import { type Actor, Stage, increment, read } from './mutants/stage.ts';
import { LEFT, RIGHT } from './reshaping.ts';

const LOG = 'INSERT INTO log VALUES (1)';

/** Without reservations, only the seals protect a block. */
async function start(seed?: number): Promise<Stage> {
  const stage = await Stage.start(3, { contentionOff: ['reservations'] }, seed);
  await stage.sql(1, 'CREATE TABLE log (n int)');
  return stage;
}

/** Sends the statements, and tells whether they are still waiting once all other work has ended. */
async function send(stage: Stage, actor: Actor, ...texts: string[]) {
  const state = { isWaiting: true };
  const sent = actor.send(...texts).finally(() => (state.isWaiting = false));
  await stage.untilBlocked();
  return Object.assign(state, { result: () => stage.world.settle(sent) });
}

/** Runs `write` beside an open block. Returns whether it waited, and the results of the block's COMMIT and the write. */
async function beside(stage: Stage, block: readonly string[], ...write: string[]) {
  const holder = await stage.connect(2, ...block);
  const writing = await send(stage, await stage.connect(3), ...write);
  return [
    writing.isWaiting ? 'waits' : 'continues',
    await holder.run('COMMIT'),
    await writing.result(),
  ];
}

function sealCount(stage: Stage): number {
  const groups = [1, 2, 3].flatMap((id) => [...stage.at.node(id).store.groups()]);
  return groups.flatMap(({ replica }) => [...(replica.leaderState?.seals.holders() ?? [])]).length;
}

describe('a writer', () => {
  it.each([
    ['of a row that was read before the first write', [read(1), LOG], increment(1), 'waits'],
    ['of a row that was read after it', [LOG, read(101)], increment(101), 'waits'],
    ['of a missing key', [LOG, read(7)], `INSERT INTO t VALUES (7, 0, '')`, 'waits'],
    ['of another row', [read(1), LOG], increment(2), 'continues'],
    ['of another column', [read(1), LOG], `UPDATE t SET pad = 'y' WHERE id = 1`, 'continues'],
    ['into a condition', ['SELECT id FROM t WHERE n = 1', LOG], increment(101), 'waits'],
    ['outside a condition', ['SELECT id FROM t WHERE n = 5', LOG], increment(101), 'continues'],
    ['that drops a column', [read(1), LOG], 'ALTER TABLE t DROP COLUMN n', 'waits'],
    ['that truncates', [read(1), LOG], 'TRUNCATE t', 'waits'],
    ['that adds an index', [read(1), LOG], 'CREATE INDEX ON t (n)', 'continues'],
    ['that adds an unused column', [read(1), LOG], 'ALTER TABLE t ADD c int', 'continues'],
    [
      'that widens a row',
      ['SELECT * FROM t WHERE id = 1', LOG],
      'ALTER TABLE t ADD c int',
      'waits',
    ],
    ['beside a block that only notifies', [read(1), 'LISTEN c', 'NOTIFY c'], increment(1), 'waits'],
    ['beside a block that only reads', [read(1)], increment(1), 'continues'],
  ])('%s', async (_, block, write, waits) => {
    const stage = await start();
    const [state, commit, result] = await beside(stage, ['BEGIN', ...block], write);
    expect([state, commit]).toEqual([waits, 'COMMIT']);
    expect(result).toMatch(/^[A-Z]{5}/);
    await stage.untilBlocked();
    expect(sealCount(stage)).toBe(0);
  });

  it('fails the COMMIT without the rule', async () => {
    const stage = await start();
    const results = await withBroken('TXN-63', () =>
      beside(stage, ['BEGIN', read(1), LOG], increment(1)),
    );
    expect(results).toEqual(['continues', '40001', 'UPDATE 1']);
  });

  it('does not wait for a block that asks for SERIALIZABLE', async () => {
    const block = ['BEGIN ISOLATION LEVEL SERIALIZABLE', read(1), LOG];
    expect(await beside(await start(), block, increment(1))).toEqual([
      'continues',
      '40001',
      'UPDATE 1',
    ]);
  });

  it('waits for a read of rows that are hidden from the reader, which learns no key', async () => {
    const stage = await start();
    await stage.sql(
      1,
      `CREATE ROLE tenant; GRANT ALL ON t, log TO tenant; ALTER TABLE t ENABLE ROW LEVEL SECURITY;
       CREATE POLICY own ON t USING (n = 5)`,
    );
    const block = ['SET ROLE tenant', 'BEGIN', 'SELECT count(*) FROM t', LOG];
    expect(await beside(stage, block, increment(1))).toEqual(['continues', 'COMMIT', 'UPDATE 1']);
    const reveal = 'UPDATE t SET n = 5 WHERE id = 1';
    expect(await beside(stage, block, reveal)).toEqual(['waits', 'COMMIT', 'UPDATE 1']);
  });

  it('is shown with its event and its blocker', async () => {
    const stage = await start();
    const holder = await stage.connect(2, 'BEGIN', read(1), LOG);
    const pid = await holder.run('SELECT pg_backend_pid()');
    await send(stage, await stage.connect(3), 'BEGIN', increment(1));
    const waits = `SELECT wait_event, (pg_blocking_pids(pid))[1] FROM pg_stat_activity WHERE wait_event_type = 'Lock'`;
    expect(await stage.sql(1, waits)).toBe(`seal ${pid}`);
  });

  it('fails at its statement after lock_timeout', async () => {
    const write = ["SET lock_timeout = '50ms'", 'BEGIN', increment(1)];
    expect(await beside(await start(), ['BEGIN', read(1), LOG], ...write)).toEqual([
      'continues',
      'COMMIT',
      '55P03',
    ]);
  });

  it('is not starved by later readers', async () => {
    const stage = await start();
    const first = await stage.connect(2, 'BEGIN', LOG, read(1));
    const writing = await send(stage, await stage.connect(3), increment(1));
    const reading = await send(stage, await stage.connect(1), 'BEGIN', LOG, read(1));
    expect([writing.isWaiting, reading.isWaiting]).toEqual([true, true]);
    expect([await first.run('COMMIT'), await writing.result(), await reading.result()]).toEqual([
      'COMMIT',
      'UPDATE 1',
      '1',
    ]);
  });
});

describe('a statement', () => {
  it('fails if a row that the client has seen changed before the first write', async () => {
    const stage = await start();
    const block = await stage.connect(2, 'BEGIN', read(1));
    await stage.sql(3, increment(1));
    expect(await block.run(LOG)).toBe('40001');
  });

  it('runs again if its own rows have changed, even in a block that cannot be replayed', async () => {
    const stage = await start();
    const block = await stage.connect(2, 'BEGIN', 'DECLARE c CURSOR FOR SELECT 1', LOG);
    await stage.sql(3, increment(1));
    expect([await block.run(read(1)), await block.run('COMMIT')]).toEqual(['1', 'COMMIT']);
  });

  it('that runs again fires its deferred trigger once', async () => {
    const stage = await start();
    await stage.sql(
      1,
      `CREATE TABLE copy (n int);
       CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log VALUES (NEW.n); RETURN NULL; END $$;
       CREATE CONSTRAINT TRIGGER note AFTER INSERT ON copy INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()`,
    );
    const block = await stage.connect(2, 'BEGIN', read(2));
    await stage.sql(3, increment(1));
    expect(await block.run(`INSERT INTO copy ${read(1)}`, 'COMMIT')).toBe('COMMIT');
    expect(await stage.sql(1, 'TABLE log')).toBe('1');
  });

  it.each([
    ['the same results', 'SELECT id FROM t WHERE id = 2', 'INSERT 0 1; SELECT 1 2', 'COMMIT'],
    ['other results', read(1), '40001', 'ROLLBACK'],
  ])('that ends a message is replayed with it, and gives %s', async (_, last, result, commit) => {
    const stage = await start();
    const block = await stage.connect(2, 'BEGIN', read(2));
    await stage.sql(3, increment(1));
    expect(await block.run(`INSERT INTO log ${read(1)}; ${last}`)).toBe(result);
    expect(await block.run('COMMIT')).toBe(commit);
    expect(await stage.sql(1, 'SELECT sum(n) = 1 FROM log HAVING count(*) > 0')).toBe(
      commit === 'COMMIT' ? 't' : '',
    );
  });

  it('sends no seal if its COMMIT has been sent too', async () => {
    const stage = await start();
    const kinds = new Set<string>();
    stage.watchRequests(({ kind }) => kinds.add(kind));
    await stage.sql(2, `BEGIN; ${read(1)}; ${increment(2)}; COMMIT`, increment(1));
    expect(kinds).not.toContain('seal');
    await stage.sql(2, `BEGIN; ${increment(2)}`, 'COMMIT');
    expect(kinds).toContain('seal');
  });

  it('of a younger block reads before an older writer, whose COMMIT waits', async () => {
    const stage = await start();
    const older = await stage.connect(2, 'BEGIN', increment(1));
    const younger = await stage.connect(3, 'BEGIN', LOG);
    expect(await younger.run(read(1))).toBe('0');
    const committing = await send(stage, older, 'COMMIT');
    await stage.world.run(8000);
    expect(committing.isWaiting).toBe(true);
    expect([await younger.run('COMMIT'), await committing.result()]).toEqual(['COMMIT', 'COMMIT']);
  });

  it('loses a cycle with a COMMIT, which has no lock_timeout', async () => {
    const stage = await start();
    const older = await stage.connect(2, "SET lock_timeout = '50ms'", 'BEGIN', increment(1));
    const younger = await stage.connect(3, 'BEGIN', LOG, read(1));
    const committing = await send(stage, older, 'COMMIT');
    expect([await younger.run(increment(1)), await committing.result()]).toEqual([
      '40001',
      'COMMIT',
    ]);
  });

  it('survives a cycle if a replay gives the same results', async () => {
    const stage = await start();
    const older = await stage.connect(2, 'BEGIN', increment(1));
    const younger = await stage.connect(3, 'BEGIN', `INSERT INTO log ${read(1)}`);
    const committing = await send(stage, older, 'COMMIT');
    expect([await younger.run(increment(1), 'COMMIT'), await committing.result()]).toEqual([
      'COMMIT',
      'COMMIT',
    ]);
    expect(await stage.sql(1, 'SELECT log.n, t.n FROM log, t WHERE id = 1')).toBe('1 2');
  });

  it('is the only victim of write skew across ranges', async () => {
    const stage = await start();
    const one = await stage.connect(2, 'BEGIN', LOG, read(1));
    const other = await stage.connect(3, 'BEGIN', LOG, read(101));
    const both = Promise.all([one.send(increment(101)), other.send(increment(1))]);
    await stage.world.run(1000);
    expect([await one.run('COMMIT'), ...(await stage.world.settle(both))]).toEqual([
      'COMMIT',
      'UPDATE 1',
      '40001',
    ]);
  });
});

describe('an idle block', () => {
  async function errorOf(stage: Stage, { session }: Actor, text: string): Promise<SqlError> {
    const sink = new CollectingSink(() => session.format());
    const running = Promise.resolve(session.simpleQuery(text, sink));
    const error = await stage.world.settle(running.catch((failure: unknown) => failure));
    return must(error instanceof SqlError ? error : undefined);
  }

  it('fails a waiter after five seconds, with its process id, and commits', async () => {
    const stage = await start();
    const holder = await stage.connect(2, 'BEGIN', read(1), LOG);
    const pid = await holder.run('SELECT pg_backend_pid()');
    const sinceMs = stage.world.nowMs;
    const error = await errorOf(stage, await stage.connect(3), increment(1));
    expect([error.sqlState, Math.floor((stage.world.nowMs - sinceMs) / 1000)]).toEqual([
      '55P03',
      5,
    ]);
    expect(error.detail).toContain(`Process ${pid} has been idle`);
    await stage.world.run(60_000);
    expect(await holder.run('COMMIT')).toBe('COMMIT');
  });

  it('ends after thirty seconds if a writer or a COMMIT waits for it', async () => {
    const stage = await start();
    const older = await stage.connect(2, 'BEGIN', increment(1));
    await stage.connect(3, 'BEGIN', LOG, read(1));
    const sinceMs = stage.world.nowMs;
    expect(await older.run('COMMIT')).toBe('COMMIT');
    expect(Math.floor((stage.world.nowMs - sinceMs) / 1000)).toBe(30);
    expect(await stage.sql(1, 'SELECT count(*) FROM log')).toBe('0');
  });

  it.each([
    ['in its COMMIT', [LOG, read(1)], ['BEGIN', read(2), increment(1)], 'COMMIT'],
    ['for a row lock', [increment(1)], ['BEGIN', read(2), LOG], increment(1)],
  ])('fails the waiters of a block that waits for it %s', async (_, idle, block, last) => {
    const stage = await start();
    const middle = await stage.connect(2, ...block);
    await stage.connect(3, 'BEGIN', ...idle);
    const sinceMs = stage.world.nowMs;
    const waiting = await send(stage, middle, last);
    expect(await (await stage.connect(1)).run(increment(2))).toBe('55P03');
    expect([Math.floor((stage.world.nowMs - sinceMs) / 1000), waiting.isWaiting]).toEqual([
      5,
      true,
    ]);
  });

  it('follows the settings of both sessions', async () => {
    const stage = await start();
    await stage.connect(2, "SET idle_blocker_session_timeout = '8s'", 'BEGIN', read(1), LOG);
    const sinceMs = stage.world.nowMs;
    expect(await stage.sql(3, 'SET idle_blocker_timeout = 0', increment(1))).toBe('UPDATE 1');
    expect(Math.floor((stage.world.nowMs - sinceMs) / 1000)).toBe(8);
  });

  it('loses its seals with its node', async () => {
    const stage = await start();
    await stage.leadEverything(1);
    await stage.connect(2, 'BEGIN', read(1), LOG);
    stage.cluster.crash(2);
    expect(await stage.sql(3, increment(1))).toBe('UPDATE 1');
  });
});

describe('seals', () => {
  it.each<[string, (stage: Stage) => Promise<unknown>]>([
    ['a split', (stage) => stage.sql(1, 'ALTER TABLE t SPLIT AT VALUES (102)')],
    ['a transfer', ({ at }) => at.lead(RIGHT, 3)],
    [
      'a merge',
      async ({ at, world }) => {
        await at.lead(RIGHT, 1);
        await world.settle((await at.beginMerge(RIGHT)).done);
      },
    ],
  ])('survive %s, with their filters', async (_, change) => {
    const stage = await start();
    const holder = await stage.connect(2, 'BEGIN', LOG, 'SELECT n FROM t WHERE id > 100');
    await change(stage);
    expect(await stage.sql(3, `UPDATE t SET pad = 'y' WHERE id = 102`)).toBe('UPDATE 1');
    const writing = await send(stage, await stage.connect(3), increment(102));
    expect([writing.isWaiting, await holder.run('COMMIT'), await writing.result()]).toEqual([
      true,
      'COMMIT',
      'UPDATE 1',
    ]);
    await stage.world.run(3000);
    expect(sealCount(stage)).toBe(0);
  });

  it('of writes end with ROLLBACK TO, and those of reads stay', async () => {
    const stage = await start();
    const older = await stage.connect(3, 'BEGIN', LOG);
    const holder = await stage.connect(
      2,
      'BEGIN',
      `${increment(2)}; SAVEPOINT s; ${increment(1)}`,
      read(101),
    );
    const reading = await send(stage, older, read(1));
    expect(reading.isWaiting).toBe(true);
    await holder.run('ROLLBACK TO s');
    expect(await reading.result()).toBe('0');
    const kept = await send(stage, older, read(2));
    const writing = await send(stage, await stage.connect(1), increment(101));
    expect([kept.isWaiting, writing.isWaiting, await holder.run('COMMIT')]).toEqual([
      true,
      true,
      'COMMIT',
    ]);
    expect(await kept.result()).toBe('1');
  });

  it('all end if ROLLBACK TO leaves no write', async () => {
    const block = ['BEGIN', read(1), 'SAVEPOINT s', LOG, 'ROLLBACK TO s'];
    expect(await beside(await start(), block, increment(1))).toEqual([
      'continues',
      'COMMIT',
      'UPDATE 1',
    ]);
  });

  it('of a large write are spans, which take little memory', async () => {
    const stage = await start();
    const older = await stage.connect(3, 'BEGIN', LOG);
    const load = `INSERT INTO t SELECT g, 0, '' FROM generate_series(1000, 60000) g`;
    const loader = await stage.connect(2, 'BEGIN', load);
    const { seals } = must(stage.at.replica(2, RIGHT)?.replica.leaderState);
    const holder = [...seals.holders()].find(({ set }) => set.spans.length > 0);
    expect(holder?.set.spans).toHaveLength(1);
    expect(holder?.bytes).toBeLessThan(8 << 20);
    expect(await older.run(read(101))).toBe('0');
    const reading = await send(stage, older, read(60000));
    expect([reading.isWaiting, await loader.run('COMMIT'), await reading.result()]).toEqual([
      true,
      'COMMIT',
      '0',
    ]);
  });

  it('stop a large commit only where it writes', async () => {
    const stage = await start();
    const load = (from: number) =>
      `INSERT INTO t SELECT g, 0, '' FROM generate_series(${from}, ${from + 20000}) g`;
    const loaded = 'INSERT 0 20001';
    const holder = await stage.connect(2, 'BEGIN', LOG, read(500), read(50_000));
    expect(await stage.sql(3, load(1000))).toBe(loaded);
    const loading = await send(stage, await stage.connect(3), load(40_000));
    await stage.world.run(2000);
    expect([loading.isWaiting, await holder.run('COMMIT'), await loading.result()]).toEqual([
      true,
      'COMMIT',
      loaded,
    ]);
  });
});

describe('a sealed block', () => {
  it('commits although a commit that had waited for seals has since given up its place', async () => {
    const stage = await Stage.start(3);
    await stage.sql(1, 'CREATE TABLE log (n int)');
    const first = await stage.connect(1, 'BEGIN', LOG, read(1));
    const block = await stage.connect(2, 'BEGIN', read(102));
    const both = `${increment(1)}; INSERT INTO t VALUES (108, 0, '')`;
    const writing = await send(stage, await stage.connect(3), both);
    expect(await block.run('SELECT count(id) FROM t WHERE id > 105')).toBe('0');
    await first.run('COMMIT');
    expect(await block.run(LOG)).toBe('INSERT 0 1');
    await stage.world.run(1500);
    expect(await block.run('COMMIT')).toBe('COMMIT');
    expect(await writing.result()).toBe('UPDATE 1; INSERT 0 1');
  });

  it('waits in its COMMIT beyond statement_timeout', async () => {
    const stage = await start();
    const older = await stage.connect(2, 'SET statement_timeout = 1000', 'BEGIN', increment(1));
    const younger = await stage.connect(3, 'BEGIN', LOG, read(1));
    void younger.send('SELECT pg_sleep(3)', 'COMMIT');
    expect(await older.run('COMMIT')).toBe('COMMIT');
  });

  it('does not wait for its own claim on a sequence after ROLLBACK TO', async () => {
    const stage = await start();
    const undone = ['SAVEPOINT s', 'ALTER SEQUENCE numbers RESTART', 'ROLLBACK TO s'];
    const block = await stage.connect(2, 'CREATE SEQUENCE numbers', 'BEGIN', LOG, ...undone);
    expect(await block.run("SELECT nextval('numbers')")).toBe('1');
  });

  it('stays sealed if the default isolation level changes', async () => {
    const block = ['BEGIN', read(1), 'SET default_transaction_isolation = serializable', LOG];
    expect(await beside(await start(), block, increment(1))).toEqual([
      'waits',
      'COMMIT',
      'UPDATE 1',
    ]);
  });

  it.each([
    'SELECT pg_current_snapshot()',
    'SELECT pg_export_snapshot()',
    'SELECT count(*) FROM pg_class',
  ])('commits its NOTIFY beside another one after %s', async (query) => {
    const stage = await start();
    await stage.connect(1, 'LISTEN news');
    const block = await stage.connect(2, 'BEGIN', read(1), query, LOG, 'NOTIFY news');
    await stage.sql(3, 'NOTIFY news', 'CREATE TABLE other (n int)');
    expect(await block.run('COMMIT')).toBe('COMMIT');
  });

  it('protects the rows that its cursor WITH HOLD has not returned yet', async () => {
    const stage = await start();
    await stage.sql(1, `INSERT INTO t SELECT g, 0, '' FROM generate_series(1000, 6000) g`);
    const declare = 'DECLARE c CURSOR WITH HOLD FOR SELECT n FROM t ORDER BY id';
    for (const block of [
      [LOG, declare],
      [declare, LOG],
    ])
      expect(await beside(stage, ['BEGIN', ...block], increment(6000))).toEqual([
        'waits',
        'COMMIT',
        'UPDATE 1',
      ]);
  });

  it('commits whatever it has drawn and scanned, if it has no writes left', async () => {
    const stage = await start();
    await stage.sql(1, 'CREATE TABLE ledger (id serial PRIMARY KEY)');
    const entry = 'INSERT INTO ledger DEFAULT VALUES RETURNING id';
    const block = await stage.connect(2, 'BEGIN', 'SAVEPOINT s', entry, 'ROLLBACK TO s');
    await stage.sql(3, entry, increment(1));
    await block.run(`${read(1)} FOR UPDATE`);
    expect([await block.run('SELECT max(id) FROM ledger'), await block.run('COMMIT')]).toEqual([
      '2',
      'COMMIT',
    ]);
  });

  it('does not begin with LISTEN', async () => {
    const block = ['BEGIN', read(1), 'LISTEN news'];
    expect(await beside(await start(), block, increment(1))).toEqual([
      'continues',
      'COMMIT',
      'UPDATE 1',
    ]);
  });
});

describe('a hot counter', () => {
  /** Makes all nodes defer the updates of the table. */
  async function startHot(definition: string, first = '0'): Promise<Stage> {
    const stage = await start();
    await stage.sql(
      1,
      `CREATE TABLE c (id int PRIMARY KEY, n ${definition}, name text); INSERT INTO c VALUES (0, 0), (1, ${first})`,
    );
    const clients = [];
    for (let i = 0; i < 12; i++) clients.push(await stage.connect(1 + (i % 3)));
    const add = Array.from({ length: 20 }, () => [
      'BEGIN',
      'UPDATE c SET n = n + 1 WHERE id = 0',
      'COMMIT',
    ]);
    const ends = await stage.world.settle(
      Promise.all(clients.map((each) => each.send(...add.flat()))),
    );
    expect([...new Set(ends), await stage.sql(1, 'SELECT n FROM c WHERE id = 0')]).toEqual([
      'COMMIT',
      '240',
    ]);
    return stage;
  }
  const ADD = 'UPDATE c SET n = n + 1 WHERE id = 1';

  it.each([
    ['int', '0', [ADD], 'continues'],
    ['numeric(12)', '0', [ADD], 'continues'],
    ["int CHECK (name <> '')", '0', [ADD], 'continues'],
    ['int CHECK (n >= 0)', '0', [ADD], 'waits'],
    ['int', '2000000000', [ADD], 'waits'],
    ['int', '0', ['UPDATE c SET n = n + 1000000 WHERE id = 1'], 'waits'],
    ['int', '0', [`${ADD} AND n < 5`], 'waits'],
    ['int', '0', ["SET LOCAL lock_timeout = '1s'", ADD], 'waits'],
  ])('of type %s at %s, after %j: another update %s', async (definition, first, block, waits) => {
    const stage = await startHot(definition, first);
    const results = await beside(stage, ['BEGIN', ...block], 'BEGIN', ADD, 'COMMIT');
    expect(results).toEqual([waits, 'COMMIT', 'COMMIT']);
  });

  it.each([
    ['DELETE FROM c WHERE id = 1', 'waits'],
    ['UPDATE c SET n = 2147483647 WHERE id = 1', 'waits'],
    ['SELECT n FROM c WHERE id = 1 FOR UPDATE', 'waits'],
    ['SELECT n FROM c WHERE id = 1 FOR UPDATE SKIP LOCKED', 'continues'],
    ['SELECT n FROM c WHERE id = 1', 'continues'],
  ])('with a deferred update: %s %s', async (text, waits) => {
    const stage = await startHot('int');
    expect(await beside(stage, ['BEGIN', ADD], 'BEGIN', text, 'COMMIT')).toEqual([
      waits,
      'COMMIT',
      'COMMIT',
    ]);
  });

  it('is protected again after ROLLBACK TO has undone its early run', async () => {
    const block = ['BEGIN', ADD, 'SAVEPOINT s', 'SELECT n FROM c WHERE id = 5', 'ROLLBACK TO s'];
    const other = ['BEGIN', ADD, 'DELETE FROM c WHERE id = 1', 'COMMIT'];
    expect(await beside(await startHot('int'), block, ...other)).toEqual([
      'waits',
      'COMMIT',
      'COMMIT',
    ]);
  });

  it('that has neared its limit during a wait fails the statement', async () => {
    const stage = await startHot('int');
    const holder = await stage.connect(1, 'BEGIN', 'UPDATE c SET n = 2147483647 WHERE id = 1');
    const adding = await send(stage, await stage.connect(2, 'BEGIN'), ADD);
    expect([adding.isWaiting, await holder.run('COMMIT')]).toEqual([true, 'COMMIT']);
    expect(await adding.result()).toBe('22003');
  });

  it('takes its lock if its COMMIT was sent too, but is not reached', async () => {
    const stage = await startHot('int');
    const holder = await stage.connect(2, 'BEGIN');
    expect(await holder.run(`${ADD} AND n < 1; SAVEPOINT s; SELECT 1 / 0; COMMIT`)).toBe('22012');
    await holder.run('ROLLBACK TO s');
    const adding = await send(stage, await stage.connect(3), ADD);
    expect([adding.isWaiting, await holder.run('COMMIT')]).toEqual([true, 'COMMIT']);
  });

  it('is not delayed by the readers of its other columns', async () => {
    const block = ['BEGIN', LOG, 'SELECT name FROM c WHERE id = 1'];
    const results = await beside(await startHot('int'), block, 'BEGIN', ADD, 'COMMIT');
    expect(results).toEqual(['continues', 'COMMIT', 'COMMIT']);
  });

  it('can be read by two blocks that have deferred its update', async () => {
    const stage = await startHot('int');
    const blocks = [await stage.connect(2, 'BEGIN', ADD), await stage.connect(3, 'BEGIN', ADD)];
    const ending = blocks.map((each) => each.send('SELECT n FROM c WHERE id = 1', 'COMMIT'));
    expect(await stage.world.settle(Promise.all(ending))).toEqual(['COMMIT', 'COMMIT']);
    expect(await stage.sql(1, 'SELECT n FROM c WHERE id = 1')).toBe('2');
  });
});

it.each(scaledSeeds(10))('no COMMIT of random blocks fails, with seed %i', async (seed) => {
  const stage = await Stage.start(
    3,
    seed % 2 === 0 ? {} : { contentionOff: ['reservations'] },
    seed,
  );
  const { world, at } = stage;
  await stage.sql(
    1,
    `CREATE TABLE item (id serial PRIMARY KEY, owner int REFERENCES t, tag int UNIQUE, kind int);
     CREATE INDEX ON item (owner); CREATE TABLE total (id int PRIMARY KEY, n bigint); INSERT INTO total VALUES (1, 0)`,
  );
  const below = (limit: number): number => world.random.int(0, limit - 1);
  const id = (): number => must([-1, 1, 2, 101, 102][below(5)]);
  const statements = [
    () => read(id()),
    () => increment(id()),
    () => `${read(id())} FOR UPDATE`,
    () => `SELECT count(*) FROM t WHERE n % 3 = ${below(3)}`,
    () => `SELECT count(*) FROM item WHERE owner = ${id()} AND kind = ${below(2)}`,
    () =>
      `INSERT INTO item (owner, tag, kind) VALUES (${id()}, ${below(30)}, ${below(2)}) RETURNING id`,
    () => `UPDATE item SET kind = 1 - kind WHERE tag = ${below(30)}`,
    () => `DELETE FROM item WHERE owner = ${id()} AND kind = 0`,
    () => `SAVEPOINT s; ${increment(id())}; ROLLBACK TO s`,
    () => `SELECT id FROM item ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED`,
  ];
  const ends: string[] = [];
  const runClient = async (client: Actor): Promise<void> => {
    for (let i = 0; i < 25; i++) {
      const texts = Array.from({ length: 1 + below(4) }, () =>
        must(statements[below(statements.length)])(),
      );
      const last = await client.send('BEGIN', ...texts, 'UPDATE total SET n = n + 1 WHERE id = 1');
      if (last === 'UPDATE 1') ends.push(await client.send('COMMIT'));
      else {
        expect(['40001', '40P01', '23505']).toContain(last);
        await client.send('ROLLBACK');
      }
    }
  };
  const clients = [];
  for (let i = 0; i < 6; i++) clients.push(await stage.connect(1 + (i % 3)));
  const running = Promise.all(clients.map(runClient));
  await world.run(200);
  await at.lead(LEFT, 3);
  await world.settle(running);
  expect(new Set(ends)).toEqual(new Set(['COMMIT']));
  expect(await stage.sql(1, 'SELECT n FROM total')).toBe(String(ends.length));
  await world.run(10_000);
  expect([sealCount(stage), stage.cluster.fatal]).toEqual([0, []]);
});
