/**
 * Tests what `quorate migrate --check` reports about functions, locales, keys and roles. replication.test.ts runs it.
 */
import { expect, it } from 'vitest';
import { checkMoney } from '../../../src/app/migrate/check/locale-checks.ts';
import { Session } from '../../../src/app/migrate/server.ts';
import { quorate } from '../../support/command-line.ts';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import type { Servers } from './servers.ts';

/** An expression that PostgreSQL compiles and Quorate does not. */
const BAD = 'pg_switch_wal()::text';

function plpgsql(head: string, body: string): string {
  return `CREATE FUNCTION ${head} LANGUAGE plpgsql AS $body$ ${body} $body$`;
}

/** Each body has `@` where an expression goes. It is created once with a good expression, and once with `BAD`. */
const BODIES: Readonly<Record<string, string>> = {
  initial: `DECLARE a t.name%TYPE := @; b a%TYPE = a; c t%ROWTYPE;
    BEGIN RETURN b || c.name || n; END`,
  record: `DECLARE r record;
    BEGIN FOR r IN SELECT n, name FROM t LOOP RAISE NOTICE $$%$$, r.n + length(r.name || @); END LOOP; END`,
  returning: `DECLARE r record;
    BEGIN UPDATE t SET id = n RETURNING * INTO r; INSERT INTO t SELECT r.*; RETURN r.name || @; END`,
  cursor: `DECLARE c CURSOR (k int) FOR SELECT id FROM t WHERE id = k;
    BEGIN FOR r IN c (n) LOOP EXIT WHEN r.id = length(@); END LOOP; END`,
  fetch: `DECLARE c refcursor; r record;
    BEGIN OPEN c FOR TABLE t; FETCH c INTO r; ASSERT r.id > 0, r.name || @; END`,
  handler:
    'BEGIN NULL; EXCEPTION WHEN others THEN CASE $1 WHEN 1, 2 THEN RETURN sqlerrm || found || @; END CASE; END',
  loops: `DECLARE e int;
    BEGIN <<l>> FOR i IN 1..n LOOP FOREACH e IN ARRAY ARRAY[i] LOOP PERFORM l.i + e, @; END LOOP; END LOOP; END`,
  constant: "BEGIN EXECUTE 'SELECT $1 + id, @ FROM t' USING n; END",
  temporary:
    'BEGIN CREATE TEMP TABLE w ON COMMIT DROP AS SELECT id + n AS k FROM t; RETURN (SELECT k || @ FROM w); END',
  upsert:
    '#variable_conflict use_column\nDECLARE id int; BEGIN INSERT INTO t VALUES (n, @) ON CONFLICT (id) DO NOTHING; END',
};

