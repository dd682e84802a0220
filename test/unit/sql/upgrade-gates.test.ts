/** Checks that nothing which an older release would misread is stored before an upgrade is finalized. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { PREVIOUS_VERSION as OLD, RELEASE_VERSION as NEW } from '../../../base/version.ts';
import { LocalKv } from '../../support/local-kv.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';
import { CollectingSink } from '../../../src/app/sim/collecting-sink.ts';
import { ADDED_VALUES } from '../../../sql/catalog/releases/added-values.ts';
import type { Registry } from '../../../sql/catalog/releases/additions.ts';
import { additions } from '../../../sql/catalog/releases/additions.ts';
import type { ChangedCall } from '../../../sql/catalog/releases/changed-calls.ts';
import { CHANGED_CALLS } from '../../../sql/catalog/releases/changed-calls.ts';
import type { Interval } from '../../../sql/types/datum.ts';
import { infiniteSign } from '../../../sql/types/intervals/interval.ts';

/** A release need not add to every registry, so these tests also list some older features as additions of this one. */
const SAMPLES: readonly (readonly [Registry, ...string[]])[] = [
  ['function', 'any_value', 'casefold', 'crc32', 'erf', 'gamma', 'uuidv7'],
  ['function', 'min(bytea)', 'reverse(bytea)', 'timezone(timestamptz)'],
  ['function', 'generate_series(timestamptz,timestamptz,interval,text)'],
  ['cast', 'int4::bytea'],
  ['type', 'pg_snapshot'],
  ['column', 'pg_stat_conflicts.cause'],
  ['setting', 'row_programs'],
  ['extension', 'ltree'],
  ['field', 'columns.isVirtual', 'event trigger.kind', 'members.canSet'],
  ['field', 'publication.sendsGenerated'],
  ['syntax', 'is json.kind', 'cases.match=not matched by source'],
];
const CHANGES: readonly ChangedCall[] = [
  {
    what: 'matching',
    since: NEW,
    names: ['~~', 'strpos', 'string_to_table'],
    inCollation: (each) => each.isNondeterministic === true,
  },
  { what: 'initcap()', since: NEW, names: ['initcap'], isCorrection: true },
  {
    what: 'ILIKE',
    since: NEW,
    names: ['~~*'],
    isCorrection: true,
    inCollation: ({ locale }) => locale === 'tr',
  },
];
const LISTED = new Map(additions());

beforeAll(() => {
  for (const [registry, ...names] of SAMPLES) {
    const byName = new Map(additions().get(registry));
    for (const name of names) byName.set(name, { what: `${registry} ${name}`, since: NEW });
    additions().set(registry, byName);
  }
  CHANGED_CALLS.push(...CHANGES);
  ADDED_VALUES.push({
    what: 'an infinite interval',
    since: NEW,
    type: 'interval',
    matches: (value) => infiniteSign(value as Interval) !== 0,
  });
});

afterAll(() => {
  additions().clear();
  for (const [registry, byName] of LISTED) additions().set(registry, byName);
  CHANGED_CALLS.splice(-CHANGES.length);
  ADDED_VALUES.pop();
});

function setClusterVersion(version: number): void {
  vi.spyOn(LocalKv.prototype, 'clusterVersion').mockReturnValue(version);
}

async function openAt(version: number, setup: string) {
  setClusterVersion(version);
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  const run = (sql: string): Promise<string[]> => linesOf(session, sql);
  await run(setup);
  return run;
}

/** Runs a text in a new session, and returns the messages of its notices. */
async function noticesAt(version: number, sql: string, copyInput = ''): Promise<string[]> {
  setClusterVersion(version);
  const session = await sessionWith(virtualEnv(new VirtualTime()), {});
  const sink = new CollectingSink(() => session.format());
  sink.copyInput = [Buffer.from(copyInput)];
  await session.simpleQuery(sql, sink);
  return sink.notices.map(({ message }) => message);
}

