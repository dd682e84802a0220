/** Counts the reads of cascades on one node, and compares their results without shortcuts. */
import { beforeAll, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { withoutRewrites } from '../../sql/optimize/rewrites.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

let at: Setting;
let client: Client;

beforeAll(async () => {
  at = await Setting.start(1, {}, 1);
  client = await at.world.settle(at.connect(1));
  await at.all(client, [
    `CREATE TABLE p (id int PRIMARY KEY);
     CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE);
     CREATE INDEX ON c (p) WHERE p IS NOT NULL;
     INSERT INTO p SELECT generate_series(1, 1010);
     INSERT INTO c SELECT i, CASE WHEN i <= 600 THEN 1010 - i * i % 97 END FROM generate_series(1, 11000) i`,
    'ANALYZE',
  ]);
});

async function rolledBack(text: string): Promise<string> {
  return must((await at.all(client, ['BEGIN', text, 'ROLLBACK']))[1]);
}

it('does not scan a large table for the few rows that reference many deleted ones', async () => {
  const result = await rolledBack(
    'EXPLAIN ANALYZE DELETE FROM p; SELECT count(*) FROM c WHERE p > 0',
  );
  expect(Number(/rows_read=(\d+)/.exec(result)?.[1])).toBeLessThan(5000);
  expect(result).toMatch(/SELECT 1 0$/);
});

it('deletes the same rows when it fetches those of several keys together', async () => {
  for (let i = 0; i < 4; i++) {
    const first = 900 + Math.floor(at.world.random.next() * 60);
    const text = `DELETE FROM p WHERE id BETWEEN ${first} AND ${first + 40}; SELECT sum(id) FROM c WHERE p > 0`;
    const plain = await withoutRewrites(['gathered row fetches'], () => rolledBack(text));
    expect(await rolledBack(text)).toBe(plain);
    expect(plain).toMatch(/^DELETE 41/);
  }
});

it('leaves the same rows, index entries and trigger calls with direct cascades', async () => {
  await at.all(client, [
    `CREATE TABLE node (id int PRIMARY KEY, up int REFERENCES node ON DELETE CASCADE,
       side int REFERENCES node ON DELETE SET NULL, tag int REFERENCES node ON DELETE CASCADE,
       twin int UNIQUE GENERATED ALWAYS AS (id - 1 + id % 2 * 2) STORED,
       FOREIGN KEY (side) REFERENCES node (twin) ON DELETE CASCADE);
     CREATE INDEX ON node (up);
     CREATE INDEX ON node (side, id);
     CREATE TABLE leaf (node int REFERENCES node ON DELETE CASCADE);
     CREATE TABLE calls (n int, node int);
     CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
       INSERT INTO calls SELECT count(*), OLD.node FROM calls;
       IF OLD.node % 9 = 0 THEN UPDATE node SET up = 1 WHERE id = OLD.node + 20; END IF;
       RETURN OLD; END';
     CREATE TRIGGER note BEFORE DELETE ON leaf FOR EACH ROW EXECUTE FUNCTION note();
     CREATE TRIGGER unrelated AFTER TRUNCATE ON node EXECUTE FUNCTION note()`,
  ]);
  const pick = (count: number): number => 1 + Math.floor(at.world.random.next() * count);
  for (let i = 0; i < 8; i++) {
    const rows = Array.from(
      { length: 50 },
      (_, n) => `(${n + 1}, ${pick(n)}, ${n < 16 ? 1 : pick(20)}, ${pick(n / 4)})`,
    );
    await at.all(client, [
      `TRUNCATE node, leaf; TRUNCATE calls; INSERT INTO node VALUES ${rows.join()};
      INSERT INTO leaf SELECT generate_series(3, 50, 3)`,
    ]);
    const text = `DELETE FROM node WHERE id BETWEEN ${4 + pick(4)} AND 14 OR up = 15 OR side = 16;
      TABLE node; TABLE calls; SELECT id FROM node WHERE side IS NULL ORDER BY side, id`;
    const plain = await withoutRewrites(['direct cascades', 'distinct target rows'], () =>
      rolledBack(text),
    );
    expect(await rolledBack(text)).toBe(plain);
    expect(plain).toContain('DELETE');
  }
});

it('keeps a row that another action has detached since the cascade cached it', async () => {
  const result = await rolledBack(`CREATE TABLE owner (id int PRIMARY KEY, alias int UNIQUE);
    CREATE TABLE pet (id int, owner int REFERENCES owner ON DELETE SET NULL REFERENCES owner (alias) ON DELETE CASCADE);
    INSERT INTO owner VALUES (1, 10), (2, NULL), (3, 2), (10, NULL);
    INSERT INTO pet VALUES (7, 10), (8, 2);
    DELETE FROM owner WHERE id <= 3;
    SELECT id FROM pet`);
  expect(result).toMatch(/SELECT 1 8$/);
});
