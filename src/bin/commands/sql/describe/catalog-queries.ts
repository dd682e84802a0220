/**
 * The catalog queries of the describe commands. Patterns are always parameters. Every catalog table and function is
 * qualified, so that an object on the user's search path cannot replace it.
 */
import type { NamePattern } from './name-pattern.ts';

export type CatalogQuery = readonly [text: string, values: readonly string[]];

export interface Selection extends NamePattern {
  readonly showsSystem: boolean;
  readonly showsComments: boolean;
}

const IS_USER_SCHEMA = `n.nspname !~ '^pg_(catalog$|toast)' AND n.nspname <> 'information_schema'`;

/**
 * Selects the relations that a pattern without a schema can match. The server searches pg_catalog before the temporary
 * schema, so a temporary relation with the name of a system relation is not visible. psql lists it on PostgreSQL.
 */
const IS_ON_PATH = `(pg_catalog.pg_table_is_visible(c.oid) OR n.oid = pg_catalog.pg_my_temp_schema() AND c.relname IN (
  SELECT relname FROM pg_catalog.pg_class WHERE relnamespace = 'pg_catalog'::pg_catalog.regnamespace))`;

const RELATION_TYPE = `CASE c.relkind WHEN 'r' THEN 'table' WHEN 'p' THEN 'partitioned table' WHEN 'v' THEN 'view'
  WHEN 'm' THEN 'materialized view' WHEN 'i' THEN 'index' WHEN 'I' THEN 'partitioned index' WHEN 'S' THEN 'sequence'
  WHEN 'c' THEN 'composite type' ELSE 'relation' END`;

/** `kinds` has the letters of `pg_class.relkind`. */
function relations(columns: string, kinds: string, selection: Selection): CatalogQuery {
  const { schema, name = '', showsSystem } = selection;
  const text = `SELECT ${columns}
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind::pg_catalog.text ~ $1 AND c.relname ~ $2 AND ${showsSystem || IS_USER_SCHEMA}
      AND ${schema === undefined ? IS_ON_PATH : 'n.nspname ~ $3'}
    ORDER BY n.nspname, c.relname`;
  return [text, [`[${kinds}]`, name, ...(schema === undefined ? [] : [schema])]];
}

function commentColumn({ showsComments }: Selection, call: string): string {
  return showsComments ? `, pg_catalog.${call} AS "Description"` : '';
}

export function listRelations(kinds: string, selection: Selection): CatalogQuery {
  const indexed = `, (SELECT t.relname FROM pg_catalog.pg_index i JOIN pg_catalog.pg_class t ON t.oid = i.indrelid
    WHERE i.indexrelid = c.oid) AS "Table"`;
  const columns = `n.nspname AS "Schema", c.relname AS "Name", ${RELATION_TYPE} AS "Type",
    pg_catalog.pg_get_userbyid(c.relowner) AS "Owner" ${kinds.includes('i') ? indexed : ''}
    ${commentColumn(selection, "obj_description(c.oid, 'pg_class')")}`;
  return relations(columns, kinds, selection);
}

export function listDatabases(selection: Selection): CatalogQuery {
  const text = `SELECT datname AS "Name", pg_catalog.pg_get_userbyid(datdba) AS "Owner",
      pg_catalog.pg_encoding_to_char(encoding) AS "Encoding", datcollate AS "Collate"
      ${commentColumn(selection, "shobj_description(oid, 'pg_database')")}
    FROM pg_catalog.pg_database WHERE datname ~ $1 ORDER BY 1`;
  return [text, [selection.name ?? '']];
}

export function listSchemas(selection: Selection): CatalogQuery {
  const text = `SELECT nspname AS "Name", pg_catalog.pg_get_userbyid(nspowner) AS "Owner"
      ${commentColumn(selection, "obj_description(oid, 'pg_namespace')")}
    FROM pg_catalog.pg_namespace
    WHERE nspname ~ $1 AND ${selection.showsSystem || "nspname !~ '^(pg_|information_schema$)'"} ORDER BY 1`;
  return [text, [selection.name ?? '']];
}

export function listRoles(selection: Selection): CatalogQuery {
  const text = `SELECT rolname AS "Role name",
      pg_catalog.concat_ws(', ', CASE WHEN rolsuper THEN 'Superuser' END,
        CASE WHEN NOT rolinherit THEN 'No inheritance' END, CASE WHEN rolcreaterole THEN 'Create role' END,
        CASE WHEN rolcreatedb THEN 'Create DB' END, CASE WHEN NOT rolcanlogin THEN 'Cannot login' END,
        CASE WHEN rolreplication THEN 'Replication' END, CASE WHEN rolbypassrls THEN 'Bypass RLS' END) AS "Attributes",
      ARRAY(SELECT pg_catalog.pg_get_userbyid(roleid) FROM pg_catalog.pg_auth_members
        WHERE member = r.oid ORDER BY 1) AS "Member of"
      ${commentColumn(selection, "shobj_description(r.oid, 'pg_authid')")}
    FROM pg_catalog.pg_roles r WHERE rolname ~ $1 AND ${selection.showsSystem || "rolname !~ '^pg_'"} ORDER BY 1`;
  return [text, [selection.name ?? '']];
}

