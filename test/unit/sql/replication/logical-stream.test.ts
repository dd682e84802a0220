/**
 * Checks decoding on the local key-value store. test/e2e/replication compares the plugins' formats with PostgreSQL's.
 */
import { describe, expect, it, vi } from 'vitest';
import { encodeMessageRow } from '../../../../sql/catalog/replication/message-rows.ts';
import { coverSpans } from '../../../../sql/feed/followed-tables.ts';
import type { SqlError } from '../../../../sql/errors/sql-error.ts';
import { FIRST_DATABASE } from '../../../../sql/functions/system/databases.ts';
import { LogicalStream } from '../../../../sql/replication/decoding/logical-stream.ts';
import {
  confirmedBy,
  formatLsn,
  lsnHigh,
  lsnLow,
  lsnOf,
} from '../../../../sql/catalog/replication/lsn.ts';
import { initialSnapshot } from '../../../../sql/session/catalog/catalog-state.ts';
import { DEFAULT_FORMAT } from '../../../../sql/types/format-context.ts';
import { UTF8 } from '../../../../sql/types/text/encoding.ts';
import { MemoryScratch } from '../../../../src/app/sim/memory-scratch.ts';
import { withBulkSizes } from '../../../../src/app/sim/small-bulk.ts';
import { tableSpan } from '../../../../base/kv/keyspace.ts';
import { spanContains, type Span } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { linesOf, makeHarness, virtualEnv } from '../../../support/sql-harness.ts';
import type { PluginName } from '../../../../sql/catalog/replication/slot-rows.ts';

/** Describes pgoutput's messages in short lines. Key columns have a star, and Begin and Commit are left out. */
function describePgoutput(messages: Buffer[]): string[] {
  const names = new Map();
  return messages.flatMap((bytes) => {
    let at = 1;
    const int = (size: number) => bytes.readUIntBE((at += size) - size, size);
    const text = (length: number) => bytes.toString('utf8', at, (at += length));
    const name = () => text(bytes.indexOf(0, at) + 1 - at).slice(0, -1);
    const many = (count: number, read: () => unknown) => Array.from({ length: count }, read).join();
    const kind = String.fromCharCode(bytes[0]!);
    if ('BCY'.includes(kind)) return [];
    const id = int(4);
    if (kind === 'T') return text(1) && `T ${many(id, () => names.get(int(4)))}`;
    if (kind === 'R') {
      names.set(id, name() && name());
      const column = () => [int(1) ? '*' : '', name(), text(8).slice(8)].join('');
      return `R ${names.get(id)} ${text(1)} ${many(int(2), column)}`;
    }
    let line = `${kind} ${names.get(id)}`;
    while (at < bytes.length)
      line += ` ${text(1)}(${many(int(2), () => (text(1) === 'n' ? '' : text(int(4))))})`;
    return line;
  });
}

async function setUp(schema: string) {
  const harness = makeHarness({ batchRows: 2 });
  const { kv } = harness;
  const env = virtualEnv(harness.time);
  const session = await harness.open();
  const sql = (text: string) => linesOf(session, text);
  await sql(schema);
  const warnings: string[] = [];
  const open = (after: Timestamp, plugin: PluginName, options: object, requested?: bigint) =>
    LogicalStream.open(
      { kv, env, scratch: new MemoryScratch() },
      {
        database: FIRST_DATABASE,
        plugin,
        options: Object.entries(options),
        after,
        requested,
        format: DEFAULT_FORMAT,
        encoding: UTF8,
        builtIns: initialSnapshot,
        onWarning: (message) => warnings.push(message),
        signal: new AbortController().signal,
      },
    );
  const read = async (
    after: Timestamp,
    plugin: PluginName,
    options: object,
    requested?: bigint,
  ) => {
    const stream = await open(after, plugin, options, requested);
    const all = [];
    for (let resolved = after; resolved < kv.now();) {
      const batch = await stream.next();
      expect(batch.messages.filter(({ ts }) => ts <= resolved)).toEqual([]);
      for (const each of batch.messages)
        all.push({ ...each, bytes: batch.bytes.subarray(each.start, each.end) });
      ({ resolved } = batch);
    }
    stream.close();
    return all;
  };
  /** Runs each text as a transaction, and only then reads the stream. */
  const run = async (texts: string[], plugin: PluginName, options: object) => {
    const after = kv.now();
    for (const text of texts) await sql(text);
    return (await read(after, plugin, options)).map(({ bytes }) => bytes);
  };
  const published = async (...texts: string[]) =>
    describePgoutput(await run(texts, 'pgoutput', PGOUTPUT));
  return { ...harness, sql, open, read, run, published, warnings };
}

