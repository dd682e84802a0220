/** Splits the tables of a pattern, so that its transactions span ranges with different leaders. */
import type { Clock, Sql } from '../driver/database.ts';
import { spreadLeaders } from '../layouts/layouts.ts';

/** Lists the tables of the current schema, with the name and type of the first column of the primary key. */
const KEYS = `SELECT c.relname, a.attname, a.atttypid::regtype::text
  FROM pg_class c JOIN pg_index i ON i.indrelid = c.oid AND i.indisprimary
  JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = i.indkey[0]
  WHERE c.relnamespace = current_schema()::regnamespace ORDER BY c.oid`;

/** For each type of key, its lowest value, and the value at which an empty table is split. */
const INTEGER_KEYS = ['-2147483648', '500'] as const;
const UUID_KEYS = [
  '00000000-0000-0000-0000-000000000000',
  '80000000-0000-0000-0000-000000000000',
] as const;

/** Gives each table that has a primary key two ranges, which meet at its middle row, and spreads the leaders. */
export async function splitTables(clock: Clock, sql: Sql): Promise<void> {
  for (const [table, column, type] of await sql(KEYS)) {
    const [lowest, ifEmpty] = type === 'uuid' ? UUID_KEYS : INTEGER_KEYS;
    const [[middle] = []] = await sql(
      `SELECT ${column} FROM ${table} ORDER BY 1 OFFSET (SELECT count(*) / 2 FROM ${table}) LIMIT 1`,
    );
    await sql(`ALTER TABLE ${table} SPLIT AT VALUES ('${lowest}'), ('${middle ?? ifEmpty}')`);
  }
  await spreadLeaders(clock, sql, (await sql('SHOW NODES')).length);
}
