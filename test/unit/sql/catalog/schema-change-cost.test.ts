/** Counts the reads and the written keys of the statements of a typical migration. */
import { expect, it, vi } from 'vitest';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

const MIGRATION: readonly (readonly [sql: string, reads: number, keys: number])[] = [
  ['CREATE TABLE t (id serial PRIMARY KEY, email text UNIQUE, owner int)', 12, 8],
  ["ALTER TABLE t ADD COLUMN state text DEFAULT 'new'", 6, 2],
  ['CREATE INDEX ON t (owner)', 9, 3],
  ['ALTER TABLE t ADD FOREIGN KEY (owner) REFERENCES owners', 8, 4],
  ['ALTER TABLE t RENAME COLUMN email TO address', 6, 2],
  ['DROP TABLE t', 10, 15],
];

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
