/** Checks that placement spreads partition groups, splits a growing database, and gathers leaders. */
import { expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { must } from '../../base/assert.ts';
import { SimClient } from '../../src/app/sim/client.ts';

const [RANGE, LEADER] = [0, 3];

function schema(tenants: readonly number[]): string {
  const of = (table: string): string =>
    `CREATE TABLE ${table} (t int, id int, v text, PRIMARY KEY (t, id)) PARTITION BY LIST (t);` +
    tenants
      .map((t) => `CREATE TABLE ${table}${t} PARTITION OF ${table} FOR VALUES IN (${t});`)
      .join('');
  return of('a') + of('b');
}

async function connect(setting: Setting, node: number): Promise<Client> {
  return setting.world.settle(setting.connect(node));
}

/** Returns one column of SHOW RANGES for each table. The values of several ranges are joined. */
async function shown(
  setting: Setting,
  tables: readonly string[],
  column: number,
): Promise<string[]> {
  const client = await setting.world.settle(SimClient.connect(setting.world, setting.cluster, 1));
  const values: string[] = [];
  for (const table of tables) {
    const rows = await setting.world.settle(client.query(`SHOW RANGES FROM TABLE ${table}`));
    values.push(rows.map((row) => row[column]).join());
  }
  return values;
}

/** Runs each statement twice a second, through the next of the clients. */
async function drive(
  setting: Setting,
  clients: readonly Client[],
  texts: readonly string[],
  seconds: number,
): Promise<void> {
  for (let turn = 0; turn < 2 * seconds; turn++) {
    for (const [i, text] of texts.entries())
      await setting.all(must(clients[(turn + i) % clients.length]), [text]);
    await setting.world.run(500);
  }
}

it('spreads busy partition groups over the nodes, and keeps each whole', async () => {
  const setting = await Setting.start(1, { busyRequests: 30 });
  for (let i = 0; i < 3; i++) await setting.cluster.join();
  const tenants = [1, 2, 3, 4, 5, 6];
  const clients: Client[] = [];
  for (const node of tenants) clients.push(await connect(setting, node));
  const fill = 'INSERT INTO a SELECT t, 1 FROM generate_series(1, 6) t; INSERT INTO b TABLE a';
  await setting.all(must(clients[0]), [schema(tenants), fill]);
  const [as, bs] = [tenants.map((t) => `a${t}`), tenants.map((t) => `b${t}`)];
  await setting.world.run(30_000);
  expect(new Set(await shown(setting, as, RANGE)).size).toBe(1);
  const updates = tenants.map(
    (t) => `UPDATE a SET v = 'x' WHERE t = ${t}; UPDATE b SET v = 'x' WHERE t = ${t}`,
  );
  await drive(setting, clients, updates, 110);
  expect(await shown(setting, bs, RANGE)).toEqual(await shown(setting, as, RANGE));
  expect((await shown(setting, as, LEADER)).toSorted()).toEqual(tenants.map(String));
  expect(setting.cluster.fatal).toEqual([]);
});

it('splits a growing database at the range size, but not inside a partition group', async () => {
  const setting = await Setting.start(1, { rangeBytes: 100_000, keepsTablesTogether: false });
  const client = await connect(setting, 1);
  const fill = (table: string, t: number, rows: number): string =>
    `INSERT INTO ${table} SELECT ${t}, i, repeat('x', 1000) FROM generate_series(1, ${rows}) i;`;
  await setting.all(client, [
    `${schema([1, 2])} CREATE TABLE p (LIKE a INCLUDING ALL); CREATE TABLE q (LIKE a INCLUDING ALL)`,
    fill('p', 0, 150) +
      fill('q', 0, 10) +
      [1, 2].map((t) => fill('a', t, 100) + fill('b', t, 100)).join(''),
  ]);
  await setting.world.run(20_000);
  const [p, a1, b1, a2, b2] = await shown(setting, ['p', 'a1', 'b1', 'a2', 'b2'], RANGE);
  expect(p).toContain(',');
  expect([b1, b2]).toEqual([a1, a2]);
  expect(`${a1} ${a2}`).toMatch(/^(\d+) (?!\1$)\d+$/);
});

it('keeps several tables together for longer by default, but splits a single one', async () => {
  const rangesAfter = async (loads: readonly (readonly [string, number])[]): Promise<number[]> => {
    const setting = await Setting.start(1, { rangeBytes: 50_000 });
    const client = await connect(setting, 1);
    await setting.all(
      client,
      loads.map(([table]) => `CREATE TABLE IF NOT EXISTS ${table} (filler text)`),
    );
    const counts = [];
    for (const [table, rows] of loads) {
      const values = `SELECT repeat('x', 1000) FROM generate_series(1, ${rows})`;
      await setting.all(client, [`INSERT INTO ${table} ${values}`]);
      await setting.world.run(20_000);
      counts.push(String((await shown(setting, ['p'], RANGE))[0]).split(',').length);
    }
    return counts;
  };
  const [, together, oversized] = await rangesAfter([
    ['q', 0],
    ['p', 300],
    ['p', 200],
  ]);
  expect(together).toBe(1);
  expect(oversized).toBeGreaterThan(8);
  expect(await rangesAfter([['p', 100]])).toEqual([3]);
});

it('keeps the groups whole while their tables are loaded one after another', async () => {
  const setting = await Setting.start(1, { rangeBytes: 100_000, keepsTablesTogether: false });
  const client = await connect(setting, 1);
  await setting.all(client, [
    schema([1, 2, 3]),
    `INSERT INTO a SELECT t, i, repeat('x', 1000) FROM generate_series(1, 3) t, generate_series(1, 45) i`,
  ]);
  await setting.world.run(20_000);
  const ranges = await shown(setting, ['a1', 'a2', 'a3'], RANGE);
  expect(new Set(ranges).size).toBeGreaterThan(1);
  expect(await shown(setting, ['b1', 'b2', 'b3'], RANGE)).toEqual(ranges);
});

it('gathers the leaders of ranges that commit together, and then leaves them', async () => {
  const setting = await Setting.start(1, { busyRequests: 50 });
  const clients = [await connect(setting, 1), await connect(setting, 2), await connect(setting, 3)];
  const client = must(clients[0]);
  await setting.all(client, [
    'CREATE TABLE x (id int PRIMARY KEY, n int); CREATE TABLE y (LIKE x INCLUDING ALL)',
    'INSERT INTO x VALUES (1, 0); INSERT INTO y VALUES (1, 0)',
    'ALTER TABLE y SPLIT AT VALUES (0)',
    'ALTER TABLE x SPLIT AT VALUES (0)',
  ]);
  await setting.world.run(3000);
  const last = async (column: number): Promise<string[]> =>
    (await shown(setting, ['x', 'y'], column)).map((text) => must(text.split(',').at(-1)));
  const [, y] = await last(RANGE);
  // The keys of `x` continue up to the split key of `y`.
  await setting.all(client, [
    `ALTER RANGE ${Number(y) + 1} TRANSFER LEADER TO 1`,
    `ALTER RANGE ${y} TRANSFER LEADER TO 2`,
  ]);
  expect(await last(LEADER)).toEqual(['1', '2']);
  const both = 'UPDATE x SET n = n + 1 WHERE id = 1; UPDATE y SET n = n + 1 WHERE id = 1';
  const texts = [both, both];
  await drive(setting, clients, texts, 55);
  const gathered = await last(LEADER);
  expect(new Set(gathered).size).toBe(1);
  await drive(setting, clients, texts, 45);
  expect(await last(LEADER)).toEqual(gathered);
});