const PGOUTPUT = { proto_version: '1', publication_names: 'p' };
const TABLE = 'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 10), (2, 20);';
const ALL = 'CREATE PUBLICATION p FOR ALL TABLES;';
const PARTITIONED = `CREATE TABLE m (id int PRIMARY KEY, v text) PARTITION BY RANGE (id);
  CREATE TABLE m1 (v text, id int NOT NULL); ALTER TABLE m ATTACH PARTITION m1 FOR VALUES FROM (0) TO (10);
  CREATE TABLE m2 PARTITION OF m DEFAULT;`;

describe('LSNs', () => {
  it('confirm exactly the commits whose record lies below them', () => {
    const ts = (2 ** 52 + 2 ** 22 + 5) as Timestamp;
    const confirmed = [1, 1010, 1011, 1016, 1017].map(
      (offset) => confirmedBy(lsnOf(ts, offset)) - ts,
    );
    expect(confirmed).toEqual([-1, -1, 0, 0, 0]);
    expect(confirmedBy(0n)).toBe(0);
    expect((BigInt(lsnHigh(ts)) << 32n) + BigInt(lsnLow(ts, 7))).toBe(lsnOf(ts, 7));
  });

  it('never fall in a large transaction, and avoid the shared one at which a stream resumes', async () => {
    const { kv, sql, read } = await setUp(
      `CREATE TABLE u (id int PRIMARY KEY, place int UNIQUE); INSERT INTO u SELECT g, g FROM generate_series(1, 1005) g;
       CREATE TABLE w (id int PRIMARY KEY, n int); INSERT INTO w VALUES (1, 1), (2, 2)`,
    );
    const after = kv.now();
    await sql('UPDATE u SET place = -place; UPDATE w SET n = 0');
    const messages = await read(after, 'test_decoding', {});
    const offsets = messages.map(({ offset }) => offset);
    const own = Array.from({ length: 1001 }, (_, i) => i + 1);
    const repeated = (count: number, offset: number) => new Array<number>(count).fill(offset);
    expect(offsets).toEqual([
      ...own,
      ...repeated(5, 1002),
      1004,
      1004,
      ...repeated(1005, 1006),
      1016,
    ]);
    for (const shared of [1002, 1004, 1006]) {
      const resumed = await read(after, 'test_decoding', {}, lsnOf(messages[0]!.ts, shared));
      expect(resumed.map(({ offset }) => offset)).toEqual(
        offsets.map((offset) => (offset === shared ? shared + 1 : offset)),
      );
    }
  });
});

describe('logical decoding messages', () => {
  it('confirm their timestamp only if nothing follows at it', async () => {
    const { kv, read } = await setUp(TABLE);
    const after = kv.now();
    for (const kinds of [
      [false, false],
      [true, false],
    ]) {
      const txn = kv.begin({ txnMaxBytes: 1 << 20, signal: new AbortController().signal });
      for (const isTransactional of kinds) {
        const message = { isTransactional, prefix: 'p', content: Buffer.of() };
        const { key, value } = encodeMessageRow(FIRST_DATABASE, kv.uniqueInt(), message);
        await txn.put(key, value, undefined);
      }
      await txn.commit();
    }
    const messages = await read(after, 'test_decoding', {});
    expect(messages.map(({ offset }) => offset)).toEqual([0, 1016, 0, 1, 2, 1016]);
  });

  it('keep their order across batches, in a transaction that changes the schema', async () => {
    const { run } = await setUp(TABLE);
    const text = `TRUNCATE t; INSERT INTO t VALUES (1, 99);
      SELECT pg_logical_emit_message(true, 'p', g::text) FROM generate_series(1, 20) g`;
    const messages = await run([text], 'test_decoding', { 'include-xids': '0' });
    const numbers = Array.from({ length: 20 }, (_, i) => String(i + 1));
    expect(messages.map((each) => String(each).split(':').at(-1))).toEqual([
      'BEGIN',
      ...numbers,
      ' (no-flags)',
      '99',
      'COMMIT',
    ]);
  });

  it('are limited in size', async () => {
    const { sql } = await setUp(TABLE);
    const emitted = sql("SELECT pg_logical_emit_message(true, 'p', repeat('x', 16 << 20))");
    await expect(emitted).rejects.toMatchObject({ code: '54000' });
  });
});

