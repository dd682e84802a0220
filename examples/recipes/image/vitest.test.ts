// A test file that starts from the image, and so runs no migration.
import { drizzle } from 'drizzle-orm/node-postgres';
import { createCluster } from 'quorate/testing';
import { afterAll, afterEach, expect, test } from 'vitest';
import { accounts } from '../drizzle/schema.ts';
import { image } from './image.ts';

const cluster = await createCluster({ image });
afterEach(() => cluster.reset());
afterAll(() => cluster.close());

const db = drizzle({ client: cluster });

test.each(['alice', 'bob'])('%s is the only account', async (name) => {
  await db.insert(accounts).values({ name, balance: 0 });
  expect(await db.select().from(accounts)).toEqual([{ name, balance: 0 }]);
});
