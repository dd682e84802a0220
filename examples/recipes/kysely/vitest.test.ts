// Kysely with vitest: migrate once, and give each test its own fork.
import { Kysely, Migrator, PostgresDialect } from 'kysely';
import { type Cluster, createCluster } from 'quorate/testing';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { type Database, provider } from './schema.ts';

let cluster: Cluster;
let fork: Cluster;
let db: Kysely<Database>;

beforeAll(async () => {
  cluster = await createCluster();
  const migrating = new Kysely({ dialect: new PostgresDialect({ pool: cluster }) });
  const { error } = await new Migrator({ db: migrating, provider }).migrateToLatest();
  if (error !== undefined) throw error;
});
beforeEach(async () => {
  fork = await cluster.fork();
  db = new Kysely({ dialect: new PostgresDialect({ pool: fork }) });
});
afterEach(() => fork.close());
afterAll(() => cluster.close());

test('concurrent deposits add up', async () => {
  await db.insertInto('accounts').values({ name: 'alice', balance: 0 }).execute();
  const deposit = (amount: number) =>
    db.transaction().execute((tx) =>
      tx
        .updateTable('accounts')
        .set((eb) => ({ balance: eb('balance', '+', amount) }))
        .where('name', '=', 'alice')
        .execute(),
    );
  await Promise.all([deposit(10), deposit(20)]);
  expect(await db.selectFrom('accounts').selectAll().execute()).toEqual([
    { name: 'alice', balance: 30 },
  ]);
});

test('each test starts with the migrated, empty database', async () => {
  expect(await db.selectFrom('accounts').selectAll().execute()).toEqual([]);
});
