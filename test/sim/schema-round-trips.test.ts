/** The round trips of the schema changes in a migration, and the table lock that they share. */
import { beforeAll, expect, it } from 'vitest';
import { type Client, Setting } from './setting.ts';

const ONE_WAY_MS = 10;

let setting: Setting;
let client: Client;
let writer: Client;

beforeAll(async () => {
  setting = await Setting.start(1);
  client = await setting.world.settle(setting.connect(setting.others[0]));
  writer = await setting.world.settle(setting.connect(setting.leader));
  await setting.all(client, ['create table t (id int primary key, n int)']);
  await setting.all(writer, [`set lock_timeout = '100ms'`]);
  const delays = { delayMinMs: ONE_WAY_MS, delayMaxMs: ONE_WAY_MS };
  setting.cluster.net.faults = { lossRate: 0, duplicateRate: 0, ...delays };
});

async function tripsOf(text: string): Promise<number> {
  const fromMs = setting.world.nowMs;
  expect((await setting.all(client, [text])).join()).toMatch(/^(CREATE|ALTER|DROP) /u);
  return Math.round((setting.world.nowMs - fromMs) / (2 * ONE_WAY_MS));
}

it('locks a table once in a transaction, and all names of a new table together', async () => {
  await setting.all(client, ['begin', 'alter table t add a int']);
  const trips = [
    await tripsOf('create index i on t (a)'),
    await tripsOf('alter table t add b int check (b > 0)'),
    await tripsOf('alter table t alter a set not null'),
    await tripsOf('drop index i'),
    await tripsOf('create table u (a int primary key, b int unique, c int unique)'),
  ];
  expect(await setting.all(client, ['rollback'])).toEqual(['ROLLBACK']);
  expect(trips).toEqual([1, 0, 0, 0, 3]);
});

it('locks the table again after ROLLBACK TO has released it, and only then', async () => {
  const undone = ['savepoint s', 'alter table t add c int', 'rollback to s'];
  await setting.all(client, ['begin', ...undone]);
  expect(await setting.all(writer, ['insert into t values (1, 1)'])).toEqual(['INSERT 0 1']);
  await setting.all(client, ['create index on t (n)', ...undone, 'alter table t add d int']);
  expect(await setting.all(writer, ['insert into t values (2, 1)'])).toEqual(['55P03']);
  expect(await setting.all(client, ['commit', 'select id from t where n = 1'])).toEqual([
    'COMMIT',
    'SELECT 1 1',
  ]);
});