/** Selects the OID, type, schema and name of the matching relations of every kind. */
export function findRelations(selection: Selection): CatalogQuery {
  return relations(`c.oid, ${RELATION_TYPE}, n.nspname, c.relname`, 'a-zA-Z', selection);
}

const IS_SELECTED = '= ANY ($1::pg_catalog.oid[])';

/** Each row begins with the OID of the column's relation. */
export function columnsOf(oids: string, selection: Selection): CatalogQuery {
  const expression = 'pg_catalog.pg_get_expr(d.adbin, d.adrelid, true)';
  const text = `SELECT a.attrelid, a.attname AS "Column", pg_catalog.format_type(a.atttypid, a.atttypmod) AS "Type",
      l.collname AS "Collation", CASE WHEN a.attnotnull THEN 'not null' END AS "Nullable",
      CASE WHEN a.attidentity = 'a' THEN 'generated always as identity'
        WHEN a.attidentity = 'd' THEN 'generated by default as identity'
        WHEN a.attgenerated = 's' THEN 'generated always as (' || ${expression} || ') stored'
        WHEN a.attgenerated = 'v' THEN 'generated always as (' || ${expression} || ')'
        ELSE ${expression} END AS "Default"
      ${commentColumn(selection, 'col_description(a.attrelid, a.attnum)')}
    FROM pg_catalog.pg_attribute a
      LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
      LEFT JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
      LEFT JOIN pg_catalog.pg_collation l ON l.oid = a.attcollation AND a.attcollation <> t.typcollation
    WHERE a.attrelid ${IS_SELECTED} AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum`;
  return [text, [oids]];
}

const CONSTRAINT = 'pg_catalog.pg_get_constraintdef(oid, true)';
const INDEX = 'pg_catalog.pg_get_indexdef(indexrelid, 0, true)';

/** The sections below the columns. `oid` is the column that names the relation, and `line` the arguments of `format`. */
const SECTIONS: readonly (readonly [title: string, oid: string, line: string, from: string])[] = [
  ['Definition', 'indexrelid', `'%s', ${INDEX}`, 'pg_index'],
  [
    'Definition',
    'oid',
    `'%s', pg_catalog.pg_get_viewdef(oid, true)`,
    `pg_class WHERE relkind IN ('v', 'm')`,
  ],
  [
    'Definition',
    'seqrelid',
    `'AS %s START %s INCREMENT %s MINVALUE %s MAXVALUE %s CACHE %s%s', pg_catalog.format_type(seqtypid, NULL),
      seqstart, seqincrement, seqmin, seqmax, seqcache, CASE WHEN seqcycle THEN ' CYCLE' END`,
    'pg_sequence',
  ],
  [
    'Indexes',
    'indrelid',
    `'%s%s', ${INDEX}, CASE WHEN NOT indisvalid THEN ' (invalid)' END`,
    'pg_index',
  ],
  ['Constraints', 'conrelid', `'%I %s', conname, ${CONSTRAINT}`, 'pg_constraint'],
  [
    'Referenced by',
    'confrelid',
    `'%s: %I %s', conrelid::pg_catalog.regclass, conname, ${CONSTRAINT}`,
    'pg_constraint',
  ],
  [
    'Triggers',
    'tgrelid',
    `'%s%s', pg_catalog.pg_get_triggerdef(oid, true), CASE WHEN tgenabled = 'D' THEN ' (disabled)' END`,
    'pg_trigger WHERE NOT tgisinternal',
  ],
  [
    'Row security',
    'oid',
    `'%s; see pg_policies', CASE WHEN relforcerowsecurity THEN 'forced' ELSE 'enabled' END`,
    'pg_class WHERE relrowsecurity',
  ],
  [
    'Partition key',
    'partrelid',
    `'%s', pg_catalog.pg_get_partkeydef(partrelid)`,
    'pg_partitioned_table',
  ],
  ['Parents', 'inhrelid', `'%s', inhparent::pg_catalog.regclass`, 'pg_inherits'],
  [
    'Children',
    'inhparent',
    `'%s%s', inhrelid::pg_catalog.regclass, ' ' || pg_catalog.pg_get_expr(relpartbound, oid)`,
    'pg_inherits JOIN pg_catalog.pg_class ON oid = inhrelid',
  ],
];

/** Each row has the OID of a relation, the title of a section, and one of its lines. */
export function sectionsOf(oids: string): CatalogQuery {
  const selects = SECTIONS.map(
    ([title, oid, line, from], i) => `SELECT ${oid}, '${title}', pg_catalog.format(${line}), ${i}
      FROM pg_catalog.${from} ${from.includes('WHERE') ? 'AND' : 'WHERE'} ${oid} ${IS_SELECTED}`,
  );
  return [`${selects.join(' UNION ALL ')} ORDER BY 4, 3`, [oids]];
}
