/** Tests what the protection of a statement that cannot run again costs it and its bystanders (TXN-25). */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { Stage, increment } from './mutants/stage.ts';

const afterCommit = (body: string): string => `DO $$ BEGIN COMMIT; ${body}; END $$`;

async function start(rows: number): Promise<Stage> {
  const stage = await Stage.start(3);
  await stage.sql(
    1,
    'CREATE SEQUENCE s; CREATE TABLE u (id int PRIMARY KEY, code int UNIQUE, n int)',
    `INSERT INTO u SELECT g, g, 0 FROM generate_series(1, ${rows}) g`,
  );
  return stage;
}

it('a write by key relies on its locks', async () => {
  const stage = await start(3);
  const kinds: string[] = [];
  stage.watchRequests(({ kind }) => void kinds.push(kind));
  for (const text of [
    `${increment(1)} AND pg_try_advisory_lock(id)`,
    `${increment(1)} RETURNING pg_advisory_unlock_all()`,
    `INSERT INTO t VALUES (7, 0) RETURNING setval('s', id)`,
  ]) {
    await stage.sql(3, text);
    expect(kinds.splice(0).join(), text).not.toMatch(/reserve|revalidate/);
  }
});

it('does not rely on an optimistic lock', async () => {
  const stage = await start(3);
  await stage.sql(3, 'ALTER TABLE t SET (concurrency_mode = optimistic)', 'TABLE t');
  const [client, holder] = [await stage.connect(3), await stage.connect(2, 'BEGIN', increment(1))];
  const body = `PERFORM FROM t WHERE id = 2; ${increment(1)}; PERFORM setval('s', 1)`;
  const { counters: before } = structuredClone(stage.at.node(3).status());
  const running = client.send(`DO $$ BEGIN ${body}; END $$`);
  await stage.untilBlocked();
  expect([await holder.run('COMMIT'), await stage.finish(running)]).toEqual(['COMMIT', 'DO']);
  expect(stage.at.node(3).status().counters['locksOptimistic']).toBeGreaterThan(
    must(before['locksOptimistic']),
  );
});

const copyOf = (query: string): string => `UPDATE t SET n = (${query}) WHERE id = 1`;

it.each([
  ['many locks', 'UPDATE u SET n = 1 WHERE id % 2 = 1 AND id < 2400', 2],
  [
    'many statements',
    `FOR i IN 0..170 LOOP ${copyOf('SELECT n FROM u WHERE id = 2 * i + 1')}; END LOOP`,
    2,
  ],
  ['a limit', copyOf('SELECT sum(n) FROM (SELECT n FROM u ORDER BY id LIMIT 4500) s'), 6000],
  [
    'an earlier write by key',
    `UPDATE u SET n = 1 WHERE code = 3; ${copyOf('SELECT n FROM u WHERE id = 1')}`,
    2,
  ],
])('a batch with %s delays only the writers of its rows', async (_, body, otherId) => {
  const stage = await start(Math.max(2400, otherId));
  const [client, writer] = [await stage.connect(3), await stage.connect(2)];
  const batch = client.send(afterCommit(`${body}; PERFORM pg_sleep(3)`));
  await stage.world.run(2000);
  const startMs = stage.world.nowMs;
  expect(await writer.run(`UPDATE u SET n = 5 WHERE id = ${otherId}`)).toBe('UPDATE 1');
  expect(stage.world.nowMs - startMs).toBeLessThan(200);
  expect(await writer.run('UPDATE u SET n = 5 WHERE id = 1')).toBe('UPDATE 1');
  expect(await stage.world.settle(batch)).toBe('DO');
});
