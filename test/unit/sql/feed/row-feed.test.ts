/** Checks the row feed on the local key-value store: net changes, their order, and schema changes. */
import { describe, expect, it } from 'vitest';
import type { RowChange } from '../../../../sql/feed/row-change.ts';
import { RowFeed } from '../../../../sql/feed/row-feed.ts';
import { FIRST_DATABASE } from '../../../../sql/functions/system/databases.ts';
import { MemoryScratch } from '../../../../src/app/sim/memory-scratch.ts';
import { withBulkSizes } from '../../../../src/app/sim/small-bulk.ts';
import { addMs, type Timestamp } from '../../../../base/timestamp.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

function describeChange({ kind, table, old, row }: RowChange): string {
  const rows = [old, row].flatMap((each) =>
    each === undefined ? [] : JSON.stringify(each, plain),
  );
  return [kind, table.name, ...rows].join(' ');
}

function plain(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? Number(value) : value;
}

async function setUp() {
  const harness = makeHarness({ batchRows: 2 });
  const { kv, time } = harness;
  const session = await harness.open();
  const sql = (text: string): Promise<string[]> => linesOf(session, text);
  const scratch = new MemoryScratch();
  const beforeTables = kv.now();
  await sql(`CREATE TABLE t (id int PRIMARY KEY, code text UNIQUE, n int);
    CREATE TABLE u (id int PRIMARY KEY); CREATE TABLE other (id int);
    INSERT INTO t VALUES (1, 'a', 0), (2, 'b', 0)`);
  const tableIds = (await sql("VALUES ('u'::regclass::oid), ('t'::regclass::oid)")).map(Number);
  const { signal } = new AbortController();
  const feedAfter = (after: Timestamp): Promise<RowFeed> =>
    RowFeed.open(kv, { database: FIRST_DATABASE, tableIds, after, signal, scratch });
  /** Reads the feed up to the present, closes it, and returns its transactions. */
  const drain = async (feed: RowFeed): Promise<string[][]> => {
    const changes: RowChange[] = [];
    for (let resolved = 0; resolved < kv.now();) {
      const batch = await feed.next();
      expect(batch.changes.filter(({ ts }) => ts <= resolved)).toEqual([]);
      changes.push(...batch.changes);
      ({ resolved } = batch);
    }
    feed.close();
    const commits = [...new Set(changes.map(({ ts }) => ts))];
    return commits.map((at) => changes.filter(({ ts }) => ts === at).map(describeChange));
  };
  /** Runs each text as a transaction. The feed is opened only afterwards, when the catalog has moved on. */
  const changesOf = async (...texts: string[]): Promise<string[][]> => {
    const after = kv.now();
    for (const text of texts) await sql(text);
    return drain(await feedAfter(after));
  };
  return { kv, time, sql, scratch, beforeTables, feedAfter, drain, changesOf };
}

describe('the row feed', () => {
  it('delivers the net changes of a transaction in a fixed order', async () => {
    const { changesOf } = await setUp();
    const mixed = `INSERT INTO u VALUES (1); INSERT INTO other VALUES (1);
      INSERT INTO t VALUES (9, 'z', 0); DELETE FROM t WHERE id = 9;
      UPDATE t SET n = 1 WHERE id = 1; UPDATE t SET n = 2 WHERE id = 1; UPDATE t SET id = 0 WHERE id = 2`;
    expect(await changesOf(mixed, 'DELETE FROM t WHERE id = 0; TRUNCATE u')).toEqual([
      ['delete t [2,"b",0]', 'update t [1,"a",0] [1,"a",2]', 'insert t [0,"b",0]', 'insert u [1]'],
      ['truncate u', 'delete t [0,"b",0]'],
    ]);
  });

  it('turns a swap of unique keys into deletes and inserts', async () => {
    const { changesOf } = await setUp();
    const swap = `UPDATE t SET code = 'x' WHERE id = 1; UPDATE t SET code = 'a' WHERE id = 2;
      UPDATE t SET code = 'b' WHERE id = 1`;
    expect(await changesOf(swap, "UPDATE t SET code = 'c' WHERE id = 1")).toEqual([
      ['delete t [1,"a",0]', 'delete t [2,"b",0]', 'insert t [1,"b",0]', 'insert t [2,"a",0]'],
      ['update t [1,"b",0] [1,"c",0]'],
    ]);
  });

  it('decodes each row by the descriptor as of its commit', async () => {
    const { changesOf } = await setUp();
    expect(
      await changesOf(
        'DELETE FROM t WHERE id = 2',
        'ALTER TABLE t ADD extra int DEFAULT 7, DROP code',
        'UPDATE t SET n = 5',
        "ALTER TABLE t ALTER n TYPE text USING n || '!'",
        'ALTER TABLE t RENAME TO v; ALTER TABLE v ALTER id TYPE text',
        "UPDATE v SET extra = 8; TRUNCATE v; INSERT INTO v VALUES ('k')",
        'CREATE UNIQUE INDEX by_extra ON v (extra)',
        'ALTER TABLE v DROP CONSTRAINT t_pkey; ALTER TABLE v ADD PRIMARY KEY USING INDEX by_extra',
        "INSERT INTO v VALUES ('l', NULL, 1); DROP TABLE v",
      ),
    ).toEqual([
      ['delete t [2,"b",0]'],
      ['update t [1,0,7] [1,5,7]'],
      ['update t [1,5,7] [1,"5!",7]'],
      ['truncate v', 'insert v ["1","5!",7]'],
      ['truncate v', 'insert v ["k",null,7]'],
      ['truncate v', 'insert v ["k",null,7]'],
    ]);
  });

  it('sorts a large transaction in scratch files', async () => {
    const { changesOf, scratch } = await setUp();
    const load =
      'INSERT INTO t SELECT -i FROM generate_series(1, 300) i; DELETE FROM t WHERE id = 2';
    const sizes = { feedBatchBytes: 1000, feedSpoolBytes: 5000 };
    const inserts = Array.from({ length: 300 }, (_, i) => `insert t [${i - 300},null,null]`);
    expect(await withBulkSizes(sizes, () => changesOf(load))).toEqual([
      ['delete t [2,"b",0]', ...inserts],
    ]);
    expect(scratch.bytes).toBeGreaterThan(0);
    expect(scratch.openCount).toBe(0);
  });

  it('refuses a start before a table was created', async () => {
    const { feedAfter, beforeTables } = await setUp();
    await expect(feedAfter(beforeTables)).rejects.toMatchObject({ sqlState: '72000' });
  });

  it('follows the schema up to a start in the future, but delivers nothing before it', async () => {
    const { kv, time, sql, feedAfter, drain } = await setUp();
    const feed = await feedAfter(addMs(kv.now(), 5));
    await sql('TRUNCATE u; ALTER TABLE u ADD n int DEFAULT 3; INSERT INTO u VALUES (1)');
    time.advance(10);
    await sql('DELETE FROM u');
    expect(await drain(feed)).toEqual([['delete u [1,3]']]);
  });
});
