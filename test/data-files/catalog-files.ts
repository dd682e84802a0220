/** Generates the data files that describe PostgreSQL's system catalogs, functions and error codes. */
import type { Client } from 'pg';
import { allFunctions } from '../../sql/catalog/system/function-rows.ts';
import { defaultAttributes, signatureOf } from '../../sql/pg-catalog/deparse/function-texts.ts';
import { POSTGRESQL_LICENSE, rowsOf, wordLists, grouped } from './data-file.ts';
import type { DataFile } from './data-file.ts';

/** Domains become their base types. `pg_statistic[]` becomes `anyarray`, because system tables have no row types. */
const COLUMNS = `
  SELECT string_agg(
    attname || ':' || regexp_replace(replace(b.typname, '_pg_statistic', 'anyarray'), '^_(.*)', '\\1[]')
      || coalesce(substring(format_type(b.oid, t.typtypmod) FROM '\\(\\d+\\)'), '')
      || CASE WHEN attnotnull THEN '!' ELSE '' END,
    ' ' ORDER BY attnum)
  FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
    JOIN pg_type b ON b.oid = coalesce(nullif(t.typbasetype, 0), t.oid)
  WHERE attrelid = c.oid AND attnum > 0`;

const INDEXES = `
  SELECT coalesce(json_agg(json_build_object(
    'name', indexrelid::regclass,
    'oid', indexrelid::int,
    'kind', CASE WHEN indisprimary THEN 'primary' WHEN indisunique THEN 'unique' ELSE 'index' END,
    'columns', (
      SELECT string_agg(attname, ' ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = indexrelid)
  ) ORDER BY NOT indisprimary, NOT indisunique, indexrelid), '[]')
  FROM pg_index WHERE indrelid = c.oid`;

function relationsFile(name: string, schema: string, kinds: string): DataFile {
  const hasIndexes = kinds === 'r';
  return {
    name,
    about: `The ${hasIndexes ? 'tables' : 'views'} of ${schema}. See column-text.ts for the notation of columns.`,
    source: 'pg_class, pg_attribute and pg_index of PostgreSQL 15',
    license: POSTGRESQL_LICENSE,
    generate: ({ client }) =>
      rowsOf(
        client,
        `SELECT relname AS name, oid, (${COLUMNS}) AS columns ${hasIndexes ? `, (${INDEXES}) AS indexes` : ''}
         FROM pg_class c WHERE relnamespace = '${schema}'::regnamespace AND relkind = ANY ('{${kinds}}')
         ORDER BY relname`,
      ),
  };
}

/** The attributes of functions that only Quorate has. This list is maintained by hand. */
const OWN_ATTRIBUTES = [
  'conflicts',
  'database_counts',
  'database_sizes',
  'index_suggestions',
  'queries',
  'query_nodes',
  'replication_slots',
  'scans',
  'table_counts',
  'table_upkeep',
].map((name): [string, string] => [
  'STABLE PARALLEL RESTRICTED STRICT ROWS 100',
  `pg_stat_get_${name}()`,
]);

/** Omits the functions that SQL cannot call, and those that only PostgreSQL's own views and tools use. */
const SIGNATURES = `
  SELECT proname AS name, array_to_string(ARRAY(
    SELECT typname FROM unnest(proargtypes) WITH ORDINALITY a (oid, n) JOIN pg_type USING (oid) ORDER BY n), ',') AS types
  FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND 'internal'::regtype <> ALL (proargtypes)
    AND proname !~ '^(binary_upgrade|pg_stat)_' ORDER BY 1, 2`;

async function newerFunctions(client: Client, newer: Client): Promise<object> {
  const read = (from: Client) => rowsOf<{ name: string; types: string }>(from, SIGNATURES);
  const old = grouped((await read(client)).map(({ name, types }) => [name, types]));
  const added = (await read(newer)).filter(
    ({ name, types }) => old[name]?.includes(types) !== true,
  );
  return {
    names: [...new Set(added.map(({ name }) => name))].filter((name) => !(name in old)).join(' '),
    overloads: grouped(
      added.filter(({ name }) => name in old).map(({ name, types }) => [name, types]),
    ),
  };
}

