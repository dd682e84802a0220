/** Tests the effects of `concurrency_mode`, above all that blocks in the mode `serial` take turns and do not fail. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { SeededRandom } from '../../bench/driver/random.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { scaledSeeds } from '../support/property-runs.ts';

const SERIAL = 'ALTER DATABASE postgres SET concurrency_mode = serial';
const modeOf = (table: string, mode = 'serial'): string =>
  `ALTER TABLE ${table} SET (concurrency_mode = ${mode})`;
const read = (table: string, id = 1): string => `SELECT n FROM ${table} WHERE id = ${id}`;
const add = (table: string, id = 1): string => `UPDATE ${table} SET n = n + 1 WHERE id = ${id}`;

/** Returns clients on three nodes, which have connected before `setup` runs. */
async function start(setup: readonly string[], seed = 1) {
  const at = await Setting.start(seed);
  let pid = 0;
  const connect = (user = 'u'): Promise<Client> =>
    at.world.settle(at.connect(1 + (pid % 3), 'quorate', user, ++pid));
  const [one, two, three] = [await connect(), await connect(), await connect()];
  const run = (client: Client, text: string): Promise<string> => at.world.settle(client.run(text));
  const output = await at.all(three, [
    'CREATE TABLE a (id int PRIMARY KEY, n int); CREATE TABLE b (LIKE a INCLUDING ALL)',
    'INSERT INTO a SELECT generate_series(1, 4), 0; INSERT INTO b TABLE a',
    'CREATE ROLE ann LOGIN; CREATE ROLE bob LOGIN',
    ...setup,
  ]);
  expect(output.filter(isError)).toEqual([]);
  /** Starts a statement. Returns its output after 300 ms, or else `waits`. */
  const attempt = async (client: Client, text: string) => {
    let now = 'waits';
    const running = client.run(text).then((result) => (now = result));
    await at.world.run(300);
    return { now, later: () => at.world.settle(running, 600_000) };
  };
  return { at, one, two, three, connect, run, attempt };
}

function isError(output: string): boolean {
  return /^\d/.test(output);
}

