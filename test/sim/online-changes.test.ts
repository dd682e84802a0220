/** Tests schema changes that run online: beside writers and other schema changes, and through failures. */
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { assert, must } from '../../base/assert.ts';
import { overrideBulkSizes } from '../../src/app/sim/small-bulk.ts';
import type { SessionTxn } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import type { Steps } from '../../base/steps.ts';
import { GARBAGE_SPAN } from '../../sql/catalog/store/catalog-keys.ts';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import { loadsIn } from '../../sql/objects/table/indexes/load-records.ts';
import { CopyJob } from '../../sql/objects/table/online/copy-job.ts';
import { CopySteps } from '../../sql/objects/table/online/copy-steps.ts';
import { QuorateSession } from '../../sql/session/session.ts';
import { withProbes } from '../../src/app/sim/probes.ts';
import { Setting, type Client } from './setting.ts';

const ROWS = 300;
const SUM = (ROWS * (ROWS + 1)) / 2;
const INCREMENT = 'ALTER TABLE t ALTER n TYPE bigint USING n + 1';
const WIDEN = "ALTER TABLE t ALTER u TYPE text USING u || repeat('x', 500)";
const PUBLISHED = 'online: the copy was published';

let setting: Setting;
let client: Client;
let other: Client;

beforeAll(() => overrideBulkSizes({ onlineRowsMin: 50, sortedRows: 40 }));
beforeAll(async () => {
  await start(5);
});

async function start(seed: number): Promise<void> {
  setting = await Setting.start(seed);
  client = await setting.world.settle(setting.connect(setting.others[0]));
  other = await setting.world.settle(setting.connect(setting.others[1]));
}

const run = (text: string): Promise<string> => setting.world.settle(client.run(text));

function createTable(): Promise<string> {
  return run(`DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, n int, u text UNIQUE);
    INSERT INTO t SELECT g, g, g FROM generate_series(1, ${ROWS}) g`);
}

async function probed(text: string): Promise<{ output: string; probes: Probe[] }> {
  const probes = new Set<Probe>();
  const output = await withProbes(probes, () => run(text));
  return { output, probes: [...probes] };
}

/** Runs the statement, and calls `action` once when it is about to enter the phase. */
async function interrupted(
  text: string,
  phase: 'copy' | 'publish',
  action: () => Promise<unknown>,
): ReturnType<typeof probed> {
  const spy = vi.spyOn(CopyJob.prototype, 'copy').mockImplementationOnce(function* (
    this: CopyJob,
    own,
  ): Steps<void> {
    if (phase === 'copy') yield action();
    yield* this.copy(own);
    if (phase === 'publish') yield action();
  });
  const result = await probed(text);
  expect(spy).toHaveBeenCalled();
  spy.mockRestore();
  return result;
}

/** Returns the load records and protections that exist. */
async function leftovers(): Promise<unknown[]> {
  const kv = must(setting.cluster.kv(setting.others[1]));
  const { signal } = new AbortController();
  const { world } = setting;
  return [
    ...(await world.settle(loadsIn(kv, signal))),
    ...(await world.settle(kv.protections.list(signal))),
  ];
}

