// Prisma with vitest: migrate once, and give each test its own fork.
import { PrismaPg } from '@prisma/adapter-pg';
import { type Cluster, createCluster } from 'quorate/testing';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { PrismaClient } from './generated/client.ts';
import { migrate } from './migrate.ts';

let cluster: Cluster;
let fork: Cluster;
let db: PrismaClient;

beforeAll(async () => {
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
afterAll(() => cluster.close());

test('concurrent deposits add up', async () => {
  await db.account.create({ data: { name: 'alice', balance: 0 } });
  const deposit = (amount: number) =>
    db.$transaction((tx) =>
      tx.account.update({ where: { name: 'alice' }, data: { balance: { increment: amount } } }),
    );
  await Promise.all([deposit(10), deposit(20)]);
  expect(await db.account.findMany()).toEqual([{ name: 'alice', balance: 30 }]);
});

test('each test starts with the migrated, empty database', async () => {
  expect(await db.account.findMany()).toEqual([]);
});