async function functionSources(older: Client, newer: Client): Promise<object> {
  const read = (client: Client) =>
    rowsOf<{ name: string; types: string; source: string; definition: string }>(
      client,
      `SELECT proname AS name, proargtypes::text AS types,
       coalesce(pg_get_function_sqlbody(oid), prosrc) AS source, pg_get_functiondef(oid) AS definition
     FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND prokind = 'f'`,
    );
  // If both versions have a function, the definition of PostgreSQL 15 is used.
  const rows = [...(await read(newer)), ...(await read(older))];
  const known = new Map(rows.map((row) => [`${row.name} ${row.types}`, row]));
  const sources: [string, string][] = [];
  const attributes = [...OWN_ATTRIBUTES];
  const functions = allFunctions().toSorted((a, b) => (signatureOf(a) < signatureOf(b) ? -1 : 1));
  for (const fn of functions) {
    const row = known.get(`${fn.name} ${fn.argTypes.join(' ')}`);
    if (row === undefined || !/^(\w+$|RETURN )/.test(row.source)) continue;
    if (row.source !== fn.name) sources.push([signatureOf(fn), row.source]);
    const [, clause = ''] = /\n LANGUAGE \w+\n(?: (.*)\n)?/.exec(row.definition) ?? [];
    if (clause !== defaultAttributes(fn, row.source.startsWith('RETURN '))) {
      attributes.push([clause, signatureOf(fn)]);
    }
  }
  return { sources: Object.fromEntries(sources), attributes: wordLists(attributes) };
}

export const CATALOG_FILES: readonly DataFile[] = [
  relationsFile('catalog-tables.json', 'pg_catalog', 'r'),
  relationsFile('catalog-views.json', 'pg_catalog', 'v'),
  relationsFile('information-schema.json', 'information_schema', 'r,v'),
  {
    name: 'catalog-18.json',
    about:
      'The relations of pg_catalog that are new in PostgreSQL 18, or have other columns than in 15.',
    source: 'pg_class and pg_attribute of PostgreSQL 15 and 18',
    license: POSTGRESQL_LICENSE,
    async generate({ client, newer }) {
      const relationsIn = (server: Client): Promise<{ name: string; columns: string }[]> =>
        rowsOf(
          server,
          `SELECT relname AS name, (${COLUMNS}) AS columns FROM pg_class c
           WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind IN ('r', 'v') ORDER BY relname`,
        );
      const older = new Map(
        (await relationsIn(client)).map(({ name, columns }) => [name, columns]),
      );
      return (await relationsIn(newer())).filter(
        ({ name, columns }) => older.get(name) !== columns,
      );
    },
  },
  {
    name: 'catalog-references.json',
    about:
      'Each referenced key of pg_catalog, with the columns that reference it. Table names omit `pg_`. `[]` means ' +
      'that the last column is an array, and `?` that it may be 0 for no reference.',
    source: 'pg_get_catalog_foreign_keys() of PostgreSQL 15',
    license: POSTGRESQL_LICENSE,
    async generate({ client }) {
      const rows = await rowsOf<{ key: string; referring: string }>(
        client,
        `SELECT substr(pktable::text, 4) || '.' || array_to_string(pkcols, ',') COLLATE "C" AS key,
           substr(fktable::text, 4) || '.' || array_to_string(fkcols, ',')
             || CASE WHEN is_array THEN '[]' ELSE '' END || CASE WHEN is_opt THEN '?' ELSE '' END AS referring
         FROM pg_get_catalog_foreign_keys() WITH ORDINALITY ORDER BY key, ordinality`,
      );
      return wordLists(rows.map(({ key, referring }) => [key, referring]));
    },
  },
  {
    name: 'function-sources.json',
    about:
      'How PostgreSQL defines the built-in functions that Quorate has. `sources` has the SQL bodies, and the C names ' +
      "that differ from the SQL name. `attributes` has the clauses that do not follow from Quorate's own entries.",
    source: "pg_proc of PostgreSQL 15 and 18, and the generator's list of Quorate's own functions",
    license: POSTGRESQL_LICENSE,
    generate: ({ client, newer }) => functionSources(client, newer()),
  },
  {
    name: 'newer-functions.json',
    about:
      'The functions that PostgreSQL 18 has and 15 lacks: new names, and new argument lists of older names.',
    source: 'pg_proc of PostgreSQL 15 and 18',
    license: POSTGRESQL_LICENSE,
    generate: ({ client, newer }) => newerFunctions(client, newer()),
  },
  {
    name: 'condition-names.json',
    about: 'The condition names that PL/pgSQL accepts, with their SQLSTATEs. A few names have two.',
    source: 'errcodes.txt of PostgreSQL 15',
    license: POSTGRESQL_LICENSE,
    generate({ sharedFile }) {
      const errors = sharedFile('errcodes.txt').matchAll(/^(\w{5}) +E +\w+ +(\w+)$/gm);
      return wordLists(Array.from(errors, ([, code = '', name = '']) => [name, code]));
    },
  },
];
