/** A statement reads, logs and sends only the large values that it uses. */
import { beforeAll, describe, expect, it, vi } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { must } from '../../base/assert.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import { pieceSpanOf } from '../../storage/mvcc/large/piece-keys.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';

const BYTES = 192_000;
/** The text does not compress, and has its own value in each row. */
const text = (seed: string): string =>
  `(SELECT string_agg(md5(${seed} || ' ' || k), '') FROM generate_series(1, ${BYTES / 32}) k)`;

const SCHEMA = [
  `CREATE TABLE doc (id int PRIMARY KEY, folder int, title text, views int DEFAULT 0 CHECK (views >= 0), seen int,
     body text CHECK (body <> ''), file bytea, size int GENERATED ALWAYS AS (length(body)) STORED)`,
  'CREATE INDEX ON doc (folder)',
  'CREATE INDEX ON doc (left(body, 3))',
  `INSERT INTO doc (id, folder, title, body, file)
     SELECT i, i % 2, 't' || i, ${text('i')}, ${text('-i')}::bytea FROM generate_series(1, 6) i`,
  'CREATE TABLE note (id int PRIMARY KEY, doc int REFERENCES doc ON DELETE SET NULL, scan text)',
  `CREATE TABLE page (id int PRIMARY KEY, views int, changed int, body text)`,
  `INSERT INTO page SELECT i, 0, 0, ${text('i')} FROM generate_series(1, 2) i`,
  `CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.changed := OLD.changed + 1; RETURN NEW; END $$`,
  `CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log VALUES (NEW.id); RETURN NULL; END $$`,
  'CREATE TABLE log (id int)',
  'CREATE TRIGGER touch BEFORE UPDATE ON page FOR EACH ROW EXECUTE FUNCTION touch()',
  'CREATE TRIGGER audit AFTER UPDATE OF changed ON page FOR EACH ROW EXECUTE FUNCTION audit()',
];

