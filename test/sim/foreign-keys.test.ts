/**
 * Checks that a new foreign key is enforced for writers of both tables at every gateway. This includes a gateway that
 * has cached plans, that missed the cache invalidation, or that is inside a transaction block.
 */
import { beforeAll, describe, expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

type Gateway = 0 | 1 | 2;

let setting: Setting;
let clients: readonly [Client, Client, Client];

beforeAll(async () => {
  setting = await Setting.start(31);
  const connect = (id: number): Promise<Client> => setting.world.settle(setting.connect(id));
  clients = [await connect(1), await connect(2), await connect(3)];
  await at(0, 'CREATE TABLE p (id int PRIMARY KEY, n int)');
  await at(0, 'CREATE TABLE c (id int PRIMARY KEY, p int)');
  await at(0, 'ALTER TABLE p SPLIT AT VALUES (0)');
  await at(0, 'ALTER TABLE c SPLIT AT VALUES (0)');
});

const at = (gateway: Gateway, text: string): Promise<string> =>
  setting.world.settle(clients[gateway].run(text));

/** Runs the statements often enough that every gateway caches their plans and executes them in a single request. */
async function learn(texts: readonly ((id: number) => string)[]): Promise<void> {
  for (let id = 100; id < 112; id++) {
    for (const text of texts) await at((id % 3) as Gateway, text(id));
  }
}

const orphans = 'SELECT count(*) FROM c WHERE p NOT IN (SELECT id FROM p)';
const add = 'ALTER TABLE c ADD CONSTRAINT k FOREIGN KEY (p) REFERENCES p';

describe('a foreign key', () => {
  it('is enforced by gateways that cached their statements before it existed', async () => {
    const insertP = (id: number): string => `INSERT INTO p VALUES (${id}, 0)`;
    const insertC = (id: number): string => `INSERT INTO c VALUES (${id}, ${id})`;
    const deleteC = (id: number): string => `DELETE FROM c WHERE id = ${id}`;
    const deleteP = (id: number): string => `DELETE FROM p WHERE id = ${id}`;
    await learn([insertP, insertC, deleteC, deleteP]);
    await at(0, 'INSERT INTO p VALUES (1, 0), (2, 0), (3, 0); INSERT INTO c VALUES (1, 1)');
    expect(await at(1, add)).toBe('ALTER TABLE');
    for (const gateway of [0, 1, 2] as const) {
      expect(await at(gateway, deleteP(1))).toBe('23503');
      expect(await at(gateway, insertC(9))).toBe('23503');
      expect(await at(gateway, insertC(2))).toBe('INSERT 0 1');
      expect(await at(gateway, deleteC(2))).toBe('DELETE 1');
      expect(await at(gateway, 'UPDATE p SET id = 7 WHERE id = 1')).toBe('23503');
      expect(await at(gateway, 'UPDATE p SET n = n + 1 WHERE id = 1')).toBe('UPDATE 1');
    }
    await at(2, 'ALTER TABLE c DROP CONSTRAINT k');
    expect(await at(0, deleteP(1))).toBe('DELETE 1');
    expect(await at(1, insertC(9))).toBe('INSERT 0 1');
    await at(0, 'DELETE FROM c; DELETE FROM p');
  });

  it('is enforced by a gateway that missed the cache invalidation', async () => {
    const [one, two] = setting.others.map((id) => (id - 1) as Gateway) as [Gateway, Gateway];
    const { net } = setting.cluster;
    await at(one, 'INSERT INTO p VALUES (1, 0), (2, 0); INSERT INTO c VALUES (1, 1)');
    expect(await at(two, 'DELETE FROM p WHERE id = 2')).toBe('DELETE 1');
    net.cut(setting.cluster.at(one + 1).id, setting.cluster.at(two + 1).id);
    expect(await at(one, add)).toBe('ALTER TABLE');
    expect(await at(two, 'DELETE FROM p WHERE id = 1')).toBe('23503');
    expect(await at(two, 'INSERT INTO c VALUES (2, 2)')).toBe('23503');
    // Add a second foreign key from the same table. Writers of the referenced table must learn of it too.
    await at(one, 'ALTER TABLE c ADD other int REFERENCES p; INSERT INTO p VALUES (3, 0)');
    await at(one, 'INSERT INTO c VALUES (3, NULL, 3)');
    expect(await at(two, 'DELETE FROM p WHERE id = 3')).toBe('23503');
    net.heal();
    await setting.world.run(2000);
    expect(await at(two, 'DELETE FROM p WHERE id = 3')).toBe('23503');
    // A gateway that missed a DROP TABLE must not enforce the dropped table's foreign key.
    await at(one, 'CREATE TABLE gone (p int REFERENCES p); INSERT INTO p VALUES (4, 0)');
    expect(await at(two, 'UPDATE p SET n = 1 WHERE id = 4')).toBe('UPDATE 1');
    net.cut(setting.cluster.at(one + 1).id, setting.cluster.at(two + 1).id);
    await at(one, 'DROP TABLE gone');
    expect(await at(two, 'DELETE FROM p WHERE id = 4')).toBe('DELETE 1');
    net.heal();
    await setting.world.run(2000);
    await at(0, 'ALTER TABLE c DROP COLUMN other; ALTER TABLE c DROP CONSTRAINT k');
    await at(0, 'DELETE FROM c; DELETE FROM p');
  });

  it.each([
    ['deletes a parent', 'DELETE FROM p WHERE id = 1'],
    ['adds a child', 'INSERT INTO c VALUES (5, 5)'],
    ['adds children', 'INSERT INTO c VALUES (5, 5), (6, 6)'],
  ])(
    'leaves no orphan rows when added concurrently with a transaction that %s',
    async (_, change) => {
      await at(0, 'INSERT INTO p VALUES (1, 0); INSERT INTO c VALUES (1, 1)');
      await at(1, 'BEGIN');
      await at(1, change);
      const adding = clients[0].run(add);
      await setting.world.run(300);
      const committed = await at(1, 'COMMIT');
      const added = await setting.world.settle(adding);
      expect([committed, added]).toContainEqual(expect.stringMatching(/^(40001|23503)$/));
      if (added === 'ALTER TABLE') expect(await at(2, orphans)).toBe('SELECT 1 0');
      await at(0, 'ALTER TABLE c DROP CONSTRAINT IF EXISTS k; DELETE FROM c; DELETE FROM p');
    },
  );
});

describe('child rows of one parent row', () => {
  it('can be inserted concurrently while the parent is updated', async () => {
    await at(0, `INSERT INTO p VALUES (1, 0); ${add}`);
    await at(0, 'BEGIN; INSERT INTO c VALUES (1, 1)');
    await at(1, 'BEGIN; INSERT INTO c VALUES (2, 1)');
    expect(await at(2, 'UPDATE p SET n = 1 WHERE id = 1')).toBe('UPDATE 1');
    expect(await at(0, 'COMMIT')).toBe('COMMIT');
    expect(await at(2, 'UPDATE p SET n = 2 WHERE id = 1')).toBe('UPDATE 1');
    expect(await at(1, 'COMMIT')).toBe('COMMIT');
  });

  it('conflict with a concurrent delete of the parent if the check is deferred', async () => {
    await at(0, `ALTER TABLE c DROP CONSTRAINT k; ${add} INITIALLY DEFERRED`);
    await at(0, 'INSERT INTO p VALUES (2, 0), (3, 0)');
    await at(0, 'BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO c VALUES (3, 2)');
    expect(await at(1, 'DELETE FROM p WHERE id = 2')).toBe('DELETE 1');
    expect(await at(0, 'COMMIT')).toBe('23503');
    await at(0, 'BEGIN ISOLATION LEVEL SERIALIZABLE; DELETE FROM p WHERE id = 3');
    expect(await at(1, 'INSERT INTO c VALUES (3, 3)')).toBe('INSERT 0 1');
    expect(await at(0, 'COMMIT')).toBe('23503');
    expect(await at(2, orphans)).toBe('SELECT 1 0');
  });
});
