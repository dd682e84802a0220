/** Tests `quorate/coord` with real `pg` pools against in-memory clusters that run in real time. */
import { once } from 'node:events';
import os from 'node:os';
import v8 from 'node:v8';
import vm from 'node:vm';
import pg from 'pg';
import { describe, expect, it, type TestContext } from 'vitest';
import type { Lock, Queryable, Revision } from '../../src/coord/index.ts';
import { campaign, lease, observeLeader } from '../../src/coord/index.ts';
import { transaction, watch, withLock } from '../../src/coord/index.ts';
import { createCluster } from '../../src/testing/index.ts';
import { FaultyProxy } from '../support/faulty-proxy.ts';
import { until } from '../support/process-cluster.ts';

const SCHEMA = `
  CREATE EXTENSION coord;
  CREATE TABLE items (key text PRIMARY KEY, n bigint);
  CREATE TABLE fenced (n int) WITH (fenced_by = 'job')`;

/** The pools have no 'error' listener, so an event that the client lets through fails the run. */
async function setUp({ onTestFinished }: TestContext, nodes = 1) {
  const cluster = await createCluster({ nodes });
  await cluster.query(SCHEMA);
  const proxy = await FaultyProxy.start(cluster.node(1).url);
  onTestFinished(async () => {
    proxy.close();
    await cluster.close();
  });
  const poolOf = (config: pg.PoolConfig = {}): pg.Pool =>
    new pg.Pool({ connectionString: proxy.url, ...config });
  const count = async (from: string): Promise<number> =>
    Number((await cluster.query(`SELECT count(*) AS n FROM ${from}`)).rows[0]?.n);
  const queued = (n: number): Promise<unknown> =>
    until(`${n} waiters`, async () => (await count('coord.lock_queue')) === n);
  return { cluster, proxy, poolOf, count, queued };
}

async function next<T>(values: AsyncIterator<T>): Promise<T> {
  return (await values.next()).value as T;
}

function summary({ changes }: Revision): string {
  return changes.map(({ op, key }) => `${op} ${String(key?.key)}`).join(', ');
}

async function reasonOf(signal: AbortSignal): Promise<unknown> {
  if (!signal.aborted) await once(signal, 'abort');
  return signal.reason;
}

describe('watch', () => {
  it('lists and then yields whole revisions, exactly, whatever the type parsers', async (test) => {
    const { cluster, poolOf } = await setUp(test);
    const pool = poolOf({ types: { getTypeParser: () => () => 'mangled' } });
    const table = `"it's; ""odd"""`;
    await cluster.query(`
      CREATE TABLE ${table} (listed int, "a key" text, n numeric, PRIMARY KEY (listed, "a key"));
      INSERT INTO ${table} VALUES (1, '%" 12345678901234567', 9007199254740993), (1, 'b', 0), (2, '%', 0)`);
    const revisions = watch(pool, table, { prefix: [1, '%'] });
    const key = { listed: 1, 'a key': '%" 12345678901234567' };
    const row = { ...key, n: '9007199254740993' };
    const listing = await next(revisions);
    expect(listing.isListing).toBe(true);
    expect(listing.changes).toEqual([{ table, op: 'insert', key, old: null, new: row }]);

    await cluster.query(`INSERT INTO ${table} VALUES (1, '%a', 0.30000000000000004), (1, 'c', 0),
      (1, '%b', 0.1000000000000000001)`);
    await cluster.query(`DELETE FROM ${table} WHERE n > 1`);
    const inserted = await next(revisions);
    expect(inserted.changes.map((change) => change.new?.n)).toEqual([
      0.30000000000000004,
      '0.1000000000000000001',
    ]);
    const deleted = await next(revisions);
    expect(deleted.changes).toEqual([{ table, op: 'delete', key, old: row, new: null }]);
    const resumed = watch(pool, [table], { after: inserted.revision, prefix: 1n });
    expect(await next(resumed)).toEqual(deleted);
  });

  it('stops on a signal and on return(), without a busy connection', async (test) => {
    const pool = (await setUp(test)).poolOf();
    const stop = new AbortController();
    const watches = [watch(pool, 'items', { signal: stop.signal }), watch(pool, 'items')];
    await Promise.all(watches.map(next));
    const pending = watches.map((each) => each.next());
    await until('two polls', () => pool.totalCount - pool.idleCount === 2);
    stop.abort();
    await watches[1]?.return?.();
    expect((await Promise.all(pending)).map(({ done }) => done)).toEqual([true, true]);
    expect(pool.totalCount).toBe(pool.idleCount);
  });

  it('reports errors that a retry cannot fix', async (test) => {
    const pool = (await setUp(test)).poolOf();
    await expect(watch(pool, 'items', { after: 1n }).next()).rejects.toMatchObject({
      code: '72000',
      message: expect.stringMatching(/^cannot watch from revision 1\..* list them again\.$/),
    });
    await expect(watch(pool, 'missing').next()).rejects.toMatchObject({ code: '42P01' });
    await expect(lease(pool, { ttlMs: 10 })).rejects.toMatchObject({ code: '22023' });
    await pool.end();
    await expect(watch(pool, 'items').next()).rejects.toMatchObject({ code: '08003' });
  });

  it('continues after a lost reply, a crash and a partition', async (test) => {
    const { cluster, proxy, poolOf } = await setUp(test, 3);
    const revisions = watch(poolOf(), 'items');
    await next(revisions);
    const faults = {
      reply: () => proxy.cutAt('coord.watch', 'reply'),
      crash: () => cluster.crash(1),
      partition: async () => {
        await cluster.restart(1);
        await cluster.partition([2]);
      },
    };
    for (const [name, inject] of Object.entries(faults)) {
      const pending = next(revisions);
      proxy.target = cluster.node({ crash: 2, partition: 3 }[name] ?? 1).url;
      await inject();
      await cluster.node(3).query(`INSERT INTO items VALUES ('${name} 1'), ('${name} 2')`);
      expect(summary(await pending)).toBe(`insert ${name} 1, insert ${name} 2`);
    }
  });
});

