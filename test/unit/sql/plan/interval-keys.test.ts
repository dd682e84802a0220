/** Checks searches of range columns through interval keys against full scans. */
import { beforeAll, expect, it, vi } from 'vitest';
import { SchemaEditor } from '../../../../sql/ddl/schema-editor.ts';
import { withoutRewrites } from '../../../../sql/optimize/rewrites.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { makeHarness } from '../../../support/sql-harness.ts';

let session: Session;

async function ask(sql: string): Promise<string> {
  const sink = new CollectingSink(() => session.format());
  await session.simpleQuery(sql, sink);
  return sink.results.flatMap(({ rows }) => rows.map((row) => row.join('|'))).join('\n');
}

beforeAll(async () => {
  session = await makeHarness().open();
  await ask('CREATE EXTENSION btree_gist; SELECT setseed(0.5)');
});

const TIMES =
  '-infinity,1999-12-31,2000-01-01,2000-01-01 00:00:09,2000-01-04,2030-01-01,9999-12-31,infinity';

it.each([
  ['int8range', 'int8', '-9223372036854775808,-4,0,1,4,17,9007199254740992,9007199254740993'],
  ['numrange', 'numeric', '-Infinity,-1e400,-1e-400,0,0.1,0.35,1e30,Infinity,NaN'],
  ['tsrange', 'timestamp', TIMES],
  ['daterange', 'date', TIMES],
])('finds the same %s values as a scan', async (range, bound, values) => {
  await ask(`CREATE TABLE t (id serial PRIMARY KEY, g int, r ${range}); CREATE INDEX ON t USING gist (r, g);
    WITH v AS (SELECT unnest('{${values},NULL}'::${bound}[]) x)
    INSERT INTO t (g, r) SELECT random(0, 1), ${range}(a.x, b.x, (ARRAY['[]', '[)', '(]', '()'])[random(1, 4)])
      FROM v a, v b WHERE (a.x > b.x) IS NOT TRUE AND random() < 0.6;
    INSERT INTO t (g, r) VALUES (0, 'empty'), (0, NULL);
    UPDATE t SET r = o.r FROM t o WHERE t.id < 4 AND o.id = t.id + 9; DELETE FROM t WHERE id = 5`);
  const conditions = [
    ...['&&', '@>', '<@', '-|-', '<<', '>>', '&<', '&>'].map((symbol) => `r ${symbol} o.r`),
    'upper(o.r) <@ r',
    'g = o.g AND multirange(o.r) @> r',
  ];
  const lookUps = conditions.map((each) => `(SELECT sum(id * id) FROM t WHERE ${each})`);
  const query = `SELECT ${lookUps.join()} FROM t o ORDER BY id`;
  expect((await ask(`EXPLAIN ${query}`)).match(/Index Cond/g)).toHaveLength(conditions.length);
  expect(await ask(query)).toBe(await withoutRewrites(['interval search'], () => ask(query)));
  await ask('DROP TABLE t');
});

it('keeps interval keys out of ordered scans and of checks for neighbors', async () => {
  await ask(`CREATE TABLE slot (r int4range NOT NULL, note text, EXCLUDE USING gist (r WITH &&) INCLUDE (note));
    INSERT INTO slot SELECT int4range(g, g + 1) FROM generate_series(1, 60) g;
    INSERT INTO slot VALUES ('[70,71)'); UPDATE slot SET note = 'last' WHERE r @> 70`);
  expect(await ask('SELECT * FROM slot ORDER BY r DESC LIMIT 1')).toBe('[70,71)|last');
  expect(await ask(`SELECT count(*) FROM slot WHERE r > '[59,60)'`)).toBe('2');
});

it('enforces an exclusion constraint whose conflicting rows are not neighbors', async () => {
  await ask(`CREATE TABLE stay (room int, a int, b int, guest int,
      EXCLUDE USING gist (room WITH =, int4range(a, b) WITH &&, guest WITH <>));
    INSERT INTO stay SELECT 1, g, g + 2, 1 FROM generate_series(1, 70) g;
    INSERT INTO stay VALUES (1, 100, 900, 1), (1, 200, 201, 1), (1, 900, 901, 2), (2, 500, 501, 2)`);
  await expect(ask('INSERT INTO stay VALUES (1, 500, 501, 2)')).rejects.toThrow(/exclusion/);
  await ask('DELETE FROM stay WHERE int4range(a, b) @> 600');
  await ask('INSERT INTO stay VALUES (1, 500, 501, 2)');
});

it('adds interval keys to an older index by REINDEX', async () => {
  // Releases before 7 did not set the flag.
  const write = Reflect.get(SchemaEditor.prototype, 'write');
  const flag = vi.spyOn(SchemaEditor.prototype, 'write').mockImplementation(function (
    this: SchemaEditor,
    given,
  ) {
    if (given.kind !== 'table') return write.call(this, given);
    const indexes = given.indexes.map((index) => ({ ...index, hasIntervalKeys: undefined }));
    return write.call(this, { ...given, indexes });
  });
  await ask(`CREATE TABLE term (r int4range); CREATE INDEX ON term USING gist (r);
    INSERT INTO term VALUES ('[1,9)')`);
  flag.mockRestore();
  const query = 'SELECT r FROM term WHERE r @> 5';
  expect(await ask(`EXPLAIN ${query}`)).not.toContain('Index Cond');
  await ask('REINDEX TABLE term');
  expect(await ask(`EXPLAIN ${query}`)).toContain('Index Cond');
  expect(await ask(query)).toBe('[1,9)');
});
