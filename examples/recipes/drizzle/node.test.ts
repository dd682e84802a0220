// Drizzle with node:test: migrate once, and give each test its own fork.
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { eq, sql } from 'drizzle-orm';
import { type NodePgDatabase, drizzle } from 'drizzle-orm/node-postgres';
import { migrate } from 'drizzle-orm/node-postgres/migrator';
import { type Cluster, createCluster } from 'quorate/testing';
import { accounts } from './schema.ts';

let cluster: Cluster;
let fork: Cluster;
let db: NodePgDatabase;

before(async () => {
  cluster = await createCluster();
  const migrationsFolder = fileURLToPath(new URL('migrations', import.meta.url));
  await migrate(drizzle({ client: cluster }), { migrationsFolder });
});
beforeEach(async () => {
  fork = await cluster.fork();
  db = drizzle({ client: fork });
});
afterEach(() => fork.close());
after(() => cluster.close());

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
  assert.deepEqual(await db.select().from(accounts), [{ name: 'alice', balance: 30 }]);
});

test('each test starts with the migrated, empty database', async () => {
  assert.deepEqual(await db.select().from(accounts), []);
});