describe('leases', () => {
  it.concurrent.for([1, 2])(
    'are renewed beside watches and lock waits in a pool of %i',
    async (max, test) => {
      const { poolOf, queued, count } = await setUp(test);
      const pool = poolOf({ max });
      const stop = new AbortController();
      const options = { ttlMs: 4000, signal: stop.signal };
      const watches = [1, 2, 3].map(() => watch(pool, 'items', options));
      await Promise.all(watches.map(next));
      const changes = Promise.all(watches.map(next));
      const holder = await campaign(pool, 'job', 'first', options);
      const order: number[] = [];
      const waiters = [1, 2, 3].map((n) => withLock(pool, 'job', () => order.push(n), options));
      await queued(3);

      // A lease that is not renewed measures a whole TTL.
      await pool.query("SELECT coord.grant_lease('4 s')");
      await until('its expiry', async () => (await count('coord.leases')) <= 4);
      expect(holder.signal.aborted).toBe(false);
      await holder.transaction((tx) => tx.query("INSERT INTO items VALUES ('a')"));
      expect((await changes).map(summary)).toEqual(Array(3).fill('insert a'));
      await holder.resign();
      await Promise.all(waiters);
      expect(order).toEqual([1, 2, 3]);
      expect(await count('coord.leases')).toBe(0);
    },
  );

  it('replace a dead connection, and signal before they expire if all are dead', async (test) => {
    const { cluster, proxy, poolOf, count } = await setUp(test);
    const errors: Error[] = [];
    const held = await lease(poolOf({ max: 1 }), { ttlMs: 4000, onRetry: (e) => errors.push(e) });
    proxy.silence();
    await until('a renewal', async () => (await count('coord.lease_renewals')) === 1);
    expect(errors[0]?.message).toMatch(/no reply within/);

    proxy.isUnreachable = true;
    proxy.silence();
    expect(await reasonOf(held.signal)).toMatchObject({
      code: '55Q02',
      message: expect.stringContaining('not renewed'),
    });
    expect((await cluster.query('SELECT id FROM coord.leases')).rows).toEqual([
      { id: `${held.id}` },
    ]);
  });

  it('signal a revocation by another session, and are disposable', async (test) => {
    const { cluster, poolOf, count } = await setUp(test);
    const pool = poolOf();
    const [revoked, disposed] = [await lease(pool, { ttlMs: 4000 }), await lease(pool)];
    await cluster.query('SELECT coord.revoke_lease($1)', [`${revoked.id}`]);
    expect(await reasonOf(revoked.signal)).toMatchObject({ cause: { code: '55Q02' } });
    await disposed[Symbol.asyncDispose]();
    expect([disposed.signal.aborted, await count('coord.leases')]).toEqual([true, 0]);
  });
});