describe('event triggers', () => {
  const START = 'ddl_command_start';
  const END = 'ddl_command_end';
  /** Logs every event, after running `body`. The triggers are created at another node. */
  async function withTriggers(body: string, statement: string) {
    await createTable();
    const triggers = [START, 'table_rewrite', END].map(
      (on) => `CREATE EVENT TRIGGER ${on} ON ${on} EXECUTE FUNCTION note()`,
    );
    await setting.world.settle(
      other.run(`CREATE TABLE log (n serial, event text); CREATE SEQUENCE calls;
        CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS
        $$ BEGIN ${body}; INSERT INTO log (event) VALUES (tg_event); END $$; ${triggers.join(';')}`),
    );
    const { output, probes } = await probed(statement);
    const log = await run('SELECT event FROM log ORDER BY n');
    const state = await run(`SELECT count(*), sum(n) - ${SUM}, (SELECT last_value FROM calls),
      (SELECT count(*) FROM pg_indexes WHERE tablename = 't') FROM t WHERE n >= 0`);
    await run(
      'SET LOCAL event_triggers = off; DROP FUNCTION note CASCADE; DROP TABLE log; DROP SEQUENCE calls',
    );
    return [output, probes.includes(PUBLISHED), log, state];
  }
  const on = (event: string, action: string) => `IF tg_event = '${event}' THEN ${action}; END IF`;
  const ALL = `SELECT 3 ${START} table_rewrite ${END}`;
  const INDEX = 'CREATE INDEX CONCURRENTLY ON t (n)';
  const INSERT = 'INSERT INTO t VALUES (0, 0)';

  it.each([
    [on(END, INSERT), INCREMENT, ['ALTER TABLE', true, ALL, 'SELECT 1 301 300 1 2']],
    [
      on(END, INSERT),
      INDEX,
      ['CREATE INDEX', true, `SELECT 2 ${START} ${END}`, 'SELECT 1 301 0 1 3'],
    ],
    [on(START, INSERT), INCREMENT, ['ALTER TABLE', false, ALL, 'SELECT 1 301 301 1 2']],
    [
      "PERFORM setval('calls', nextval('calls'))",
      INCREMENT,
      ['ALTER TABLE', false, ALL, 'SELECT 1 300 300 3 2'],
    ],
    [on(END, "RAISE 'no'"), INDEX, ['P0001', false, 'SELECT 0', 'SELECT 1 300 0 1 2']],
  ])('commit once with an online change: %s, %s', async (body, statement, expected) => {
    expect(await withTriggers(body, statement)).toEqual(expected);
    expect(await leftovers()).toEqual([]);
  });
});

