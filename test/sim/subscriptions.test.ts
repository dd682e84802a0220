/** Tests the statements, views and scheduling of subscriptions. The publisher is the cluster's first database. */
import { describe, expect, it } from 'vitest';
import { SUBSCRIPTIONS_SPAN } from '../../sql/catalog/store/catalog-keys.ts';
import { rowsIn } from '../../sql/catalog/store/catalog-reads.ts';
import { must } from '../../base/assert.ts';
import { runTransaction } from '../../base/kv/run-transaction.ts';
import { run } from '../../base/steps.ts';
import { Setting } from './setting.ts';

const TABLE = 'CREATE TABLE t (id int PRIMARY KEY)';
const SLOTS = 'SELECT slot_name FROM pg_replication_slots';
const ROWS = 'SELECT id FROM t ORDER BY id';

function creation(options = 'enabled', name = 's', database = 'quorate'): string {
  return `CREATE SUBSCRIPTION ${name} CONNECTION 'host=sim1,sim2,sim3 dbname=${database}' PUBLICATION p WITH (${options})`;
}

/** A cluster whose database `target` has the table `t` that the first database publishes. */
async function start(size: number) {
  const at = await Setting.start(1, {}, size);
  const { world, cluster } = at;
  const logged: string[] = [];
  const log = (fields: object, event: string): void =>
    void logged.push(`${event} ${JSON.stringify(fields)}`);
  const startScheduler = (id: number): void =>
    must(cluster.at(id).sessions).subscriptions.start({ info: log, warn: log });
  for (const { id } of cluster.machines) startScheduler(id);
  let processId = 1000;
  const inDatabase =
    (database: string) =>
    async (text: string, id: number = must(cluster.alive()[0]).id): Promise<string> => {
      const client = await world.settle(at.connect(id, database, 'u', processId++));
      const answer = await world.settle(client.run(text));
      client.session.close();
      return answer.replace(/^(?:.*; )?SELECT \d+ ?/, '');
    };
  const [source, target] = [inDatabase('quorate'), inDatabase('target')];
  await source('CREATE DATABASE target');
  await source(`${TABLE}; INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR ALL TABLES`);
  await target(TABLE);
  /** Waits until a query in `target` gives the answer, and returns the simulated time that has passed. */
  const until = async (text: string, expected: string): Promise<number> => {
    const startMs = world.nowMs;
    while ((await target(text)) !== expected && world.nowMs - startMs < 30_000)
      await world.run(100);
    expect(await target(text)).toBe(expected);
    return world.nowMs - startMs;
  };
  const state = (columns = 'state'): string => `SELECT ${columns} FROM quorate_subscriptions`;
  return { at, world, cluster, logged, startScheduler, inDatabase, source, target, until, state };
}

