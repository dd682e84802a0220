/** Lists the application's tables, sequences and materialized views. The queries work in PostgreSQL and in Quorate. */
import { fullName } from '../../../sql/parser/names/relation-names.ts';
import { quoteAlways, quoteLiteral } from '../../../sql/parser/print/print.ts';
import { RECORD_SCHEMA } from './record.ts';
import type { Queries } from './server.ts';
import { MigrationError } from './server.ts';

/** The name of the write fence's triggers, and of the schema with their function. */
export const FENCE_NAME = 'quorate_fence';

/** A condition on the row `n` of `pg_namespace`. */
export const IS_USER_SCHEMA = `n.nspname !~ '^pg_' AND n.nspname NOT IN ('information_schema', '${RECORD_SCHEMA}', '${FENCE_NAME}')`;

export interface Relation {
  readonly oid: string;
  /** The qualified name for messages. It identifies the relation in both databases. */
  readonly name: string;
  /** The qualified name for statements. */
  readonly sql: string;
  /** From the planner's statistics. */
  readonly estimatedRows: number;
}

export interface Table extends Relation {
  /** The columns of the key that identifies a row come first. */
  readonly columns: readonly Column[];
}

export interface Column {
  readonly name: string;
  readonly type: string;
  readonly isKey: boolean;
}

/** `condition` is on the row `c` of `pg_class`. The members of extensions are left out. */
export async function listRelations(server: Queries, condition: string): Promise<Relation[]> {
  const rows = await server.rows<'oid' | 'nspname' | 'relname' | 'reltuples'>(
    `SELECT c.oid, nspname, relname, reltuples FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
     WHERE ${IS_USER_SCHEMA} AND (${condition})
       AND c.oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e')
     ORDER BY nspname, relname`,
  );
  return rows.map(({ oid, nspname, relname, reltuples }) => ({
    oid,
    name: fullName({ schema: nspname, name: relname }),
    sql: quoteAlways(nspname, relname),
    estimatedRows: Math.max(0, Number(reltuples)),
  }));
}

/** Lists the tables that store rows. A partitioned table is represented by its partitions. */
export async function listTables(server: Queries, excluded: readonly string[]): Promise<Table[]> {
  const rows = await server.rows<'attrelid' | 'attname' | 'type' | 'is_key'>(
    `SELECT attrelid, attname, format_type(atttypid, atttypmod) AS type,
       coalesce(attnum = ANY (i.indkey::int2[]), false) AS is_key
     FROM pg_attribute JOIN pg_class c ON c.oid = attrelid JOIN pg_namespace n ON n.oid = relnamespace
       LEFT JOIN pg_index i ON indrelid = attrelid
         AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END
     WHERE relkind = 'r' AND attnum > 0 AND NOT attisdropped AND ${IS_USER_SCHEMA}
     ORDER BY is_key DESC, attnum`,
  );
  const columns = new Map<string, Column[]>();
  for (const { attrelid, attname, type, is_key: isKey } of rows) {
    columns.getOrInsert(attrelid, []).push({ name: attname, type, isKey: isKey === 't' });
  }
  const isExcluded = new Set(excluded);
  return (await listRelations(server, "relkind = 'r'"))
    .filter(({ name }) => !isExcluded.has(name))
    .map((table) => ({ ...table, columns: columns.get(table.oid) ?? [] }));
}

export function namesOf(relations: readonly Relation[]): string[] {
  return relations.map(({ name }) => name);
}

/** Returns the tables that `--skip-rows` names, with their partitions. A name without a schema is in `public`. */
export async function resolveTables(server: Queries, names: readonly string[]): Promise<string[]> {
  const tables: string[] = [];
  for (const name of names) {
    const qualified = /^(?:"(?:[^"]|"")*"|[^."]*)$/.test(name) ? `public.${name}` : name;
    const table = `to_regclass(${quoteLiteral(qualified)})`;
    const found = await listRelations(
      server,
      `relkind IN ('r', 'p') AND (c.oid = ${table} OR c.oid IN (SELECT relid FROM pg_partition_tree(${table})))`,
    );
    if (found.length === 0) {
      throw new MigrationError(`--skip-rows: there is no table ${qualified} in ${server.name}`);
    }
    tables.push(...namesOf(found));
  }
  return tables;
}