describe('an online rewrite', () => {
  it('is not limited by txn_max_bytes, unlike one in a transaction block', async () => {
    await createTable();
    await run("SET txn_max_bytes = '64kB'");
    expect(await run(`BEGIN; ${WIDEN}`)).toBe('54000');
    await run('ROLLBACK');
    expect(await run(WIDEN)).toBe('ALTER TABLE');
    // A few rows that exceed the limit are rewritten online too.
    await run('RESET txn_max_bytes');
    await run("DELETE FROM t WHERE id > 40; SET txn_max_bytes = '64kB'");
    expect(await run('ALTER TABLE t ADD wide text DEFAULT repeat(random()::text, 200)')).toBe(
      'ALTER TABLE',
    );
    await run('RESET txn_max_bytes');
    expect(await leftovers()).toEqual([]);
  });

  it('includes concurrent writes, also when unique values and keys move between rows', async () => {
    await createTable();
    const alter = 'ALTER TABLE t ALTER id TYPE int USING -id, ALTER u TYPE int USING u::int';
    const { output } = await interrupted(alter, 'publish', async () => {
      const writes = `UPDATE t SET u = '-' || u; UPDATE t SET u = ${ROWS + 1} + u::int;
        UPDATE t SET id = 0 WHERE id = 1; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (1, 7, 1000)`;
      expect(await other.run(writes)).toContain('INSERT 0 1');
    });
    expect(output).toBe('ALTER TABLE');
    expect(await run('SELECT * FROM t WHERE id > -4 ORDER BY id')).toBe(
      'SELECT 3 -3 3 298 -1 7 1000 0 1 300',
    );
    expect(await run('SELECT id FROM t WHERE u = 300')).toBe('SELECT 1 0');
    expect(await run('SELECT count(*) FROM t WHERE u BETWEEN 0 AND 1000')).toBe(`SELECT 1 ${ROWS}`);
  });

  it.each([
    ['22P02', 'ALTER u TYPE int USING u::int', "INSERT INTO t VALUES (0, 0, 'x')"],
    ['23505', 'ALTER u TYPE int USING u::int', "INSERT INTO t VALUES (0, 0, '01')"],
    ['23505', 'ALTER id TYPE int USING abs(id)', "INSERT INTO t VALUES (-1, 0, 'x')"],
    ['23502', 'ALTER n TYPE bigint, ALTER n SET NOT NULL', 'INSERT INTO t VALUES (0)'],
    ['23514', 'ALTER n TYPE bigint, ADD CHECK (n > 0)', 'UPDATE t SET n = 0 WHERE id = 9'],
    ['23505', 'ADD UNIQUE (n) DEFERRABLE', 'UPDATE t SET n = 1 WHERE id = 9'],
    [
      '23503',
      'ALTER n TYPE bigint, ADD FOREIGN KEY (n) REFERENCES t',
      'UPDATE t SET n = 0 WHERE id = 9',
    ],
  ])('fails with %s if a concurrent write violates %s', async (state, action, write) => {
    await createTable();
    const { output } = await interrupted(`ALTER TABLE t ${action}`, 'publish', () =>
      other.run(write),
    );
    expect(output).toBe(state);
    expect(await leftovers()).toEqual([]);
  });

  it('continues a new sequence after the rows that it has numbered', async () => {
    await createTable();
    await interrupted('ALTER TABLE t ADD s serial UNIQUE', 'publish', () =>
      other.run('INSERT INTO t VALUES (0)'),
    );
    expect(await run('INSERT INTO t VALUES (-1) RETURNING s')).toBe(`INSERT 0 1 ${ROWS + 2}`);
  });

  it('does not repeat the numbers that it has drawn from a sequence that it alters', async () => {
    await createTable();
    await run('ALTER TABLE t ADD s int GENERATED BY DEFAULT AS IDENTITY');
    await run("ALTER TABLE t ALTER s SET MAXVALUE 9999, ADD x int DEFAULT nextval('t_s_seq')");
    expect(await run("SELECT nextval('t_s_seq') - max(x) FROM t")).toBe('SELECT 1 1');
  });

  it('keeps a concurrent setval of a sequence that it alters', async () => {
    await createTable();
    await run('ALTER TABLE t ADD s int GENERATED BY DEFAULT AS IDENTITY');
    await interrupted('ALTER TABLE t ALTER s TYPE bigint', 'publish', () =>
      other.run("SELECT setval('t_s_seq', 5000, false)"),
    );
    expect(await run("SELECT nextval('t_s_seq')")).toBe('SELECT 1 5000');
  });

  it.each([
    ['ANALYZE t; GRANT SELECT ON t TO PUBLIC', 'publish', `SELECT 1 ${SUM + ROWS}`, false],
    ['ALTER TABLE t ALTER n TYPE int USING n * 2', 'copy', `SELECT 1 ${2 * SUM + ROWS}`, true],
    [
      'ALTER TABLE t ADD x int DEFAULT 1; CREATE INDEX ON t (n)',
      'publish',
      `SELECT 1 ${SUM + ROWS}`,
      true,
    ],
    ['TRUNCATE t; INSERT INTO t VALUES (1, 1)', 'publish', 'SELECT 1 2', true],
    ['DROP TABLE t', 'publish', '42P01', false],
  ] as const)('takes effect after a concurrent %s', async (change, phase, sum, startsOver) => {
    await createTable();
    const { probes } = await interrupted(INCREMENT, phase, () => other.run(change));
    expect(await run('SELECT sum(n) FROM t WHERE n BETWEEN 0 AND 1000')).toBe(sum);
    expect(probes.includes('online: the copy started over')).toBe(startsOver);
    expect(await leftovers()).toEqual([]);
  });

  it('checks the privileges again before it takes effect', async () => {
    await createTable();
    await run('CREATE ROLE alice; ALTER TABLE t OWNER TO alice; SET ROLE alice');
    const { output } = await interrupted(INCREMENT, 'publish', () =>
      other.run('ALTER TABLE t OWNER TO CURRENT_USER'),
    );
    await run('RESET ROLE');
    expect(output).toBe('42501');
  });

  it('runs as one transaction if its expression uses a table', async () => {
    await createTable();
    await run(`CREATE TABLE calls (n int);
      CREATE FUNCTION pure(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN n; END';
      CREATE FUNCTION logged(n int) RETURNS int LANGUAGE sql AS 'INSERT INTO calls VALUES (n) RETURNING n'`);
    expect((await probed('ALTER TABLE t ALTER n TYPE int USING pure(n)')).probes).toContain(
      PUBLISHED,
    );
    expect((await probed('ALTER TABLE t ALTER n TYPE int USING logged(n)')).probes).not.toContain(
      PUBLISHED,
    );
    expect(await run('SELECT sum(n) FROM calls')).toBe(`SELECT 1 ${SUM}`);
  });

  it('runs as one transaction if it stores its id', async () => {
    await createTable();
    const { probes } = await probed('ALTER TABLE t ALTER n TYPE xid8 USING pg_current_xact_id()');
    expect(probes).not.toContain(PUBLISHED);
    expect(await run('SELECT DISTINCT pg_xact_status(n) FROM t')).toBe('SELECT 1 committed');
  });

  it('keeps the history, and bypasses a replication slot only if it exceeds txn_max_bytes', async () => {
    await createTable();
    await run("SELECT pg_create_logical_replication_slot('s', 'wal2json')");
    await setting.world.run(100);
    const before = (await run('SELECT now()')).replace('SELECT 1 ', '');
    await setting.world.run(100);
    await run("SET txn_max_bytes = '64kB'");
    await interrupted(WIDEN, 'publish', () => other.run('DELETE FROM t WHERE id = 1'));
    await run('RESET txn_max_bytes');
    await run('UPDATE t SET n = 0 WHERE id = 2');
    expect(await run(`SELECT sum(n) FROM t AS OF SYSTEM TIME '${before}'`)).toBe(`SELECT 1 ${SUM}`);
    const actions = `SELECT string_agg(data::json->>'action', '')
      FROM pg_logical_slot_peek_changes('s', NULL, NULL, 'format-version', '2', 'include-transaction', 'false')`;
    expect(await run(actions)).toBe('SELECT 1 DU');
    await run(INCREMENT);
    expect(await run(actions)).toBe(`SELECT 1 D${'U'.repeat(ROWS)}`);
    await run("SELECT pg_drop_replication_slot('s')");
  });

  it('reaches a replication slot that is created just before its commit', async () => {
    await createTable();
    const spy = vi.spyOn(CopySteps.prototype, 'publishIn').mockImplementationOnce(function (
      this: CopySteps,
      txn: SessionTxn,
    ) {
      const commit = txn.commit.bind(txn);
      txn.commit = async () => {
        await other.run("SELECT pg_create_logical_replication_slot('late', 'test_decoding')");
        return commit();
      };
      return this.publishIn(txn);
    });
    expect(await run(INCREMENT)).toBe('ALTER TABLE');
    spy.mockRestore();
    const count = await run(
      "SELECT count(*) FROM pg_logical_slot_peek_changes('late', NULL, NULL) WHERE data ~ 'UPDATE'",
    );
    await run("SELECT pg_drop_replication_slot('late')");
    expect(count).toBe(`SELECT 1 ${ROWS}`);
  });

  it.each([INCREMENT, 'ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, n)'])(
    'reaches a watch as it would in a transaction block: %s',
    async (alter) => {
      await run('CREATE EXTENSION IF NOT EXISTS coord');
      const watched = async (text: string): Promise<string> => {
        await createTable();
        const revision = (await run('SELECT coord.revision()')).replace('SELECT 1 ', '');
        expect((await probed(text)).probes.includes(PUBLISHED)).toBe(text === alter);
        return run(`SELECT to_jsonb(w) - 'revision' FROM coord.watch('t', ${revision}) w`);
      };
      const online = await watched(alter);
      expect(online).toBe(await watched(`BEGIN; ${alter}; COMMIT`));
      if (alter === INCREMENT) expect(online.match(/"update"/g)).toHaveLength(ROWS);
    },
  );

  it('follows changes of the columns that become the primary key', async () => {
    await createTable();
    await run('ALTER TABLE t DROP CONSTRAINT t_pkey');
    const { output } = await interrupted(
      'ALTER TABLE t ADD PRIMARY KEY (id)',
      'publish',
      async () => {
        await other.run('UPDATE t SET id = -id WHERE id = 2; DELETE FROM t WHERE id = 1');
      },
    );
    expect(output).toBe('ALTER TABLE');
    expect(await run('SELECT id FROM t WHERE id <= 3')).toBe('SELECT 2 -2 3');
  });

  it('is restored from a full backup taken during the copy, and a later incremental one', async () => {
    await createTable();
    await interrupted(INCREMENT, 'publish', async () => {
      expect(await other.run("BACKUP TO 'file:b'")).toMatch(/^BACKUP/);
      await other.run('DELETE FROM t WHERE id = 1');
    });
    expect(await run("BACKUP TO 'file:b' WITH (incremental)")).toMatch(/^BACKUP.* incremental /);
    expect(await run("RESTORE TABLE t AS restored FROM 'file:b'")).toMatch(/^RESTORE/);
    expect(await run("SELECT sum(n), (SELECT n FROM restored WHERE u = '7') FROM restored")).toBe(
      `SELECT 1 ${SUM + ROWS - 2} 8`,
    );
    const kv = must(setting.cluster.kv(setting.leader));
    const { signal } = new AbortController();
    for (const { owner } of await setting.world.settle(kv.protections.list(signal)))
      await setting.world.settle(kv.protections.release(owner, signal));
  });

  it('keeps manual splits', async () => {
    await createTable();
    await run('ALTER TABLE t SPLIT AT VALUES (123)');
    await run(INCREMENT);
    expect(await run('SHOW RANGES FROM TABLE t')).toMatch(/ \(123\) /);
  });

  it('shows its progress, and holds no lock meanwhile', async () => {
    await createTable();
    const seen: string[] = [];
    await interrupted('ALTER TABLE t ALTER u TYPE int USING u::int', 'publish', async () => {
      seen.push(
        await other.run(`SELECT relid::regclass, command, phase, heap_tuples_scanned, heap_tuples_written,
          index_rebuild_count FROM pg_stat_progress_cluster`),
        await other.run("SELECT mode FROM pg_locks WHERE relation = 't'::regclass"),
      );
    });
    expect(seen).toEqual([`SELECT 1 t ALTER TABLE catching up ${ROWS} ${ROWS} 1`, 'SELECT 0']);
    expect(await run('SELECT * FROM pg_stat_progress_cluster')).toBe('SELECT 0');
  });

  it('can be canceled, and leaves nothing behind', async () => {
    await createTable();
    const { output } = await interrupted(INCREMENT, 'publish', async () => {
      expect(await other.run('SELECT pg_cancel_backend(pid) FROM pg_stat_progress_cluster')).toBe(
        'SELECT 1 t',
      );
    });
    expect(output).toBe('57014');
    expect(await run('SELECT sum(n) FROM t')).toBe(`SELECT 1 ${SUM}`);
    expect(await leftovers()).toEqual([]);
  });

  it.each([true, false])(
    'takes effect once after an ambiguous commit (committed: %s)',
    async (commits) => {
      await createTable();
      const spy = vi.spyOn(CopySteps.prototype, 'publishIn').mockImplementationOnce(function (
        this: CopySteps,
        txn: SessionTxn,
      ) {
        const commit = txn.commit.bind(txn);
        txn.commit = async () => {
          if (commits) await commit();
          throw new KvError('ambiguous', 'the reply was lost');
        };
        return this.publishIn(txn);
      });
      expect(await run(INCREMENT)).toBe('ALTER TABLE');
      expect(spy).toHaveBeenCalledTimes(commits ? 2 : 3);
      spy.mockRestore();
      expect(await run('SELECT sum(n) FROM t')).toBe(`SELECT 1 ${SUM + ROWS}`);
    },
  );
});

