/**
 * Keeps the work of typical application statements from growing. The table has, for one execution of each: the rows
 * returned, the rows and index entries read, the data that came from other nodes, the requests to ranges, those that
 * went to another node, the Raft entries and the plans built. After an improvement, update it with `vitest -u`.
 */
import { expect, it } from 'vitest';
import { countWork } from './application-statements.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

it('application statements do the recorded amount of work', async () => {
  await expect(await countWork()).toMatchFileSnapshot('statement-work.txt');
});

it('a foreign key check reuses a row that the block has read, and COMMIT still validates it', async () => {
  const setting = await Setting.startUnsealed(4);
  const [gateway] = setting.others;
  const connect = (i: number): Promise<Client> =>
    setting.world.settle(setting.connect(gateway, 'quorate', 'u', i));
  const [client, other] = [await connect(1), await connect(2)];
  await setting.all(client, [
    'CREATE TABLE parent (id int PRIMARY KEY)',
    'CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent INITIALLY DEFERRED)',
    'INSERT INTO parent VALUES (1), (2), (3)',
    'INSERT INTO child VALUES (0, 1)',
    'BEGIN',
    'SELECT FROM parent WHERE id = 2',
  ]);
  const readsOf = async (id: number): Promise<number> => {
    const insert = `INSERT INTO child VALUES (${id}, ${id})`;
    const counted = await setting.counted(gateway, () => setting.all(client, [insert]));
    return counted['rangeReadsRemote']! + counted['rangeReadsSettled']!;
  };
  expect([await readsOf(2), await readsOf(3)]).toEqual([0, 1]);
  await setting.all(other, ['DELETE FROM parent WHERE id = 2']);
  expect(await setting.world.settle(client.run('COMMIT'))).toBe('40001');
});

it('concurrent SKIP LOCKED consumers take each task once, without restarts', async () => {
  const setting = await Setting.start(5);
  const connect = (i: number): Promise<Client> =>
    setting.world.settle(setting.connect(1 + (i % 3), 'quorate', 'u', i));
  await setting.all(await connect(0), [
    'CREATE TABLE task (id int PRIMARY KEY, due int NOT NULL, payload text)',
    'CREATE INDEX ON task (due)',
    "INSERT INTO task SELECT i, i, 'x' FROM generate_series(1, 120) i",
  ]);
  const consumers: Client[] = [];
  for (let i = 1; i <= 12; i++) consumers.push(await connect(i));
  const take = `DELETE FROM task WHERE id = (
    SELECT id FROM task WHERE payload = 'x' ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id`;
  const answers: string[] = [];
  const consume = async (client: Client): Promise<void> => {
    for (let i = 0; i < 10; i++) answers.push(await client.run(take));
  };
  const counters = await setting.counted(setting.others[0], () =>
    Promise.all(consumers.map(consume)),
  );
  const expected = Array.from({ length: 120 }, (_, i) => `DELETE 1 ${i + 1}`);
  expect(answers.sort()).toEqual(expected.sort());
  expect(counters).toMatchObject({ statementRestarts: 0, txnRetries: 0 });
  // This node runs 40 of the statements.
  expect(counters['rangeLocksRemote']).toBeLessThan(60);
});

it('SKIP LOCKED passes over candidates that were deleted before its snapshot advanced', async () => {
  const setting = await Setting.start(6);
  const connect = (i: number): Promise<Client> =>
    setting.world.settle(setting.connect(1, 'quorate', 'u', i));
  const [reader, writer] = [await connect(1), await connect(2)];
  await setting.all(writer, [
    'CREATE TABLE task (id int PRIMARY KEY, due int NOT NULL, payload text)',
    'CREATE INDEX ON task (due)',
    "INSERT INTO task SELECT i, i, 'x' FROM generate_series(1, 60) i",
  ]);
  await setting.all(reader, ['BEGIN', 'SELECT FROM task WHERE id = 0']);
  await setting.all(writer, [
    "UPDATE task SET payload = 'y' WHERE id = 1",
    'DELETE FROM task WHERE id = 35',
  ]);
  const locked = 'SELECT payload FROM task ORDER BY due LIMIT 40 FOR UPDATE SKIP LOCKED';
  expect(await setting.all(reader, [`SELECT count(*), max(payload) FROM (${locked}) s`])).toEqual([
    'SELECT 1 40 y',
  ]);
});

it('SKIP LOCKED returns a row once if it has moved ahead of the scan', async () => {
  const setting = await Setting.start(7);
  const connect = (i: number): Promise<Client> =>
    setting.world.settle(setting.connect(1, 'quorate', 'u', i));
  const [reader, writer] = [await connect(1), await connect(2)];
  await setting.all(writer, [
    'CREATE TABLE task (id int PRIMARY KEY, due int NOT NULL)',
    'CREATE INDEX ON task (due)',
    'INSERT INTO task SELECT i, 10 * i FROM generate_series(1, 30) i',
    'CREATE TABLE step (task int, n int, PRIMARY KEY (task, n))',
    'INSERT INTO step SELECT id, n FROM task, generate_series(1, 2) n',
  ]);
  const answers: string[] = [];
  for (const [from, limit] of [
    ['task', 2],
    ['task JOIN step ON step.task = id', 4],
  ]) {
    await setting.all(writer, ['UPDATE task SET due = 10 WHERE id = 1']);
    await setting.all(reader, ['BEGIN', 'SELECT FROM task WHERE id = 0']);
    await setting.all(writer, [
      'UPDATE task SET due = 205 WHERE id = 1',
      'BEGIN',
      'SELECT FROM task WHERE id BETWEEN 2 AND 20 FOR UPDATE',
    ]);
    const locked = `SELECT id FROM ${from} ORDER BY due LIMIT ${limit} FOR UPDATE OF task SKIP LOCKED`;
    answers.push(...(await setting.all(reader, [`SELECT array_agg(id) FROM (${locked}) s`])));
    for (const client of [reader, writer]) await setting.all(client, ['ROLLBACK']);
  }
  expect(answers).toEqual(['SELECT 1 {1,21}', 'SELECT 1 {1,1,21,21}']);
});
