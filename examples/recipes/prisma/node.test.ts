// Prisma with node:test: migrate once, and give each test its own fork.
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, test } from 'node:test';
import { PrismaPg } from '@prisma/adapter-pg';
import { type Cluster, createCluster } from 'quorate/testing';
import { PrismaClient } from './generated/client.ts';
import { migrate } from './migrate.ts';

let cluster: Cluster;
let fork: Cluster;
let db: PrismaClient;

before(async () => {
  cluster = await createCluster();
  await migrate(cluster);
});
beforeEach(async () => {
  fork = await cluster.fork();
  db = new PrismaClient({ adapter: new PrismaPg(fork) });
});
afterEach(async () => {
  await db.$disconnect();
  await fork.close();
});
after(() => cluster.close());

test('concurrent deposits add up', async () => {
  await db.account.create({ data: { name: 'alice', balance: 0 } });
  const deposit = (amount: number) =>
    db.$transaction((tx) =>
      tx.account.update({ where: { name: 'alice' }, data: { balance: { increment: amount } } }),
    );
  await Promise.all([deposit(10), deposit(20)]);
  assert.deepEqual(await db.account.findMany(), [{ name: 'alice', balance: 30 }]);
});

test('each test starts with the migrated, empty database', async () => {
  assert.deepEqual(await db.account.findMany(), []);
});