it('an index of a partitioned table is built online, and appears in all partitions at once', async () => {
  await run(`CREATE TABLE p (id int, n int) PARTITION BY RANGE (id);
    CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (40); CREATE TABLE p2 PARTITION OF p DEFAULT;
    INSERT INTO p SELECT g, g FROM generate_series(1, 80) g`);
  const indexes = "SELECT count(*) FROM pg_indexes WHERE tablename IN ('p', 'p1', 'p2')";
  const seen: string[] = [];
  await interrupted('CREATE INDEX ON p (n)', 'publish', async () => {
    const progress =
      'SELECT relid::regclass, command, partitions_total, partitions_done FROM pg_stat_progress_create_index';
    seen.push(
      await other.run(`${indexes}; ${progress}; UPDATE p SET id = 81 - id, n = -n WHERE id = 1`),
    );
  });
  expect(seen).toEqual(['SELECT 1 0; SELECT 1 p CREATE INDEX 2 2; UPDATE 1']);
  expect(await run(`${indexes}; SELECT id FROM p WHERE n BETWEEN -1 AND 1`)).toBe(
    'SELECT 1 3; SELECT 1 80',
  );
});

it('a database is copied online, with the writes of a session that connects meanwhile', async () => {
  await run('CREATE DATABASE original');
  const inDatabase = async (name: string, text: string): Promise<string> => {
    const visitor = await setting.connect(setting.leader, name, 'u', 9);
    return visitor.run(text).finally(() => visitor.session.close());
  };
  await setting.world.settle(
    inDatabase(
      'original',
      `CREATE TABLE t (id serial PRIMARY KEY, u text UNIQUE);
      INSERT INTO t (u) SELECT g || repeat('x', 500) FROM generate_series(1, ${ROWS}) g`,
    ),
  );
  await run("SET txn_max_bytes = '64kB'");
  const { output } = await interrupted('CREATE DATABASE twin TEMPLATE original', 'publish', () =>
    inDatabase('original', "DELETE FROM t WHERE id = 1; INSERT INTO t (u) VALUES ('new')"),
  );
  await run('RESET txn_max_bytes');
  expect(output).toBe('CREATE DATABASE');
  const check = `SELECT count(*) FROM t; SELECT id FROM t WHERE u = 'new'; INSERT INTO t DEFAULT VALUES RETURNING id`;
  expect(await setting.world.settle(inDatabase('twin', check))).toBe(
    `SELECT 1 ${ROWS}; SELECT 1 ${ROWS + 1}; INSERT 0 1 ${ROWS + 2}`,
  );
  expect(await leftovers()).toEqual([]);
});