describe('a turn', () => {
  it('delays blocks and writes, but no other reads and no other tables', async () => {
    const { one, two, three, run, attempt } = await start([modeOf('a'), add('a', 2)]);
    await run(
      one,
      `SET reservation_timeout = '1min'; BEGIN; SAVEPOINT s; ${read('a')}; ROLLBACK TO s`,
    );
    for (const text of [
      read('a'),
      'TABLE a; TABLE a',
      'BEGIN READ ONLY; TABLE a; END',
      `BEGIN; ${add('b')}; END`,
    ])
      expect((await attempt(two, text)).now).toMatch(/SELECT|COMMIT/);
    const block = await attempt(two, `BEGIN; ${read('b')}; ${read('a')}; END`);
    const write = await attempt(three, add('a', 2));
    expect([block.now, write.now]).toEqual(['waits', 'waits']);
    await run(one, `${add('a')}; COMMIT`);
    expect([await block.later(), await write.later()]).toEqual([
      'BEGIN; SELECT 1 1; SELECT 1 1; COMMIT',
      'UPDATE 1',
    ]);
  });

  it.each([
    'COPY a FROM STDIN',
    'BEGIN; COPY a TO STDOUT',
    'BEGIN; COPY (TABLE a) TO STDOUT',
    'BEGIN; LOCK a',
    `EXPLAIN ANALYZE ${add('a')}`,
  ])('is awaited by %s, until a cancel request', async (text) => {
    const { one, two, three, run, attempt } = await start([modeOf('a')]);
    await run(one, `BEGIN; ${read('a')}`);
    const { later } = await attempt(two, text);
    two.session.cancel();
    expect(await later()).toBe('57014');
    expect(await run(three, `SET lock_timeout = 10; ${add('a')}`)).toBe('55P03');
    expect(await run(one, 'SELECT 1 / 0')).toBe('22012');
    expect((await attempt(three, add('a'))).now).toBe('UPDATE 1');
  });

  it('is awaited by every kind of write, which then does not fail the holder', async () => {
    const { one, two, run, attempt } = await start([
      'CREATE MATERIALIZED VIEW m AS TABLE a; CREATE UNIQUE INDEX ON m (id); SELECT lo_create(7)',
      'CREATE TABLE p (id int PRIMARY KEY) WITH (concurrency_mode = locking); INSERT INTO p VALUES (1)',
      'CREATE TABLE c (id int REFERENCES p ON UPDATE CASCADE); INSERT INTO c VALUES (1)',
      SERIAL,
    ]);
    const lock = 'pg_advisory_xact_lock(1)';
    for (const [seen, write, next = ''] of [
      ['TABLE m', 'REFRESH MATERIALIZED VIEW m'],
      ['TABLE m', 'REFRESH MATERIALIZED VIEW CONCURRENTLY m'],
      ['TABLE b', `DO $$ BEGIN PERFORM ${lock}; ${add('b')}; END $$`, `SELECT ${lock}`],
      ['TABLE b', 'TRUNCATE b', 'ALTER TABLE b ADD extra int'],
      ['SELECT lo_get(7)', "SELECT lo_put(7, 0, 'x')", "SELECT lo_put(7, 0, 'y')"],
      ['SELECT lo_get(7)', 'SELECT lo_create(8)'],
      ['TABLE c', 'UPDATE p SET id = 2'],
    ] as const) {
      await run(one, `BEGIN; ${seen}`);
      const { now, later } = await attempt(two, write);
      const commit = await run(one, `${next}; ${add('a')}; COMMIT`);
      expect([write, now, isError(commit), isError(await later())]).toEqual([
        write,
        'waits',
        false,
        false,
      ]);
    }
    expect(await run(one, 'SELECT extra FROM b; SELECT sum(n) FROM m')).toBe(
      'SELECT 0; SELECT 1 2',
    );
  });

  it('is not needed to monitor or cancel its holder', async () => {
    const { one, two, run, attempt } = await start([SERIAL]);
    const { later } = await attempt(one, `BEGIN; ${read('a')}; SELECT pg_sleep(60)`);
    await run(two, 'BEGIN');
    for (const text of [
      'SELECT now() - query_start, pg_blocking_pids(pid) FROM pg_stat_activity',
      'SELECT count(*) FROM pg_locks; SELECT count(*) FROM pg_class',
      'PREPARE p AS TABLE pg_stat_database; EXECUTE p',
      'SHOW NODES; EXPLAIN TABLE a',
      'SELECT pg_cancel_backend(1)',
    ])
      expect((await attempt(two, text)).now).toMatch(/^[A-Z]/);
    expect(await later()).toBe('57014');
  });

  it('is kept by a busy holder, and shows as a lock', async () => {
    const { one, two, three, run, attempt } = await start([SERIAL]);
    await run(one, `BEGIN; ${read('a')}`);
    const { later } = await attempt(two, `${read('a')}; ${add('a')}`);
    expect(await run(three, 'SELECT pg_blocking_pids(2)')).toBe('SELECT 1 {1}');
    await (await attempt(one, 'SELECT pg_sleep(70)')).later();
    expect(await run(one, `${add('a')}; COMMIT`)).toBe('UPDATE 1; COMMIT');
    expect(await later()).toBe('SELECT 1 1; UPDATE 1');
  });

  it('is lost by an idle holder, which queues again before it commits', async () => {
    const { one, two, run, attempt } = await start([SERIAL]);
    await run(one, `BEGIN ISOLATION LEVEL SERIALIZABLE; ${read('a')}; ${add('b')}`);
    await run(two, `BEGIN; ${read('b')}`);
    const { later } = await attempt(one, 'COMMIT');
    expect(await run(two, `${add('a')}; COMMIT`)).toBe('UPDATE 1; COMMIT');
    expect(await later()).toBe('40001');
  });

  it('is skipped by a former holder for whose row the next one waits', async () => {
    const { at, one, two, run } = await start([SERIAL]);
    await run(one, `BEGIN; ${add('a')}`);
    const next = two.run(`BEGIN; ${add('a')}; COMMIT; ${read('a')}`);
    await at.world.run(1500);
    expect(await run(one, 'COMMIT')).toBe('COMMIT');
    expect(await at.world.settle(next)).toBe('BEGIN; UPDATE 1; COMMIT; SELECT 1 2');
  });

  it('is not kept by a block that begins by waiting for a session-level advisory lock', async () => {
    const { one, two, run, attempt } = await start([SERIAL]);
    await run(one, 'SELECT pg_advisory_lock(1)');
    await run(two, 'BEGIN; SELECT 1');
    const { later } = await attempt(two, 'SELECT pg_advisory_lock(1)');
    await run(one, `${add('a')}; SELECT pg_advisory_unlock(1)`);
    expect(await later()).toMatch(/^SELECT/);
  });

  it("does not delay the tables on which the holder's role has no privilege", async () => {
    const { one, connect, run, attempt } = await start([
      SERIAL,
      'CREATE VIEW v AS TABLE b; GRANT ALL ON a, v TO ann; GRANT ALL ON b TO bob',
    ]);
    const [ann, bob] = [await connect('ann'), await connect('bob')];
    await run(ann, `SET reservation_timeout = '1min'; BEGIN; TABLE a; TABLE v; SAVEPOINT s`);
    expect(await run(ann, 'TABLE b')).toBe('42501');
    expect((await attempt(one, add('b'))).now).toBe('UPDATE 1');
    const { now, later } = await attempt(one, add('a'));
    expect([now, (await attempt(bob, add('b'))).now]).toEqual(['waits', 'UPDATE 1']);
    ann.session.close();
    expect(await later()).toBe('UPDATE 1');
  });

  it('covers cascading deletes, and partitions that a role reaches through their parent', async () => {
    const { one, two, connect, run, attempt } = await start([
      SERIAL,
      'CREATE TABLE p (id int REFERENCES a ON DELETE CASCADE) PARTITION BY LIST (id)',
      'CREATE TABLE p1 PARTITION OF p DEFAULT; GRANT ALL ON p TO ann',
    ]);
    await run(await connect('ann'), 'BEGIN; TABLE p');
    expect((await attempt(one, 'DELETE FROM a')).now).toBe('waits');
    one.session.cancel();
    expect((await attempt(two, 'INSERT INTO p1 VALUES (1)')).now).toBe('waits');
  });

  it.each([SERIAL, modeOf('a')])('is taken after a restart: %s', async (setup) => {
    const { at, connect, run, attempt } = await start([setup]);
    for (const id of [1, 2, 3]) at.cluster.crash(id);
    await at.cluster.start();
    await run(await connect(), `BEGIN; ${read('a')}`);
    expect((await attempt(await connect(), add('a', 2))).now).toBe('waits');
  });
});

