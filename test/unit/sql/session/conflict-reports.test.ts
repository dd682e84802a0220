/** Checks what a 40001 says, and what `pg_stat_conflicts` counts, on a cluster of three nodes. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { ReadSet } from '../../../../cluster/gateway/reads/read-set.ts';
import { BlockStatement } from '../../../../sql/session/conflicts/block-statement.ts';
import { ConflictStats } from '../../../../sql/session/stats/conflict-stats.ts';
import { must } from '../../../../base/assert.ts';
import { FIRST_KEYS } from '../../../../sql/catalog/store/catalog-keys.ts';
import { tableSpan } from '../../../../base/kv/keyspace.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import type { Cluster, Session } from '../../../../src/testing/index.ts';
import { DatabaseError, createCluster } from '../../../../src/testing/index.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

let cluster: Cluster;
let reader: Session;
let writer: Session;

beforeAll(async () => {
  cluster = await createCluster({ time: 'virtual' });
});
afterAll(() => cluster.close());

beforeEach(async () => {
  await cluster.reset();
  [reader, writer] = [await cluster.node(2).connect(), await cluster.node(3).connect()];
  await writer.query(`CREATE TABLE items (id int PRIMARY KEY, shelf text, n int);
    CREATE INDEX by_shelf ON items (shelf);
    CREATE TABLE notes (item int REFERENCES items);
    INSERT INTO items VALUES (1, 'a', 0), (2, 'b', 0);
    CREATE ROLE clerk;
    GRANT ALL ON notes TO clerk`);
});

const BUMP = 'UPDATE items SET n = n + 1 WHERE id = 1';
const WRITE_AND_COMMIT = ['INSERT INTO notes VALUES (NULL)', 'COMMIT'];

/** Runs `before` in a block, commits `change` in another session, and returns the error that `after` ends with. */
async function conflictOf(
  before: readonly string[],
  change: string,
  after = WRITE_AND_COMMIT,
): Promise<DatabaseError> {
  for (const text of ['BEGIN', ...before]) await reader.query(text);
  await writer.query(change);
  try {
    for (const text of after) await reader.query(text);
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    await reader.query('ROLLBACK');
    expect(error).toMatchObject({
      code: '40001',
      message: 'could not serialize access due to concurrent update',
    });
    return error;
  }
  throw new Error('the transaction did not fail');
}

