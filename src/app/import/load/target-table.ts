/** Looks up the target table of an import and its columns, or resolves the name of the table to create. */
import type { WireClient } from '../../client/wire-client.ts';
import { quoteIdentifier } from '../../../../sql/parser/print/print.ts';
import { ImportError } from '../import-error.ts';
import { quoteForMessage } from '../../terminal/printable.ts';

export interface TableName {
  /**
   * If undefined, an existing table is found through the search path, and a new one is created in the current schema.
   */
  readonly schema?: string | undefined;
  readonly name: string;
}

export interface TableColumn {
  readonly name: string;
  readonly type: string;
  /** The type with all domains replaced by their base types. */
  readonly baseType: string;
  /** True if an inserted row may omit the column, because it is nullable or has a default. */
  readonly isOptional: boolean;
  readonly hasDefault: boolean;
}

export interface ExistingTable extends TableName {
  readonly columns: readonly TableColumn[];
}

/** Parses `SCHEMA.TABLE` or `TABLE`. Unlike SQL, it does not fold names to lower case. */
export function parseTableName(text: string): TableName {
  const dot = text.indexOf('.');
  const [schema, name] = dot === -1 ? [undefined, text] : [text.slice(0, dot), text.slice(dot + 1)];
  if (schema === '' || name === '') throw new ImportError('--into takes TABLE or SCHEMA.TABLE');
  return { schema, name };
}

export function printTableName({ schema, name }: TableName): string {
  const quoted = quoteIdentifier(name);
  return schema === undefined ? quoted : `${quoteIdentifier(schema)}.${quoted}`;
}

/** Qualifies a table name with the schema in which the table would be created. */
export async function completeName(client: WireClient, table: TableName): Promise<TableName> {
  if (table.schema !== undefined) return table;
  const [result] = await client.query('SELECT current_schema()');
  return { schema: result?.rows[0]?.[0] ?? undefined, name: table.name };
}

/**
 * Looks up a table and its columns, preferring an exact name over a case-insensitive match. Returns undefined if there
 * is no such table.
 */
export async function findTable(
  client: WireClient,
  { schema, name }: TableName,
): Promise<ExistingTable | undefined> {
  const found = await client.execute(
    `SELECT c.oid::text, n.nspname, c.relname
       FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE c.relkind IN ('r', 'p') AND lower(c.relname) = lower($1::text)
        AND (n.nspname = $2::text OR $2::text IS NULL AND pg_table_is_visible(c.oid))`,
    [name, schema ?? null],
  );
  const exact = found.rows.find((row) => row[2] === name);
  if (exact === undefined && found.rows.length > 1) {
    throw new ImportError(
      `several tables match ${quoteForMessage(name)}; use --into to choose one`,
    );
  }
  const [oid = null, ownSchema, ownName] = exact ?? found.rows[0] ?? [];
  if (oid === null) return undefined;
  const columns = await client.execute(
    `SELECT attname, format_type(atttypid, atttypmod), attnotnull::text,
            (atthasdef OR attidentity <> '')::text,
            (WITH RECURSIVE base (id, modifier, suffix, depth) AS (
               SELECT atttypid, atttypmod, '', 0
               UNION ALL
               SELECT d.typbasetype, d.typtypmod, CASE WHEN d.oid = id THEN suffix ELSE '[]' END, depth + 1
                 FROM base JOIN pg_type t ON t.oid = id
                 JOIN pg_type d ON d.oid = CASE t.typtype WHEN 'd' THEN t.oid ELSE t.typelem END AND d.typtype = 'd')
             SELECT format_type(id, modifier) || suffix FROM base ORDER BY depth DESC LIMIT 1)
       FROM pg_attribute WHERE attrelid = $1::oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum`,
    [oid],
  );
  return {
    schema: ownSchema ?? undefined,
    name: ownName ?? name,
    columns: columns.rows.map(([column, type, isRequired, hasDefault, baseType]) => ({
      name: column ?? '',
      type: type ?? '',
      baseType: baseType ?? '',
      isOptional: isRequired !== 'true' || hasDefault === 'true',
      hasDefault: hasDefault === 'true',
    })),
  };
}
