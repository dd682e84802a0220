/** How several publications together send a table's changes, and refusals at a node with a stale cache. */
import { beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../../../base/assert.ts';
import { run } from '../../../../base/steps.ts';
import type { Descriptor, TableDescriptor } from '../../../../sql/catalog/descriptors.ts';
import type { Publishing } from '../../../../sql/catalog/publications.ts';
import { publishingOf } from '../../../../sql/catalog/publications.ts';
import { FIRST_KEYS } from '../../../../sql/catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../../../../sql/catalog/store/descriptor-codec.ts';
import { rowsIn } from '../../../../sql/catalog/store/catalog-reads.ts';
import { compileRowFilters } from '../../../../sql/compile/row-filters.ts';
import { harnessOver, linesOf, makeHarness } from '../../../support/sql-harness.ts';

const SCHEMA = `
  CREATE SCHEMA s;
  CREATE TABLE s.t (old int, b int, g int GENERATED ALWAYS AS (b + 1) STORED);
  CREATE UNLOGGED TABLE s.unlogged (a int);
  CREATE MATERIALIZED VIEW s.materialized AS SELECT 1;
  CREATE TABLE parent (a int);
  CREATE PUBLICATION of_parent FOR TABLE parent;
  CREATE TABLE child () INHERITS (parent);
  CREATE TABLE root (k int, v int) PARTITION BY LIST (k);
  CREATE TABLE s.middle PARTITION OF root DEFAULT PARTITION BY LIST (k);
  CREATE TABLE leaf PARTITION OF s.middle DEFAULT;

  CREATE PUBLICATION small FOR TABLE s.t WHERE (old < 0) WITH (publish = 'insert, update');
  CREATE PUBLICATION large FOR TABLE s.t WHERE (t.old > b) WITH (publish = 'insert, delete');
  CREATE PUBLICATION updates FOR TABLE s.t WITH (publish = 'update');
  CREATE PUBLICATION narrow FOR TABLE s.t (b);
  CREATE PUBLICATION wide FOR TABLE s.t (b, old);
  CREATE PUBLICATION silent FOR TABLE s.t WITH (publish = '');
  CREATE PUBLICATION of_schema FOR TABLES IN SCHEMA s, TABLE s.t WHERE (b = 1);
  CREATE PUBLICATION everything FOR ALL TABLES;
  CREATE PUBLICATION all_roots FOR ALL TABLES WITH (publish_via_partition_root);
  CREATE PUBLICATION leaves FOR TABLE root, leaf WHERE (k = 1) WITH (publish = 'insert');
  CREATE PUBLICATION via_schema FOR TABLES IN SCHEMA s WITH (publish_via_partition_root);
  CREATE PUBLICATION via_root FOR TABLE root (v) WHERE (k = 2), s.middle
    WITH (publish_via_partition_root, publish = 'update');
  ALTER TABLE s.t RENAME old TO a`;

describe('publishingOf', () => {
  let all: readonly Descriptor[];

  beforeAll(async () => {
    const harness = makeHarness();
    await linesOf(await harness.open(), SCHEMA);
    const txn = harness.kv.begin({ txnMaxBytes: 1 << 20, signal: new AbortController().signal });
    const rows = await run(rowsIn(txn, FIRST_KEYS.span('descriptors')));
    txn.rollback();
    all = rows.map(({ value }) => decodeDescriptor(value));
  });

  function publishing(table: string, names: string): Publishing | undefined {
    const publications = all.filter((each) => each.kind === 'publication');
    return publishingOf(
      all.find(({ name }) => name === table) as TableDescriptor,
      names.split(' ').map((name) => must(publications.find((each) => each.name === name))),
      (id) => all.find((each) => each.id === id),
    );
  }

  function summary({ as, columnIds, operations, filters }: Publishing): string {
    const columns = columnIds.map((id) => must(as.columns.find((each) => each.id === id)).name);
    const sent = [...operations].sort().map((each) => {
      return [each, ...(each === 'truncate' ? [] : filters[each])].join(' | ');
    });
    return `${as.name}(${columns.join()}) ${sent.join(', ')}`;
  }

  const ALL = 'delete, insert, truncate, update';

  it.each([
    ['t', 'small large', 't(a,b) delete | a > b, insert | a < 0 | a > b, update | a < 0'],
    ['t', 'small updates', 't(a,b) insert | a < 0, update'],
    ['t', 'small everything', `t(a,b) ${ALL}`],
    ['t', 'small of_schema', `t(a,b) ${ALL}`],
    ['t', 'narrow', `t(b) ${ALL}`],
    ['t', 'wide everything', `t(a,b) ${ALL}`],
    ['t', 'silent', undefined],
    ['t', 'leaves', undefined],
    ['unlogged', 'everything of_schema', undefined],
    ['materialized', 'everything of_schema', undefined],
    ['child', 'of_parent', undefined],
    ['child', 'all_roots', `child(a) ${ALL}`],
    ['root', 'leaves everything', undefined],
    ['root', 'via_root', 'root(v) update | k = 2'],
    ['leaf', 'of_schema', `leaf(k,v) ${ALL}`],
    ['leaf', 'leaves', 'leaf(k,v) insert | k = 1'],
    ['leaf', 'via_schema leaves', `middle(k,v) ${ALL}`],
    ['leaf', 'leaves via_root', 'root(v) insert, update | k = 2'],
    ['leaf', 'all_roots via_schema', `root(k,v) ${ALL}`],
  ])('sends %s through %s', (table, names, expected) => {
    const found = publishing(table, names);
    expect(found && summary(found)).toBe(expected);
  });

  it('rejects different column lists', () => {
    expect(() => publishing('t', 'narrow everything')).toThrow(
      'cannot use different column lists for table "s.t" in different publications',
    );
  });

  it('passes a row if any filter is true, or if there is none', () => {
    const { as, filters } = must(publishing('t', 'small large'));
    const row = (values: Record<string, number>): (number | null)[] =>
      as.columns.map(({ name }) => values[name] ?? null);
    const rows = [row({ a: -1 }), row({ a: 2, b: 1 }), row({ a: 1, b: 2 }), row({})];
    expect(rows.map(compileRowFilters(as, filters.insert))).toEqual([true, true, false, false]);
    expect(rows.every(compileRowFilters(as, []))).toBe(true);
  });
});

describe('a node that misses cache invalidations', () => {
  it.each([
    'UPDATE t SET b = 1 WHERE a = 1',
    'DELETE FROM t WHERE a = 2',
    'INSERT INTO t VALUES (1, 1) ON CONFLICT (a) DO UPDATE SET b = 1',
    'UPDATE parent SET a = -a',
  ])('starts and stops refusing %s', async (sql) => {
    const here = makeHarness();
    const admin = await here.open();
    const other = await harnessOver(here.kv, here.time).open();
    await linesOf(
      admin,
      `CREATE TABLE parent (a int PRIMARY KEY); INSERT INTO parent VALUES (1);
      CREATE TABLE t (a int PRIMARY KEY, b int ${sql.includes('parent') ? 'REFERENCES parent ON UPDATE CASCADE' : ''})`,
    );
    for (let i = 0; i < 3; i++) await linesOf(other, sql);
    await linesOf(admin, 'CREATE PUBLICATION p FOR TABLE t (b)');
    await expect(linesOf(other, sql)).rejects.toMatchObject({ sqlState: '42P10' });
    await linesOf(admin, 'DROP PUBLICATION p');
    await linesOf(other, sql);
  });
});
