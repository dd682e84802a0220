/** Checks that DISTINCT hashes only the primary key of a table, and only where that determines the other columns. */
import { expect, it, vi } from 'vitest';
import { KeySet } from '../../../../sql/exec/key-map.ts';
import { withoutRewrites } from '../../../../sql/optimize/rewrites.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

const SCHEMA = `CREATE TABLE t (id int PRIMARY KEY, v int);
  CREATE TABLE pair (id int, n int, v int, PRIMARY KEY (id, n));
  CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE INITIALLY DEFERRED, v int);
  CREATE TABLE parent (id int PRIMARY KEY, v int);
  CREATE TABLE child () INHERITS (parent);
  INSERT INTO t VALUES (1, 1), (2, 1), (3, 2);
  INSERT INTO pair SELECT v, id, id FROM t;
  INSERT INTO child SELECT v, id FROM t`;

it('hashes only the primary key', async () => {
  const session = await makeHarness().open();
  await linesOf(session, SCHEMA);
  const add = vi.spyOn(KeySet.prototype, 'add');
  await linesOf(session, 'SELECT DISTINCT t.* FROM t JOIN pair p ON p.v > t.v');
  expect(new Set(add.mock.calls.flat())).toEqual(new Set([1, 2, 3]));
  add.mockRestore();
});

it('keeps the columns that the key does not determine', async () => {
  const session = await makeHarness().open();
  await linesOf(session, SCHEMA);
  await linesOf(session, 'BEGIN; INSERT INTO deferred SELECT v, id FROM t');
  for (const rest of [
    'id, v FROM pair',
    'id, v FROM deferred',
    'id, v FROM parent',
    'id / 2, v FROM t',
    'a.id, b.v FROM t a, t b',
    'b.id, b.v, a.v FROM t a FULL JOIN t b ON a.id = b.id + 3',
    'id, v FROM t GROUP BY CUBE (id, v)',
    'id, v FROM (TABLE t UNION ALL SELECT v, id FROM t) s',
    'id, generate_series(1, v) FROM t',
  ]) {
    const ask = async (): Promise<string[]> =>
      (await linesOf(session, `SELECT DISTINCT ${rest}`)).toSorted();
    expect(await ask(), rest).toEqual(await withoutRewrites(['drop dependent keys'], ask));
  }
});
