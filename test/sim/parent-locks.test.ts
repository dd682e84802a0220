/** Tests that locks and schema changes on a partitioned table wait and block as in PostgreSQL (RANGE-8). */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { GROUP_IDS, tablePrefix } from '../../base/kv/keyspace.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const SCHEMA = `
  CREATE TABLE p (t int, id int, n int DEFAULT 0, PRIMARY KEY (t, id)) PARTITION BY LIST (t);
  CREATE TABLE p_1 PARTITION OF p FOR VALUES IN (1);
  CREATE TABLE p_2 PARTITION OF p FOR VALUES IN (2);
  CREATE TABLE p_3 PARTITION OF p FOR VALUES IN (3) PARTITION BY LIST (id);
  CREATE TABLE p_3_all PARTITION OF p_3 DEFAULT;
  CREATE INDEX p_n ON p (n);
  CREATE TABLE plain (id int PRIMARY KEY);
  CREATE FUNCTION bump() RETURNS void LANGUAGE plpgsql AS 'BEGIN UPDATE p_1 SET n = 1 WHERE false; UPDATE p SET n = n + 1 WHERE t = 1 AND id = 1; END';
  INSERT INTO p VALUES (1, 1), (2, 1), (3, 1);
  INSERT INTO plain VALUES (1)`;
const update = (t: number, table = 'p'): string =>
  `UPDATE ${table} SET n = n + 1 WHERE t = ${t} AND id = 1`;

interface Sessions {
  readonly setting: Setting;
  readonly locker: Client;
  readonly writer: Client;
  readonly writerNode: number;
  /** Starts a statement, and gives it two seconds. The result is `waits` until the statement ends. */
  readonly begin: (client: Client, text: string) => Promise<{ result: string }>;
  readonly last: (client: Client, ...texts: string[]) => Promise<string | undefined>;
}

/** The parent and each group have their own range, and the writer's fast path is open. */
async function start(): Promise<Sessions> {
  const setting = await Setting.start(1);
  const { world, cluster, others } = setting;
  const locker = await world.settle(setting.connect(others[0]));
  const writer = await world.settle(setting.connect(others[1]));
  await setting.all(locker, [SCHEMA]);
  for (const group of [2, 1, 0]) {
    const at = tablePrefix(GROUP_IDS.first + group * GROUP_IDS.perGroup);
    await world.settle(
      must(cluster.at(others[0]).node).kv.splitAt(at, new AbortController().signal),
    );
  }
  await setting.all(writer, [update(1), update(2), update(3)]);
  const begin = async (client: Client, text: string): Promise<{ result: string }> => {
    const state = { result: 'waits' };
    void client.run(text).then((result) => (state.result = result));
    await world.run(2000);
    return state;
  };
  const last: Sessions['last'] = async (client, ...texts) =>
    (await setting.all(client, texts)).at(-1);
  return { setting, locker, writer, writerNode: others[1], begin, last };
}

it('LOCK TABLE ONLY blocks the writers that name the parent, and no others', async () => {
  const scenario = async (): Promise<unknown[]> => {
    const { locker, writer, last } = await start();
    await last(writer, "SET lock_timeout = '100ms'", 'BEGIN', update(2, 'p_2'));
    const output = [await last(locker, 'BEGIN', 'LOCK TABLE ONLY p NOWAIT')];
    output.push(await last(writer, update(1, 'p_1'), 'LOCK TABLE p_1 NOWAIT', 'COMMIT'));
    output.push(await last(writer, 'INSERT INTO p_3 VALUES (3, 2)'));
    for (const text of [
      update(1),
      'INSERT INTO p VALUES (1, 2)',
      'DELETE FROM p',
      'SELECT bump()',
      'SELECT n FROM p WHERE t = 1 AND id = 1 FOR UPDATE',
    ]) {
      output.push(await last(writer, text), await last(writer, 'BEGIN', text));
      await last(writer, 'ROLLBACK');
    }
    await last(locker, 'COMMIT');
    return [...output, await last(writer, update(1))];
  };
  const blocked = Array.from({ length: 10 }, () => '55P03');
  expect(await scenario()).toEqual(['LOCK TABLE', 'COMMIT', 'INSERT 0 1', ...blocked, 'UPDATE 1']);
  expect((await withBroken('RANGE-8', scenario))[3]).toBe('UPDATE 1');
});

it('LOCK TABLE ONLY on a middle level blocks the rows that are routed through it', async () => {
  const { locker, writer, last } = await start();
  await last(locker, 'BEGIN', 'LOCK TABLE ONLY p_3 IN SHARE MODE');
  await last(writer, "SET lock_timeout = '100ms'");
  expect(await last(writer, 'INSERT INTO p VALUES (3, 2)')).toBe('55P03');
  expect(await last(writer, 'INSERT INTO p VALUES (2, 2)')).toBe('INSERT 0 1');
  expect(await last(writer, 'INSERT INTO p_3_all VALUES (3, 2)')).toBe('INSERT 0 1');
});

/** Runs the statement while a transaction writes the partitions in descending order. Returns all results. */
async function besideWriter(
  { setting, locker, writer, begin, last }: Sessions,
  text: string,
): Promise<unknown[]> {
  await last(writer, 'BEGIN', update(2));
  // A block that has returned no result yet would be retried after a deadlock.
  await last(locker, 'BEGIN', 'SELECT * FROM plain');
  const state = await begin(locker, text);
  const output = [state.result, await last(writer, update(1)), await last(writer, 'COMMIT')];
  await setting.world.run(1000);
  output.push(/^\d/.test(state.result) || state.result === 'waits' ? state.result : 'done');
  await last(locker, 'ROLLBACK');
  const counts = setting.cluster.machines.map(({ node }) => must(node).env.counters.deadlocks);
  return counts.some((count) => count > 0) ? [...output, 'deadlock'] : output;
}

it('a lock or a schema change waits for a transaction that goes on to other partitions', async () => {
  const sessions = await start();
  for (const text of [
    'LOCK TABLE p',
    'LOCK TABLE p IN SHARE MODE',
    'LOCK TABLE ONLY p',
    'ALTER TABLE p ADD c int',
    'ALTER TABLE p ALTER n TYPE bigint',
    'ALTER TABLE p RENAME TO q',
    'ALTER TABLE p DETACH PARTITION p_1',
    'CREATE TABLE p_4 PARTITION OF p FOR VALUES IN (4)',
    'CREATE INDEX ON p (id)',
    'GRANT SELECT ON p TO PUBLIC',
    'REINDEX TABLE p',
    'TRUNCATE p',
    'DROP INDEX p_n',
    'DROP TABLE p_1',
    'DROP TABLE p',
  ]) {
    expect(await besideWriter(sessions, text), text).toEqual([
      'waits',
      'UPDATE 1',
      'COMMIT',
      'done',
    ]);
  }
  const broken = await withBroken('RANGE-8 move', async () =>
    besideWriter(await start(), 'LOCK TABLE p'),
  );
  expect(broken).toContain('deadlock');
});

it('a writer can lock the parent ahead of a waiting lock, and a real deadlock is found', async () => {
  const { setting, locker, writer, begin, last } = await start();
  await last(writer, 'BEGIN', update(2));
  await last(locker, 'BEGIN', 'DELETE FROM plain');
  const waiting = await begin(locker, 'LOCK TABLE p');
  expect(await last(writer, 'LOCK TABLE p')).toBe('LOCK TABLE');
  const closing = await begin(writer, 'SELECT * FROM plain FOR UPDATE');
  await setting.world.run(1000);
  expect([waiting.result, closing.result]).toEqual(['40P01', 'SELECT 1 1']);
});

it('a rollback to a savepoint releases the lock of the parent', async () => {
  const { setting, locker, writer, begin, last } = await start();
  await last(writer, 'BEGIN', 'SAVEPOINT s', update(2));
  expect(await last(writer, "SELECT mode FROM pg_locks WHERE relation = 'p'::regclass")).toBe(
    'SELECT 1 RowExclusiveLock',
  );
  expect(await last(locker, 'BEGIN', 'LOCK TABLE ONLY p NOWAIT')).toBe('55P03');
  await last(locker, 'ROLLBACK', 'BEGIN');
  const waiting = await begin(locker, 'LOCK TABLE ONLY p');
  await last(writer, 'ROLLBACK TO s');
  await setting.world.run(1000);
  expect(waiting.result).toBe('LOCK TABLE');
  expect(await last(writer, update(2, 'p_2'))).toBe('UPDATE 1');
});

it('a writer that has waited for the parent still commits in one range', async () => {
  const { setting, locker, writer, writerNode, begin, last } = await start();
  await last(locker, 'BEGIN', 'LOCK TABLE ONLY p');
  await last(writer, 'BEGIN');
  const waiting = await begin(writer, update(2));
  await last(locker, 'COMMIT');
  await setting.world.run(1000);
  expect(waiting.result).toBe('UPDATE 1');
  const counts = await setting.counted(writerNode, () => writer.run('COMMIT'));
  expect(counts).toMatchObject({ txnsOnePhase: 1, txnsTwoPhase: 0 });
  await setting.world.run(100);
  expect(await last(locker, 'BEGIN', 'LOCK TABLE p NOWAIT')).toBe('LOCK TABLE');
});

it('locks and schema changes among busy writers exclude them, and never deadlock', async () => {
  const { setting, locker, last } = await start();
  const { world, cluster } = setting;
  const pause = (): Promise<void> =>
    new Promise((resolve) => world.after(world.random.int(0, 20), resolve));
  const failures: string[] = [];
  let isDone = false;
  const run = async (client: Client, text: string): Promise<string> => {
    await pause();
    const result = await client.run(text);
    if (/^\d/.test(result)) failures.push(`${text}: ${result}`);
    return result;
  };
  const write = async (id: number): Promise<void> => {
    const client = await setting.connect(1 + (id % 3), 'quorate', 'u', 100 + id);
    await run(client, `INSERT INTO p VALUES (1, ${id}), (2, ${id}), (3, ${id})`);
    for (let round = 1; round < 1000; round++) {
      const first = world.random.int(0, 2);
      const updates = [first, first + 2].map(
        (t) => `UPDATE p SET n = n + 1 WHERE t = ${1 + (t % 3)} AND id = ${id}`,
      );
      for (const text of ['BEGIN', ...updates, 'COMMIT']) await run(client, text);
      await run(client, `INSERT INTO p VALUES (1, ${100 * round + id}), (2, ${100 * round + id})`);
      if (isDone) return;
    }
  };
  const lock = async (): Promise<void> => {
    for (let round = 0; round < 8; round++) {
      await run(locker, `BEGIN; LOCK TABLE ${round % 2 === 0 ? 'ONLY' : ''} p IN SHARE MODE`);
      // Each LOCK advances the snapshot.
      const sum = 'LOCK TABLE plain; SELECT sum(n), count(*) FROM p';
      const sums = [await run(locker, sum), await run(locker, sum)];
      if (sums[0] !== sums[1]) failures.push(sums.join());
      await run(locker, 'COMMIT');
      await run(locker, `ALTER TABLE p ALTER n SET DEFAULT ${round}`);
      for (let i = 0; i < 5; i++) await pause();
    }
    isDone = true;
  };
  await world.settle(Promise.all([lock(), ...[2, 3, 4, 5].map(write)]));
  expect(failures).toEqual([]);
  expect(cluster.machines.map(({ node }) => node?.env.counters.deadlocks)).toEqual([0, 0, 0]);
  await world.run(100);
  expect(await last(locker, 'BEGIN', 'LOCK TABLE p NOWAIT')).toBe('LOCK TABLE');
});
