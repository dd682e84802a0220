/** Counts the requests and the other work of the statements of a typical migration. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { ExpressionBinder } from '../../../../sql/binder/expressions/expression-binder.ts';
import { CatalogCache } from '../../../../sql/catalog/store/catalog-cache.ts';
import { TableCodec } from '../../../../sql/exec/tables/table-codec.ts';
import { utilityShapeOf } from '../../../../sql/parser/statement-shape.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

const MIGRATION: readonly (readonly [sql: string, reads: number, keys: number])[] = [
  ['CREATE TABLE t (id serial PRIMARY KEY, email text UNIQUE, owner int)', 8, 8],
  ["ALTER TABLE t ADD COLUMN state text DEFAULT 'new'", 6, 3],
  ['CREATE INDEX ON t (owner)', 8, 3],
  ['ALTER TABLE t ADD FOREIGN KEY (owner) REFERENCES owners', 8, 6],
  ['ALTER TABLE t RENAME COLUMN email TO address', 6, 3],
  ['DROP TABLE t', 10, 17],
];

afterEach(() => vi.restoreAllMocks());

it('runs a migration with a fixed number of reads and writes', async () => {
  const harness = makeHarness();
  const session = await harness.open();
  await linesOf(session, 'CREATE TABLE owners (id int PRIMARY KEY)');
  await linesOf(session, 'CREATE INDEX ON owners (id)');
  const begin = harness.kv.begin.bind(harness.kv);
  const reads: { readonly mock: { readonly calls: unknown[] } }[] = [];
  const writes: { readonly mock: { readonly calls: [string, ...unknown[]][] } }[] = [];
  vi.spyOn(harness.kv, 'begin').mockImplementation((options) => {
    const txn = begin(options);
    reads.push(vi.spyOn(txn, 'get'), vi.spyOn(txn, 'getMany'), vi.spyOn(txn, 'scan'));
    writes.push(vi.spyOn(txn, 'put'), vi.spyOn(txn, 'delete'));
    return txn;
  });
  const costs = [];
  for (const [sql] of MIGRATION) {
    await linesOf(session, sql);
    const keys = writes.splice(0).flatMap(({ mock }) => mock.calls.map(([key]) => key));
    costs.push([sql, reads.splice(0).flatMap(({ mock }) => mock.calls).length, new Set(keys).size]);
  }
  expect(costs).toEqual(MIGRATION);
});

describe('changes to an empty table', () => {
  const CHANGES = [
    'CREATE INDEX ON t (owner)',
    'CREATE UNIQUE INDEX ON t (email)',
    'ALTER TABLE t ADD FOREIGN KEY (owner) REFERENCES owners',
  ];

  async function withTables(): Promise<Session> {
    const session = await makeHarness().open();
    await linesOf(session, 'CREATE TABLE owners (id int PRIMARY KEY)');
    await linesOf(session, 'CREATE TABLE t (id int PRIMARY KEY, email text, owner int)');
    return session;
  }

  it('compile no row codec, decode no descriptor and compare no row type', async () => {
    const session = await withTables();
    const codecs = vi.spyOn(TableCodec.prototype, 'fenceFor');
    const parsed = vi.spyOn(JSON, 'parse');
    const printed = vi.spyOn(JSON, 'stringify');
    for (const sql of CHANGES) await linesOf(session, sql);
    const texts = printed.mock.results.map(({ value }) => String(value));
    expect({
      codecs: codecs.mock.calls.length,
      decodes: parsed.mock.calls.filter(([text]) => text.startsWith('{"format"')).length,
      encodes: texts.filter((text) => text.startsWith('{"format"')).length,
      rowTypes: texts.filter((text) => text.startsWith('{"name":"record"')).length,
    }).toEqual({ codecs: 0, decodes: 0, encodes: 4, rowTypes: 0 });
  });

  it('cache only the last version of each table at the commit', async () => {
    const session = await withTables();
    const announce = vi.spyOn(CatalogCache.prototype, 'announce');
    await linesOf(session, CHANGES.join(';'));
    const cached = announce.mock.calls.map(([{ name, version }]) => `${name} ${version}`);
    expect(cached).toEqual(['t 4', 'owners 2']);
  });
});

describe('a repeated default', () => {
  it('is bound once', async () => {
    const session = await makeHarness().open();
    await linesOf(session, 'CREATE TABLE a (at timestamptz DEFAULT now(), n int DEFAULT 0)');
    const placed = vi.spyOn(ExpressionBinder.prototype, 'placed');
    await linesOf(session, 'CREATE TABLE b (n int DEFAULT 0, made timestamptz DEFAULT now())');
    expect(placed).not.toHaveBeenCalled();
  });

  it('is bound again for another type, or if it depends on the session or the catalog', async () => {
    const session = await makeHarness().open();
    const columns = `at timestamptz DEFAULT '2030-01-01', n int DEFAULT abs(-1)`;
    await linesOf(session, `CREATE TABLE a (${columns}, note text DEFAULT 'x')`);
    await expect(linesOf(session, `CREATE TABLE b (n int DEFAULT 'x')`)).rejects.toThrow('integer');
    await linesOf(
      session,
      `SET TimeZone = 'Asia/Tokyo'; SET search_path = public, pg_catalog;
      CREATE FUNCTION abs(int) RETURNS int LANGUAGE sql AS 'SELECT 7'`,
    );
    await linesOf(session, `CREATE TABLE b (${columns})`);
    await linesOf(session, 'INSERT INTO a DEFAULT VALUES; INSERT INTO b DEFAULT VALUES');
    const compared = 'SELECT a.at - b.at, a.n, b.n FROM a, b';
    expect(await linesOf(session, compared)).toEqual(['09:00:00|1|7']);
  });
});

it('scans a statement without comments once for its statistics', () => {
  const scansOf = (text: string): number => {
    const lowered = vi.spyOn(String.prototype, 'toLowerCase');
    utilityShapeOf(text);
    const count = lowered.mock.contexts.filter((word) => word === 'DROP').length;
    lowered.mockRestore();
    // The shape's fingerprint folds each word once more.
    return count - 1;
  };
  expect([scansOf('DROP TABLE t'), scansOf('DROP /* old */ TABLE t')]).toEqual([1, 2]);
});
