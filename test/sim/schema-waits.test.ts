/** Checks that schema changes and writers of a table wait for each other, as in PostgreSQL, and that neither fails. */
import { beforeAll, describe, expect, it } from 'vitest';
import { DEFER_NEVER } from '../../src/app/node/config.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

let setting: Setting;

beforeAll(async () => {
  // Disable deferral: an update deferred until the commit takes no lock, so a schema change would abort it.
  setting = await Setting.start(12, { deferAfterWaits: DEFER_NEVER });
});

const connect = (id: number): Promise<Client> => setting.world.settle(setting.connect(id));

/** Starts a statement that may block. The returned object gets its `answer` when the statement finishes. */
function start(client: Client, text: string): { answer: string | undefined } {
  const state: { answer: string | undefined } = { answer: undefined };
  void client.run(text).then((answer) => (state.answer = answer));
  return state;
}

describe('a schema change', () => {
  it('waits for earlier writers, and blocks later ones', async () => {
    const { world } = setting;
    const [writer, ddl, late] = [await connect(1), await connect(2), await connect(3)];
    const run = (client: Client, text: string): Promise<string> => world.settle(client.run(text));
    await run(
      writer,
      'CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0), (2, 0)',
    );
    await run(writer, 'BEGIN');
    await run(writer, 'UPDATE t SET v = v + 1 WHERE id = 1');
    const change = start(ddl, 'ALTER TABLE t ADD COLUMN w int DEFAULT 7');
    await world.run(1000);
    const next = start(late, 'UPDATE t SET v = v + 1 WHERE id = 2 RETURNING *');
    await world.run(1000);
    expect([change.answer, next.answer]).toEqual([undefined, undefined]);
    expect(await run(writer, 'UPDATE t SET v = v + 1 WHERE id = 1')).toBe('UPDATE 1');
    expect(await run(writer, 'COMMIT')).toBe('COMMIT');
    await world.run(1000);
    expect([change.answer, next.answer]).toEqual(['ALTER TABLE', 'UPDATE 1 2 1 7']);
    expect(await run(writer, 'SELECT * FROM t WHERE id = 1')).toBe('SELECT 1 1 2 7');
  });

  it('waits for a multi-row INSERT, whose transaction can keep writing', async () => {
    const { world } = setting;
    const [writer, ddl] = [await connect(1), await connect(2)];
    const run = (client: Client, text: string): Promise<string> => world.settle(client.run(text));
    await run(writer, 'CREATE TABLE many (id int PRIMARY KEY, v int); CREATE TABLE bare (v int)');
    await run(writer, 'ALTER TABLE many SPLIT AT VALUES (10), (20)');
    for (const [table, rows] of [
      ['many', '(15, 1), (25, 1)'],
      ['bare', '(1), (2)'],
    ]) {
      await run(writer, `BEGIN; INSERT INTO ${table} VALUES ${rows}`);
      const change = start(ddl, `ALTER TABLE ${table} ADD COLUMN w int DEFAULT 7`);
      await world.run(1000);
      expect(change.answer).toBeUndefined();
      expect(await run(writer, 'COMMIT')).toBe('COMMIT');
      await world.run(1000);
      expect(change.answer).toBe('ALTER TABLE');
      expect(await run(writer, `SELECT count(w) FROM ${table}`)).toBe('SELECT 1 2');
    }
  });

  it('that only adds does not abort a transaction that read before it and writes after it', async () => {
    const { world } = setting;
    const [block, ddl] = [await connect(1), await connect(2)];
    const run = (client: Client, text: string): Promise<string> => world.settle(client.run(text));
    await run(
      ddl,
      'CREATE TABLE seen (id int PRIMARY KEY, v int); INSERT INTO seen VALUES (1, 1), (2, 2)',
    );
    await run(ddl, 'ALTER TABLE seen SPLIT AT VALUES (2)');
    await run(block, 'SET transaction_replay = off');
    await run(block, 'BEGIN; SELECT sum(v) FROM seen');
    await run(ddl, 'CREATE INDEX seen_v ON seen (v); ALTER TABLE seen ADD COLUMN w int');
    expect(await run(block, 'SELECT sum(v) FROM seen')).toBe('SELECT 1 3');
    expect(await run(block, 'UPDATE seen SET v = 5 WHERE v = 2; COMMIT')).toBe('UPDATE 1; COMMIT');
    expect(await run(ddl, 'SELECT id FROM seen WHERE v = 5')).toBe('SELECT 1 2');
    await run(block, 'BEGIN; SELECT sum(v) FROM seen');
    await run(ddl, 'DROP INDEX seen_v');
    expect(await run(block, 'UPDATE seen SET v = 6 WHERE id = 1')).toBe('40001');
    await run(block, 'ROLLBACK');
  });

  it('fails after lock_timeout, and then no longer blocks other transactions', async () => {
    const { world } = setting;
    const [writer, ddl, late] = [await connect(1), await connect(2), await connect(3)];
    await world.settle(writer.run('BEGIN; UPDATE t SET v = 0 WHERE id = 1'));
    await world.settle(ddl.run("SET lock_timeout = '500ms'"));
    const change = start(ddl, 'ALTER TABLE t DROP COLUMN w');
    await world.run(100);
    const next = start(late, 'UPDATE t SET v = 5 WHERE id = 2');
    await world.run(200);
    expect([change.answer, next.answer]).toEqual([undefined, undefined]);
    await world.run(1000);
    expect([change.answer, next.answer]).toEqual(['55P03', 'UPDATE 1']);
    await world.settle(writer.run('COMMIT'));
  });

  it('and a writer that wait for each other are detected as a deadlock', async () => {
    const { world } = setting;
    const [writer, ddl] = [await connect(1), await connect(2)];
    await world.settle(writer.run('CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)'));
    await world.settle(writer.run('BEGIN; UPDATE t SET v = 0 WHERE id = 1'));
    await world.settle(ddl.run('BEGIN; ALTER TABLE u ADD COLUMN x int'));
    const change = start(ddl, 'ALTER TABLE t ADD COLUMN x int');
    const update = start(writer, 'UPDATE u SET id = 2 WHERE id = 1');
    await world.run(3000);
    expect([change.answer, update.answer].filter((answer) => answer === '40P01')).toHaveLength(1);
    await world.settle(Promise.all([ddl.run('ROLLBACK'), writer.run('ROLLBACK')]));
  });

  it('does not block the creation of objects with other names', async () => {
    const { world } = setting;
    const [one, two] = [await connect(1), await connect(2)];
    await world.settle(one.run('BEGIN; CREATE TABLE mine (id serial PRIMARY KEY, v int)'));
    const others = start(
      two,
      'CREATE TABLE yours (id serial PRIMARY KEY); CREATE SEQUENCE your_numbers',
    );
    await world.run(500);
    expect(others.answer).toBe('CREATE TABLE; CREATE SEQUENCE');
    const same = start(two, 'CREATE TABLE mine (id int)');
    await world.run(500);
    expect(
      await world.settle(one.run('INSERT INTO mine (v) VALUES (0) RETURNING id; COMMIT')),
    ).toBe('INSERT 0 1 1; COMMIT');
    await world.run(500);
    expect(same.answer).toBe('42P07');
  });

  it('succeeds during writes on every gateway, and the writes succeed too', async () => {
    const { world } = setting;
    const ddl = await connect(1);
    const run = (text: string): Promise<string> => world.settle(ddl.run(text));
    await run('CREATE TABLE busy (id int PRIMARY KEY, n int DEFAULT 0)');
    await run('INSERT INTO busy SELECT g FROM generate_series(1, 20) g');
    await run('ALTER TABLE busy SPLIT AT VALUES (10)');
    let isOver = false;
    const failures: string[] = [];
    let added = 0;
    const statements = (id: number, round: number): string[] => {
      const update = `UPDATE busy SET n = n + 1 WHERE id = ${id}`;
      switch (id % 4) {
        case 0:
          return [update];
        case 1:
          return ['BEGIN', update, update.replace(`= ${id}`, `= ${id + 10}`), 'COMMIT'];
        case 2:
          return [`INSERT INTO busy VALUES (${id * 1000 + round}, 1), (${id * -1000 - round}, 1)`];
        default:
          return ['BEGIN', `SELECT n FROM busy WHERE id = ${id} FOR UPDATE`, update, 'COMMIT'];
      }
    };
    const work = async (client: Client, id: number): Promise<void> => {
      for (let round = 0; !isOver; round++) {
        for (const text of statements(id, round)) {
          const output = await client.run(text);
          if (/^\d/.test(output)) failures.push(`${text}: ${output}`);
          if (output === 'UPDATE 1') added++;
          if (output === 'INSERT 0 2') added += 2;
        }
      }
    };
    const writers: Promise<void>[] = [];
    for (let i = 0; i < 9; i++) writers.push(work(await connect((i % 3) + 1), i + 1));
    const changes = [
      'ALTER TABLE busy ADD COLUMN a int DEFAULT 1',
      'CREATE INDEX busy_n ON busy (n)',
      'ALTER TABLE busy ADD COLUMN b text',
      'DROP INDEX busy_n',
      'ALTER TABLE busy DROP COLUMN a',
      'ALTER TABLE busy RENAME COLUMN b TO c',
    ];
    const results: string[] = [];
    for (const text of changes) {
      results.push(await run(text));
      await world.run(50);
    }
    isOver = true;
    await world.settle(Promise.all(writers));
    expect(results).toEqual(changes.map((text) => text.split(' ').slice(0, 2).join(' ')));
    expect(failures).toEqual([]);
    expect(await run('SELECT sum(n) FROM busy')).toBe(`SELECT 1 ${added}`);
  });
});