it.each(['copy', 'publish'] as const)(
  'a majority of full disks in the %s phase fails the rewrite, and the copy is removed',
  async (phase) => {
    await start(6);
    await createTable();
    const { world, cluster, leader, others } = setting;
    const setFree = (mib: number): Promise<void> => {
      for (const id of others)
        cluster.at(id).diskSpace = { freeBytes: mib * 2 ** 20, sizeBytes: 100 * 2 ** 20 };
      return new Promise((resolve) => world.after(2000, resolve));
    };
    for (const id of others) {
      cluster.crash(id);
      await world.settle(setFree(90));
      await cluster.boot(id);
      await world.run(2000);
    }
    client = await world.settle(setting.connect(others[0]));
    other = await world.settle(setting.connect(leader));
    const { output } = await interrupted(INCREMENT, phase, async () => {
      expect(await other.run('UPDATE t SET n = 0 WHERE id = 1')).toBe('UPDATE 1');
      await setFree(40);
    });
    expect(output).toBe('53100');
    expect(await leftovers()).toEqual([]);
    const txn = must(cluster.kv(leader)).begin({
      txnMaxBytes: 0,
      signal: new AbortController().signal,
    });
    const discarded = await world.settle((async () => txn.scan(GARBAGE_SPAN, undefined).next())());
    txn.rollback();
    expect(discarded).toHaveLength(1);
    await world.settle(setFree(90));
    expect(await run(INCREMENT)).toBe('ALTER TABLE');
    expect(await run('SELECT sum(n) FROM t')).toBe(`SELECT 1 ${SUM + ROWS - 1}`);
  },
);