describe('locks', () => {
  const insert = (lock: Lock, n: number): Promise<unknown> =>
    lock.transaction((tx) => tx.query('INSERT INTO fenced VALUES ($1)', [n]));

  it('exclude each other, have rising tokens, and are released after errors', async (test) => {
    const { poolOf, count } = await setUp(test);
    const pools = [poolOf({ max: 1 }), poolOf({ max: 3 })];
    const tokens: bigint[] = [];
    let holders = 0;
    const work = async (lock: Lock): Promise<never> => {
      tokens.push(lock.token);
      holders++;
      await insert(lock, 0);
      throw new Error(`${holders--} holder`);
    };
    const calls = Array.from({ length: 16 }, (_, i) => withLock(pools[i % 2]!, 'job', work));
    const errors = await Promise.all(calls.map((call) => call.catch(String)));
    expect(new Set(errors)).toEqual(new Set(['Error: 1 holder']));
    expect(tokens.filter((token, i) => token > (tokens[i - 1] ?? 0n))).toHaveLength(16);
    expect([await count('fenced'), await count('coord.leases')]).toEqual([16, 0]);
  });

  it('report a failed release, without hiding the result or the error of the body', async (test) => {
    const { poolOf } = await setUp(test);
    const failing = (name: string, body: () => unknown): Promise<unknown> => {
      const pool = poolOf();
      return withLock(pool, name, () => pool.end().then(body));
    };
    const failure = { name: 'ReleaseError', code: '55000', cause: { code: '08003' } };
    await expect(failing('a', () => 7)).rejects.toMatchObject({ ...failure, result: 7 });
    const warned = new Promise((resolve) => process.once('warning', resolve));
    await expect(failing('b', () => Promise.reject(new Error('own')))).rejects.toThrow(/^own$/);
    expect(await warned).toMatchObject(failure);
    const pool = poolOf();
    const handles = [await lease(pool), await campaign(pool, 'c', '')];
    await pool.end();
    for (const handle of handles)
      await expect(handle[Symbol.asyncDispose]()).rejects.toMatchObject(failure);
  });

  it('keep their holder and the order of their waiters when the node crashes', async (test) => {
    const { cluster, proxy, poolOf, queued } = await setUp(test, 3);
    const options = { ttlMs: 30_000 };
    const stop = new AbortController();
    const waiters: Promise<unknown>[] = [];
    await withLock(
      poolOf(),
      'job',
      async (lock) => {
        for (const n of [1, 2, 3]) {
          const signal = n === 2 ? stop.signal : undefined;
          const call = withLock(poolOf(), 'job', (own) => insert(own, n), { ...options, signal });
          waiters.push(call.catch((error: unknown) => error));
          await queued(n);
        }
        const queue = 'SELECT lease, ticket FROM coord.lock_queue ORDER BY ticket';
        const before = (await cluster.query(queue)).rows;
        proxy.target = cluster.node(2).url;
        await cluster.crash(1);
        await insert(lock, 0);
        stop.abort('no longer needed');
        expect(await waiters[1]).toBe('no longer needed');
        expect((await cluster.query(queue)).rows).toEqual([before[0], before[2]]);
      },
      options,
    );
    await Promise.all(waiters);
    const { rows } = await cluster.query('SELECT n FROM fenced ORDER BY row_revision');
    expect(rows).toEqual([{ n: 0 }, { n: 1 }, { n: 3 }]);
  });

  it('pass from a partitioned leader to the next, which observers see', async (test) => {
    const { cluster, poolOf, queued } = await setUp(test, 3);
    const majority = poolOf({ connectionString: cluster.node(2).url });
    const leaders = observeLeader(majority, 'job');
    await campaign(majority, 'job with a longer name', 'other', { ttlMs: 60_000 });
    expect(await next(leaders)).toBeNull();
    const first = await campaign(poolOf(), 'job', 'a', { ttlMs: 3000 });
    const standby = campaign(majority, 'job', 'b', { ttlMs: 30_000 });
    await queued(1);
    await cluster.partition([1]);
    const second = await standby;
    // A fault fast-forwards the cluster's clock, so this signal can fire after the expiry.
    await reasonOf(first.signal);
    await expect(insert(first, 1)).rejects.toMatchObject({ code: '55Q02' });
    await insert(second, 2);
    await second.resign();
    expect([await next(leaders), await next(leaders), await next(leaders)]).toEqual([
      { value: 'a', token: first.token },
      { value: 'b', token: second.token },
      null,
    ]);
  });

  it.for(['statement_timeout', 'lock_timeout'])(
    'keep their place in the queue after %s',
    async (setting, test) => {
      const { cluster, poolOf, queued } = await setUp(test);
      const holder = await campaign(poolOf(), 'job', 'holder');
      let timeouts = 0;
      const first = campaign(poolOf({ [setting]: 500 }), 'job', 'first', {
        onRetry: () => timeouts++,
      });
      await queued(1);
      const second = campaign(poolOf(), 'job', 'second');
      await queued(2);
      await until('two timeouts', () => timeouts >= 2);
      await holder.resign();
      expect((await cluster.query('SELECT value FROM coord.locks')).rows).toEqual([
        { value: 'first' },
      ]);
      await (await first).resign();
      await (await second).resign();
    },
  );

  it('notice a forced release, and wait again after losing their lease', async (test) => {
    const { cluster, poolOf, queued, count } = await setUp(test);
    const pool = poolOf();
    const first = await campaign(pool, 'job', 'a', { ttlMs: 4000 });
    const standby = campaign(pool, 'job', 'b');
    await queued(1);
    const { rows } = await cluster.query('SELECT lease FROM coord.lock_queue');
    await cluster.query('SELECT coord.revoke_lease($1)', [rows[0]?.lease]);
    await queued(1);
    const late = first.transaction(async (tx) => {
      await tx.query('INSERT INTO fenced VALUES (1)');
      await cluster.query("SELECT coord.unlock('job')");
    });
    await expect(late).rejects.toMatchObject({ code: expect.stringMatching(/^55Q0[12]$/) });
    expect(await reasonOf(first.signal)).toMatchObject({ cause: { code: '55Q01' } });
    await (await standby).resign();
    expect(await count('fenced')).toBe(0);
  });

  it('pass on from a holder that was cut off while it had row locks', async (test) => {
    const { cluster, proxy, poolOf } = await setUp(test);
    await cluster.query('INSERT INTO items VALUES (1, 0)');
    const first = await campaign(poolOf(), 'job', 'a', { ttlMs: 2000 });
    const update = (tx: Queryable) => tx.query('UPDATE items SET n = n + 1 RETURNING n');
    const paused = first.transaction(async (tx) => {
      await update(tx);
      proxy.isUnreachable = true;
      proxy.silence();
      const direct = poolOf({ connectionString: cluster.url });
      const { rows } = await withLock(direct, 'job', (lock) => lock.transaction(update));
      throw new Error(`the next holder wrote ${String(rows[0]?.n)}`);
    });
    await expect(paused).rejects.toThrow('the next holder wrote 1');
  });
});