describe('the other modes', () => {
  it('reserving protects the first read, until it is reset', async () => {
    const { one, two, run, attempt } = await start([modeOf('a', 'reserving')]);
    await run(one, `BEGIN; ${read('a')}`);
    expect((await attempt(two, add('a', 2))).now).toBe('UPDATE 1');
    const { now, later } = await attempt(two, add('a'));
    expect(now).toBe('waits');
    await run(one, 'END; ALTER TABLE a RESET (concurrency_mode)');
    await later();
    await run(one, `BEGIN; ${read('a')}`);
    expect((await attempt(two, add('a'))).now).toBe('UPDATE 1');
  });

  it.each([
    ['optimistic', 5],
    ['locking', 0],
  ])('%s gives %i of 5 writers an optimistic lock', async (mode, count) => {
    const { at } = await start([modeOf('a', mode)]);
    const [node] = at.others;
    const client = await at.world.settle(at.connect(node));
    const counts = await at.counted(node, async () => {
      for (let i = 0; i < 5; i++)
        await client.run(`SELECT pg_sleep(0.1); BEGIN; TABLE b; ${add('a')}; END`);
    });
    expect(counts['locksOptimistic']).toBe(count);
  });

  it('are chosen automatically, and the hint of a conflict names the setting', async () => {
    const { at, one, two, three, run } = await start([]);
    const shown = (): Promise<string> =>
      run(three, "SELECT mode, reason FROM quorate_table_modes WHERE relname = 'a'");
    expect(await shown()).toContain('locking too few');
    for (let i = 0; i < 2; i++) await run(three, `BEGIN; ${add('a')}; END`);
    expect(await shown()).toContain('optimistic');
    await run(one, `${read('a')} FOR UPDATE`);
    expect(await shown()).toContain('locking a client locked explicitly');
    await run(one, `BEGIN; ${read('a')}`);
    await run(two, add('a'));
    const failing = async (): Promise<void> =>
      one.session.simpleQuery(add('a'), new CollectingSink(() => one.session.format()));
    await expect(at.world.settle(failing())).rejects.toHaveProperty(
      'hint',
      expect.stringContaining('set concurrency_mode'),
    );
  });
});

