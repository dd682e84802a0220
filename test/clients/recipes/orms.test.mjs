// Checks that the three ORMs treat a fork and the clients of `explore` as pools. recipes.test.ts runs this file with
// vitest, in a project that contains the recipes.
import { createRequire } from 'node:module';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { PrismaPg } from '@prisma/adapter-pg';
import { eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Kysely, PostgresDialect } from 'kysely';
import copy from 'pg-copy-streams';
import Cursor from 'pg-cursor';
import { createCluster, explore } from 'quorate/testing';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { accounts } from './drizzle/schema.ts';
import { PrismaClient } from './prisma/generated/client.ts';
import { migrate } from './prisma/migrate.ts';

const alice = { name: 'alice' };
const ORMS = {
  Drizzle: {
    open: (client) => drizzle({ client }),
    transaction: (db, body) => db.transaction(body),
    read: async (db) => (await db.select().from(accounts))[0].balance,
    write: (db, balance) => db.update(accounts).set({ balance }).where(eq(accounts.name, 'alice')),
    insert: (db) => db.insert(accounts).values({ ...alice, balance: 0 }),
    duplicate: { cause: { code: '23505' } },
  },
  Kysely: {
    open: (pool) => new Kysely({ dialect: new PostgresDialect({ pool }) }),
    transaction: (db, body) => db.transaction().execute(body),
    read: async (db) => (await db.selectFrom('accounts').selectAll().execute())[0].balance,
    write: (db, balance) =>
      db.updateTable('accounts').set({ balance }).where('name', '=', 'alice').execute(),
    insert: (db) =>
      db
        .insertInto('accounts')
        .values({ ...alice, balance: 0 })
        .execute(),
    duplicate: { code: '23505' },
  },
  Prisma: {
    open: (pool) => new PrismaClient({ adapter: new PrismaPg(pool) }),
    // These limits count real time, which a busy machine can exceed.
    transaction: (db, body) => db.$transaction(body, { maxWait: 60_000, timeout: 60_000 }),
    read: async (db) => (await db.account.findUnique({ where: alice })).balance,
    write: (db, balance) => db.account.update({ where: alice, data: { balance } }),
    insert: (db) => db.account.create({ data: { ...alice, balance: 0 } }),
    duplicate: { code: 'P2002' },
  },
};

async function setup(db) {
  await migrate(db);
  await db.query("INSERT INTO accounts VALUES ('alice', 0)");
}

let cluster;
beforeAll(async () => {
  cluster = await createCluster({ nodes: 1 });
  await setup(cluster);
});
afterAll(() => cluster.close());

describe.each(Object.entries(ORMS))('%s', (_, orm) => {
  const deposit = async (db) => orm.write(db, (await orm.read(db)) + 1);
  const scenarioOf = (run) => ({
    setup,
    clients: { a: (pool) => run(orm.open(pool)), b: (pool) => run(orm.open(pool)) },
    invariant: async (pool, outcomes) => {
      const done = Object.values(outcomes).filter(({ status }) => status === 'fulfilled');
      return (await orm.read(orm.open(pool))) >= done.length;
    },
  });

  it('isolates a transaction from other statements, rolls it back, and recognizes errors', async () => {
    const db = orm.open(await cluster.fork());
    const failing = orm.transaction(db, async (tx) => {
      await orm.write(tx, 5);
      throw new Error(`inside ${await orm.read(tx)}, outside ${await orm.read(db)}`);
    });
    await expect(failing).rejects.toThrow('inside 5, outside 0');
    expect(await orm.read(db)).toBe(0);
    await expect(orm.insert(db)).rejects.toMatchObject(orm.duplicate);
  });

  it('has its lost update found by explore, with the same trace each time', async () => {
    const options = { nodes: 1, faults: false };
    const error = await explore(scenarioOf(deposit), options).catch((thrown) => thrown);
    expect(error.kind).toBe('invariant');
    expect(error.message).toMatch(/1\. [ab] +select.*\n +2\. [ab] +select.*\n +3\. [ab] +update/i);
    await expect(explore(scenarioOf(deposit), { ...options, seeds: [error.seed] })).rejects.toThrow(
      error.message,
    );
  });

  it('passes explore with transactions, although faults make some of them fail', async () => {
    let failures = 0;
    const scenario = scenarioOf((db) =>
      orm.transaction(db, deposit).catch((error) => {
        failures++;
        throw error;
      }),
    );
    expect(await explore(scenario, { seeds: 3, nodes: 1 })).toEqual({ seeds: 3, undecided: [] });
    expect(failures).toBeGreaterThan(0);
  });
});

it('serves a Prisma adapter that has another copy of pg', async () => {
  const require = createRequire(import.meta.url);
  const own = require('pg');
  for (const file of Object.keys(require.cache)) {
    if (/node_modules.pg(-pool)?\b/.test(file)) Reflect.deleteProperty(require.cache, file);
  }
  const adapter = require('@prisma/adapter-pg');
  expect(require('pg').Pool).not.toBe(own.Pool);
  const db = new PrismaClient({ adapter: new adapter.PrismaPg(await cluster.fork()) });
  await db.$transaction((tx) => ORMS.Prisma.write(tx, 7));
  expect(await ORMS.Prisma.read(db)).toBe(7);
  await db.$disconnect();
});

it('runs COPY streams and cursors', async () => {
  const pool = await cluster.fork();
  const session = await pool.connect();
  await pipeline(
    Readable.from(['bob\t1\n', 'eve\t2\n']),
    session.query(copy.from('COPY accounts FROM STDIN')),
  );
  expect(await text(session.query(copy.to('COPY accounts TO STDOUT')))).toBe(
    'alice\t0\nbob\t1\neve\t2\n',
  );
  session.release();
  const db = new Kysely({ dialect: new PostgresDialect({ pool, cursor: Cursor }) });
  const names = [];
  for await (const { name } of db.selectFrom('accounts').selectAll().stream(2)) names.push(name);
  expect(names).toEqual(['alice', 'bob', 'eve']);
  await db.destroy();
  expect(pool.ended).toBe(true);
});
