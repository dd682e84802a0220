/** Tests CREATE INDEX on a large table, with other sessions' statements interleaved at chosen points. */
import { beforeEach, expect, it, vi } from 'vitest';
import { Yielder } from '../../../../sql/exec/operator.ts';
import { IndexCodec } from '../../../../sql/exec/tables/table-codec.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import type { Harness } from '../../../support/sql-harness.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

const ROWS = 6000;

let harness: Harness;
let creator: Session;
let writer: Session;

async function run(session: Session, text: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(text, sink);
  return sink.results.flatMap(({ rows }) => rows.flat()).join(' ');
}

/**
 * Runs one of `texts` before each commit of the index backfill. The first commit is the first try to write all sorted
 * entries. If all such tries fail, the next commits cover the first 4,000 rows and then the rest. Returns `texts`, from
 * which executed statements are removed.
 */
function interleave(texts: string[]): string[] {
  const { kv } = harness;
  const begin = kv.begin.bind(kv);
  let isFilling = false;
  kv.begin = (options) => {
    const txn = begin(options);
    const isRetry = isFilling && options.asOf !== undefined;
    isFilling ||= options.asOf !== undefined;
    const isOfClient = options.isInBlock !== undefined;
    if (!isFilling || isRetry || isOfClient) return txn;
    const commit = txn.commit.bind(txn);
    txn.commit = async () => {
      isFilling = false;
      await run(writer, texts.shift() ?? '');
      isFilling = true;
      return commit();
    };
    return txn;
  };
  return texts;
}

async function expectComplete(): Promise<void> {
  const byIndex = 'SELECT count(*), sum(id * u) FROM t WHERE u BETWEEN -10 AND 100000';
  expect(await run(creator, `EXPLAIN ${byIndex}`)).toContain('t_u');
  expect(await run(creator, byIndex)).toBe(
    await run(creator, 'SELECT count(*), sum(id * u) FROM t'),
  );
}

beforeEach(async () => {
  harness = makeHarness();
  creator = await harness.open();
  writer = await harness.open();
  await run(
    creator,
    `CREATE TABLE t (id int PRIMARY KEY, u int); INSERT INTO t SELECT g, g FROM generate_series(1, ${ROWS}) g`,
  );
});

it.each([
  'DELETE FROM t WHERE id = 7',
  'UPDATE t SET u = -1 WHERE id = 7',
  'INSERT INTO t VALUES (0, 9999)',
])('indexes the current rows when %s runs after its snapshot', async (text) => {
  const left = interleave([text]);
  await run(creator, 'CREATE INDEX t_u ON t (u)');
  expect(left).toEqual([]);
  await expectComplete();
});

it('detects a duplicate key inserted before the original row was indexed', async () => {
  interleave(['INSERT INTO t VALUES (0, 7)']);
  await expect(run(creator, 'CREATE UNIQUE INDEX t_u ON t (u)')).rejects.toMatchObject({
    sqlState: '23505',
  });
});

it('indexes such a duplicate if the original row is deleted before its batch commits', async () => {
  interleave(['INSERT INTO t VALUES (0, 7); DELETE FROM t WHERE id = 7']);
  await run(creator, 'CREATE UNIQUE INDEX t_u ON t (u)');
  await expectComplete();
});

it('indexes such a duplicate if the original is deleted while rows are indexed one by one', async () => {
  const takeKey = `INSERT INTO t VALUES (-1, ${ROWS}); DELETE FROM t WHERE id = ${ROWS}`;
  const left = interleave(['ALTER TABLE t ADD x int', '', takeKey]);
  await run(creator, 'CREATE UNIQUE INDEX t_u ON t (u)');
  expect(left).toEqual([]);
  await expectComplete();
});

it('yields between expensive rows while it indexes them one by one', async () => {
  const left = interleave(['ALTER TABLE t ADD x int', '', '']);
  const entries = vi.spyOn(IndexCodec.prototype, 'entries');
  const rowsAtYields = new Set<number>();
  const yieldNow = Reflect.get(Yielder.prototype, 'yieldNow');
  vi.spyOn(Yielder.prototype, 'yieldNow').mockImplementation(function (this: Yielder) {
    rowsAtYields.add(entries.mock.calls.length);
    return yieldNow.call(this);
  });
  await run(creator, `CREATE INDEX ON t (ascii(repeat('a', (u <= 50)::int * 100000)))`);
  expect(left).toEqual([]);
  expect([...rowsAtYields].filter((rows) => rows > 0 && rows < 50)).not.toEqual([]);
});