describe.each(['the leader', 'a node without a replica'])('at %s', (place) => {
  let setting: Setting;
  let client: Client;
  let gateway: number;

  beforeAll(async () => {
    setting = await Setting.start(1);
    gateway =
      place === 'the leader' ? setting.leader : await setting.world.settle(setting.cluster.join());
    await setting.world.run(1000);
    client = await setting.world.settle(setting.connect(gateway));
    for (const answer of await setting.all(client, SCHEMA)) expect(answer).toMatch(/^[A-Z]/);
    await setting.world.run(2000);
  });

  const total = (name: string): number =>
    setting.cluster.machines.reduce(
      (sum, { node }) => sum + (node?.status().counters[name] ?? 0),
      0,
    );

  async function measure(sql: string) {
    const [values, sent] = [total('largeValuesRead'), total('netBytesSent')];
    let answer = '';
    const { logBytes } = await setting.counted(
      setting.leader,
      async () => (answer = await client.run(sql)),
    );
    return {
      answer,
      logBytes,
      values: total('largeValuesRead') - values,
      sent: total('netBytesSent') - sent,
    };
  }

  it.each([
    ['SELECT title FROM doc WHERE id = 1', 'SELECT 1 t1'],
    ['SELECT id FROM doc WHERE folder = 0 ORDER BY title DESC LIMIT 1', 'SELECT 1 6'],
    [
      'SELECT octet_length(body), length(file), body IS NULL FROM doc WHERE id = 1',
      `SELECT 1 ${BYTES} ${BYTES} f`,
    ],
    [
      'SELECT sum(octet_length(body)), count(file) FROM doc WHERE file IS NOT NULL',
      `SELECT 1 ${6 * BYTES} 6`,
    ],
    ['SELECT count(*) FROM (SELECT * FROM doc a JOIN doc b USING (folder)) s', 'SELECT 1 18'],
    ['SELECT id FROM doc WHERE id = 1 FOR UPDATE', 'SELECT 1 1'],
    ['SELECT id FROM doc ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED', 'SELECT 1 1'],
    ['UPDATE doc SET views = views + 1 WHERE id = 1', 'UPDATE 1'],
    ['UPDATE doc SET folder = folder + 2 WHERE id = 1 RETURNING title', 'UPDATE 1 t1'],
    ["UPDATE doc SET seen = 1 WHERE title = 't2'", 'UPDATE 1'],
    [
      'BEGIN; UPDATE doc SET seen = 2 WHERE id = 1; UPDATE doc SET seen = 3 WHERE id = 1; COMMIT',
      'BEGIN; UPDATE 1; UPDATE 1; COMMIT',
    ],
    ['UPDATE doc SET seen = NULL', 'UPDATE 6'],
    ['UPDATE doc SET file = NULL WHERE id = 6', 'UPDATE 1'],
    [
      'INSERT INTO doc (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET views = doc.views + 1',
      'INSERT 0 1',
    ],
    ['INSERT INTO doc (id) VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET views = 1', 'INSERT 0 2'],
    ['INSERT INTO doc (id) VALUES (1) ON CONFLICT DO NOTHING', 'INSERT 0 0'],
    [
      'MERGE INTO doc USING (VALUES (3)) s (id) ON s.id = doc.id WHEN MATCHED THEN UPDATE SET views = 5',
      'MERGE 1',
    ],
    ['INSERT INTO note VALUES (1, 1)', 'INSERT 0 1'],
    ['UPDATE page SET views = 1 WHERE id = 1', 'UPDATE 1'],
    ['UPDATE page SET changed = 0', 'UPDATE 2'],
    ['DELETE FROM page WHERE id = 2', 'DELETE 1'],
  ])('%s leaves them alone', async (sql, expected) => {
    const { answer, logBytes, values, sent } = await measure(sql);
    expect([answer, values]).toEqual([expected, 0]);
    expect(logBytes).toBeLessThan(1000);
    expect(sent).toBeLessThan(BYTES / 4);
  });

  it.each([
    ['very many short values', 200, 20],
    ['one value that PostgreSQL keeps in its row', 1, 1900],
    ['several values of medium size', 5, 250],
    ['many short values', 30, 90],
  ])('logs under 1 kB for a counter beside %s', async (_, count, bytes) => {
    const columns = Array.from(
      { length: count },
      (_, i) => `c${i} text DEFAULT repeat('x', ${bytes})`,
    );
    await measure(
      `DROP TABLE IF EXISTS wide; CREATE TABLE wide (id int PRIMARY KEY, n int, ${columns.join()})`,
    );
    await measure('INSERT INTO wide VALUES (1, 0)');
    for (const where of ['id = 1', 'n >= 0']) {
      const { answer, logBytes } = await measure(`UPDATE wide SET n = n + 1 WHERE ${where}`);
      expect(answer).toBe('UPDATE 1');
      expect(logBytes).toBeLessThan(1000);
    }
    expect((await measure('SELECT n, length(c0 || n) FROM wide')).answer).toBe(
      `SELECT 1 2 ${bytes + 1}`,
    );
  });

  it('replaces one in a block with as many requests as a small value needs', async () => {
    await measure(`CREATE TABLE post (id int PRIMARY KEY, summary text, body text);
      INSERT INTO post VALUES (1, repeat('s', 200), repeat('b', 5000))`);
    const requestsFor = async (bytes: number) => {
      await measure('BEGIN; SELECT id FROM post WHERE id = 1');
      const counts = await setting.counted(gateway, () =>
        client.run(`UPDATE post SET body = repeat('c', ${bytes}) WHERE id = 1 RETURNING id`),
      );
      await measure('ROLLBACK');
      return [counts['rangeReadsRemote'], counts['rangeLocksRemote'], counts['rangeOthersRemote']];
    };
    await requestsFor(1);
    expect(await requestsFor(5000)).toEqual(await requestsFor(1));
  });

  it.each([
    'CREATE INDEX ON doc (title)',
    'CREATE UNIQUE INDEX CONCURRENTLY ON doc (title)',
    'CREATE INDEX ON doc (title); ALTER TABLE doc ADD FOREIGN KEY (seen) REFERENCES note',
    'ALTER TABLE doc ADD CHECK (id > 0)',
    'ALTER TABLE doc ALTER title SET NOT NULL; ALTER TABLE doc ALTER title DROP NOT NULL',
    'ALTER TABLE page ADD added int NOT NULL DEFAULT 0',
    'ALTER TABLE page ADD UNIQUE (id, views) DEFERRABLE',
    'REINDEX TABLE page',
  ])('%s reads none', async (sql) => {
    const { answer, values } = await measure(sql);
    expect([answer, values]).toEqual([expect.stringMatching(/^[A-Z]{5}/), 0]);
  });

  it('builds an index and validates constraints online without them', async () => {
    const change =
      'ALTER TABLE doc ADD UNIQUE (title, id), ADD FOREIGN KEY (seen) REFERENCES note, ADD CHECK (id < 99)';
    const { answer, values } = await withBulkSizes({ onlineRowsMin: 1 }, () => measure(change));
    expect([answer, values]).toEqual(['ALTER TABLE', 0]);
    const failing = () => measure("ALTER TABLE doc ADD CHECK (body LIKE 'x%')");
    expect((await withBulkSizes({ onlineRowsMin: 1 }, failing)).answer).toBe('23514');
  });

  it.each([
    `SELECT body = ${text('2')} FROM doc WHERE id = 2`,
    `SELECT md5(body) = md5(${text('2')}) FROM doc WHERE title = 't2'`,
    `SELECT md5(body) = md5(${text('2')}) FROM doc WHERE title LIKE '%2'`,
    `UPDATE doc SET views = 7 WHERE id = 2 RETURNING body = ${text('2')}`,
    `UPDATE doc SET views = 8 WHERE id = 2 RETURNING md5(body) <> ''`,
  ])('%s reads one, and does not log it again', async (sql) => {
    const { answer, logBytes, values } = await measure(sql);
    expect([answer.slice(-4), values]).toEqual([' 1 t', 1]);
    expect(logBytes).toBeLessThan(1000);
  });

  it('fetches those of a page after the sort', async () => {
    const { answer, values } = await measure('SELECT body FROM doc ORDER BY -id LIMIT 1');
    expect([answer.length, values]).toEqual(['SELECT 1 '.length + BYTES, 1]);
  });

  it('reads a row and its value with one request', async () => {
    const counts = await setting.counted(gateway, () =>
      client.run('SELECT body FROM doc WHERE id = 3'),
    );
    expect(setting.cluster.at(gateway).node?.status().ranges.length).toBe(
      place === 'the leader' ? 1 : 0,
    );
    expect(counts['rangeReadsRemote']).toBe(place === 'the leader' ? 0 : 1);
    expect(counts['rangeOthersRemote']).toBe(0);
  });

  it('shows them in the error of a constraint', async () => {
    expect((await measure('UPDATE doc SET views = -1 WHERE id = 1')).answer).toBe('23514');
    expect((await measure('UPDATE doc SET views = -1')).answer).toBe('23514');
  });

  it('reports a value that a replica lacks', async () => {
    const check = 'SELECT node_id, problem FROM quorate_check_large_values()';
    expect((await measure(check)).answer).toBe('SELECT 0');
    const [follower] = setting.others;
    const { mvcc } = must(setting.cluster.at(follower).node);
    const { rows } = await mvcc.scan(must(pieceSpanOf(TABLES_SPAN)), TS_MAX, { limitRows: 1 });
    const newest = mvcc.newest.bind(mvcc);
    vi.spyOn(mvcc, 'newest').mockImplementation((key) =>
      key === rows[0]?.key ? undefined : newest(key),
    );
    expect((await measure(check)).answer).toBe(`SELECT 1 ${follower} missing`);
  });

  it('takes them along to another key', async () => {
    await measure('UPDATE doc SET id = 50 WHERE id = 5');
    const { answer } = await measure(
      `SELECT body = ${text('5')}, file = ${text('-5')}::bytea FROM doc WHERE id = 50`,
    );
    expect(answer).toBe('SELECT 1 t t');
  });
});