describe('transaction', () => {
  it.for([
    ['reply', 1],
    ['request', 2],
  ] as const)('commits once if the %s of COMMIT is lost', async ([lost, attempts], test) => {
    const { proxy, poolOf, count } = await setUp(test);
    let attempt = 0;
    proxy.cutAt('COMMIT', lost);
    const result = await transaction(poolOf({ max: 1 }), async (tx) => {
      await tx.query('INSERT INTO items VALUES ($1)', [++attempt]);
      return attempt;
    });
    expect([result, await count('items')]).toEqual([attempts, 1]);
  });

  it('commits once after a lost reply, whatever state its connections have', async (test) => {
    const { cluster, proxy, poolOf, count } = await setUp(test);
    await cluster.query(`
      CREATE ROLE tenant; CREATE ROLE other; CREATE ROLE app LOGIN NOINHERIT IN ROLE tenant, other;
      GRANT USAGE ON SCHEMA coord TO tenant, other; GRANT ALL ON items TO PUBLIC;
      CREATE SCHEMA odd; CREATE DOMAIN odd.text AS int; CREATE VIEW odd.pg_roles AS SELECT 1 AS oid`);
    const osUser = os.userInfo().username;
    const rename = 'ALTER ROLE tenant RENAME TO renamed; CREATE ROLE tenant';
    const states: {
      left?: string;
      fresh?: string;
      body?: string;
      after?: string;
      user?: string;
    }[] = [
      { left: 'SET ROLE tenant' },
      { left: 'SET ROLE tenant', user: 'app' },
      { left: 'SET ROLE tenant', fresh: 'SET ROLE other', user: 'app' },
      { left: 'SET SESSION AUTHORIZATION tenant' },
      { left: 'RESET ROLE', fresh: 'SET ROLE other' },
      { left: 'SET ROLE tenant', fresh: 'SET SESSION AUTHORIZATION other' },
      { body: 'SET LOCAL ROLE tenant' },
      { body: 'SET SESSION AUTHORIZATION tenant' },
      { fresh: 'SET search_path = odd, pg_catalog, public; SET DateStyle = German' },
      { fresh: 'SET default_transaction_read_only = on' },
      { left: 'SET ROLE tenant', after: rename },
      { user: osUser, after: `CREATE ROLE "${osUser}" LOGIN SUPERUSER` },
      { left: 'SET ROLE other', body: 'RESET ROLE; ALTER ROLE other RENAME TO another' },
    ];
    for (const [i, { left, fresh, body, after, user }] of states.entries()) {
      const url = Object.assign(new URL(proxy.url), user && { username: user });
      const pool = poolOf({ max: 1, connectionString: url.href });
      if (left !== undefined) await pool.query(left);
      if (fresh !== undefined) pool.on('connect', (client) => void client.query(fresh));
      let attempts = 0;
      proxy.cutAt('COMMIT', 'reply', async () => after && cluster.query(after));
      await transaction(pool, async (tx) => {
        await tx.query('INSERT INTO items VALUES ($1, $2)', [`${i} ${++attempts}`, i]);
        if (body !== undefined) await tx.query(body);
      });
      expect([states[i], await count(`items WHERE n = ${i}`)]).toEqual([states[i], 1]);
      const { rows } = await pool.query('SELECT current_user AS name');
      expect(rows[0].name === 'other').toBe(fresh?.endsWith('other') === true);
    }
  });

  it.for([
    'REVOKE USAGE ON SCHEMA coord FROM PUBLIC',
    'DROP ROLE tenant; CREATE ROLE tenant',
    'DROP TABLE fenced; DROP EXTENSION coord; CREATE EXTENSION coord; GRANT USAGE ON SCHEMA coord TO PUBLIC',
  ])('reports an unknown outcome after %s', async (change, test) => {
    const { cluster, proxy, poolOf, count } = await setUp(test);
    await cluster.query(`CREATE ROLE tenant; CREATE TABLE log (n int);
      GRANT USAGE ON SCHEMA coord TO PUBLIC; GRANT ALL ON log TO PUBLIC`);
    const pool = poolOf({ max: 1 });
    await pool.query('SET ROLE tenant');
    proxy.cutAt('COMMIT', 'reply', () => cluster.query(change));
    const call = transaction(pool, (tx) => tx.query('INSERT INTO log VALUES (1)'));
    await expect(call).rejects.toMatchObject({ code: '40003' });
    expect(await count('log')).toBe(1);
  });

  it('does not commit twice for a dropped role whose name has been reused', async (test) => {
    const { cluster, proxy, poolOf, count } = await setUp(test);
    await cluster.query(`CREATE ROLE tenant; CREATE TABLE log (n int);
      GRANT USAGE ON SCHEMA coord TO PUBLIC; GRANT ALL ON log TO PUBLIC`);
    const pool = poolOf({ max: 1 });
    await pool.query('SET ROLE tenant');
    await cluster.query('DROP ROLE tenant; CREATE ROLE tenant');
    proxy.cutAt('COMMIT', 'reply');
    const call = transaction(pool, (tx) => tx.query('INSERT INTO log VALUES (1)'));
    const code = await call.then(
      () => 'committed',
      (error: unknown) => (error as { code: string }).code,
    );
    expect(await count('log')).toBe(code === '40003' ? 1 : 0);
  });

  it('commits nothing if its body tries to end it, but allows savepoints', async (test) => {
    const { poolOf, count } = await setUp(test);
    const pool = poolOf({ max: 1 });
    const run = (statement: unknown): Promise<void> =>
      transaction(pool, async (tx) => {
        await tx.query("INSERT INTO items VALUES ('a')");
        await tx.query(statement as string).catch(() => undefined);
        await tx.query("INSERT INTO items VALUES ('b')").catch(() => undefined);
      });
    for (const end of ['COMMIT', 'rollback and chain', 'SELECT 1; END; BEGIN', { text: 'ABORT' }])
      await expect(run(end)).rejects.toMatchObject({ code: '2D000' });
    expect(await count('items')).toBe(0);
    await run("SAVEPOINT s; SELECT '; COMMIT'; ROLLBACK TO s");
    expect(await count('items')).toBe(2);
  });

  it('lets its body set the isolation level, and stays named and fenced', async (test) => {
    const { proxy, poolOf, count } = await setUp(test);
    const { rows } = await withLock(poolOf(), 'job', (lock) =>
      lock.transaction(async (tx) => {
        const [, , shown] = await Promise.all([
          tx.query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ'),
          tx.query('INSERT INTO fenced VALUES (1)'),
          tx.query('SHOW transaction_isolation'),
        ]);
        proxy.cutAt('COMMIT', 'reply');
        return shown;
      }),
    );
    expect(rows).toEqual([{ transaction_isolation: 'repeatable read' }]);
    expect(await count('fenced')).toBe(1);
  });

  it('keeps a timeout signal from being garbage collected', async (test) => {
    const pool = (await setUp(test)).poolOf();
    v8.setFlagsFromString('--expose-gc');
    const collect = vm.runInNewContext('gc') as () => void;
    const body = (tx: Queryable): Promise<unknown> => {
      collect();
      return tx.query('SELECT pg_sleep(10)');
    };
    const start = (): Promise<unknown> =>
      transaction(pool, body, { signal: AbortSignal.timeout(500) });
    await expect(start()).rejects.toMatchObject({ name: 'TimeoutError' });
  });

  it.concurrent('replaces a silent connection, but waits for a slow statement', async (test) => {
    const { cluster, proxy, poolOf, count } = await setUp(test);
    await cluster.query("INSERT INTO items VALUES ('a', 0)");
    const attempts = { slow: 0, silent: 0 };
    const slow = transaction(poolOf({ connectionString: cluster.url }), (tx) => {
      attempts.slow++;
      return tx.query('SELECT pg_sleep(11)');
    });
    await transaction(poolOf({ max: 1 }), async (tx) => {
      await tx.query('SELECT pg_advisory_xact_lock(2)');
      if (attempts.silent++ === 0) proxy.silence();
      await tx.query('UPDATE items SET n = n + 1');
    });
    await slow;
    expect([attempts, await count('items WHERE n = 1')]).toEqual([{ slow: 1, silent: 2 }, 1]);
  });

  it.concurrent('gives up a silent connection if the database is unreachable', async (test) => {
    const { proxy, poolOf } = await setUp(test);
    const stop = new AbortController();
    const body = (tx: Queryable): Promise<unknown> => {
      proxy.silence();
      proxy.stopListening();
      return tx.query('SELECT 1');
    };
    const call = transaction(poolOf(), body, {
      signal: stop.signal,
      onRetry: (e) => stop.abort(e),
    });
    await expect(call).rejects.toThrow('it is silent');
  });

  it('reports a swallowed error, and refuses statements after its end', async (test) => {
    const pool = (await setUp(test)).poolOf({ max: 1 });
    const swallowing = transaction(pool, (tx) => tx.query('SELECT 1 / 0').catch(() => undefined));
    await expect(swallowing).rejects.toMatchObject({ code: '25P02' });
    const ended = await transaction(pool, (tx) => Promise.resolve(tx));
    await expect(ended.query('SELECT 1')).rejects.toMatchObject({ code: '25P01' });
  });
});