/** Returns the statements that have another outcome than `expected`, each with its outcome. Each is rolled back. */
async function exceptions(
  run: (sql: string) => Promise<unknown>,
  statements: readonly string[],
  expected: 'refused' | 'accepted',
): Promise<string[]> {
  const found: string[] = [];
  for (const sql of statements) {
    const outcome = await run(`BEGIN; ${sql}`).then(
      () => 'accepted',
      (error: unknown) => (/older release/.test(String(error)) ? 'refused' : String(error)),
    );
    await run('ROLLBACK');
    if (outcome !== expected) found.push(`${sql}: ${outcome}`);
  }
  return found;
}

async function expectGated(setup: string, statements: readonly string[]) {
  const run = await openAt(OLD, setup);
  expect(await exceptions(run, statements, 'refused')).toEqual([]);
  setClusterVersion(NEW);
  expect(await exceptions(run, statements, 'accepted')).toEqual([]);
}

const TABLE = `CREATE ROLE ann;
  CREATE TABLE t (a int CONSTRAINT has_a NOT NULL UNIQUE, b int REFERENCES t (a), s text, y bytea, z timestamptz,
    g int GENERATED ALWAYS AS (a) STORED);
  CREATE VIEW v AS SELECT a FROM t;
  CREATE FUNCTION noop() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'`;

const plpgsql = (body: string): string =>
  `CREATE FUNCTION f() RETURNS void LANGUAGE plpgsql AS $$ BEGIN ${body}; END $$`;

/** The places that store a condition. `%` is the condition, which names no column. */
const PLACES = [
  'ALTER TABLE t ADD CHECK (%)',
  'ALTER TABLE t ADD c bool DEFAULT (%)',
  'ALTER TABLE t ADD c bool GENERATED ALWAYS AS (%) STORED',
  'CREATE INDEX ON t ((a > 0 AND %))',
  'CREATE INDEX ON t (a) WHERE %',
  'CREATE TABLE p (a int) PARTITION BY LIST ((a > 0 AND %))',
  'CREATE VIEW w AS SELECT a FROM t WHERE EXISTS (SELECT WHERE %)',
  'CREATE MATERIALIZED VIEW w AS SELECT % AS c',
  'ALTER VIEW v ALTER a SET DEFAULT (%)::int',
  'CREATE POLICY p ON t USING (%)',
  'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW WHEN (%) EXECUTE FUNCTION noop()',
  'CREATE DOMAIN d int CHECK (%)',
  'CREATE DOMAIN d bool DEFAULT (%)',
  'CREATE PUBLICATION p FOR TABLE t WHERE (%)',
  'CREATE FUNCTION f() RETURNS bool RETURN %',
  'CREATE FUNCTION f(x bool DEFAULT (%)) RETURNS bool RETURN x',
  'CREATE FUNCTION f() RETURNS bool LANGUAGE sql AS $$ SELECT % $$',
];

const inEveryPlace = (condition: string): string[] =>
  PLACES.map((place) => place.replace('%', () => condition));