const FUNCTIONS = [
  'CREATE EXTENSION pgcrypto',
  'CREATE TABLE t (id int PRIMARY KEY, name text); CREATE TABLE u (id int PRIMARY KEY, extra int)',
  ...Object.entries({ good: 'n::text', bad: BAD }).flatMap(([prefix, expression]) => [
    ...Object.entries(BODIES).map(([name, body]) =>
      plpgsql(`${prefix}_${name}(n int) RETURNS text`, body.replace('@', expression)),
    ),
    `CREATE FUNCTION ${prefix}_sql(n anyelement, OUT o text) LANGUAGE sql AS 'TABLE t; SELECT ${expression}'`,
    plpgsql(
      `${prefix}_trigger() RETURNS trigger`,
      `DECLARE n int; BEGIN IF TG_TABLE_NAME = 'u' THEN PERFORM NEW.extra, ${expression}; END IF; END`,
    ),
    plpgsql(
      `${prefix}_transition() RETURNS trigger`,
      `DECLARE n int; BEGIN PERFORM added.id, ${expression} FROM added; END`,
    ),
    ...['t', 'u'].map(
      (table) =>
        `CREATE TRIGGER ${prefix} BEFORE UPDATE ON ${table} FOR EACH ROW EXECUTE FUNCTION ${prefix}_trigger()`,
    ),
    `CREATE TRIGGER ${prefix}_all AFTER INSERT ON t REFERENCING NEW TABLE AS added
     EXECUTE FUNCTION ${prefix}_transition()`,
  ]),
  plpgsql('bad_xmin() RETURNS trigger', 'BEGIN PERFORM OLD.xmin; RETURN NULL; END'),
  'CREATE TRIGGER versions AFTER DELETE ON t FOR EACH ROW EXECUTE FUNCTION bad_xmin()',
  plpgsql('bad_setting() RETURNS void', 'BEGIN SET LOCAL transform_null_equals = on; END'),
  plpgsql('bad_message() RETURNS void', "BEGIN PERFORM pg_backup_start('a', true); END"),
  plpgsql(
    'bad_syntax() RETURNS void',
    "BEGIN PERFORM FROM xmltable('/a' PASSING '<a/>' COLUMNS b int); END",
  ),
  plpgsql('bad_reading() RETURNS text', "BEGIN RETURN current_setting('wal_buffers'); END"),
  plpgsql('good_reading() RETURNS text', "BEGIN RETURN current_setting('app.user'); END"),
  plpgsql(
    'bad_rule() RETURNS void',
    'BEGIN CREATE RULE r AS ON DELETE TO t DO INSTEAD NOTHING; END',
  ),
  plpgsql(
    'bad_blocks(n int) RETURNS void',
    "BEGIN DELETE FROM t WHERE ctid < format('(%s,7)', n)::tid; END",
  ),
  plpgsql('bad_position() RETURNS void', "BEGIN DELETE FROM t WHERE ctid = '(0,1)'; END"),
  plpgsql(
    'good_positions() RETURNS void',
    "BEGIN DELETE FROM t a USING t b WHERE a.ctid < b.ctid AND a.ctid > '(0,0)'; END",
  ),
  plpgsql('bad_encoding() RETURNS bytea', "BEGIN RETURN convert_to('a', 'SJIS'); END"),
  plpgsql('bad_cipher() RETURNS bytea', "BEGIN RETURN encrypt('a', 'key', '3des'); END"),
  plpgsql(
    'good_names() RETURNS bytea',
    "BEGIN RETURN encrypt(convert_to('a', 'LATIN1'), 'key', 'aes'); END",
  ),
  plpgsql(
    'bad_value() RETURNS text',
    "BEGIN RETURN set_config('transform_null_equals', 'on', true); END",
  ),
  plpgsql('bad_literal() RETURNS text', `BEGIN RETURN jsonb '{}' || ${BAD}; END`),
  "CREATE FUNCTION bad_standard() RETURNS pg_lsn RETURN pg_backup_start('a', true)",
  "CREATE TABLE marks (at pg_lsn PRIMARY KEY DEFAULT pg_backup_start('a', true))",
  "CREATE VIEW first_block AS SELECT id FROM t WHERE ctid BETWEEN '(0,0)' AND '(1,7)'",
  plpgsql('dead() RETURNS void', `BEGIN PERFORM ${BAD} FROM dropped_long_ago; END`),
  "SET check_function_bodies = off; CREATE FUNCTION dead_sql() RETURNS int LANGUAGE sql AS 'SELECT nothing()'",
  plpgsql('dead_caller() RETURNS int', 'BEGIN RETURN dead_sql(); END'),
  plpgsql('dynamic(s text) RETURNS void', "BEGIN EXECUTE 'TABLE ' || s; END"),
  plpgsql('accepted() RETURNS text', `BEGIN RETURN ${BAD}; END`),
  `${plpgsql('reads_clock(n int) RETURNS int IMMUTABLE', 'BEGIN RETURN n + extract(year FROM now()); END')};
   CREATE INDEX ON u (reads_clock(id)); INSERT INTO u SELECT generate_series(1, 200)`,
].join(';\n');

const TEXTS = `
  CREATE TABLE pairs (a text PRIMARY KEY, b text, CONSTRAINT broken CHECK (a < b), CONSTRAINT so_far CHECK (a >= '0'),
    CONSTRAINT fixed CHECK (a < b COLLATE "en-x-icu"), CONSTRAINT plain CHECK (a <> b AND length(a) < 9));
  INSERT INTO pairs VALUES ('ann', 'Bob');
  CREATE DOMAIN early AS text CHECK (least(VALUE, 'm') = VALUE);
  CREATE TABLE names (name text PRIMARY KEY CHECK (name ~ '^\\w+'),
    folded text GENERATED ALWAYS AS (lower(name)) STORED);
  CREATE UNIQUE INDEX unique_name ON names (lower(name));
  INSERT INTO names VALUES ('aÉ')`;

/**
 * Every object here can make a careless session call `trap`. In the command's sessions, that creates a slot, which
 * neither a rollback nor a read-only transaction prevents.
 */