describe('a subscription', () => {
  it.each(['binary', 'binary = false'])(
    'carries vectors through an SQL/JSON row filter with %s',
    async (options) => {
      const { source, target, until } = await start(1);
      const columns = `CREATE EXTENSION vector; ALTER TABLE t ADD v vector(2), ADD h halfvec, ADD s sparsevec[], ADD j jsonb`;
      const insert = (id: number) =>
        `INSERT INTO t SELECT ${id} + g, '[${id},0.1]', '[1.5]', ARRAY['{2:3}/9'::sparsevec], JSON_OBJECT('a': g) FROM generate_series(0, 1) g`;
      await source(`${columns}; ${insert(2)}; DROP PUBLICATION p;
      CREATE PUBLICATION p FOR TABLE t WHERE (JSON_VALUE(j, '$.a' RETURNING int) = 0)`);
      await target(`${columns}; CREATE INDEX ON t USING ivfflat (v)`);
      await target(creation(options));
      await until(ROWS, '2');
      await source(insert(4));
      await until(ROWS, '2 4');
      expect(await target(`SELECT v, h, s FROM t ORDER BY v <-> '[5,0]' LIMIT 1`)).toBe(
        '[4,0.1] [1.5] {"{2:3}/9"}',
      );
    },
  );

  it('applies changes to rows whose large values have constraints, indexes and triggers', async () => {
    const { source, target, until } = await start(1);
    await source(
      `ALTER TABLE t ADD n int DEFAULT 0, ADD doc text; UPDATE t SET doc = repeat('d', 3000)`,
    );
    await target(`ALTER TABLE t ADD n int, ADD doc text, ADD own text DEFAULT repeat('o', 3000),
        ADD size int GENERATED ALWAYS AS (n + length(own)) STORED, ADD CHECK (n < length(doc));
      CREATE INDEX ON t (n, left(own, 1));
      CREATE FUNCTION mark() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.own := OLD.own || left(NEW.doc, 1); RETURN NEW; END $$;
      CREATE TRIGGER mark BEFORE UPDATE ON t FOR EACH ROW WHEN (NEW.n > 5) EXECUTE FUNCTION mark();
      ALTER TABLE t ENABLE ALWAYS TRIGGER mark`);
    await target(creation());
    const rows = 'SELECT id, length(doc), right(own, 2), size FROM t';
    await until(rows, '1 3000 oo 3000');
    await source('UPDATE t SET n = 5');
    await until(rows, '1 3000 oo 3005');
    await source('UPDATE t SET n = 6');
    await until(rows, '1 3000 od 3007');
    await source('DELETE FROM t');
    await until('SELECT count(*) FROM t WHERE n = 6', '0');
  });

  it('moves to another node after a crash, a drain and a restart of all nodes', async () => {
    const { world, cluster, startScheduler, source, target, until, state } = await start(3);
    await target(creation());
    await until(state('state, tables, tables_copied, rows_copied'), 'streaming 1 1 1');
    const runner = async (): Promise<number> => Number(await target(state('node')));
    const running = (): number[] =>
      cluster
        .alive()
        .flatMap(({ id, sessions }) => (sessions?.subscriptionStatus().length ? id : []));
    const first = await runner();
    for (const id of [1, 2, 3])
      expect(await target('SELECT pid FROM pg_stat_subscription', id)).toBe(`${first}`);
    expect(running()).toEqual([first]);

    cluster.crash(first);
    expect(await until(state(`node <> ${first}`), 't')).toBeLessThan(5000);
    await source('INSERT INTO t VALUES (2)');
    await until(ROWS, '1 2');
    await cluster.boot(first);
    startScheduler(first);
    const second = await runner();
    await world.run(3000);
    expect(running()).toEqual([second]);

    await world.settle(must(cluster.at(second).sessions).drain());
    expect(await until(state(`node <> ${second}`), 't')).toBeLessThan(3000);

    for (const id of [1, 2, 3]) cluster.crash(id);
    for (const id of [1, 2, 3]) await cluster.boot(id);
    await world.run(3000);
    for (const id of [1, 2, 3]) startScheduler(id);
    await source('INSERT INTO t VALUES (3)');
    await until(ROWS, '1 2 3');
    expect(running()).toHaveLength(1);
  });

  it('applies nothing once its owner is no longer a superuser', async () => {
    const { source, target, until, state } = await start(1);
    await target('CREATE ROLE ann LOGIN SUPERUSER REPLICATION; GRANT ALL ON t TO ann');
    await target(creation('enabled = false'));
    await target('ALTER SUBSCRIPTION s OWNER TO ann; ALTER SUBSCRIPTION s ENABLE');
    await until(state(), 'streaming');
    await target('ALTER ROLE ann NOSUPERUSER');
    await source('INSERT INTO t VALUES (2)');
    await until(state(), 'stopped');
    expect(await target(ROWS)).toBe('1');
  });

  it('stops at a conflict until SKIP or ENABLE, and shows the row only to superusers', async () => {
    const { logged, source, target, until, state } = await start(1);
    await target('INSERT INTO t VALUES (777), (888); CREATE ROLE ann');
    await target(creation());
    await until(ROWS, '1 777 888');
    await source('INSERT INTO t VALUES (777), (2)');
    await source('INSERT INTO t VALUES (3)');
    await until(state(), 'stopped');
    const skip = must(
      /ALTER SUBSCRIPTION s SKIP \(.*\)/.exec(await target(state('error_hint'))),
    )[0];
    expect(await target(state('error'))).toContain('(id)=(777)');
    expect(logged.at(-1)).toContain(skip);
    expect(await target(`SET ROLE ann; ${state('error')}`)).toBe(
      'error 23505 in table public.t (only superusers see its text)',
    );
    await target(skip);
    await until(ROWS, '1 3 777 888');
    await until('SELECT subskiplsn FROM pg_subscription', '0/0');
    expect(await target(skip)).toBe('22023');

    await target('ALTER SUBSCRIPTION s SET (disable_on_error)');
    await source('INSERT INTO t VALUES (888), (4)');
    await until(`${state('state, subenabled')}, pg_subscription`, 'stopped f');
    await target('DELETE FROM t WHERE id = 888; ALTER SUBSCRIPTION s ENABLE');
    await until(ROWS, '1 3 4 777 888');
    expect(await target('SELECT apply_error_count FROM pg_stat_subscription_stats')).toBe('2');
  });

  it('retries while the publisher is unreachable, and leaves nothing behind', async () => {
    const { at, world, logged, source, target, until, state } = await start(1);
    await source('CREATE TABLE missing (id int)');
    expect([await target(creation()), await source(SLOTS)]).toEqual(['42P01', '']);
    await source('DROP TABLE missing');
    const inBlock = `BEGIN; ${creation('create_slot = false')}; SELECT srsubstate FROM pg_subscription_rel`;
    expect(await target(inBlock)).toBe('i');
    await target(creation());
    await until(ROWS, '1');
    await target("ALTER SUBSCRIPTION s CONNECTION 'host=nowhere'");
    await until(state("state, error LIKE 'could not connect%'"), 'retrying t');
    await world.run(20_000);
    expect(logged.filter((line) => line.includes('could not connect'))).toHaveLength(1);
    expect(await target('DROP SUBSCRIPTION s')).toBe('08006');
    expect(await source('DROP DATABASE target')).toBe('55006');

    await target("ALTER SUBSCRIPTION s CONNECTION 'host=sim1 dbname=quorate'");
    await until(state('state, error IS NULL'), 'streaming t');
    expect([await target('DROP SUBSCRIPTION s'), await source(SLOTS)]).toEqual([
      'DROP SUBSCRIPTION',
      '',
    ]);
    const kv = must(at.cluster.kv(1));
    const options = {
      txnMaxBytes: 1,
      signal: new AbortController().signal,
      retry: 'never',
    } as const;
    const left = runTransaction(kv, options, async (txn) => run(rowsIn(txn, SUBSCRIPTIONS_SPAN)));
    expect(await world.settle(left)).toEqual([]);
  });

  it('drops its new slot if another statement takes its name first', async () => {
    const { at, world, source } = await start(1);
    const clients = await world.settle(
      Promise.all([5, 6].map((pid) => at.connect(1, 'target', 'u', pid))),
    );
    const answers = await world.settle(
      Promise.all(
        clients.map((client, i) => client.run(creation(`enabled = false, slot_name = s${i}`))),
      ),
    );
    expect(answers.toSorted()).toEqual(['42710', 'CREATE SUBSCRIPTION']);
    expect(await source(SLOTS)).toBe(`s${answers.indexOf('CREATE SUBSCRIPTION')}`);
  });

  it('refreshes its tables and the sequences', async () => {
    const { source, target, until } = await start(3);
    const sequences = 'CREATE SEQUENCE used; CREATE SEQUENCE restarted; CREATE TABLE u (id int)';
    await target(creation());
    await source(`${sequences}; INSERT INTO u VALUES (5); CREATE SEQUENCE only_there`);
    await source("SELECT setval('used', 500), setval('restarted', 70, false)");
    await target(`${sequences}; CREATE SEQUENCE only_here`);
    for (const id of [1, 2, 3]) await target("SELECT nextval('used')", id);
    await target('ALTER SUBSCRIPTION s REFRESH SEQUENCES');
    expect(
      await target("SELECT nextval('used'), nextval('restarted'), nextval('only_here')", 2),
    ).toBe('501 70 1');
    expect(await target("SELECT nextval('used')", 3)).toBe('502');

    const tables = 'SELECT srrelid::regclass, srsubstate FROM pg_subscription_rel ORDER BY srrelid';
    await until(tables, 't r');
    await target('ALTER SUBSCRIPTION s REFRESH PUBLICATION');
    await until(tables, 't r u r');
    expect(await target('SELECT id FROM u')).toBe('5');
    await source('DROP TABLE u');
    await target('ALTER SUBSCRIPTION s REFRESH PUBLICATION');
    expect(await target(tables)).toBe('t r');
    expect(await target(`DROP TABLE t; ${tables}`)).toBe('');
  });

  it('does not replicate a table in both directions', async () => {
    const { source, target, until, state } = await start(1);
    await target(creation());
    await until(ROWS, '1');
    await target('CREATE PUBLICATION p FOR TABLE t');
    const back = creation('copy_data = false', 'back', 'target');
    expect(await source(back)).toBe('55000');
    await target('ALTER SUBSCRIPTION s DISABLE');
    expect(await source(back)).toBe('CREATE SUBSCRIPTION');
    await target('ALTER SUBSCRIPTION s ENABLE');
    await until(state("state, error LIKE 'cannot replicate table public.t in both%'"), 'stopped t');
  });

  it('is restored disabled, and is not copied with its database', async () => {
    const { inDatabase, source, target, until, state } = await start(1);
    await target(creation());
    await until(ROWS, '1');
    await target("COMMENT ON SUBSCRIPTION s IS 'mine'");
    await source("BACKUP TO 'file:b'");
    await source("RESTORE DATABASE target AS restored FROM 'file:b'");
    await source('CREATE DATABASE copied TEMPLATE target');
    expect(await inDatabase('restored')(state('state, tables_copied'))).toBe('disabled 1');
    expect(await inDatabase('restored')('DROP SUBSCRIPTION s')).toBe('DROP SUBSCRIPTION');
    expect(await source(SLOTS)).toBe('s');
    const comments =
      "SELECT description FROM pg_description WHERE classoid = 'pg_subscription'::regclass";
    expect([await inDatabase('copied')(state()), await inDatabase('copied')(comments)]).toEqual([
      '',
      '',
    ]);
  });
});