describe('definitions', () => {
  it.each([
    `casefold('A') = 'a'`,
    `reverse('a'::bytea) = 'a'`,
    `1::bytea = 'a'`,
    `interval '1 day' < 'infinity'`,
    `'1' IS JSON`,
  ])('cannot use the addition in %s', (condition) => expectGated(TABLE, inEveryPlace(condition)));

  it('cannot use the other kinds of additions', () =>
    expectGated(TABLE, [
      'ALTER TABLE t ADD v int GENERATED ALWAYS AS (a)',
      'ALTER TABLE t ADD u uuid DEFAULT uuidv7()',
      'ALTER TABLE t ADD u pg_snapshot[]',
      'CREATE INDEX ON t (reverse(s)); ALTER TABLE t ALTER s TYPE bytea USING s::bytea',
      'CREATE VIEW w AS SELECT min(y) FROM t',
      'CREATE VIEW w AS SELECT any_value(a) OVER () FROM t',
      `CREATE VIEW w AS SELECT * FROM generate_series(now(), now(), '1 day', 'UTC')`,
      'CREATE VIEW w AS SELECT cause FROM pg_stat_conflicts',
      'CREATE AGGREGATE last(float8) (sfunc = float8larger, stype = float8, finalfunc = erf)',
      plpgsql('PERFORM uuidv7()'),
      plpgsql('PERFORM now() AT LOCAL'),
      plpgsql('MERGE INTO t USING v ON true WHEN NOT MATCHED BY SOURCE THEN DELETE'),
      'CREATE PUBLICATION p WITH (publish_generated_columns = stored)',
      'GRANT pg_monitor TO ann WITH SET FALSE',
      'ALTER ROLE ann SET row_programs = off',
      'CREATE EXTENSION ltree',
      `CREATE FUNCTION e() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
       CREATE EVENT TRIGGER e ON sql_drop EXECUTE FUNCTION e()`,
    ]));

  it('can use what the older release has', async () => {
    const run = await openAt(OLD, TABLE);
    const statements = [
      ...inEveryPlace(`reverse('a') = lower('A') AND date '2026-01-01' + 1 < '2027-01-01'`),
      `ALTER TABLE t ADD CHECK (z > '2026-01-01'), ALTER z SET DEFAULT 'infinity'`,
      `CREATE INDEX ON t (a) WHERE date '2026-01-01' + a <@ '{[2026-01-02,)}'::datemultirange`,
      'CREATE PUBLICATION p WITH (publish_generated_columns = none)',
      'ALTER ROLE ann SET standard_conforming_strings = on',
      'CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION coord',
      'CREATE TEMP TABLE own (u uuid DEFAULT uuidv7())',
      `SELECT casefold('A'), '1' IS JSON, interval 'infinity'`,
      `CREATE FUNCTION uuidv7() RETURNS uuid RETURN gen_random_uuid(); ALTER TABLE t ADD u uuid DEFAULT uuidv7();
       CREATE VIEW w AS SELECT uuidv7(); ${plpgsql('PERFORM uuidv7()')}`,
    ];
    expect(await exceptions(run, statements, 'accepted')).toEqual([]);
  });

  it('keep an addition that they already have, but gain no second one', async () => {
    const run = await openAt(NEW, `${TABLE}; CREATE INDEX i ON t (crc32(y))`);
    setClusterVersion(OLD);
    const changes = ['ALTER TABLE t RENAME y TO x', 'ALTER TABLE t ADD c int', 'DROP INDEX i'];
    expect(await exceptions(run, changes, 'accepted')).toEqual([]);
    expect(await exceptions(run, ['CREATE INDEX ON t (crc32(y))'], 'refused')).toEqual([]);
  });

  it('are refused with the way to finish the upgrade', async () => {
    const run = await openAt(OLD, TABLE);
    await expect(run('CREATE INDEX ON t (casefold(s))')).rejects.toMatchObject({
      sqlState: '0A000',
      message: 'cannot use function casefold while a node may run an older release',
    });
  });
});

