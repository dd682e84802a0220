/** Checks that nothing which an older release would misread is stored before an upgrade is finalized. */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { PREVIOUS_VERSION as OLD, RELEASE_VERSION as NEW } from '../../../base/version.ts';
import { LocalKv } from '../../support/local-kv.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../support/sql-harness.ts';
import type { Registry } from '../../../sql/catalog/releases/additions.ts';
import { additions } from '../../../sql/catalog/releases/additions.ts';

/** A release need not add to every registry, so these tests also list some older features as additions of this one. */
const SAMPLES: readonly (readonly [Registry, ...string[]])[] = [
  ['function', 'casefold', 'crc32(bytea)', 'erf', 'reverse(bytea)', 'uuidv7'],
  ['cast', 'int4::bytea'],
  ['type', 'pg_snapshot'],
  ['setting', 'row_programs'],
  ['extension', 'ltree'],
  ['field', 'columns.isVirtual', 'event trigger.kind', 'members.canSet'],
  ['field', 'publication.sendsGenerated'],
  ['syntax', 'is json.kind'],
];
const LISTED = new Map(additions());

beforeAll(() => {
  for (const [registry, ...names] of SAMPLES) {
    const byName = new Map(additions().get(registry));
    for (const name of names) byName.set(name, { what: `${registry} ${name}`, since: NEW });
    additions().set(registry, byName);
  }
});

afterAll(() => {
  additions().clear();
  for (const [registry, byName] of LISTED) additions().set(registry, byName);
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
    g int GENERATED ALWAYS AS (a) STORED)`;

/** The places that store the results of a condition. `%` is the condition, which names no column. */
const STORED_PLACES = [
  'ALTER TABLE t ADD c bool GENERATED ALWAYS AS (%) STORED',
  'CREATE INDEX ON t ((a > 0 AND %))',
  'CREATE INDEX ON t (a) WHERE %',
  'CREATE TABLE p (a int) PARTITION BY LIST ((a > 0 AND %))',
];
const OTHER_PLACES = [
  'ALTER TABLE t ADD CHECK (%)',
  'CREATE VIEW w AS SELECT a FROM t WHERE %',
  'CREATE FUNCTION f() RETURNS bool RETURN %',
];

const inEach = (places: readonly string[], condition: string): string[] =>
  places.map((place) => place.replace('%', () => condition));

describe('definitions', () => {
  it.each([`casefold('A') = 'a'`, `reverse('a'::bytea) = 'a'`, `1::bytea = 'a'`, `'1' IS JSON`])(
    'cannot store the results of the addition in %s',
    (condition) => expectGated(TABLE, inEach(STORED_PLACES, condition)),
  );

  it('cannot use the other kinds of additions', () =>
    expectGated(TABLE, [
      'ALTER TABLE t ADD v int GENERATED ALWAYS AS (a)',
      'ALTER TABLE t ADD u pg_snapshot[]',
      'CREATE INDEX ON t (reverse(s)); ALTER TABLE t ALTER s TYPE bytea USING s::bytea',
      'CREATE AGGREGATE last(float8) (sfunc = float8larger, stype = float8, finalfunc = erf)',
      'CREATE PUBLICATION p WITH (publish_generated_columns = stored)',
      'GRANT pg_monitor TO ann WITH SET FALSE',
      'ALTER ROLE ann SET row_programs = off',
      'CREATE EXTENSION ltree',
      `CREATE FUNCTION e() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
       CREATE EVENT TRIGGER e ON sql_drop EXECUTE FUNCTION e()`,
    ]));

  it('can use what the older release has, and additions whose results are not stored', async () => {
    const run = await openAt(OLD, TABLE);
    const statements = [
      ...inEach(OTHER_PLACES, `casefold('A') = 'a'`),
      ...inEach(
        STORED_PLACES,
        `reverse('a') = lower('A') AND date '2026-01-01' + 1 < '2027-01-01'`,
      ),
      `ALTER TABLE t ADD CHECK (z > '2026-01-01'), ALTER z SET DEFAULT 'infinity'`,
      `CREATE INDEX ON t (a) WHERE date '2026-01-01' + a <@ '{[2026-01-02,)}'::datemultirange`,
      'CREATE PUBLICATION p WITH (publish_generated_columns = none)',
      'ALTER ROLE ann SET standard_conforming_strings = on',
      'CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION coord',
      'CREATE TEMP TABLE own (u uuid DEFAULT uuidv7())',
      `SELECT casefold('A'), '1' IS JSON, interval 'infinity'`,
      `CREATE FUNCTION crc32(a int) RETURNS int IMMUTABLE RETURN a; CREATE INDEX ON t (crc32(a))`,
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

it('records the index and the schema that a literal names only once the upgrade is finalized', async () => {
  const run = await openAt(OLD, 'CREATE SCHEMA s; CREATE TABLE t (a int); CREATE INDEX i ON t (a)');
  const create = "CREATE VIEW v AS SELECT 'i'::regclass AS i, 's'::regnamespace AS s";
  const drops = ['DROP INDEX i', 'DROP SCHEMA s'];
  await run(create);
  expect(await run('SELECT * FROM v')).toEqual(['i|s']);
  expect(await exceptions(run, drops, 'accepted')).toEqual([]);
  setClusterVersion(NEW);
  await run(`DROP VIEW v; ${create}`);
  for (const drop of drops) await expect(run(drop)).rejects.toThrow('other objects depend on it');
});

it.each([
  [OLD, '0'],
  [NEW, '4'],
])('copies a transient row only after the upgrade (version %i)', async (version, count) => {
  const run = await openAt(version, 'CREATE TABLE t (id int PRIMARY KEY)');
  await run("SELECT pg_create_logical_replication_slot('s', 'test_decoding')");
  await run('INSERT INTO t VALUES (1); DELETE FROM t');
  expect(await run("SELECT count(*) FROM pg_logical_slot_peek_changes('s', NULL, NULL)")).toEqual([
    count,
  ]);
});