describe('when a node is killed', () => {
  it.each([0, 8, 16])('the rewrite goes on if it was the leader (after %i ms)', async (delayMs) => {
    await start(7);
    await createTable();
    const { world, cluster, leader } = setting;
    const { output, probes } = await interrupted(INCREMENT, 'copy', () => {
      world.after(delayMs, () => cluster.crash(leader));
      return Promise.resolve();
    });
    expect(output).toBe('ALTER TABLE');
    expect(probes).not.toContain('online: the copy started over');
    expect(await run('SELECT sum(n) FROM t')).toBe(`SELECT 1 ${SUM + ROWS}`);
  });

  it('another node discards the copy if it was the gateway', async () => {
    await start(8);
    await createTable();
    const { world, cluster, leader, others } = setting;
    const { session } = client;
    assert(session instanceof QuorateSession, 'a session of another kind');
    void client.run(INCREMENT).catch(() => undefined);
    await world.run(1000, () => session.activity().indexBuild?.phase === 'catching up');
    cluster.crash(others[0]);
    await world.run(15_000);
    expect(await leftovers()).toHaveLength(2);
    const sweeper = new GarbageSweeper(must(cluster.kv(leader)), {
      scheduler: { after: () => ({ cancel: () => undefined }) },
    });
    // Sweeps are a minute apart. The second one finds the copy abandoned, and it is kept for ten minutes from then.
    for (let i = 0; i < 11; i++) await world.settle(sweeper.sweep());
    expect(await leftovers()).toHaveLength(2);
    await world.settle(sweeper.sweep());
    expect(await leftovers()).toEqual([]);
    client = other;
    expect(await run(INCREMENT)).toBe('ALTER TABLE');
    expect(await run('SELECT sum(n) FROM t')).toBe(`SELECT 1 ${SUM + ROWS}`);
  });
});
