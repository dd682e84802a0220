/** An application's schema and statements, for `npm run bench -- plans`. */
import type { Value } from '../driver/database.ts';
import type { Query } from './execution.ts';

/** `rows` is the size of the largest table. The statements are the same at every size. */
export interface Application {
  readonly name: string;
  setUp(rows: number): readonly string[];
  /** For each large table, a key near its middle. */
  splits(rows: number): Readonly<Record<string, string | number>>;
  readonly statements: Readonly<Record<string, Query>>;
}

/** Returns the statements that load the application into a new schema, and leave that schema on the search path. */
export function loadScript(application: Application, rows: number): string[] {
  return [
    `CREATE SCHEMA ${application.name}_${rows}`,
    sessionSetUp(application, rows),
    ...application.setUp(rows),
  ];
}

export function sessionSetUp({ name }: Application, rows: number): string {
  return `SET search_path = ${name}_${rows}; SET TIME ZONE 'UTC'`;
}

export function query(text: string, ...values: Value[]): Query {
  return { text, values };
}

/** Returns a query in which `(...)` has become a list with one parameter for each value. */
export function listQuery(text: string, values: readonly Value[], cast = ''): Query {
  const list = values.map((_, i) => `$${i + 1}${cast}`).join(', ');
  return { text: text.replace('...', () => list), values };
}

/** Returns an INSERT that computes the columns from the row's number `i`. */
export function fill(table: string, count: number, columns: string): string {
  return `INSERT INTO ${table} SELECT ${columns} FROM generate_series(1::bigint, ${count}) i`;
}

/** Returns SQL for the parent of row `i`. Parent 1 has a seventh of all rows, and the others have equal shares. */
export function skewed(parents: number): string {
  return `(CASE WHEN i % 7 = 0 THEN 1 ELSE 1 + i * 7919 % ${parents} END)`;
}

/** Returns SQL for the creation time of row `i`. The last row is from the end of June 2024, at every size. */
export function createdAt(count: number): string {
  return `(timestamp '2024-06-30 23:00' - (${count} - i) * interval '1 hour')`;
}

/** Only the first twenty rows have expired, whenever the benchmark runs. */
export const EXPIRES_AT = `(CASE WHEN i <= 20 THEN timestamp '1990-01-01' ELSE '2200-01-01' END + i * interval '1 minute')`;
