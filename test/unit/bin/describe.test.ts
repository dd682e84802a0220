/** Runs the describe commands of `quorate sql`, such as `\dt`, against a server in this process. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Printed } from '../../support/command-line.ts';
import { quorate } from '../../support/command-line.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

const SCHEMA = `
  CREATE ROLE staff; CREATE ROLE ann LOGIN CREATEDB IN ROLE staff; CREATE SCHEMA sales AUTHORIZATION ann;
  CREATE TABLE item (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, gone int, name text COLLATE "C",
    price numeric(6, 2) NOT NULL DEFAULT 1 CHECK (price > 0), twice int GENERATED ALWAYS AS (id * 2) STORED);
  ALTER TABLE item DROP gone, ENABLE ROW LEVEL SECURITY;
  CREATE INDEX by_name ON item (lower(name));
  CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN new; END';
  CREATE TRIGGER kept BEFORE UPDATE ON item FOR EACH ROW EXECUTE FUNCTION keep();
  COMMENT ON TABLE item IS 'for sale'; COMMENT ON COLUMN item.price IS 'in euros';
  CREATE VIEW cheap AS SELECT id FROM item; CREATE MATERIALIZED VIEW total AS SELECT 1 AS n;
  CREATE TABLE sales."It's ""a.*""" (item int CONSTRAINT sold REFERENCES item); CREATE TABLE sales.voilà ();
  CREATE TABLE sales.log (n int) PARTITION BY LIST (n); CREATE TABLE sales.log$1 PARTITION OF sales.log FOR VALUES IN (1)`;

let server: LocalServer;

function sql(flags: string, ...commands: string[]): Promise<Printed> {
  const url = `postgres://postgres@127.0.0.1:${server.port}/postgres`;
  return quorate('sql', url, flags, ...commands.flatMap((command) => ['-c', command]));
}

beforeAll(async () => {
  server = await startLocalServer();
  expect(await sql('-q', SCHEMA, 'CREATE DATABASE shop OWNER ann')).toMatchObject({ stderr: '' });
});

afterAll(() => server.close());

it.each([
  ['\\d', 'cheap,item,item_id_seq,total'],
  ['\\dt;', 'item'],
  ['\\di', 'by_name,item_pkey'],
  ['\\dvm', 'cheap,total'],
  ['\\ds', 'item_id_seq'],
  ['\\dt IT?M ;', 'item'],
  ['\\dt ite', ''],
  ['\\dt "ITEM"', ''],
  ['\\dt "it*"', ''],
  ['\\dt log', ''],
  ['\\dt sales.l*', 'log,log$1'],
  ['\\dt *.(item|log$[0-9])', 'item,log$1'],
  ['\\dt sales.voilà', 'voilà'],
  [`\\dt sales."It's ""a.*"""`, `It's "a.*"`],
  ['\\dt pg_class', 'pg_class'],
])('%s lists the relations %j', async (command, names) => {
  const { stdout, ...rest } = await sql('-At', command);
  expect(rest).toEqual({ code: 0, stderr: '' });
  expect(
    stdout
      .trim()
      .split('\n')
      .map((row) => row.split('|')[1])
      .join(),
  ).toBe(names);
});

it.each([
  ['\\dt+', /^public\|item\|table\|postgres\|for sale\n$/],
  ['\\dtS', /^pg_catalog\|pg_class\|/m],
  ['\\di by*', /^public\|by_name\|index\|postgres\|item\n$/],
  ['\\l', /^postgres\|postgres\|UTF8\|.*\nshop\|ann\|/],
  ['\\list+ s*', /^shop\|ann\|.*\n$/],
  ['\\dn+', /^public\|\w+\|standard public schema\nsales\|ann\|\n$/],
  ['\\du+', /^ann\|Create DB\|\{staff\}\|\npostgres\|Superuser.*\nstaff\|Cannot login\|\{\}\|\n$/],
  ['\\d cheap', /^id\|integer\|\|\|\n$/],
])('%s prints its rows', async (command, rows) => {
  expect(await sql('-At', command)).toEqual({
    code: 0,
    stdout: expect.stringMatching(rows),
    stderr: '',
  });
});

it('shows the tables of the database postgres by default', async () => {
  const { stdout } = await quorate('sql', '--url', `127.0.0.1:${server.port}`, '-Atc', '\\dt');
  expect(stdout).toBe('public|item|table|postgres\n');
});

it('describes each kind of relation', async () => {
  const { stdout, stderr } = await sql(
    '-A',
    '\\d+ item',
    '\\d by_name|cheap|item*seq',
    '\\d sales.*',
  );
  expect(stderr).toBe('');
  expect(stdout).toMatchInlineSnapshot(`
    "Table "public.item"
    Column|Type|Collation|Nullable|Default|Description
    id|integer||not null|generated always as identity|
    name|text|C|||
    price|numeric(6,2)||not null|1|in euros
    twice|integer|||generated always as (id * 2) stored|
    Indexes:
        CREATE INDEX by_name ON item USING btree (lower(name))
        CREATE UNIQUE INDEX item_pkey ON item USING btree (id)
    Constraints:
        item_pkey PRIMARY KEY (id)
        item_price_check CHECK (price > 0::numeric)
    Referenced by:
        sales."It's ""a.*""": sold FOREIGN KEY (item) REFERENCES item(id)
    Triggers:
        CREATE TRIGGER kept BEFORE UPDATE ON item FOR EACH ROW EXECUTE FUNCTION keep()
    Row security:
        enabled; see pg_policies

    Index "public.by_name"
    Column|Type|Collation|Nullable|Default
    expr|text|C||
    Definition:
        CREATE INDEX by_name ON item USING btree (lower(name))

    View "public.cheap"
    Column|Type|Collation|Nullable|Default
    id|integer|||
    Definition:
         SELECT item.id FROM public.item;

    Sequence "public.item_id_seq"
    Column|Type|Collation|Nullable|Default
    last_value|bigint||not null|
    log_cnt|bigint||not null|
    is_called|boolean||not null|
    Definition:
        AS integer START 1 INCREMENT 1 MINVALUE 1 MAXVALUE 2147483647 CACHE 1

    Table "sales.It's "a.*""
    Column|Type|Collation|Nullable|Default
    item|integer|||
    Constraints:
        sold FOREIGN KEY (item) REFERENCES item(id)

    Partitioned table "sales.log"
    Column|Type|Collation|Nullable|Default
    n|integer|||
    Partition key:
        LIST (n)
    Children:
        sales."log$1" FOR VALUES IN (1)

    Table "sales.log$1"
    Column|Type|Collation|Nullable|Default
    n|integer|||
    Parents:
        sales.log

    Table "sales.voilà"
    Column|Type|Collation|Nullable|Default

    "
  `);
});

it('sees the search path, the temporary tables and the open transaction of the session', async () => {
  const changes =
    'BEGIN; CREATE SCHEMA s; SET search_path = s; CREATE TABLE a (); CREATE TEMP TABLE t ()';
  const { stdout } = await sql('-qAt', changes, '\\dt', 'ROLLBACK', '\\dt');
  expect(stdout).toMatch(/^pg_temp\w*\|t\|.*\ns\|a\|.*\npublic\|item\|.*\n$/);
});

it.each([
  ['\\dt', /^own\|pg_class\|table\|.*\npublic\|item\|.*\n$/],
  ['\\d', /^own\|pg_class\|/],
  ['\\di', /^own\|pg_index\|index\|postgres\|pg_class\n/],
  ['\\dv', /^own\|pg_roles\|view\|/],
  ['\\ds', /^own\|pg_namespace\|sequence\|/],
  ['\\d pg_class', /^mine\|integer\|/m],
  ['\\du', /^ann\|/],
  ['\\dn', /^public\|/m],
])('%s works with relations that hide catalogs', async (command, rows) => {
  const create = `BEGIN; CREATE SCHEMA own; SET search_path = own, pg_catalog, public;
    CREATE TABLE pg_class (mine int); CREATE INDEX pg_index ON own.pg_class (mine);
    CREATE VIEW pg_roles AS SELECT 1 AS n; CREATE SEQUENCE pg_namespace`;
  const stdout = expect.stringMatching(rows);
  expect(await sql('-qAt', create, command)).toEqual({ code: 0, stdout, stderr: '' });
});

it('omits a temporary table that a user table hides', async () => {
  const create = 'SET search_path = public, pg_temp; CREATE TEMP TABLE item ()';
  expect((await sql('-qAt', create, '\\dt')).stdout).toBe('public|item|table|postgres\n');
});

it.each([
  ['\\d missing', 'no relation matches "missing"'],
  ['\\d "item', 'add the closing double quote'],
  ['\\dt a b', 'put a name with spaces in double quotes'],
  ['\\dt a.b.c', 'use NAME or SCHEMA.NAME'],
  ['\\l a.b', 'too many dots'],
  ['\\dt (', 'invalid regular expression'],
])('%s fails like a statement', async (command, message) => {
  const stderr = expect.stringContaining(message);
  expect(await sql('-At', command, 'SELECT 1')).toEqual({ code: 1, stdout: '1\n', stderr });
  expect(await sql('-1', command, 'SELECT 1')).toEqual({ code: 1, stdout: '', stderr });
});
