/** The listing that begins a watch: the rows that the watch covers, and the revision at which they were read. */
import type { Connection } from './connection.ts';
import { parseExactly } from './exact-json.ts';
import type { Change, Revision, Row } from './types.ts';

const LISTING_TIMEOUT_MS = 120_000;

/** The server quotes the names, because a table or a column cannot be a parameter of the listing itself. */
const KEY_COLUMNS = `
  SELECT a.attname::text, quote_ident(a.attname), t.typname::text, t.typcategory::text
  FROM pg_catalog.pg_index i
  CROSS JOIN unnest(i.indkey::int2[]) WITH ORDINALITY AS k (attnum, place)
  JOIN pg_catalog.pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.attnum
  JOIN pg_catalog.pg_type d ON d.oid = a.atttypid
  JOIN pg_catalog.pg_type t ON t.oid = coalesce(nullif(d.typbasetype, 0), d.oid)
  WHERE i.indrelid = $1::text::regclass AND i.indisprimary AND k.place <= i.indnkeyatts
  ORDER BY k.place`;

interface KeyColumn {
  readonly name: string;
  readonly quoted: string;
  readonly type: string;
  readonly isString: boolean;
}

export async function list<R>(
  connection: Connection,
  tables: readonly string[],
  prefix: readonly string[] | null,
): Promise<Revision<R>> {
  // The watch validates the arguments and privileges, so that no listing is delivered for a watch that then fails.
  await connection.ask(
    'SELECT op FROM coord.watch($1::text[], timeout => 0, prefix => $2::text[])',
    [tables, prefix],
  );
  await connection.begin('READ ONLY');
  const { rows } = await connection.ask(
    'SELECT coord.revision()::text, name::regclass::text FROM unnest($1::text[]) AS name',
    [tables],
  );
  const listings: Change<R>[][] = [];
  for (const table of new Set(rows.map(([, name]) => String(name))))
    listings.push(await listTable(connection, table, prefix ?? []));
  await connection.commit();
  return { revision: BigInt(String(rows[0]?.[0])), isListing: true, changes: listings.flat() };
}

async function listTable<R>(
  connection: Connection,
  table: string,
  prefix: readonly string[],
): Promise<Change<R>[]> {
  const columns = (await connection.ask(KEY_COLUMNS, [table])).rows.map(
    ([name, quoted, type, category]): KeyColumn => ({
      name: String(name),
      quoted: `listed.${quoted}`,
      type: String(type),
      isString: category === 'S',
    }),
  );
  const conditions = columns
    .slice(0, prefix.length)
    .map((column, i) => conditionOn(column, `$${i + 1}`, i === prefix.length - 1));
  const where = conditions.length > 0 ? `WHERE ${conditions.join(' AND ')}` : '';
  const order = columns.length > 0 ? `ORDER BY ${columns.map(({ quoted }) => quoted).join()}` : '';
  const text = `SELECT to_jsonb(listed.*)::text FROM ${table} AS listed ${where} ${order}`;
  const { rows } = await connection.ask(text, [...prefix], LISTING_TIMEOUT_MS);
  return rows.map(([json]) => {
    const row = parseExactly(json) as Row;
    const entries = columns.map(({ name }) => [name, row[name]] as const);
    const key = entries.length > 0 ? Object.fromEntries(entries) : null;
    return { table, op: 'insert', key, old: null, new: row as R };
  });
}

/** Selects the same rows as the `prefix` argument of `coord.watch`. */
function conditionOn(column: KeyColumn, parameter: string, isLast: boolean): string {
  const { quoted, type, isString } = column;
  if (isLast && type === 'bytea') return `position(${parameter}::bytea IN ${quoted}) = 1`;
  if (!isLast || !isString) return `${quoted} = ${parameter}`;
  if (type === 'citext') return `starts_with(lower(${quoted}::text), lower(${parameter}::text))`;
  return `starts_with(${quoted}::text, ${parameter}::${type === 'bpchar' ? 'bpchar::text' : 'text'})`;
}
