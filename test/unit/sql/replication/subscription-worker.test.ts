/** A subscription between two databases of one server, through the real client and the real replication protocol. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WireClient } from '../../../../src/app/client/wire-client.ts';
import { withBulkSizes } from '../../../../src/app/sim/small-bulk.ts';
import { silentLogger } from '../../../../src/app/sim/world.ts';
import type { LocalServer } from '../../../support/local-server.ts';
import { startLocalServer } from '../../../support/local-server.ts';

const POLL = { interval: 5, timeout: 20_000 };

let server: LocalServer;
let pairs = 0;

beforeAll(async () => {
  server = await startLocalServer({ databases: ['quorate'] });
  server.sessions.subscriptions.start(silentLogger);
});

afterAll(async () => {
  await server.sessions.stop();
  await server.close();
});

type Database = (sql: string) => Promise<string[]>;

async function connect(database: string): Promise<Database> {
  const client = await WireClient.connect({
    host: '127.0.0.1',
    port: server.port,
    user: 'quorate',
    database,
  });
  onTestFinished(() => client.close());
  return async (sql) => (await client.query(sql)).at(-1)?.rows.map((row) => row.join('|')) ?? [];
}

/** Creates a publisher with the publication `p` and a subscriber with a disabled subscription `s`. */
async function pair(
  atSource: string,
  atTarget: string,
  options = '',
): Promise<{ source: Database; target: Database }> {
  const admin = await connect('quorate');
  const [from, to] = [`source${++pairs}`, `target${pairs}`];
  for (const name of [from, to]) await admin(`CREATE DATABASE ${name}`);
  const [source, target] = [await connect(from), await connect(to)];
  await source(
    atSource.includes('PUBLICATION')
      ? atSource
      : `${atSource}; CREATE PUBLICATION p FOR ALL TABLES`,
  );
  await target(atTarget);
  await target(`CREATE SUBSCRIPTION s CONNECTION 'port=${server.port} dbname=${from}' PUBLICATION p
    WITH (slot_name = '${from}', enabled = false ${options})`);
  return { source, target };
}

/** Runs the subscription until it has applied all changes or has stopped. Returns its error, if any. */
async function catchUp({
  source,
  target,
}: {
  source: Database;
  target: Database;
}): Promise<string | undefined> {
  const [lsn] = await source('SELECT pg_current_wal_lsn()');
  await target(`ALTER SUBSCRIPTION s SET (stop_lsn = '${lsn}'); ALTER SUBSCRIPTION s ENABLE`);
  const read = (): Promise<string[]> =>
    target(`SELECT error FROM quorate_subscriptions WHERE state IN ('waiting', 'stopped')`);
  await expect.poll(read, POLL).toHaveLength(1);
  return (await read())[0] || undefined;
}