describe('random transactions on split tables', () => {
  const SCHEMA = [
    'CREATE TABLE ledger (id serial PRIMARY KEY, at timestamptz DEFAULT now(), a int REFERENCES a)',
    'CREATE TABLE tags (id int PRIMARY KEY)',
    'GRANT ALL ON a, b, ledger, ledger_id_seq, tags TO ann, bob',
    ...['a', 'b', 'tags'].map((table) => `ALTER TABLE ${table} SPLIT AT VALUES (3)`),
  ];

  function drawStatement(random: SeededRandom, isInBlock: boolean, isOneRole: boolean): string {
    const [table, id] = [random.next() < 0.5 ? 'a' : 'b', random.between(1, 4)];
    const choices = [
      read(table, id),
      `${read(table, id)} FOR SHARE`,
      add(table, id),
      `${add(table, id)} RETURNING n`,
      'SELECT sum(a.n + b.n), count(tags.id) FROM a JOIN b USING (id) LEFT JOIN tags USING (id)',
      `INSERT INTO ledger (a) VALUES (${id}) RETURNING *`,
      'SELECT max(id), max(at) FROM ledger',
      `INSERT INTO tags VALUES (${id}) ON CONFLICT DO NOTHING`,
      `DELETE FROM tags WHERE id >= ${id}`,
      `DO $$ BEGIN PERFORM sum(n) FROM ${table}; DELETE FROM tags WHERE id = ${id}; END $$`,
    ];
    if (isInBlock)
      choices.push(`SAVEPOINT s; DELETE FROM b RETURNING n; ROLLBACK TO s`, `LOCK ${table}`);
    if (isInBlock && isOneRole)
      choices.push(
        `SELECT pg_advisory_xact_lock(${id})`,
        'TRUNCATE tags',
        "SELECT now(), txid_current(), nextval('ledger_id_seq')",
      );
    return must(choices[random.between(0, choices.length - 1)]);
  }

  /** Returns the transactions that have failed. The leaders move meanwhile. */
  async function failuresOf(
    seed: number,
    setup: string,
    users: readonly string[],
    clientCount = 12,
  ): Promise<string[]> {
    const { at, one, connect, run } = await start([...SCHEMA, setup], seed);
    const { world } = at;
    const clients: Client[] = [];
    while (clients.length < clientCount)
      clients.push(await connect(users[(clients.length >> 1) % users.length]));
    const failures: string[] = [];
    let added = 0;
    const work = async (client: Client, index: number): Promise<void> => {
      const random = new SeededRandom(seed, index);
      for (let i = 0; i < 96 / clientCount; i++) {
        const length = random.between(1, 5);
        const body = Array.from({ length }, () =>
          drawStatement(random, length > 1, users.length === 1),
        );
        let output = '';
        for (const text of length > 1 ? ['BEGIN', ...body, 'COMMIT'] : body) {
          await new Promise<void>((resolve) => void world.after(random.between(0, 9), resolve));
          if (!isError(output)) output = await client.run(text);
        }
        if (isError(output))
          failures.push([output, ...body, await client.run('ROLLBACK')].join('; '));
        else added += body.filter((text) => text.startsWith('UPDATE')).length;
        if (index === 0)
          expect(
            await one.run(`ALTER RANGE ${1 + (i % 4)} TRANSFER LEADER TO ${random.between(1, 3)}`),
          ).toMatch(/^ALTER/);
      }
    };
    await world.settle(Promise.all(clients.map(work)), 600_000);
    expect(await run(one, 'SELECT sum(a.n + b.n) FROM a JOIN b USING (id)')).toBe(
      `SELECT 1 ${added}`,
    );
    return failures;
  }

  it.each(scaledSeeds(3))('never fail in a serial database, with seed %i', async (seed) => {
    expect(await failuresOf(seed, SERIAL, ['ann'])).toEqual([]);
  });

  it.each(scaledSeeds(3, 4))(
    'never fail on serial tables that three roles share, with seed %i',
    async (seed) => {
      const setup = ['a', 'b', 'ledger', 'tags'].map((table) => modeOf(table)).join(';');
      expect(await failuresOf(seed, setup, ['ann', 'bob', 'u'])).toEqual([]);
    },
  );

  it('never fail in a long queue', async () => {
    expect(await failuresOf(7, SERIAL, ['ann', 'bob'], 300)).toEqual([]);
  });

  it('fail in the automatic mode', async () => {
    expect(await failuresOf(1, '', ['ann', 'bob'], 3)).not.toEqual([]);
  });
});
