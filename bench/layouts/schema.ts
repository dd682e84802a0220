/** A schema with typical transactions, for benchmarks that compare layouts. */
import { QuorateError } from '../../base/errors.ts';
import type { Sql, Value } from '../driver/database.ts';

/** The source of a transaction's inputs. */
export interface Draw {
  /** Returns the number of a loaded row, starting at 1. */
  row(): number;
  /** Returns a number above all row numbers that no other call returns. */
  unique(): number;
}

export interface Transaction {
  /** The name for `--only`. */
  readonly name: string;
  readonly title: string;
  run(sql: Sql, draw: Draw): Promise<unknown>;
}

export interface Schema {
  readonly name: string;
  /** The number of loaded rows that `Draw.row` chooses from. */
  readonly rows: number;
  /** Statements that create, fill and analyze the tables. */
  readonly setUp: readonly string[];
  /**
   * For each table, the operands of `SPLIT AT VALUES`: a key before the first row, and the key of the middle row. The
   * secondary indexes stay in the range of the upper half.
   */
  readonly splits: Readonly<Record<string, string>>;
  readonly transactions: readonly Transaction[];
}

export async function loadSchema(sql: Sql, schema: Schema, isSplit: boolean): Promise<void> {
  for (const text of schema.setUp) await sql(text);
  if (!isSplit) return;
  for (const [table, keys] of Object.entries(schema.splits))
    await sql(`ALTER TABLE ${table} SPLIT AT VALUES ${keys}`);
}

/** Returns a query's first row. A query that finds nothing would be too cheap, so it is an error. */
export async function found(result: ReturnType<Sql>): Promise<readonly Value[]> {
  const [row] = await result;
  if (row === undefined) throw new QuorateError('bench', 'a statement found none of its rows');
  return row;
}

export function autocommit(name: string, title: string, run: Transaction['run']): Transaction {
  return { name, title, run };
}

/** Returns a transaction that puts `body` between BEGIN and COMMIT. */
export function block(name: string, title: string, body: Transaction['run']): Transaction {
  return autocommit(name, title, async (sql, draw) => {
    await sql('BEGIN');
    await body(sql, draw);
    await sql('COMMIT');
  });
}

/** Returns SQL that maps the numbers from 1 to `rows` to each other, in no apparent order. */
export function scattered(number: string, rows: number): string {
  return `((${number})::bigint * 7919 % ${rows} + 1)`;
}