describe('routine bodies', () => {
  const inSql = (body: string): string =>
    `CREATE FUNCTION f() RETURNS void LANGUAGE sql AS $$ ${body} $$`;
  const replaced = (body: string): string =>
    `CREATE OR REPLACE FUNCTION noop() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body}; END $$`;
  const TRIGGER = `CREATE TRIGGER g AFTER INSERT ON t REFERENCING NEW TABLE added
    FOR EACH ROW EXECUTE FUNCTION noop()`;
  const reversing = (type: string, column: string): string[] => [
    ...[
      `PERFORM FROM missing; PERFORM min(${column}) FROM t`,
      `DECLARE x ${type}; w x%TYPE; BEGIN IF found AND reverse(w) = '' THEN END IF; END`,
      `DECLARE x t.${column}%TYPE; w text := reverse(x); BEGIN END`,
      `DECLARE x t%ROWTYPE; BEGIN EXCEPTION WHEN others THEN PERFORM sqlerrm, reverse(x.${column}); END`,
      `DECLARE x record; BEGIN FOR x IN SELECT * FROM t LOOP RAISE '%', reverse(x.${column}); END LOOP; END`,
      `DECLARE x record; BEGIN DELETE FROM t RETURNING * INTO x; EXECUTE '' USING reverse(x.${column}); END`,
      `DECLARE c CURSOR (p ${type}) FOR SELECT p; BEGIN FOR x IN c('') LOOP PERFORM reverse(x.p); END LOOP; END`,
      `DECLARE c refcursor; x record; BEGIN OPEN c FOR TABLE t; FETCH c INTO x; CALL p(reverse(x.${column})); END`,
      `DECLARE x ${type}[]; BEGIN FOR i IN 1..2 LOOP x[length(reverse(x[i]))] := ''; END LOOP; END`,
    ].map(plpgsql),
    `CREATE FUNCTION f(${type}) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN reverse($1); END'`,
    inSql(`TRUNCATE t; SELECT reverse(${column}) FROM t`),
    `${replaced(`PERFORM tg_op, reverse(NEW.${column})`)}; ${TRIGGER}`,
    `${TRIGGER}; ${replaced(`PERFORM reverse(${column}) FROM added`)}`,
  ];

  it('cannot use a new overload', () => expectGated(TABLE, reversing('bytea', 'y')));

  it('can use the same names with their older meanings', async () => {
    const statements = [
      ...reversing('text', 's'),
      plpgsql(
        `DECLARE x record; BEGIN SELECT y INTO x FROM t; EXECUTE '' INTO x; PERFORM reverse(x.y); END`,
      ),
      `CREATE FUNCTION f(x anyelement) RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN min(x); END'`,
      `CREATE FUNCTION gamma(x float8) RETURNS float8 LANGUAGE plpgsql AS 'BEGIN RETURN gamma(x - 1); END'`,
    ];
    expect(await exceptions(await openAt(OLD, TABLE), statements, 'accepted')).toEqual([]);
  });
});