describe('pgoutput', () => {
  it('follows tables and publications from their own commits', async () => {
    const { published, warnings } = await setUp(TABLE);
    const lines = await published(
      'INSERT INTO t VALUES (3, 30)',
      'CREATE PUBLICATION p FOR TABLE t; INSERT INTO t VALUES (4, 40)',
      'CREATE TABLE u (k text); INSERT INTO u VALUES (1); ALTER PUBLICATION p ADD TABLE u',
      'ALTER TABLE t RENAME n TO m; UPDATE t SET m = 0 WHERE id = 1',
      'TRUNCATE t, u; INSERT INTO u VALUES (2)',
      'DROP PUBLICATION p',
      'INSERT INTO u VALUES (3)',
      ALL,
    );
    expect(lines).toEqual([
      'R t d *id,n',
      'I t N(4,40)',
      'R u d k',
      'I u N(1)',
      'R t d *id,m',
      'U t N(1,0)',
      'R t d *id,m',
      'R u d k',
      'T t,u',
      'I u N(2)',
    ]);
    expect(warnings).toEqual(['publication "p" was dropped or renamed, and is skipped']);
  });

  it('turns an update across a row filter into an insert or a delete', async () => {
    const { published } = await setUp(`${TABLE} ALTER TABLE t REPLICA IDENTITY FULL;
      CREATE PUBLICATION p FOR TABLE t WHERE (n > 15)`);
    expect(await published('UPDATE t SET n = 30 - n', 'UPDATE t SET n = n + 1')).toEqual([
      'R t f *id,*n',
      'I t N(1,20)',
      'D t O(2,20)',
      'U t O(1,20) N(1,21)',
    ]);
  });

  it('sends the old key only if the replica identity has changed', async () => {
    const { published } = await setUp(`CREATE TABLE t (k int NOT NULL UNIQUE, n int, secret int);
      ALTER TABLE t REPLICA IDENTITY USING INDEX t_k_key; INSERT INTO t VALUES (1, 1, 1);
      CREATE PUBLICATION p FOR TABLE t (k, n)`);
    const lines = await published('UPDATE t SET n = 2', 'UPDATE t SET k = 2', 'DELETE FROM t');
    expect(lines).toEqual(['R t i *k,n', 'U t N(1,2)', 'U t K(1,) N(2,2)', 'D t K(2,)']);
  });

  it('sends partitions as their root, and only the truncation of the root', async () => {
    const { published } = await setUp(`${PARTITIONED}
      CREATE PUBLICATION p FOR TABLE m WITH (publish_via_partition_root)`);
    const lines = await published(
      "INSERT INTO m VALUES (1, 'a'), (11, 'b')",
      'UPDATE m SET id = 12 WHERE id = 1',
      'TRUNCATE m2',
      'TRUNCATE m',
    );
    expect(lines.filter((line) => line !== 'R m d *id,v')).toEqual([
      'I m N(1,a)',
      'I m N(11,b)',
      'D m K(1,)',
      'I m N(12,a)',
      'T m',
    ]);
  });

  it('replaces all rows when the primary key changes', async () => {
    const { published } = await setUp(TABLE + ALL);
    const rows = ['I t N(1,10)', 'I t N(2,20)'];
    expect(await published('ALTER TABLE t ALTER id TYPE bigint')).toEqual([
      'R t d *id,n',
      'T t',
      ...rows,
    ]);
    // A subscriber could not truncate the table any more.
    const lines = await published(
      'CREATE TABLE child (id int REFERENCES t)',
      'ALTER TABLE t ALTER id TYPE numeric',
    );
    expect(lines).toEqual(['R t f *id,*n', 'D t O(1,10)', 'D t O(2,20)', 'R t d *id,n', ...rows]);
  });

  it('keeps the rows that a new key does not insert again', async () => {
    const { published } =
      await setUp(`${TABLE} CREATE TABLE m (id int NOT NULL) PARTITION BY LIST (id);
      CREATE TABLE keyed PARTITION OF m (PRIMARY KEY (id)) FOR VALUES IN (1);
      CREATE TABLE keyless PARTITION OF m DEFAULT; INSERT INTO m VALUES (1), (2);
      CREATE PUBLICATION p FOR TABLE t, m WITH (publish_via_partition_root)`);
    const lines = await published(
      'ALTER TABLE m ADD PRIMARY KEY (id)',
      "ALTER PUBLICATION p SET (publish = 'update, delete, truncate')",
      'ALTER TABLE t ALTER id TYPE bigint',
    );
    expect(lines).toEqual(['R m f *id', 'D m O(2)', 'R m d *id', 'I m N(2)']);
  });

  it('splits updates of unique columns only if deletes and inserts are published too', async () => {
    const { published } = await setUp(`${TABLE} CREATE UNIQUE INDEX ON t (n); ${ALL}`);
    const lines = await published(
      'UPDATE t SET n = n + 1',
      "ALTER PUBLICATION p SET (publish = 'insert, update')",
      'UPDATE t SET n = n + 1',
    );
    expect(lines.map((line) => line[0]).join('')).toBe('RDDIIUU');
  });

  it('filters the old rows of a converted column by their own type', async () => {
    const { published } = await setUp(`${TABLE} ALTER TABLE t REPLICA IDENTITY FULL;
      CREATE PUBLICATION p`);
    const convert = (type: string, filter: string) =>
      `ALTER TABLE t ALTER n TYPE ${type}; ALTER PUBLICATION p ADD TABLE t WHERE (${filter})`;
    const lines = await published(
      convert('numeric', 'n > 15'),
      `ALTER PUBLICATION p DROP TABLE t; ${convert('text', "lower(n) = '10'")}`,
    );
    const described = 'R t f *id,*n';
    expect(lines).toEqual([described, 'U t O(2,20) N(2,20)', described, 'U t O(1,10) N(1,10)']);
  });

  it('sends the transactions before one that it cannot decode, and says how to skip that', async () => {
    const { kv, sql, open } = await setUp(
      `${TABLE} CREATE PUBLICATION p FOR TABLE t WHERE (9 / n > 0)`,
    );
    const after = kv.now();
    await sql('INSERT INTO t VALUES (3, 1)');
    await sql('INSERT INTO t VALUES (4, 0)');
    const stream = await open(after, 'pgoutput', PGOUTPUT);
    const { bytes, messages, resolved } = await stream.next();
    expect(messages.map(({ start }) => String.fromCharCode(bytes[start]!)).join('')).toBe('BRIC');
    const hint = expect.stringContaining(formatLsn(lsnOf((resolved + 1) as Timestamp)));
    await expect(stream.next()).rejects.toMatchObject({ sqlState: '22012', hint });
    stream.close();
  });

  it('sends a rewrite as updates, unless the table has no replica identity', async () => {
    const { published } = await setUp(`CREATE TABLE full_rows (n int); CREATE TABLE keyless (n int);
      ALTER TABLE full_rows REPLICA IDENTITY FULL;
      INSERT INTO full_rows VALUES (1); INSERT INTO keyless VALUES (1); ${ALL}`);
    const lines = await published(
      'ALTER TABLE keyless ALTER n TYPE boolean USING n > 0',
      'ALTER TABLE full_rows ALTER n TYPE boolean USING n > 0, ADD m int DEFAULT 7',
    );
    expect(lines).toEqual(['R full_rows f *n,*m', 'U full_rows O(1,7) N(t,7)']);
  });

  it('repeats the same messages from every position, however the batches are cut', async () => {
    const { kv, sql, read } = await setUp(TABLE + ALL);
    const starts: Timestamp[] = [];
    for (const text of [
      'INSERT INTO t SELECT i, i FROM generate_series(3, 1100) i',
      'CREATE TABLE a (k int); CREATE TABLE b (k int); INSERT INTO b VALUES (1); DELETE FROM t WHERE id < 9',
      'TRUNCATE a, b, t; INSERT INTO a VALUES (2)',
    ]) {
      starts.push(kv.now());
      await sql(text);
    }
    const messagesAfter = async (after: Timestamp) =>
      (await read(after, 'pgoutput', PGOUTPUT))
        .filter(({ isPreamble }) => !isPreamble)
        .map(({ ts, offset, bytes }) => [ts, offset, bytes.toString('hex')] as const);
    const whole = await messagesAfter(starts[0]!);
    expect(whole).toHaveLength(1100 + 11 + 4);
    await withBulkSizes({ feedBatchBytes: 1, feedSpoolBytes: 20_000 }, async () => {
      for (const after of starts)
        expect(await messagesAfter(after)).toEqual(whole.filter(([ts]) => ts > after));
    });
  });

  it('orders a transaction in the same way whether or not its first part is sent early', async () => {
    const { kv, sql, read } = await setUp(`CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, n int);
      INSERT INTO t SELECT i, i, 0 FROM generate_series(2, 16, 2) i; ${ALL}`);
    const after = kv.now();
    await sql(`UPDATE t SET n = 1 WHERE id IN (2, 6, 12); UPDATE t SET u = -u WHERE id IN (4, 10);
      DELETE FROM t WHERE id IN (8, 14); INSERT INTO t VALUES (1, 4, 0), (7, 7, 0), (15, 15, 0)`);
    await sql(`UPDATE t SET n = 2 WHERE id IN (2, 6); UPDATE t SET u = 14 WHERE id = 4;
      INSERT INTO t VALUES (3, -4, 0)`);
    for (let batchRows = 1; batchRows <= 14; batchRows++) {
      vi.spyOn(kv, 'batchRows', 'get').mockReturnValue(batchRows);
      const messages = await read(after, 'pgoutput', PGOUTPUT);
      const changes = describePgoutput(messages.map(({ bytes }) => bytes))
        .filter((line) => /^[IUD]/.test(line))
        .map((line) => line.replace(/ t .\((\d+).*/, '$1'));
      expect(changes.join(' ')).toBe('D8 D14 U2 D4 U6 D10 U12 I1 I7 I15 I4 I10 U2 U4 U6 I3');
    }
  });

  it('opens one feed for a backlog with many new tables', async () => {
    const { kv, time, sql, read } = await setUp(ALL);
    const after = kv.now();
    for (let i = 0; i < 10; i++) await sql(`CREATE TABLE t${i} AS SELECT ${i} AS n`);
    time.advance(5000);
    await sql('INSERT INTO t0 VALUES (10)');
    const feed = vi.spyOn(kv, 'feed');
    const lines = describePgoutput(
      (await read(after, 'pgoutput', PGOUTPUT)).map(({ bytes }) => bytes),
    );
    expect(lines.filter((line) => line.startsWith('I'))).toHaveLength(11);
    expect(feed.mock.calls.filter(([{ wantsOld }]) => wantsOld)).toHaveLength(1);
  });

  it('covers thousands of tables with few spans', () => {
    const tables = Array.from({ length: 3000 }, (_, i) =>
      tableSpan(20_000 + i * 3 + (i > 9 ? 500 : 0)),
    );
    const spans = coverSpans(tables.toReversed());
    const isCovered = ({ start }: Span) => spans.some((span) => spanContains(span, start));
    expect(spans).toHaveLength(128);
    expect(tables.every(isCovered)).toBe(true);
    expect(isCovered(tableSpan(20_300))).toBe(false);
  });
});

describe('a row that its transaction inserts and deletes', () => {
  const SLOT = "SELECT pg_create_logical_replication_slot('s', 'pgoutput')";
  const OUTBOX = `CREATE TABLE o (id int PRIMARY KEY, u int UNIQUE); INSERT INTO o VALUES (1, 1), (2, 2); ${ALL}`;

  async function changesOf(schema: string, ...texts: string[]): Promise<string[]> {
    const { sql, published } = await setUp(`${OUTBOX} ${schema}`);
    await sql(SLOT);
    return (await published(...texts)).filter((line) => !line.startsWith('R'));
  }

  it.each([
    ['by key', '', 'DELETE FROM o WHERE id = 5'],
    ['by a scan', '', 'DELETE FROM o WHERE u % 5 = 0'],
    ['in a routine', '', 'DO $$ BEGIN DELETE FROM o WHERE id = 5; END $$'],
    ['by MERGE', '', 'MERGE INTO o USING (VALUES (5)) v (n) ON id = n WHEN MATCHED THEN DELETE'],
    [
      'by a trigger',
      `CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN DELETE FROM o WHERE id = NEW.id; RETURN NULL; END';
       CREATE TRIGGER f AFTER INSERT ON o FOR EACH ROW EXECUTE FUNCTION f()`,
      '',
    ],
  ])('is sent each time that it is deleted %s', async (_how, schema, deletion) => {
    const text = `INSERT INTO o VALUES (5, 50); ${deletion}`;
    const once = ['I o N(5,50)', 'D o K(5,)'];
    expect(await changesOf(schema, text, text)).toEqual([...once, ...once]);
  });

  it('is sent after a cascade, from a partition, and without a key', async () => {
    const schema = `${PARTITIONED} CREATE TABLE c (o int REFERENCES o ON DELETE CASCADE);
      ALTER TABLE c REPLICA IDENTITY FULL`;
    const texts = [
      'INSERT INTO c VALUES (1); DELETE FROM o WHERE id = 1',
      "INSERT INTO m VALUES (3, 'a'); DELETE FROM m",
    ];
    expect(await changesOf(schema, ...texts)).toEqual([
      'I c N(1)',
      'D c O(1)',
      'D o K(1,)',
      'I m1 N(a,3)',
      'D m1 K(,3)',
    ]);
  });

  it('follows a truncate, and precedes the rows that take its keys', async () => {
    const again = 'INSERT INTO o VALUES (1, 2); DELETE FROM o; INSERT INTO o VALUES (1, 3), (4, 2)';
    expect(await changesOf('', `TRUNCATE o; ${again}`)).toEqual([
      'T o',
      'I o N(1,2)',
      'D o K(1,)',
      'I o N(1,3)',
      'I o N(4,2)',
    ]);
  });

  it.each([
    ['UPDATE o SET u = 9 WHERE id = 1; DELETE FROM o WHERE id = 1', ['D o K(1,)']],
    [
      `INSERT INTO o VALUES (5, 9); DELETE FROM o WHERE id = 5; INSERT INTO o VALUES (5, 8); DELETE FROM o WHERE id = 5;
       INSERT INTO o VALUES (5, 8), (4, 4); DELETE FROM o WHERE id > 2`,
      [
        'I o N(5,9)',
        'D o K(5,)',
        'I o N(5,8)',
        'D o K(5,)',
        'I o N(4,4)',
        'I o N(5,8)',
        'D o K(4,)',
        'D o K(5,)',
      ],
    ],
    [
      'BEGIN; INSERT INTO o VALUES (5, 9); SAVEPOINT s; DELETE FROM o WHERE id = 5; ROLLBACK TO s; COMMIT',
      ['I o N(5,9)'],
    ],
  ])('never collides at a subscriber: %s', async (text, expected) => {
    expect(await changesOf('', text)).toEqual(expected);
  });

  it('leaves a subscriber with the same rows after any three statements', async () => {
    const { kv, sql, read } = await setUp(OUTBOX);
    await sql(SLOT);
    const statements = [
      'INSERT INTO o VALUES (3, 3) ON CONFLICT DO NOTHING',
      'INSERT INTO o VALUES (4, 1) ON CONFLICT DO NOTHING',
      'INSERT INTO o VALUES (1, 3) ON CONFLICT DO NOTHING',
      'UPDATE o SET u = u * 100 + id',
      'UPDATE o SET id = id + 10 WHERE u = 1',
      'DELETE FROM o WHERE id = 1',
    ];
    const texts = statements
      .flatMap((a) => statements.flatMap((b) => statements.map((c) => `${a}; ${b}; ${c}`)))
      .flatMap((text) => [
        `${text}; DELETE FROM o WHERE id <> 2 AND id <> 1`,
        'DELETE FROM o; INSERT INTO o VALUES (1, 1), (2, 2)',
      ]);
    const after = kv.now();
    for (const text of texts)
      await sql(text).catch((error: unknown) => expect(error).toMatchObject({ sqlState: '55006' }));
    const messages = (await read(after, 'pgoutput', PGOUTPUT)).map(({ bytes }) => bytes);
    const rows = new Map([['1', '1']]).set('2', '2');
    for (const line of describePgoutput(messages).filter((each) => !each.startsWith('R'))) {
      const [id = '', u] = line.match(/-?\d+/g) ?? [];
      expect(rows.delete(id), line).toBe(!line.startsWith('I'));
      if (u === undefined) continue;
      expect([...rows.values()], line).not.toContain(u);
      rows.set(id, u);
    }
    expect(Object.fromEntries(rows)).toEqual({ 1: '1', 2: '2' });
  });

  it('has the highest LSN at the last delete of a key that it has used many times', async () => {
    const { kv, sql, read } = await setUp(OUTBOX);
    await sql(SLOT);
    const after = kv.now();
    await sql(`DO 'BEGIN FOR i IN 1..600 LOOP
      INSERT INTO o VALUES (5, -i); DELETE FROM o WHERE id = 5; END LOOP; END'`);
    const changes = await withBulkSizes({ feedBatchBytes: 500 }, () =>
      read(after, 'pgoutput', PGOUTPUT),
    );
    expect(describePgoutput(changes.map(({ bytes }) => bytes)).slice(1)).toEqual(
      Array.from({ length: 600 }, (_, i) => [`I o N(5,${-1 - i})`, 'D o K(5,)']).flat(),
    );
    expect(changes.slice(-4).map(({ offset }) => offset)).toEqual([1002, 1002, 1004, 1016]);
  });

  it('is deleted at a higher LSN, however the stream is divided into batches', async () => {
    const { kv, sql, read } = await setUp(OUTBOX);
    await sql(SLOT);
    const after = kv.now();
    await sql(`INSERT INTO o SELECT g, g FROM generate_series(3, 1102) g; DELETE FROM o WHERE id > 1;
      UPDATE o SET u = 0; INSERT INTO o VALUES (1102, 1)`);
    const lines = async (): Promise<string[]> =>
      (await read(after, 'test_decoding', {})).map(
        ({ offset, bytes }) =>
          `${offset} ${/INSERT|UPDATE|DELETE|COMMIT/.exec(String(bytes))?.[0]}`,
      );
    const whole = await lines();
    expect(whole).toHaveLength(2205);
    expect([...new Set(whole.slice(1001))]).toEqual([
      '1002 INSERT',
      '1004 DELETE',
      '1006 UPDATE',
      '1008 INSERT',
      '1016 COMMIT',
    ]);
    expect(await withBulkSizes({ feedBatchBytes: 5000 }, lines)).toEqual(whole);
  });
});

describe('a statement that would keep changes from a slot', () => {
  const SCHEMA = `${TABLE} ${PARTITIONED} CREATE SCHEMA s; CREATE TABLE s.t (id int PRIMARY KEY);
    CREATE TABLE o (id int PRIMARY KEY, u int UNIQUE); INSERT INTO o VALUES (1, 1);
    CREATE TABLE d (id int PRIMARY KEY, u int UNIQUE DEFERRABLE); INSERT INTO d VALUES (1, 1);
    CREATE TABLE x (id int PRIMARY KEY, r int4range, EXCLUDE USING gist (r WITH &&));
    CREATE UNLOGGED TABLE unlogged (id int); CREATE TEMP TABLE temporary (id int);`;
  const LISTED = 'CREATE PUBLICATION p FOR TABLE t, m, o, d, x, TABLES IN SCHEMA s';
  const transient = (table: string, values: string): string =>
    `INSERT INTO ${table} VALUES (${values}); DELETE FROM ${table} WHERE id > 2`;

  async function outcome(publication: string, plugin: string, text: string): Promise<string> {
    const { sql } = await setUp(SCHEMA + publication);
    if (plugin !== '') await sql(`SELECT pg_create_logical_replication_slot('s', '${plugin}')`);
    try {
      await sql(`BEGIN; ${text}; COMMIT`);
      return 'ok';
    } catch (error) {
      return (error as SqlError).sqlState;
    }
  }

  it.each([
    ['INSERT INTO t VALUES (3); DROP TABLE t', '55006'],
    ['DELETE FROM t; DROP TABLE t', '55006'],
    ['TRUNCATE t; DROP TABLE t', '55006'],
    ["UPDATE t SET n = 0; DO 'BEGIN DROP TABLE t; END'", '55006'],
    ['INSERT INTO s.t VALUES (1); DROP SCHEMA s CASCADE', '55006'],
    ['INSERT INTO m VALUES (1); DROP TABLE m', '55006'],
    ['INSERT INTO m VALUES (1); DROP TABLE m1', '55006'],
    ['INSERT INTO s.t VALUES (1); ALTER TABLE s.t SET UNLOGGED', '55006'],
    ['INSERT INTO t VALUES (3); TRUNCATE t', '55006'],
    [`${transient('t', '3')}; DROP TABLE t`, '55006'],
    [`${transient('t', '3')}; TRUNCATE t`, '55006'],
    [`${transient('t', '3')}; ALTER TABLE t ADD c int`, '55006'],
    [`${transient('t', '3')}; ALTER TABLE t DROP CONSTRAINT t_pkey`, '55006'],
    [`${transient('o', '3, 3')}; ${transient('o', '4, 3')}`, '55006'],
    [`DELETE FROM o; ${transient('o', '3, 1')}`, '55006'],
    [transient('d', '3, 3'), '55006'],
    [transient('x', "3, '[1,2]'"), '55006'],
    ['INSERT INTO m VALUES (1); ALTER TABLE m DETACH PARTITION m1', 'ok'],
    ['INSERT INTO s.t VALUES (1); CREATE SCHEMA z; ALTER TABLE s.t SET SCHEMA z', 'ok'],
    ['DELETE FROM t; ALTER PUBLICATION p DROP TABLE t', 'ok'],
    ['DELETE FROM t; DROP PUBLICATION p', 'ok'],
    ["DELETE FROM t; ALTER PUBLICATION p SET (publish = 'insert')", 'ok'],
    ['DELETE FROM t; ALTER PUBLICATION p SET TABLE t WHERE (id > 5)', 'ok'],
  ])('is refused only if a slot could send them: %s', async (text, withoutPublications) => {
    expect(await outcome(LISTED, 'pgoutput', text)).toBe('55006');
    expect(await outcome(LISTED, 'test_decoding', text)).toBe(withoutPublications);
    expect(await outcome(LISTED, '', text)).toBe('ok');
    if (!text.includes('PUBLICATION')) expect(await outcome('', 'pgoutput', text)).toBe('ok');
  });

  it.each([
    'INSERT INTO o VALUES (3); DROP TABLE t',
    'DELETE FROM t WHERE id = 9; SELECT FROM t FOR UPDATE; DROP TABLE t',
    'SAVEPOINT a; INSERT INTO t VALUES (3); ROLLBACK TO a; DROP TABLE t',
    'SAVEPOINT a; TRUNCATE t; ROLLBACK TO a; DROP TABLE t',
    'CREATE TABLE s.u AS TABLE t; TRUNCATE s.u; INSERT INTO s.u TABLE t; DROP TABLE s.u',
    'INSERT INTO unlogged VALUES (1); INSERT INTO temporary VALUES (1); DROP TABLE unlogged, temporary',
    'ALTER TABLE s.t SET UNLOGGED; INSERT INTO s.t VALUES (1); DROP TABLE s.t',
    'INSERT INTO m VALUES (1); ALTER TABLE m DETACH PARTITION m2; ALTER PUBLICATION p DROP TABLE t',
    'INSERT INTO s.t VALUES (1); ALTER SCHEMA s RENAME TO z; ALTER PUBLICATION p RENAME TO q',
    'UPDATE t SET n = 0; DELETE FROM t WHERE id = 1; ALTER TABLE t ADD c int; TRUNCATE t',
    'INSERT INTO t VALUES (3); ALTER TABLE t DROP CONSTRAINT t_pkey, DROP n',
    'DELETE FROM o; ALTER PUBLICATION p SET TABLE o, t WHERE (id > 5)',
    'ALTER PUBLICATION p SET TABLE t WHERE (id > 5); DELETE FROM t; ALTER PUBLICATION p ADD TABLE o',
    'UPDATE d SET u = 2; DELETE FROM d; UPDATE o SET u = 2; DELETE FROM o',
  ])('is not one that loses nothing: %s', async (text) => {
    for (const plugin of ['pgoutput', 'test_decoding'])
      expect(await outcome(LISTED, plugin, text)).toBe('ok');
  });

  it('includes a detach only if the partition was sent as its parent', async () => {
    const text = 'INSERT INTO m VALUES (1); ALTER TABLE m DETACH PARTITION m1';
    const viaRoot = 'CREATE PUBLICATION p FOR ALL TABLES WITH (publish_via_partition_root)';
    expect(await outcome(ALL, 'pgoutput', text)).toBe('ok');
    expect(await outcome(viaRoot, 'pgoutput', text)).toBe('55006');
  });
});

describe('the text plugins', () => {
  it('print object names and valid JSON for any name or value', async () => {
    const { run } = await setUp(`CREATE SCHEMA "a b"; CREATE TYPE "a b"."c""d" AS ENUM ('x');
      CREATE TABLE "t""," ("k""" "a b"."c""d", f float8, r regclass, s text)`);
    const insert = `INSERT INTO "t""," VALUES ('x', 'NaN', '"t"","', E'"\\\\\\n')`;
    const [first] = await run([insert], 'wal2json', { 'add-tables': 'x.y, *.t"\\,' });
    expect(JSON.parse(String(first)).change).toEqual([
      {
        kind: 'insert',
        schema: 'public',
        table: 't",',
        columnnames: ['k"', 'f', 'r', 's'],
        columntypes: ['"a b"."c""d"', 'double precision', 'regclass', 'text'],
        columnvalues: ['x', null, 'public."t"","', '"\\\n'],
      },
    ]);
  });

  it('name functions and built-in objects as of each commit', async () => {
    const { run } = await setUp(`CREATE FUNCTION f(int) RETURNS int RETURN 1;
      CREATE TABLE t (own regprocedure, built_in regproc, catalog regclass, nothing regproc)`);
    const insert = (name: string) => `INSERT INTO t VALUES ('${name}(int)', 'now', 'pg_type', 0)`;
    const texts = [insert('f'), 'ALTER FUNCTION f RENAME TO g', insert('g')];
    const messages = await run(texts, 'wal2json', {});
    expect(messages.map((each) => JSON.parse(String(each)).change[0].columnvalues)).toEqual([
      ['public.f(integer)', 'now', 'pg_type', '-'],
      ['public.g(integer)', 'now', 'pg_type', '-'],
    ]);
  });

  it('name schemas and roles as of each commit', async () => {
    const { run } = await setUp(`CREATE SCHEMA s; CREATE ROLE ann; CREATE DOMAIN who AS regrole;
      CREATE TYPE pair AS (a who, b regnamespace[]);
      CREATE TABLE t (s regnamespace, r regrole); CREATE TABLE nested (p pair[])`);
    const texts = [
      "INSERT INTO t VALUES ('s', 'ann')",
      'ALTER SCHEMA s RENAME TO "S"',
      'ALTER ROLE ann RENAME TO bob',
      `INSERT INTO nested VALUES (ARRAY[('bob', '{"\\"S\\""}')::pair])`,
      'DROP ROLE bob',
    ];
    const messages = await run(texts, 'wal2json', {});
    expect(messages.map((each) => JSON.parse(String(each)).change[0].columnvalues)).toEqual([
      ['s', 'ann'],
      [expect.stringMatching(/^\{"\(bob,\W+S\W+$/)],
    ]);
  });

  it('skip what a table without replica identity cannot name, with one warning', async () => {
    const { run, warnings } = await setUp('CREATE TABLE k (n int); INSERT INTO k VALUES (1)');
    const options = { 'format-version': '2', 'include-transaction': 'off' };
    expect(await run(['UPDATE k SET n = 2', 'DELETE FROM k'], 'wal2json', options)).toEqual([]);
    expect(warnings).toHaveLength(1);
    const texts = ['INSERT INTO k VALUES (3)', 'DELETE FROM k'];
    const lines = await run(texts, 'test_decoding', { 'include-xids': '0' });
    expect(lines.map(String)).toEqual([
      'BEGIN',
      'table public.k: INSERT: n[integer]:3',
      'COMMIT',
      'BEGIN',
      'table public.k: DELETE: (no-tuple-data)',
      'COMMIT',
    ]);
  });
});

describe('bad options', () => {
  it.each([
    ['pgoutput', { publication_names: 'p' }, '0A000'],
    ['pgoutput', { ...PGOUTPUT, proto_version: '5' }, '0A000'],
    ['pgoutput', { ...PGOUTPUT, two_phase: 'on' }, '0A000'],
    ['pgoutput', { proto_version: '1' }, '22023'],
    ['pgoutput', { ...PGOUTPUT, publication_names: 'p,"q' }, '42602'],
    ['pgoutput', { ...PGOUTPUT, publication_names: 'p,q' }, '42704'],
    ['wal2json', { 'format-version': '3' }, '22023'],
    ['wal2json', { 'add-tables': 'a.b,c' }, '22023'],
    ['wal2json', { actions: 'merge' }, '22023'],
    ['wal2json', { 'filter-origins': '1' }, '0A000'],
    ['test_decoding', { 'include-xids': 'perhaps' }, '22023'],
    ['test_decoding', { unknown: undefined }, '22023'],
  ] as const)('%s %j fails with %s', async (plugin, options, sqlState) => {
    const { kv, open } = await setUp(ALL);
    await expect(open(kv.now(), plugin, options)).rejects.toMatchObject({ sqlState });
  });
});