describe('a subscription', () => {
  it('matches columns by name, finds rows by any key or none, and moves them between partitions', async () => {
    const both = await pair(
      `CREATE TABLE k (id int PRIMARY KEY, n int); ALTER TABLE k REPLICA IDENTITY FULL;
       CREATE TABLE u (a int NOT NULL, b text); CREATE UNIQUE INDEX i ON u (a); ALTER TABLE u REPLICA IDENTITY USING INDEX i;
       CREATE TABLE f (a int, j json); ALTER TABLE f REPLICA IDENTITY FULL;
       INSERT INTO k VALUES (1, 1), (2, 2); INSERT INTO u VALUES (1, 'x'), (2, 'y');
       INSERT INTO f SELECT i % 100, CASE WHEN i % 3 = 0 THEN '{}'::json END FROM generate_series(1, 1200) AS i`,
      `CREATE TABLE k (own text DEFAULT 'mine', n bigint, id numeric, twice bigint GENERATED ALWAYS AS (n * 2) STORED,
         PRIMARY KEY (id, n)) PARTITION BY RANGE (n);
       CREATE TABLE low PARTITION OF k FOR VALUES FROM (0) TO (10); CREATE TABLE high PARTITION OF k DEFAULT;
       CREATE TABLE u (own serial PRIMARY KEY, b text, a int NOT NULL UNIQUE);
       CREATE TABLE f (a int, j json); CREATE INDEX ON f (a)`,
      ', binary',
    );
    const { source, target } = both;
    expect(await catchUp(both)).toBeUndefined();
    await target(`UPDATE k SET own = 'kept' WHERE id = 1`);
    await source(
      `UPDATE k SET n = 20 WHERE id = 1; DELETE FROM k WHERE id = 2; INSERT INTO k VALUES (3, 3)`,
    );
    await source(`UPDATE u SET a = 5 WHERE a = 1; UPDATE u SET b = 'z' WHERE a = 2`);
    await source(
      'DELETE FROM f WHERE ctid IN (SELECT ctid FROM f WHERE a = 99 AND j IS NULL LIMIT 7)',
    );
    await source('UPDATE f SET a = 200 WHERE a = 98');
    await source('UPDATE f SET a = 201 WHERE a = 200');
    expect(await catchUp(both)).toBeUndefined();
    expect(await target('SELECT tableoid::regclass, * FROM k ORDER BY id')).toEqual([
      'high|kept|20|1|40',
      'low|mine|3|3|6',
    ]);
    expect(await target('SELECT a, b FROM u ORDER BY a')).toEqual(['2|z', '5|x']);
    const counts = 'SELECT a, j::text, count(*) FROM f GROUP BY 1, 2 ORDER BY 1, 2';
    expect(await target(counts)).toEqual(await source(counts));
  });

  it('finds a row without a key that was inserted before its table was described again', async () => {
    const both = await pair(
      'CREATE TABLE f (a int); ALTER TABLE f REPLICA IDENTITY FULL',
      'CREATE TABLE f (a int, b int)',
      ', copy_data = false',
    );
    await both.source('INSERT INTO f VALUES (1), (2)');
    await both.source('ALTER TABLE f ADD COLUMN b int');
    await both.source('DELETE FROM f WHERE a = 1');
    expect(await catchUp(both)).toBeUndefined();
    expect(await both.target('SELECT a FROM f')).toEqual(['2']);
  });

  it('fires only replica and always row triggers, as the owner, and checks no foreign key', async () => {
    const both = await pair(
      'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)',
      `CREATE ROLE tenant; CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE log (n serial, line text);
       CREATE TABLE t (id int PRIMARY KEY REFERENCES parent, writer text DEFAULT current_user);
       ALTER TABLE t OWNER TO tenant; ALTER TABLE log OWNER TO tenant;
       CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
         INSERT INTO public.log (line) VALUES (concat_ws(' ', tg_name, tg_op, current_user, (SELECT count(*) FROM public.t)));
         RETURN NULL; END $$;
       CREATE TRIGGER ordinary AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION note();
       CREATE TRIGGER each_row AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION note();
       CREATE TRIGGER once AFTER INSERT OR TRUNCATE ON t EXECUTE FUNCTION note();
       ALTER TABLE t ENABLE REPLICA TRIGGER each_row, ENABLE ALWAYS TRIGGER once`,
    );
    await catchUp(both);
    await both.source('TRUNCATE t; INSERT INTO t VALUES (2), (3)');
    expect(await catchUp(both)).toBeUndefined();
    expect(await both.target('TABLE t ORDER BY id')).toEqual(['2|tenant', '3|tenant']);
    expect(await both.target('SELECT line FROM log ORDER BY n')).toEqual([
      'each_row INSERT tenant 1',
      'once TRUNCATE tenant 0',
      'each_row INSERT tenant 1',
      'each_row INSERT tenant 2',
    ]);
  });

  it('applies what a client could not run beside a slot, and keeps the rows of other transactions for it', async () => {
    const both = await pair(
      'CREATE TABLE t (id int PRIMARY KEY, u int)',
      `CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE); CREATE TABLE log (id int);
       CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
         INSERT INTO public.log VALUES (1); TRUNCATE public.log; RETURN NULL; END $$;
       CREATE TRIGGER note AFTER INSERT ON t FOR EACH ROW WHEN (new.id = 6) EXECUTE FUNCTION note();
       ALTER TABLE t ENABLE ALWAYS TRIGGER note`,
    );
    const { source, target } = both;
    await catchUp(both);
    await target("SELECT pg_create_logical_replication_slot('onward', 'test_decoding')");
    for (const text of [
      'INSERT INTO t VALUES (1, 1)',
      'TRUNCATE t',
      'INSERT INTO t VALUES (2, 2); DELETE FROM t',
      'INSERT INTO t VALUES (3, 2); DELETE FROM t',
      'INSERT INTO t VALUES (4, 4); DELETE FROM t; INSERT INTO t VALUES (4, 5); DELETE FROM t',
      'INSERT INTO t VALUES (5, 5)',
      'INSERT INTO t VALUES (6, 6)',
    ])
      await source(text);
    expect(await catchUp(both)).toBeUndefined();
    expect(await target('SELECT id FROM t ORDER BY id')).toEqual(['5', '6']);
    expect(
      await target(`SELECT substring(data FROM 'id.integer.:(.)')
        FROM pg_logical_slot_get_changes('onward', NULL, NULL) WHERE data LIKE 'table public.t: INSERT%' ORDER BY 1`),
    ).toEqual(['1', '2', '3', '4', '4', '5', '6']);
    await expect(target('INSERT INTO log VALUES (1); TRUNCATE log')).rejects.toThrow(/truncate/);
    await target("SELECT pg_drop_replication_slot('onward')");
  });

  it('applies a transaction with a transient row that its own slot cannot send', async () => {
    const both = await pair(
      'CREATE TABLE t (id int PRIMARY KEY, u int)',
      'CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE DEFERRABLE)',
    );
    await catchUp(both);
    await both.target("SELECT pg_create_logical_replication_slot('own', 'test_decoding')");
    await both.source('INSERT INTO t VALUES (1, 1), (2, 2); DELETE FROM t WHERE id = 1');
    expect(await catchUp(both)).toBeUndefined();
    expect(await both.target('TABLE t')).toEqual(['2|2']);
    await both.target("SELECT pg_drop_replication_slot('own')");
  });

  it('stops at a conflict or a missing row after committing all earlier transactions, and counts deletes', async () => {
    const schema = 'CREATE TABLE t (id int PRIMARY KEY, v text)';
    const both = await pair(
      `${schema}; INSERT INTO t VALUES (8), (9)`,
      `${schema}; INSERT INTO t VALUES (4, 'own')`,
      ', copy_data = false',
    );
    const { source, target } = both;
    const skip = async (): Promise<unknown> =>
      target(
        `ALTER SUBSCRIPTION s SKIP (lsn = '${String(await target('SELECT error_lsn FROM quorate_subscriptions'))}')`,
      );
    for (const rows of ['(1)', '(2)', '(3), (4)', '(5)'])
      await source(`INSERT INTO t VALUES ${rows}`);
    await source('DELETE FROM t WHERE id = 8');
    await source(`UPDATE t SET v = 'x' WHERE id = 9`);
    expect(await catchUp(both)).toMatch(
      /at \w+\/\w+: INSERT of row \(id\)=\(4\) in table "public.t": duplicate key/,
    );
    expect(await target('SELECT id FROM t ORDER BY id')).toEqual(['1', '2', '4']);
    await skip();
    expect(await catchUp(both)).toContain(
      'UPDATE of row (id)=(9) in table "public.t": the row does not exist',
    );
    await skip();
    expect(await catchUp(both)).toBeUndefined();
    expect(await target('SELECT id FROM t ORDER BY id')).toEqual(['1', '2', '4', '5']);
    expect(await target('SELECT deletes_missing FROM quorate_subscriptions')).toEqual(['1']);
  });

  it('copies again after a failed batch without touching other rows, and keeps a large transaction atomic', () =>
    withBulkSizes({ copyBatchRows: 10, sourceSegmentBytes: 200 }, async () => {
      const both = await pair(
        `CREATE TABLE t (n int, secret text, pad text); INSERT INTO t SELECT i, 's' FROM generate_series(-5, 50) AS i;
         CREATE PUBLICATION p FOR TABLE t (n, pad) WHERE (n > 0) WITH (publish = 'insert')`,
        'CREATE TABLE t (n int CONSTRAINT small CHECK (n <> 35) CONSTRAINT large CHECK (n <> 190), pad text); INSERT INTO t VALUES (7)',
      );
      const { source, target } = both;
      const summary = (): Promise<string[]> => target('SELECT count(*), count(DISTINCT n) FROM t');
      expect(await catchUp(both)).toMatch(/could not copy table "public.t".*"small".*line 35/s);
      expect(await summary()).toEqual(['31|30']);
      await target('ALTER TABLE t DROP CONSTRAINT small');
      expect(await catchUp(both)).toBeUndefined();
      expect(await summary()).toEqual(['51|50']);
      // The rows are wide, so that the transaction cannot arrive in one read.
      await source(`INSERT INTO t SELECT generate_series(101, 200), 's', repeat('x', 30000)`);
      expect(await catchUp(both)).toContain('"large"');
      expect(await summary()).toEqual(['51|50']);
      await target('ALTER TABLE t DROP CONSTRAINT large');
      expect(await catchUp(both)).toBeUndefined();
      expect(await summary()).toEqual(['151|150']);
    }));

  it('undoes a failed copy into a partition that has moved again since', () =>
    withBulkSizes({ copyBatchRows: 10 }, async () => {
      const attach = 'ALTER TABLE t ATTACH PARTITION part FOR VALUES FROM (0) TO';
      const both = await pair(
        'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 15)',
        `CREATE TABLE t (id int) PARTITION BY RANGE (id); CREATE TABLE part (LIKE t); ${attach} (15)`,
      );
      expect(await catchUp(both)).toContain('no partition');
      await both.target(`ALTER TABLE t DETACH PARTITION part; ${attach} (20)`);
      expect(await catchUp(both)).toBeUndefined();
      expect(await both.target('SELECT count(*) FROM t')).toEqual(['15']);
    }));

  it('does not copy a table twice after a restore of its unfinished copy', () =>
    withBulkSizes({ copyBatchRows: 10 }, async () => {
      const both = await pair(
        'CREATE TABLE t AS SELECT generate_series(1, 20) AS n',
        'CREATE TABLE t (n int CONSTRAINT small CHECK (n <> 15))',
      );
      expect(await catchUp(both)).toContain('"small"');
      await both.source("BACKUP TO 'file:unfinished'");
      await both.source(`RESTORE DATABASE target${pairs} AS restored FROM 'file:unfinished'`);
      const restored = { source: both.source, target: await connect('restored') };
      await restored.target(
        `ALTER TABLE t DROP CONSTRAINT small; ALTER SUBSCRIPTION s SET (slot_name = source${pairs})`,
      );
      expect(await catchUp(restored)).toContain('taken during its initial copy');
      await restored.target('TRUNCATE t');
      expect(await catchUp(restored)).toBeUndefined();
      expect(await restored.target('SELECT count(*) FROM t')).toEqual(['20']);
    }));
});