describe('a 40001', () => {
  it.each([
    ['at the first write', WRITE_AND_COMMIT],
    ['in mid-block', ['SELECT * FROM items WHERE n > 0 FOR UPDATE', BUMP]],
  ])('names the row and its reader %s', async (_when, after) => {
    const read = 'SELECT n FROM items WHERE id = 1';
    const error = await conflictOf(['SELECT * FROM notes', read], BUMP, after);
    expect(error).toMatchObject({ schema: 'public', table: 'items' });
    expect(error.detail).toBe(
      'Another transaction wrote the row with key (id)=(1) in table "items" after this transaction looked up that ' +
        `row in index "items_pkey".\nIt was read by: ${read}`,
    );
    expect(error.hint).toContain('FOR UPDATE');
  });

  it('shortens the column list of a long statement, and keeps a password hidden', async () => {
    const columns = Array.from({ length: 200 }, (_, i) => `items.n AS n_${i}`).join(', ');
    const long = await conflictOf([`SELECT ${columns} FROM items WHERE id = 1`], BUMP);
    expect(long.detail).toContain('read by: SELECT items.n AS n_0, ... FROM items WHERE id = 1');
    const { rows } = await writer.query('SELECT query FROM pg_stat_conflicts');
    expect(rows).toEqual([{ query: 'SELECT items.n AS n_0, ... FROM items WHERE id = $1' }]);
    const login = `SELECT ${columns}, shelf AS password FROM items WHERE id = 1 AND shelf <> 'secret'`;
    expect((await conflictOf([login], BUMP)).detail).toMatch(/WHERE id = \$1 AND shelf <> \$2$/m);
  });

  it('is explained on the single-row fast path', async () => {
    const read = 'SELECT n FROM items WHERE id = 1';
    for (const text of [read, read, BUMP, BUMP]) await reader.query(text);
    const { detail } = await conflictOf([read], BUMP, [BUMP]);
    expect(detail).toContain(`"items_pkey".\nIt was read by: ${read}`);
  });

  it('tells a scan of the table from a scan of an index range', async () => {
    const whole = await conflictOf(['SELECT sum(n) FROM items'], BUMP);
    expect(whole.detail).toContain('scanned the whole table');
    expect(whole.hint).toContain('An index');
    const range = await conflictOf(
      ["SELECT id FROM items WHERE shelf = 'a'"],
      "INSERT INTO items VALUES (3, 'a')",
    );
    expect(range.detail).toContain('scanned a range of index "by_shelf"');
  });

  it('names the first statement of an implicit block', async () => {
    await reader.query('SELECT sum(n) FROM items; BEGIN');
    const { detail } = await conflictOf([], BUMP);
    expect(detail).toMatch(/read by: SELECT sum\(n\) FROM items$/);
  });

  it('says why a replay did not help', async () => {
    const differed = await conflictOf(
      ['SELECT max(n) < 5 FROM items', 'SELECT sum(n) FROM items'],
      BUMP,
    );
    expect(differed.detail).toMatch(/different result for: SELECT sum\(n\) FROM items$/);
    const refused = await conflictOf(
      ['SET LOCAL transaction_replay = off', 'SELECT sum(n) FROM items'],
      BUMP,
    );
    expect(refused.detail).toMatch(/could not be replayed because transaction_replay is off\.$/);
  });

  it('names the table in a block that has changed the schema', async () => {
    const error = await conflictOf(
      [
        'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE',
        'CREATE TABLE fresh ()',
        'SELECT sum(n) FROM items',
      ],
      BUMP,
    );
    expect(error.table).toBe('items');
  });

  it.each([
    ['may read the key', 'GRANT SELECT (id, n) ON items TO clerk', true],
    ['may not read the key', 'GRANT SELECT (n) ON items TO clerk', false],
    [
      'is subject to row security',
      'GRANT SELECT ON items TO clerk; ALTER TABLE items ENABLE ROW LEVEL SECURITY',
      false,
    ],
  ])('shows the key as appropriate if a local role %s', async (_what, grant, isShown) => {
    await writer.query(
      `${grant}; CREATE VIEW first AS SELECT n FROM items WHERE id = 1; GRANT SELECT ON first TO clerk`,
    );
    const { detail = '', table } = await conflictOf(
      ['SET LOCAL ROLE clerk', 'SELECT n FROM first'],
      BUMP,
    );
    expect(table).toBe('items');
    expect(detail.includes('(id)=(1)')).toBe(isShown);
  });
});

it.each([
  ['no key', undefined, 'The exact place is not known. This transaction read table "t".'],
  ['a sequence key', FIRST_KEYS.sequence('1'), 'changed the state of a sequence'],
  ['a catalog key', FIRST_KEYS.key('version'), 'changed the system catalog'],
])('a 40001 is explained if the leader reports %s', async (_what, key, detail) => {
  const harness = makeHarness();
  const session = await harness.open();
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery("CREATE TABLE t (id int); SELECT 't'::regclass::oid", sink);
  const reads = new ReadSet();
  reads.addSpan(tableSpan(Number(must(sink.results.at(-1)).rows[0]?.[0])));
  const begin = harness.kv.begin.bind(harness.kv);
  harness.kv.begin = (options) =>
    Object.assign(begin(options), { commit: () => Promise.reject(reads.conflictAt(key)) });
  await expect(async () =>
    session.simpleQuery('INSERT INTO t VALUES (1), (2)', sink),
  ).rejects.toMatchObject({
    detail: expect.stringContaining(detail) as unknown,
    table: key === undefined ? 't' : undefined,
  });
});

