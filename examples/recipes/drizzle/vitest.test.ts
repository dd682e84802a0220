// Drizzle with vitest: migrate once, and give each test its own fork.
import { fileURLToPath } from 'node:url';
import { eq, sql } from 'drizzle-orm';
import { type NodePgDatabase, drizzle } from 'drizzle-orm/node-postgres';
import { migrate } from 'drizzle-orm/node-postgres/migrator';
import { type Cluster, createCluster } from 'quorate/testing';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { accounts } from './schema.ts';

let cluster: Cluster;
let fork: Cluster;
let db: NodePgDatabase;

beforeAll(async () => {
  cluster = await createCluster();
  const migrationsFolder = fileURLToPath(new URL('migrations', import.meta.url));
  await migrate(drizzle({ client: cluster }), { migrationsFolder });
});
beforeEach(async () => {
  fork = await cluster.fork();
  db = drizzle({ client: fork });
});
afterEach(() => fork.close());
afterAll(() => cluster.close());

test('concurrent deposits add up', async () => {
  await db.insert(accounts).values({ name: 'alice', balance: 0 });
  const deposit = (amount: number) =>
    db.transaction((tx) =>
      tx
        .update(accounts)
        .set({ balance: sql`${accounts.balance} + ${amount}` })
        .where(eq(accounts.name, 'alice')),
    );
  await Promise.all([deposit(10), deposit(20)]);
  expect(await db.select().from(accounts)).toEqual([{ name: 'alice', balance: 30 }]);
});

test('each test starts with the migrated, empty database', async () => {
  expect(await db.select().from(accounts)).toEqual([]);
});
