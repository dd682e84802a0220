/** Checks the requests that `row_revision` makes. */
import { afterEach, expect, it, vi } from 'vitest';
import { LocalTxn } from '../../support/local-kv-txn.ts';
import { linesOf, makeHarness } from '../../support/sql-harness.ts';

afterEach(() => vi.restoreAllMocks());

async function setUp() {
  const harness = makeHarness();
  const session = await harness.open();
  const sql = (text: string): Promise<string[]> => linesOf(session, text);
  await sql(`CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE own (id int PRIMARY KEY, row_revision int);
    INSERT INTO t SELECT generate_series(1, 600); INSERT INTO own VALUES (1, 1)`);
  return { sql };
}

it.each([
  ['SELECT count(row_revision) FROM t', 1],
  ['SELECT count(t.row_revision) FROM generate_series(1, 600) x LEFT JOIN t ON id = x', 1],
  ['SELECT count(t.id) FROM t, own WHERE row_revision = 1', 0],
])('looks up revisions in batches, and only if they are used: %s', async (text, fewest) => {
  const { sql } = await setUp();
  const spy = vi.spyOn(LocalTxn.prototype, 'getVersions');
  expect(await sql(text)).toEqual(['600']);
  expect(spy.mock.calls.length).toBeGreaterThanOrEqual(fewest);
  expect(spy.mock.calls.length).toBeLessThanOrEqual(10 * fewest);
});