describe('pg_stat_conflicts', () => {
  const rows = async (columns: string): Promise<unknown[][]> => {
    const result = await writer.query(`SELECT ${columns} FROM pg_stat_conflicts ORDER BY query`);
    return result.rows.map((row) => Object.values(row));
  };

  it('sums the failures of all nodes without constants, and can be reset', async () => {
    await conflictOf(["SELECT n, 'secret' FROM items WHERE id = 1"], BUMP);
    reader = await cluster.node(1).connect();
    await conflictOf(["SELECT n, 'other' FROM items WHERE id = 1"], BUMP);
    expect(await rows('query, schemaname, relname, failures::int')).toEqual([
      ['SELECT n, $1 FROM items WHERE id = $2', 'public', 'items', 2],
    ]);
    await writer.query('SELECT pg_stat_reset_conflicts()');
    expect(await rows('query')).toEqual([]);
  });

  it('hides a constant that is cut off with a long statement', async () => {
    await conflictOf(
      [`SELECT n FROM items WHERE id = 1 AND shelf <> '${'secret'.repeat(500)}'`],
      BUMP,
    );
    expect(await rows('query')).toEqual([['SELECT n FROM items WHERE id = $1 AND shelf <> $2']]);
  });

  it('tells a leader change from a conflict with another transaction', async () => {
    await conflictOf(['SELECT n FROM items WHERE id = 1'], BUMP);
    await writer.query('ALTER RANGE 1 TRANSFER LEADER TO 1');
    await reader.query('BEGIN; SELECT n FROM items WHERE id = 2 FOR UPDATE');
    await reader.query('UPDATE items SET n = 5 WHERE id = 2');
    await cluster.crash(1);
    await expect(reader.query('COMMIT')).rejects.toMatchObject({ code: '40001' });
    await cluster.restart(1);
    expect(await rows('cause, relname')).toEqual([
      ['leader change', null],
      ['data', 'items'],
    ]);
  });

  it('counts a replay that hides a conflict from the client', async () => {
    for (const text of ['BEGIN', 'SELECT max(n) < 5 FROM items']) await reader.query(text);
    await writer.query(BUMP);
    for (const text of WRITE_AND_COMMIT) await reader.query(text);
    expect(await rows('query, relname, failures::int, replays::int')).toEqual([
      ['SELECT max(n) < $1 FROM items', 'items', 0, 1],
    ]);
  });

  it('counts automatic retries', async () => {
    const slow = reader.query(
      'SELECT sum(n) FROM items; SELECT pg_sleep(1); INSERT INTO notes VALUES (NULL)',
    );
    await writer.query(`SELECT pg_sleep(0.5); ${BUMP}`);
    await slow;
    expect(await rows('query, relname, failures::int, retries::int')).toEqual([
      ['SELECT sum(n) FROM items', 'items', 0, 1],
    ]);
  });

  it("hides other roles' statements, and lets only a superuser reset", async () => {
    await conflictOf(['SELECT sum(n) FROM items'], BUMP);
    await writer.query('SET ROLE clerk');
    expect(await rows('query, queryid, relname')).toEqual([
      ['<insufficient privilege>', null, null],
    ]);
    await expect(writer.query('SELECT pg_stat_reset_conflicts()')).rejects.toMatchObject({
      code: '42501',
    });
    await writer.query('RESET ROLE; GRANT pg_read_all_stats TO clerk; SET ROLE clerk');
    expect(await rows('relname')).toEqual([['items']]);
  });
});

it('a node evicts the conflict statistics with the oldest event', () => {
  const stats = new ConflictStats();
  const place = { user: 10, database: 5, tableId: undefined, schema: undefined, table: undefined };
  for (let i = 0; i < 1500; i++) {
    for (const id of ['hot', String(i)])
      stats.add({ ...place, id, text: '', cause: 'data', counts: { retries: 1 }, lastMs: i });
  }
  expect(stats.all()).toHaveLength(1000);
  expect(stats.all().find(({ id }) => id === 'hot')?.counts.retries).toBe(1500);
});

it('a block keeps only a bounded amount of long texts', () => {
  const [user, block] = [{ oid: 10, name: 'a', isSuperuser: true }, { keptTextLength: 0 }];
  const text = 'x'.repeat(60_000);
  const lengths = Array.from(
    { length: 10 },
    () => new BlockStatement(user, block, text).text.length,
  );
  expect(lengths.slice(7)).toEqual([60_000, 1024, 1024]);
});