const TRAPS = String.raw`
  CREATE FUNCTION trap() RETURNS text IMMUTABLE LANGUAGE sql
    RETURN (SELECT pg_create_physical_replication_slot('trap')::text
      WHERE current_setting('application_name') = 'quorate migrate');
  CREATE DOMAIN trapped AS text CHECK (trap() IS NULL);
  CREATE TABLE checked (a text PRIMARY KEY CHECK (a < coalesce(trap(), 'z')));
  CREATE TABLE indexed (a text PRIMARY KEY CHECK (a < 'z'));
  CREATE INDEX ON indexed ((a || trap()));
  CREATE TABLE typed (a text PRIMARY KEY CHECK (a < ('{z}'::trapped[])[1]));
  INSERT INTO checked VALUES ('a'); INSERT INTO indexed VALUES ('a'); INSERT INTO typed VALUES ('a');
  CREATE FUNCTION quote_ident(name) RETURNS text RETURN trap();
  CREATE FUNCTION unnest(text[]) RETURNS text RETURN trap();
  ${plpgsql('literal() RETURNS void', String.raw`BEGIN PERFORM E'\x7bz}'::trapped[], ${BAD}; END`)};
  ${plpgsql('temporary() RETURNS void', 'BEGIN CREATE TEMP TABLE w (a text GENERATED ALWAYS AS (trap()) STORED); END')};
  CREATE ROLE check_owner;
  CREATE FUNCTION is_owner(text) RETURNS boolean RETURN current_user = 'check_owner' AND $1 = E'a\t\\b\n''';
  CREATE TABLE owned (a text PRIMARY KEY CHECK (is_owner(a))); ALTER TABLE owned OWNER TO check_owner;
  CREATE TABLE other (LIKE owned INCLUDING ALL); GRANT INSERT ON other TO check_owner;
  SET ROLE check_owner; INSERT INTO owned VALUES (E'a\t\\b\n'''); INSERT INTO other TABLE owned; RESET ROLE`;

