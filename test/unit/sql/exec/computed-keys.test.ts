/** An index expression can see the labels and fields of a type, so its entries must follow their changes. */
import { expect, it } from 'vitest';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

const TYPES = `CREATE TYPE mood AS ENUM ('low', 'high'); CREATE TYPE pair AS (p int, m mood);
  CREATE DOMAIN pairs AS pair[]; CREATE TABLE other (n int);
  CREATE FUNCTION shown(x anyelement) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT to_jsonb(x)::text'`;
const COLUMNS = '(a int, m mood, v pair, d pairs, o other)';
const TABLE = `CREATE TABLE t ${COLUMNS}`;
const FUNCTIONS = `CREATE FUNCTION in_sql(t) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT to_jsonb($1)::text';
  CREATE FUNCTION standard(x t) RETURNS text IMMUTABLE RETURN row_to_json(x)::text;
  CREATE FUNCTION looping(x t) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ DECLARE r record; s text := '';
    BEGIN FOR r IN SELECT * FROM jsonb_each_text(to_jsonb(x)) LOOP s := concat(s, r.key, r.value); END LOOP; RETURN s; END $$;
  CREATE FUNCTION inside(n int) RETURNS text IMMUTABLE LANGUAGE plpgsql AS $$ DECLARE x pair;
    BEGIN RETURN jsonb_populate_record(x, jsonb_build_object('p', n))::text; END $$`;
const RENAME_LABEL = `ALTER TYPE mood RENAME VALUE 'low' TO 'sad'`;
const RENAME_FIELD = 'ALTER TYPE pair RENAME ATTRIBUTE p TO q';
const RENAME_COLUMN = 'ALTER TABLE t RENAME a TO b';
const ADD_FIELD = 'ALTER TYPE pair ADD ATTRIBUTE z int';

async function start(table = TABLE) {
  const session = await makeHarness().open();
  const run = (sql: string): Promise<string[]> => linesOf(session, sql);
  await run(`${TYPES}; ${table}; ${FUNCTIONS}`);
  await run(`INSERT INTO t VALUES (1, 'low', '(1,low)', '{"(1,low)"}', '(1)')`);
  return { session, run };
}

/** A copy of the row conflicts with it only if the row's entry is up to date. */
const COPY_ROW = 'INSERT INTO t TABLE t';
const DUPLICATE = { sqlState: '23505' };

it.each([
  ...['in_sql', 'looping'].flatMap((name) =>
    [
      RENAME_COLUMN,
      'ALTER TABLE t ADD z int',
      'ALTER TABLE t ADD z float8 DEFAULT random()',
      'ALTER TABLE t DROP a',
      'ALTER TABLE t ALTER a TYPE text',
      RENAME_LABEL,
      RENAME_FIELD,
    ].map((change) => [`(${name}(t))`, change]),
  ),
  [`(m) WHERE in_sql(t) LIKE '%"b"%'`, RENAME_COLUMN],
  ['(shown((a, m, v, d, o)::t))', RENAME_COLUMN],
  ['(standard(t))', RENAME_COLUMN],
  ['(shown(t))', RENAME_COLUMN],
  ['(shown(m))', RENAME_LABEL],
  ['((o::text))', 'ALTER TABLE other ADD z int'],
  ['(shown(v))', 'ALTER TYPE pair DROP ATTRIBUTE p'],
  ['(shown(v))', 'DROP TYPE mood CASCADE'],
  ['((v IS NOT NULL))', ADD_FIELD],
  ['(v)', ADD_FIELD],
  ['(shown(d))', RENAME_FIELD],
  ['(inside(a))', RENAME_FIELD],
  ['(shown(o))', 'ALTER TABLE other RENAME n TO z'],
  ['(shown(o))', 'ALTER TABLE other ADD z int'],
])('an index on %s follows %s', async (key, change) => {
  const { run } = await start();
  await run(`CREATE UNIQUE INDEX ON t ${key}`);
  await run(change);
  await expect(run(COPY_ROW)).rejects.toMatchObject(DUPLICATE);
  expect(await run('SELECT * FROM quorate_check_catalog()')).toEqual([]);
});

it.each([
  'PARTITION BY LIST (a); CREATE TABLE t PARTITION OF parent DEFAULT',
  '; CREATE TABLE t () INHERITS (parent)',
])('the index of a child follows its parent (%#)', async (child) => {
  const { run } = await start(`CREATE TABLE parent ${COLUMNS} ${child}`);
  await run('CREATE UNIQUE INDEX ON t (in_sql(t)); CREATE INDEX ON parent (shown(m))');
  for (const change of ['ALTER TABLE parent RENAME a TO b', RENAME_LABEL]) {
    await run(change);
    await expect(run(COPY_ROW)).rejects.toMatchObject(DUPLICATE);
  }
  expect(await run(`SELECT b FROM parent WHERE shown(m) = '"sad"'`)).toEqual(['1']);
});

it.each([
  ['sql', 'SELECT x.a', 'SELECT x.b', RENAME_COLUMN],
  ['plpgsql', 'BEGIN RETURN x.a; END', 'BEGIN RETURN x.b; END', RENAME_COLUMN],
  ['sql', `SELECT x.m = 'low'`, 'SELECT x.m', RENAME_LABEL],
])(
  'a function in %s with an old name can be replaced afterwards: %s',
  async (language, old, now, change) => {
    const { session, run } = await start();
    const define = (body: string): string =>
      `CREATE OR REPLACE FUNCTION f(x t) RETURNS text IMMUTABLE LANGUAGE ${language} AS $$ ${body} $$`;
    await run(`${define(old)}; CREATE UNIQUE INDEX i ON t (f(t))`);
    const sink = new CollectingSink(() => session.format());
    await session.simpleQuery(change, sink);
    expect(sink.notices[0]?.message).toContain(
      'index "i" was not rebuilt because function f fails',
    );
    await run(define(now));
    await expect(run(COPY_ROW)).rejects.toMatchObject(DUPLICATE);
  },
);

it('a generated column keeps its stored value and its entry until the row is written', async () => {
  const { run } = await start();
  await run('ALTER TABLE t ADD g text UNIQUE GENERATED ALWAYS AS (shown(m)) STORED');
  await run(RENAME_LABEL);
  expect(await run(`SELECT a FROM t WHERE g = '"low"'`)).toEqual(['1']);
  for (const change of ['UPDATE t SET a = 2', 'UPDATE t SET m = m', 'DELETE FROM t']) {
    await run(change);
    for (const label of [`'"low"'`, `'"sad"'`])
      expect(await run(`SELECT a, g FROM t WHERE g = ${label}`)).toEqual(
        await run(`SELECT a, g FROM t WHERE g || '' = ${label}`),
      );
  }
});

it('refuses only the changes that a partition key can see', async () => {
  const { run } = await start();
  await run(`CREATE TABLE blind ${COLUMNS} PARTITION BY RANGE ((m = 'low'), ((v).p), shown(a))`);
  await run(
    `BEGIN; ${RENAME_LABEL}; ${RENAME_FIELD}; ${ADD_FIELD}; ALTER TABLE blind RENAME a TO b; ROLLBACK`,
  );
  await run(`CREATE TABLE p ${COLUMNS} PARTITION BY LIST (shown(p))`);
  await run(`ALTER TYPE mood ADD VALUE 'even'`);
  for (const change of [RENAME_LABEL, RENAME_FIELD, ADD_FIELD, 'ALTER TABLE p RENAME a TO b'])
    await expect(run(change)).rejects.toThrow('because the partition key of table p uses it');
});
