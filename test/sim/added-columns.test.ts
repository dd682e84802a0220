/** TXN-61: a new column conflicts with the reads whose meaning it changes, and with no others. */
import { beforeAll, describe, expect, it } from 'vitest';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { holdUpgrade } from './held-upgrade.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const ITEM = 'CREATE TABLE item (id int PRIMARY KEY, n int)';
const LAYOUTS = {
  'one range': ITEM,
  'several ranges': `${ITEM}; ALTER TABLE item SPLIT AT VALUES (0), (2)`,
  partitions: `${ITEM} PARTITION BY LIST (id); CREATE TABLE part PARTITION OF item DEFAULT`,
};
const OTHERS = `INSERT INTO item VALUES (1, 0), (2, 0);
  CREATE TABLE log (id int PRIMARY KEY, tax int, body text); INSERT INTO log VALUES (1, 0);
  CREATE VIEW documents AS SELECT to_jsonb(item) AS body FROM item;
  CREATE FUNCTION inlined() RETURNS SETOF item STABLE LANGUAGE sql AS 'SELECT * FROM item';
  CREATE FUNCTION called() RETURNS text LANGUAGE plpgsql AS $$
    DECLARE r record; BEGIN SELECT * INTO r FROM item WHERE id = 1; RETURN r::text; END $$`;
const ADD = 'ALTER TABLE item ADD tax int DEFAULT 7';
const WRITE = 'UPDATE log SET body = 1; COMMIT';

const WHOLE = [
  'TABLE item',
  'SELECT * FROM item WHERE id = 1',
  'SELECT i.* FROM item i, log',
  'SELECT * FROM (item JOIN log USING (id)) j',
  'SELECT to_jsonb(item) FROM item',
  'SELECT item.to_jsonb FROM item',
  'SELECT ROW(item.*)::text FROM item',
  'SELECT n FROM item NATURAL JOIN log',
  'SELECT (SELECT max(n + tax) FROM item) FROM log',
  'SELECT n AS tax FROM item GROUP BY tax',
  'SELECT body FROM documents',
  'SELECT to_jsonb(i) FROM inlined() i',
  'SELECT called()',
  'DECLARE c CURSOR FOR TABLE item; FETCH c; CLOSE c',
  'COPY (TABLE item) TO STDOUT',
];
const NAMED = [
  'SELECT id, n FROM item WHERE id = 1',
  'SELECT count(*) FROM item',
  'SELECT log.*, n FROM item JOIN log USING (id)',
  'SELECT (SELECT max(n + log.tax) FROM item) FROM log',
];

describe.each(Object.entries(LAYOUTS))('a new column in a table with %s', (name, create) => {
  let at: Setting;
  let block: Client;
  let ddl: Client;
  let schemas = 0;
  const run = (client: Client, text: string): Promise<string> => at.world.settle(client.run(text));

  /** Returns the last result of `after`, which the block runs after `before` and the schema changes. */
  async function around(before: string, after: string, changes = [ADD]): Promise<string> {
    const path = `SET search_path = s${++schemas}`;
    await at.all(ddl, [`CREATE SCHEMA s${schemas}`, path, ...create.split('; '), OTHERS]);
    await at.all(block, ['ROLLBACK', path, 'BEGIN', before]);
    await at.all(ddl, changes);
    return (await run(block, after)).replace(/.*; /s, '');
  }

  beforeAll(async () => {
    at = await Setting.start(1);
    block = await at.world.settle(at.connect(at.others[0]));
    ddl = await at.world.settle(at.connect(at.leader));
    await run(block, 'SET transaction_replay = off; SET read_reservations = off');
  });

  it.each(WHOLE)('conflicts with %s', async (query) => {
    expect(await around(query, WRITE)).toBe('40001');
  });

  it.each(NAMED)('does not conflict with %s', async (query) => {
    expect(await around(query, WRITE)).toBe('COMMIT');
  });

  it('conflicts with COPY of all columns', async () => {
    const table = name === 'partitions' ? 'part' : 'item';
    expect(await around(`COPY ${table} TO STDOUT`, WRITE)).toBe('40001');
    expect(await around(`COPY ${table} (id, n) TO STDOUT`, WRITE)).toBe('COMMIT');
  });

  it('conflicts also after further changes that keep reads valid', async () => {
    const later = ['CREATE INDEX ON item (n)', 'ANALYZE item'];
    expect(await around('TABLE item', WRITE, [ADD, ...later])).toBe('40001');
    expect(await around('TABLE item', WRITE, [[ADD, ...later].join(';')])).toBe('40001');
    expect(await around('TABLE item', WRITE, later)).toBe('COMMIT');
  });

  it('keeps a block from seeing both shapes of a row', async () => {
    const first = 'SELECT * FROM item WHERE id = 1';
    expect(await around(first, `${first} FOR UPDATE`)).toBe('40001');
    expect(await around(first, first)).toBe('SELECT 1 1 0');
    expect(await withBroken('TXN-61', () => around(first, `${first} FOR UPDATE`))).toBe(
      'SELECT 1 1 0 7',
    );
  });

  it('lets a block that has named its columns go on with whole rows', async () => {
    const update = 'UPDATE item SET n = 1 WHERE id = 1 RETURNING *';
    expect(await around('SELECT sum(n) FROM item', update)).toBe('UPDATE 1 1 1 7');
    expect(await run(block, 'COMMIT')).toBe('COMMIT');
  });

  it('replays a block that has archived a row', async () => {
    await at.all(block, [
      'ROLLBACK',
      'RESET transaction_replay',
      'SET default_transaction_isolation = serializable',
    ]);
    const archive = 'INSERT INTO log SELECT 2, 0, item::text FROM item WHERE id = 1';
    expect(await around(archive, 'DELETE FROM item WHERE id = 1; COMMIT')).toBe('COMMIT');
    expect(await run(ddl, 'SELECT body FROM log WHERE id = 2')).toBe('SELECT 1 (1,0,7)');
  });
});

it('a new column conflicts with all reads of its table until an upgrade is finalized', async () => {
  const at = await Setting.start(1);
  await holdUpgrade(at.cluster);
  const block = await at.world.settle(at.connect(at.others[0]));
  const ddl = await at.world.settle(at.connect(at.others[1]));
  await at.all(ddl, [ITEM, OTHERS]);
  await at.all(block, [
    'SET transaction_replay = off; SET read_reservations = off',
    'BEGIN',
    'SELECT n FROM item',
  ]);
  await at.all(ddl, [ADD]);
  expect(await at.all(block, [WRITE])).toEqual(['40001']);
});