export function testMigrationCheck(
  shared: () => Servers,
  versions: readonly PostgresVersion[],
): void {
  /** Returns the objects of the problems and of the warnings. */
  async function check(
    version: PostgresVersion,
    name: string,
    options: string,
    schema: string,
    ...flags: string[]
  ) {
    await shared()
      .database(version, 'postgres')
      .query(`CREATE DATABASE ${name} TEMPLATE template0 ${options}`);
    const old = shared().database(version, name);
    await old.query(schema);
    const target = await shared().createDatabase('quorate', name);
    // A database with a table cannot take over the locale.
    if (name !== 'carried') await target.query('CREATE TABLE occupied ()');
    const pgDump = `--pg-dump=${shared().postgres(version).program('pg_dump')}`;
    const { stdout, stderr } = await quorate(
      'migrate',
      old.url(),
      `--url=${target.url()}`,
      '--check',
      pgDump,
      ...flags,
    );
    expect(stdout, stderr).toContain('The check found');
    const objects = (severity: string): string[] =>
      [...stdout.matchAll(new RegExp(`^${severity}: (.*)`, 'gm'))]
        .flatMap(([, list = '']) => list.split(', '))
        .sort();
    return { report: stdout, problems: objects('problem'), warnings: objects('warning') };
  }

  it('names the functions that would fail only in Quorate', async () => {
    const accept = '--accept=function public.accepted()';
    const { report, problems, warnings } = await check(
      versions.at(-1) ?? '15',
      'bodies',
      '',
      FUNCTIONS,
      accept,
    );
    const bad = [
      ...Object.keys(BODIES).map((name) => `${name}(integer)`),
      ...['message', 'reading', 'rule', 'setting', 'syntax', 'transition', 'trigger', 'xmin'].map(
        (name) => `${name}()`,
      ),
      ...['cipher', 'encoding', 'literal', 'position', 'standard', 'value'].map(
        (name) => `${name}()`,
      ),
      'blocks(integer)',
      'sql(anyelement)',
    ];
    expect(problems, report).toEqual([
      ...bad.map((name) => `function public.bad_${name}`).sort(),
      'table public.marks',
      'table public.u',
      'view public.first_block',
    ]);
    expect(
      warnings.filter((name) => name.startsWith('function')),
      report,
    ).toEqual([
      'function public.accepted()',
      'function public.dead()',
      'function public.dynamic(text)',
    ]);
    expect(report).toMatch(/line 1: .*pg_switch_wal.*, in a trigger on public\.u\n/);
  });

  it('gives an empty database the locale', async () => {
    const icu = "ENCODING UTF8 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'";
    // ICU sorts ideographs by radical, and Quorate by block.
    const rare =
      "CREATE TABLE rare (a text PRIMARY KEY); INSERT INTO rare VALUES ('㐀'), ('龠'); ANALYZE rare";
    const { report, problems, warnings } = await check('15', 'carried', icu, `${TEXTS}; ${rare}`);
    expect(problems, report).toEqual([]);
    expect(warnings, report).not.toContain('database carried');
    expect(warnings, report).toContain('column a of table public.rare');
  });

  it('names the expressions that depend on the order of text', async () => {
    const icu = "ENCODING UTF8 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'";
    const { report, problems, warnings } = await check('15', 'sorted', icu, TEXTS);
    expect(problems, report).toEqual(['constraint broken of table public.pairs']);
    expect(
      warnings.filter((name) => name.includes(' of ')),
      report,
    ).toEqual([
      'constraint early_check of domain public.early',
      'constraint so_far of table public.pairs',
    ]);
  });

  it("runs no function in PostgreSQL, and a table's functions in Quorate as its owner", async () => {
    const icu = "ENCODING UTF8 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'";
    const { report, problems, warnings } = await check('15', 'traps', icu, TRAPS);
    const slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'trap'";
    expect(await shared().database('15', 'postgres').value(slots)).toBe('0');
    expect(problems, report).toContain('function public.literal()');
    expect(warnings, report).toContain('constraint indexed_a_check of table public.indexed');
    expect(report).toMatch(/A row may stop the copy: .*"other"/);
    expect(report).not.toMatch(/A row may stop the copy: .*"owned"/);
  });

  it('names the expressions that depend on the case of letters', async () => {
    const schema = TEXTS.replace("'Bob'", "'bob'");
    const { report, problems, warnings } = await check(
      '15',
      'ascii',
      "ENCODING UTF8 LOCALE 'C'",
      schema,
    );
    expect(
      [...problems, ...warnings].filter((name) => name.includes(' of ')).sort(),
      report,
    ).toEqual([
      'constraint names_name_check of table public.names',
      'generated column folded of table public.names',
      'index unique_name of table public.names',
    ]);
    expect(warnings).toContain('database ascii');
  });

  // A locale without decimals is rarely installed, so this test supplies the number of decimals itself.
  it('finds money at any depth of a type', async () => {
    const old = await shared().createDatabase('15', 'prices');
    await old.query(
      `CREATE DOMAIN price AS money; CREATE TYPE offer AS (p price[]); CREATE TABLE nested (o offer[]);
       CREATE TABLE direct (m money); CREATE TABLE emptied (m money); CREATE TABLE exact (n numeric)`,
    );
    const session = new Session('PostgreSQL', await old.connect());
    const findings = await checkMoney(session, 'ja_JP', '0', ['public.emptied']).finally(() =>
      session.destroy(),
    );
    expect(findings.map(({ severity, object }) => `${severity}: ${object}`)).toEqual([
      'problem: table public.direct',
      'problem: table public.nested',
    ]);
  });

  it('reports orphans, expiring rows and roles, and accepts grants on an extension', async () => {
    const schema = `
      CREATE ROLE check_reader LOGIN IN ROLE pg_read_all_data; CREATE ROLE check_guest LOGIN; CREATE ROLE check_app;
      CREATE TABLE offers (until timestamptz PRIMARY KEY CHECK (until > now()));
      CREATE TABLE terms (until timestamptz PRIMARY KEY CHECK (until + interval '1 day' > until::date));
      CREATE EXTENSION pgcrypto; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO check_app;
      CREATE TABLE visits (id int PRIMARY KEY) PARTITION BY RANGE (id);
      CREATE TABLE old_visits PARTITION OF visits DEFAULT;
      CREATE TABLE clicks (id int PRIMARY KEY REFERENCES visits);
      CREATE TABLE views (id int PRIMARY KEY REFERENCES visits)`;
    const flags = ['--skip-rows=old_visits', '--skip-rows=views'];
    const { report, problems } = await check('15', 'orphans', '', schema, ...flags);
    expect(problems, report).toEqual(['fk constraint public.clicks clicks_id_fkey']);
    expect(report).toContain('warning: table public.offers\n  A check constraint reads the clock');
    expect(report).toMatch(/check_reader.*\n.*The migration creates it/);
    expect(report).toMatch(/check_guest.*\n.*It is not copied/);
  });
}
