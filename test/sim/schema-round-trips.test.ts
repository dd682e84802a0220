/** The round trips of the schema changes in a migration, and the table lock that they share. */
import { beforeAll, expect, it } from 'vitest';
import type { Shortcut } from '../../base/shortcuts.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { type Client, Setting } from './setting.ts';

const ONE_WAY_MS = 10;

let setting: Setting;
let client: Client;
let writer: Client;

beforeAll(async () => {
  setting = await Setting.start(1);
  client = await setting.world.settle(setting.connect(setting.others[0]));
  writer = await setting.world.settle(setting.connect(setting.leader));
  await setting.all(client, [
    'create table t (id int primary key, n int)',
    'create table source (id int)',
    'create materialized view stored as table source',
    'create procedure check_source() language plpgsql as $$ begin assert exists (table source); end $$',
    'prepare read_source as table source',
  ]);
  await setting.all(writer, [`set lock_timeout = '100ms'`]);
  const delays = { delayMinMs: ONE_WAY_MS, delayMaxMs: ONE_WAY_MS };
  setting.cluster.net.faults = { lossRate: 0, duplicateRate: 0, ...delays };
});

async function tripsOf(text: string): Promise<number> {
  const fromMs = setting.world.nowMs;
  expect((await setting.all(client, [text])).join()).toMatch(/^(CREATE|ALTER|DROP) /u);
  return Math.round((setting.world.nowMs - fromMs) / (2 * ONE_WAY_MS));
}

it('locks a table once in a transaction, and of a new table only its names', async () => {
  await setting.all(client, ['begin isolation level serializable', 'alter table t add a int']);
  const trips = [
    await tripsOf('create index i on t (a)'),
    await tripsOf('alter table t add b int check (b > 0)'),
    await tripsOf('alter table t alter a set not null'),
    await tripsOf('drop index i'),
    await tripsOf('create table u (a int primary key, b int unique, c int unique)'),
    await tripsOf('alter table u add d int'),
  ];
  expect(await setting.all(client, ['rollback'])).toEqual(['ROLLBACK']);
  expect(trips).toEqual([1, 0, 0, 0, 1, 0]);
});

it.each([
  'create table copied as select * from source',
  'create materialized view copied as select * from source',
  'create table copied (id int); insert into copied select * from source',
  'do $$ begin create table copied (id int); insert into copied select * from source; end $$',
])('after an earlier change, "%s" sees the rows committed since', async (text) => {
  await setting.all(writer, ['delete from source']);
  await setting.all(client, ['begin', 'alter table t add a int']);
  await setting.all(writer, ['insert into source values (1)']);
  await setting.all(client, [text]);
  const [copied] = await setting.all(client, ['table copied', 'rollback']);
  expect([copied]).toEqual(await setting.all(writer, ['table source']));
});

it.each([
  ['copy source to stdout', /COPY 1/u],
  ['copy (table source) to stdout', /COPY 1/u],
  ['declare c cursor for table source; move all in c', /MOVE 1/u],
  ['explain analyze table source', /actual .*rows=1 /u],
  ['execute read_source', /42/u],
  ['call check_source()', /CALL/u],
  ['create table filled as table source', /SELECT 1/u],
  ['refresh materialized view stored; table stored', /42/u],
  [
    `do $$ declare c cursor for table source; n int; begin open c; fetch c into n; assert n = 42; end $$`,
    /DO/u,
  ],
  [
    `do $$ begin execute 'explain analyze insert into copied table source'; end $$; table copied`,
    /42/u,
  ],
])('after a new table, "%s" sees the rows committed before it', async (text, expected) => {
  await setting.all(writer, ['delete from source']);
  await setting.all(client, ['begin', 'alter table t add a int']);
  await setting.all(writer, ['insert into source values (42)']);
  const [, output] = await setting.all(client, ['create table copied (id int)', text, 'rollback']);
  expect(output).toMatch(expected);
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

const STEPS = [
  'create index on t (n)',
  'create unique index on t (n)',
  'alter table t add check (n < 30)',
  'alter table t add foreign key (n) references parent',
  'alter table t alter n type bigint',
  'update t set n = n + 1 where id = 0',
  'create table if not exists u (id int primary key, n int references parent)',
  'create table if not exists u as select * from t',
  'create table if not exists u (id int references t, n int); insert into u table t',
  'savepoint s',
  'rollback to s',
];

/** Runs random migrations, while another session tries to insert a row after each of their statements. */
async function randomMigrations(shortcutsOff: readonly Shortcut[]): Promise<string[]> {
  const at = await Setting.start(1, { shortcutsOff });
  const migrator = await at.world.settle(at.connect(at.others[0]));
  const inserter = await at.world.settle(at.connect(at.leader));
  const random = seededRandom(1);
  const output = await at.all(inserter, [
    "set lock_timeout = '50ms'",
    'create table parent (id int primary key)',
    'insert into parent select generate_series(0, 35)',
  ]);
  const cleanUp = ['table u order by id', 'drop table if exists u', 'drop table t'];
  for (let round = 0; round < 16; round++) {
    const create = 'create table t (id int primary key, n int); insert into t values (0, 0)';
    await at.all(migrator, [create, 'begin', 'savepoint s']);
    for (let id = 1; id <= 6; id++) {
      output.push(...(await at.all(migrator, [STEPS[random.int(0, STEPS.length - 1)]!])));
      output.push(
        ...(await at.all(inserter, [`insert into t values (${id}, ${random.int(0, 40)})`])),
      );
    }
    output.push(...(await at.all(migrator, ['commit', 'table t order by n, id', ...cleanUp])));
  }
  return output;
}

it('gives the results of requesting the lock for each change', async () => {
  const output = await randomMigrations([]);
  expect(output).toEqual(expect.arrayContaining(['COMMIT', 'INSERT 0 1', '55P03']));
  expect(output).toEqual(await randomMigrations(['reused-table-locks']));
});