describe('calls', () => {
  const SETUP = `${TABLE};
    CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
    ALTER TABLE t ADD n text COLLATE any_case;
    CREATE FUNCTION inlined(x text) RETURNS bool IMMUTABLE LANGUAGE sql AS $$ SELECT x LIKE '%@%' $$;
    CREATE FUNCTION nested(x text) RETURNS bool IMMUTABLE RETURN inlined(x);
    CREATE FUNCTION looping(x text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$
      DECLARE copy text := x; BEGIN IF x = '' THEN RETURN looping(x || '@'); END IF; RETURN strpos(copy, '@') > 0; END $$;
    CREATE FUNCTION fits(x text, y text) RETURNS bool IMMUTABLE RETURN x LIKE y;
    CREATE OPERATOR =~ (function = fits, leftarg = text, rightarg = text);
    CREATE FUNCTION parts(x text) RETURNS SETOF text LANGUAGE sql AS $$ SELECT string_to_table(x, ',') $$;
    CREATE PROCEDURE p(x text) LANGUAGE sql AS 'SELECT nested(x)';
    CREATE FUNCTION mirrored(x anyelement) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT reverse(x) = x';
    CREATE FUNCTION later(x text) RETURNS bool IMMUTABLE RETURN true;
    CREATE FUNCTION via(x text) RETURNS bool IMMUTABLE RETURN later(x)`;
  const REPLACE = `CREATE OR REPLACE FUNCTION later(x text) RETURNS bool IMMUTABLE RETURN x LIKE 'a%'`;
  const callers = (condition: string): string[] => [
    `ALTER TABLE t ADD CHECK (${condition})`,
    `CREATE INDEX ON t (a) WHERE ${condition}`,
    `CREATE VIEW w AS SELECT ${condition} FROM t`,
    `CREATE POLICY p ON t USING (${condition})`,
  ];
  const matching = (column: string, collation: string): string[] => [
    ...callers(`${column} LIKE 'a%'`),
    `ALTER TABLE t ADD CHECK (${column} LIKE 'a%' ESCAPE '!')`,
    ...['inlined', 'nested', 'looping'].flatMap((name) => callers(`${name}(${column})`)),
    ...callers(`via(${column})`).map((caller) => `${caller}; ${REPLACE}`),
    `CREATE VIEW w AS SELECT ${column} =~ 'a%' FROM t`,
    `CREATE VIEW w AS SELECT parts FROM t, parts(${column})`,
    `CREATE DOMAIN d text COLLATE ${collation} CHECK (nested(VALUE))`,
    `ALTER TABLE t ADD CHECK (nested(s)); ALTER TABLE t ALTER s TYPE text COLLATE ${collation}`,
    plpgsql(`DECLARE x t.${column}%TYPE; BEGIN CALL p(x); END`),
  ];

  it('are followed with the collation and the types of their arguments', () =>
    expectGated(SETUP, [...matching('n', 'any_case'), ...callers('mirrored(y)')]));

  it('are accepted with arguments that the older release can handle', async () => {
    const statements = [...matching('s', '"C"'), ...callers('mirrored(s)')];
    expect(await exceptions(await openAt(OLD, SETUP), statements, 'accepted')).toEqual([]);
  });

  it.each([
    ['CREATE INDEX ON t (initcap(s))', ['initcap()']],
    ['CREATE INDEX ON t (title(s))', ['initcap()']],
    ['ALTER TABLE t ADD g text GENERATED ALWAYS AS (title(s)) STORED', ['initcap()']],
    [`CREATE UNIQUE INDEX ON t (s) WHERE turkish ILIKE 'i%'`, ['ILIKE']],
    [`CREATE UNIQUE INDEX ON t (s) WHERE s ILIKE 'i%'`, []],
    ['ALTER TABLE t ADD CHECK (title(s) = initcap(s))', []],
  ])(
    'of corrected functions get a warning if their results are stored: %s',
    async (statement, names) => {
      const sql = `CREATE TABLE t (s text, turkish text COLLATE "tr-x-icu");
      CREATE FUNCTION title(x text) RETURNS text IMMUTABLE RETURN initcap(x); ${statement}`;
      expect(await noticesAt(OLD, sql)).toEqual(
        names.map(
          (name) => `nodes of an older release compute other results of ${name} for some values`,
        ),
      );
      expect(await noticesAt(NEW, sql)).toEqual([]);
    },
  );
});

