/** Checks that a catalog query after a schema change does work for the changed objects, and not for the whole schema. */
import { beforeAll, expect, it, vi } from 'vitest';
import { SortedRows } from '../../../../sql/pg-catalog/sorted-rows.ts';
import { Planner } from '../../../../sql/plan/planner.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import type { Harness } from '../../../support/sql-harness.ts';
import { harnessOver, linesOf, makeHarness } from '../../../support/sql-harness.ts';

const TABLES = 100;
const COLUMNS = `SELECT column_name FROM information_schema.columns WHERE table_name = 't1'`;

const node = makeHarness();
let session: Session;

beforeAll(async () => {
  session = await node.open();
  await linesOf(session, 'CREATE TABLE users (id int PRIMARY KEY)');
  for (let i = 0; i < TABLES; i++) {
    await linesOf(session, `CREATE TABLE t${i} (id serial PRIMARY KEY, by int REFERENCES users)`);
  }
});

/** Returns the work of a catalog query that follows `change`. */
async function workAfter(change: string, at: Harness, reader: Session) {
  await linesOf(reader, COLUMNS);
  await linesOf(session, change);
  const { catalogDescriptorsRead, catalogPartsChecked } = at.counters;
  const columns = await linesOf(reader, COLUMNS);
  return {
    columns,
    read: at.counters.catalogDescriptorsRead - catalogDescriptorsRead,
    checked: at.counters.catalogPartsChecked - catalogPartsChecked,
  };
}

it.each(['autocommit', 'block', 'other node'])(
  'reads only the changed objects: %s',
  async (how) => {
    const at = how === 'other node' ? harnessOver(node.kv, node.time) : node;
    const reader = at === node ? session : await at.open();
    if (how === 'block') await linesOf(session, 'BEGIN');
    for (const [change, changed] of [
      ['ALTER TABLE t1 ADD extra int', 1],
      ['ALTER TABLE t1 DROP extra', 1],
      ['ALTER TABLE users ADD extra int', 1],
      ['ALTER TABLE users DROP extra', 1],
      ['CREATE TABLE more (by int REFERENCES users)', 2],
      ['DROP TABLE more', 2],
    ] as const) {
      const { read, checked } = await workAfter(change, at, reader);
      expect(read, change).toBe(changed);
      expect(checked, change).toBeLessThan(TABLES / 2);
    }
    if (how === 'block') await linesOf(session, 'COMMIT');
  },
);

it('reads all descriptors if the node has missed an invalidation', async () => {
  const missed = vi.spyOn(node.kv, 'schemaChangesSince').mockReturnValue([]);
  const { columns, read } = await workAfter('ALTER TABLE t1 ADD missed int', node, session);
  missed.mockRestore();
  expect(columns).toContain('missed');
  expect(read).toBeGreaterThan(2 * TABLES);
});

it('plans a catalog query once in a transaction that changes the schema', async () => {
  const query = `${COLUMNS} ORDER BY 1`;
  const plan = vi.spyOn(Planner.prototype, 'plan');
  await linesOf(session, 'BEGIN; ALTER TABLE t1 ADD one int');
  expect(await linesOf(session, query)).toContain('one');
  await linesOf(session, 'ALTER TABLE t1 ADD two int');
  plan.mockClear();
  expect(await linesOf(session, query)).toContain('two');
  expect(plan).not.toHaveBeenCalled();
  plan.mockRestore();
  await linesOf(session, 'ROLLBACK');
});

it('plans a catalog query again once the transaction overloads one of its functions', async () => {
  const query = `SELECT upper(relname) FROM pg_class WHERE oid = 1259`;
  expect(await linesOf(session, query)).toEqual(['PG_CLASS']);
  await linesOf(session, `BEGIN; CREATE FUNCTION upper(name) RETURNS text RETURN 'own'`);
  expect(await linesOf(session, query)).toEqual(['own']);
  await linesOf(session, 'ROLLBACK');
  expect(await linesOf(session, query)).toEqual(['PG_CLASS']);
});

/** Returns the number of rows and index entries that a query reads from system tables. */
async function rowsReadBy(sql: string): Promise<number> {
  let count = 0;
  const scans = vi.spyOn(SortedRows.prototype, 'scan');
  const gets = vi.spyOn(SortedRows.prototype, 'get');
  expect(await linesOf(session, sql)).not.toEqual([]);
  const { calls, contexts } = scans.mock;
  const made = calls.map((call, i) => [contexts[i] as SortedRows, call] as const);
  count += gets.mock.calls.length;
  vi.restoreAllMocks();
  for (const [rows, call] of made) {
    const cursor = rows.scan(...call);
    for (let batch = await cursor.next(); batch; batch = await cursor.next()) count += batch.length;
  }
  return count;
}

it.each([
  COLUMNS,
  `SELECT * FROM information_schema.table_constraints WHERE table_name = 't1'`,
  `SELECT k.column_name, r.delete_rule FROM information_schema.key_column_usage k
    JOIN information_schema.referential_constraints r USING (constraint_schema, constraint_name)
    WHERE k.table_name = 't1'`,
  `SELECT k.column_name FROM information_schema.table_constraints c
    JOIN information_schema.key_column_usage k USING (constraint_schema, constraint_name)
    WHERE c.table_name = 't1' AND c.constraint_type = 'PRIMARY KEY'`,
  `SELECT x.number FROM (SELECT * FROM pg_index i, unnest(i.indkey) AS k (number)) x
    LEFT JOIN pg_class c ON c.oid = x.indrelid WHERE c.relname = 't1'`,
])('reads only the rows of the named table: %s', async (sql) => {
  expect(await rowsReadBy(sql)).toBeLessThan(TABLES);
});

it('builds few system rows for the first query about the columns of a table', async () => {
  const fresh = await makeHarness().open();
  await linesOf(fresh, 'CREATE TABLE t1 (id serial PRIMARY KEY, name text)');
  const built = vi.spyOn(SortedRows.prototype, 'with');
  expect(await linesOf(fresh, COLUMNS.replace('column_name', '*'))).toHaveLength(2);
  expect(built.mock.calls.flat(2).length).toBeLessThan(3000);
});

it.each([
  [COLUMNS, 2],
  ['SELECT relname FROM pg_class c LEFT JOIN pg_type t ON t.oid = reltype', 0],
  ['SELECT relname FROM pg_class c LEFT JOIN pg_type t ON t.oid = reltype ORDER BY typname', 1],
  ['SELECT (SELECT typname) FROM pg_class c LEFT JOIN pg_type t ON t.oid = reltype', 1],
  [
    'SELECT n FROM pg_class c LEFT JOIN pg_type t ON t.oid = reltype, generate_series(1, typlen) n',
    1,
  ],
  [
    'SELECT FROM (SELECT DISTINCT typlen FROM pg_class LEFT JOIN pg_type t ON t.oid = reltype) d',
    1,
  ],
  ['SELECT relname FROM pg_class c LEFT JOIN pg_type t ON t.oid = typrelid', 1],
  ['SELECT relname FROM pg_class c LEFT JOIN pg_attribute ON attrelid = c.oid', 1],
])('keeps only the outer joins that can change the result: %s', async (sql, count) => {
  const plan = await linesOf(session, `EXPLAIN ${sql}`);
  expect(plan.filter((line) => /(Left|Right) Join/.test(line))).toHaveLength(count);
});
