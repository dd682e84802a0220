/** TXN-44: sixteen blocks start together, scan overlapping rows, and then write some of them. None is retried. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { SeededRandom } from '../../bench/driver/random.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const ROWS = 600;

it('a burst of overlapping scans queues before it forms cycles', async () => {
  const at = await Setting.start(1);
  const { world } = at;
  const clients: Client[] = [];
  for (let i = 0; i < 16; i++)
    clients.push(await world.settle(at.connect(1 + (i % 3), 'quorate', 'u', i + 1)));
  const random = new SeededRandom(1, 0);
  const id = (): number => random.between(1, ROWS);
  const commits = async (client: Client, table: string, writes: number): Promise<boolean> => {
    const scan = (k: number): string =>
      `select sum(v) from ${table} where k between ${k} and ${k + 150}`;
    for (const text of [
      'begin',
      ...[id(), id()].map((k) => `select v from ${table} where k = ${k}`),
      ...[id(), id()].map(scan),
      ...Array.from({ length: writes }, () => `update ${table} set v = v + 1 where k = ${id()}`),
    ]) {
      await client.run(text);
      await new Promise<void>((resolve) => world.after(10, resolve));
    }
    return (await client.run('commit')) === 'COMMIT';
  };
  const abortsOf = async (table: string, writes = 2, some = clients): Promise<number> => {
    const outcomes = await world.settle(
      Promise.all(some.map((each) => commits(each, table, writes))),
    );
    return outcomes.filter((isCommitted) => !isCommitted).length;
  };
  for (const table of ['a', 'b', 'c'])
    await at.all(must(clients[0]), [
      `create table ${table} (k int primary key, v int)`,
      `insert into ${table} select generate_series(1, ${ROWS}), 0`,
    ]);

  expect(await abortsOf('a'), 'with new statements').toBeLessThanOrEqual(3);
  for (let i = 0; i < 3; i++) await abortsOf('b', 2, clients.slice(0, 1));
  await world.run(6000);
  expect(await abortsOf('a'), 'after a pause').toBeLessThanOrEqual(3);
  expect(await abortsOf('b'), 'after a single client').toBeLessThanOrEqual(3);

  const startMs = world.nowMs;
  await abortsOf('c', 0);
  expect(world.nowMs - startMs, 'readers leave the queue').toBeLessThan(200);
});