describe('values', () => {
  const FOREVER = `(timestamp 'infinity' - timestamp '2026-01-01')`;
  const SETUP = `CREATE DOMAIN span interval; CREATE TYPE pair AS (n int, i span[]);
    CREATE TYPE spans AS RANGE (subtype = interval);
    CREATE TABLE t (k int PRIMARY KEY, ends timestamp, i interval, a interval[], d span, p pair, r spans,
      m spans_multirange);
    INSERT INTO t (k, ends) VALUES (1, 'infinity');
    CREATE TABLE keyed (ends timestamp); CREATE INDEX ON keyed ((ends - timestamp '2026-01-01'));
    CREATE TABLE computed (ends timestamp, i interval GENERATED ALWAYS AS (ends - timestamp '2026-01-01') STORED);
    CREATE TABLE parts (i interval) PARTITION BY RANGE (i); CREATE TABLE rest PARTITION OF parts DEFAULT`;

  it.each(['off', 'always'])('stay readable by the older release with row_programs = %s', (mode) =>
    expectGated(`${SETUP}; SET row_programs = ${mode}`, [
      `INSERT INTO t (k, i) VALUES (2, '-infinity')`,
      `INSERT INTO t (k, i) SELECT n, ${FOREVER} FROM generate_series(2, 300) n`,
      `INSERT INTO t (k) VALUES (1) ON CONFLICT (k) DO UPDATE SET i = 'infinity'`,
      `UPDATE t SET i = ends - timestamp '2026-01-01' WHERE k = 1`,
      `UPDATE t SET a = '{{1 day,NULL},{1 day,infinity}}'`,
      `UPDATE t SET d = 'infinity'`,
      `UPDATE t SET p = (1, ARRAY['infinity']::span[])`,
      `UPDATE t SET r = '[1 day,infinity]'`,
      `UPDATE t SET m = '{[1 day,infinity]}'`,
      `MERGE INTO t USING (SELECT 1) s ON true WHEN MATCHED THEN UPDATE SET i = 'infinity'`,
      `INSERT INTO keyed VALUES ('infinity')`,
      `INSERT INTO computed VALUES ('infinity')`,
      `INSERT INTO parts VALUES ('infinity')`,
      `CREATE TABLE copied AS SELECT ${FOREVER}`,
      `CREATE MATERIALIZED VIEW copied AS SELECT ends - timestamp '2026-01-01' FROM t`,
      `CREATE INDEX ON t ((ends - timestamp '2026-01-01'))`,
      `ALTER TABLE t ALTER ends TYPE interval USING ends - timestamp '2026-01-01'`,
      `ALTER TABLE t ADD c interval DEFAULT ${FOREVER}`,
      `ALTER TABLE t ADD c interval GENERATED ALWAYS AS (ends - timestamp '2026-01-01') STORED`,
      `CREATE TABLE long PARTITION OF parts FOR VALUES FROM ('1 year') TO (${FOREVER})`,
    ]),
  );

  it('are checked in COPY', async () => {
    const copied = noticesAt(
      OLD,
      'CREATE TABLE t (i interval); COPY t FROM STDIN',
      '1 day\ninfinity\n',
    );
    await expect(copied).rejects.toThrow('an infinite interval');
  });

  it.each(['off', 'always'])('are checked outside a block with row_programs = %s', async (mode) => {
    const run = await openAt(OLD, `${SETUP}; SET row_programs = ${mode}`);
    for (const sql of [
      `INSERT INTO t (k, i) VALUES (2, 'infinity')`,
      `UPDATE t SET i = 'infinity' WHERE k = 1`,
      `CREATE INDEX CONCURRENTLY ON t ((ends - timestamp '2026-01-01'))`,
    ])
      await expect(run(sql), sql).rejects.toThrow('an infinite interval');
    await run(`UPDATE t SET i = '178956970 years', r = '[1 day,)' WHERE k = 1`);
  });
});

it('accepts a view over a system view whose own query calls a new function', async () => {
  const views = ['database', 'user_tables'].map((name) => `CREATE VIEW v AS TABLE pg_stat_${name}`);
  expect(await exceptions(await openAt(OLD, 'SELECT'), views, 'accepted')).toEqual([]);
});

it('the xmin of a system catalog is stored only after the upgrade', async () => {
  await expectGated(TABLE, [
    'CREATE VIEW w AS SELECT c.xmin::text AS version FROM pg_class c',
    plpgsql('PERFORM xmin FROM pg_proc'),
  ]);
  const run = await openAt(OLD, TABLE);
  const ofTable = 'CREATE VIEW w AS SELECT t.xmin::text AS version FROM t, pg_class';
  expect(await exceptions(run, [ofTable], 'accepted')).toEqual([]);
});

it('an UPDATE of pg_settings is stored only after the upgrade', async () => {
  const update = 'UPDATE pg_settings SET setting = $v$64MB$v$ WHERE name = $v$work_mem$v$';
  await expectGated(TABLE, [
    plpgsql(update),
    `CREATE FUNCTION f() RETURNS void LANGUAGE sql AS $$ ${update} $$`,
  ]);
  const merge = plpgsql('MERGE INTO t USING t u ON false WHEN MATCHED THEN UPDATE SET a = 1');
  expect(await exceptions(await openAt(OLD, TABLE), [update, merge], 'accepted')).toEqual([]);
});
