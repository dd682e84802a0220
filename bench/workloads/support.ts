/**
 * Helpers shared by the workloads: loading tables, padding values, reading tables in pages, and tracking acknowledged
 * writes.
 */
import type { Call, Field, Random, Result, Session, Statement, Workload } from '../workload.ts';
import { SqlFailure } from '../workload.ts';

/** Rows per page when a check reads a table. */
const PAGE_ROWS = 2000;
/** Maximum number of violations that a check lists. Further ones are only counted. */
const VIOLATIONS_MAX = 10;

/** Gives each statement a name that consists of the prefix and its key. */
export function statements<Key extends string>(
  prefix: string,
  texts: Readonly<Record<Key, string>>,
): Record<Key, Statement> {
  const named = Object.entries(texts).map(([key, text]) => [
    key,
    { name: `${prefix}_${key}`, text },
  ]);
  return Object.fromEntries(named) as Record<Key, Statement>;
}

/** Pads a string to the given length. A longer string is returned unchanged. */
export function padded(text: string, characters: number): string {
  return text.padEnd(characters, 'x');
}

/** Returns the clients of a workload in which all clients repeat the same operation. */
export function clientsRunning(
  run: (session: Session, random: Random) => Promise<string>,
): Workload['client'] {
  return (_index, random) => ({ run: (session) => run(session, random) });
}

export async function recreateTable(
  session: Session,
  table: string,
  columns: string,
  rows?: Iterable<string>,
): Promise<void> {
  await session.query(`DROP TABLE IF EXISTS ${table}`);
  await session.query(`CREATE TABLE ${table} (${columns})`);
  if (rows !== undefined) await copyRows(session, table, rows);
}

/** Yields a text for each of the `count` numbers from `first` on. */
export function* numbered(
  first: number,
  count: number,
  textOf: (n: number) => string,
): Generator<string> {
  for (let n = first; n < first + count; n++) yield textOf(n);
}

/** Fills a table with COPY. Each row is a string of tab-separated values without a newline. */
export async function copyRows(
  session: Session,
  table: string,
  rows: Iterable<string>,
): Promise<void> {
  await session.copyIn(`COPY ${table} FROM STDIN`, lines(rows));
}

function* lines(rows: Iterable<string>): Generator<string> {
  for (const row of rows) yield `${row}\n`;
}

/** Yields all rows whose key is above `after`, using keyset pagination. The key must be the first column. */
export async function* allRows(
  session: Session,
  table: string,
  columns: readonly string[],
  after = '-1',
): AsyncGenerator<readonly Field[]> {
  const [key] = columns;
  const text = `SELECT ${columns.join(', ')} FROM ${table} WHERE ${key} > $1 ORDER BY ${key} LIMIT $2`;
  const statement: Statement = { name: `check_${table}`, text };
  for (;;) {
    const { rows } = await session.execute(statement, [after, String(PAGE_ROWS)]);
    yield* rows;
    if (rows.length < PAGE_ROWS) return;
    after = rows.at(-1)?.[0] ?? '';
  }
}

/** Returns the first value of a query's first row. */
export async function scalar(session: Session, text: string): Promise<string> {
  const [result] = await session.query(text);
  return result?.rows[0]?.[0] ?? '';
}

export const BEGIN: Statement = { name: 'begin', text: 'BEGIN' };
export const COMMIT: Statement = { name: 'commit', text: 'COMMIT' };

/** Executes statements in one round trip, or else in one round trip each. */
export async function sendAll(session: Session, isPipelined: boolean, calls: readonly Call[]) {
  if (isPipelined) return session.pipeline(calls);
  const results: Result[] = [];
  for (const [statement, values] of calls) results.push(await session.execute(statement, values));
  return results;
}

/** Returns whether an error leaves the outcome unknown: 40003, or a lost connection. */
export function isOutcomeUnknown(error: unknown): boolean {
  if (!(error instanceof SqlFailure)) return false;
  return error.sqlState === '40003' || error.sqlState.startsWith('08');
}

/** Collects the violations of a check, keeping only the first few. */
export class Violations {
  readonly #found: string[] = [];
  #count = 0;

  add(sentence: string): void {
    if (this.#count++ < VIOLATIONS_MAX) this.#found.push(sentence);
  }

  /** Checks a command tag. A COMMIT that rolls back, for example, reports this only in its tag. */
  expectTag({ tag }: Pick<Result, 'tag'>, expected: string): void {
    if (tag !== expected)
      this.add(`a statement returned the command tag ${tag} instead of ${expected}`);
  }

  get list(): readonly string[] {
    const left = this.#count - this.#found.length;
    return left === 0 ? [...this.#found] : [...this.#found, `and ${left} more violations`];
  }
}

/**
 * Tracks the bounds of a sum in the database. It must include all acknowledged additions, and may include those with an
 * unknown outcome.
 */
export class ExpectedSum {
  acknowledged = 0;
  unknown = 0;

  /** Runs an atomic operation that adds `amount` if it succeeds, and records its outcome. */
  async add<T>(amount: number, operation: () => Promise<T>): Promise<T> {
    try {
      const result = await operation();
      this.acknowledged += amount;
      return result;
    } catch (error) {
      if (isOutcomeUnknown(error)) this.unknown += amount;
      throw error;
    }
  }

  /** Returns a violation if `found` is outside the expected bounds. */
  check(what: string, found: number): readonly string[] {
    const max = this.acknowledged + this.unknown;
    if (found >= this.acknowledged && found <= max) return [];
    const bounds = this.unknown === 0 ? `${max}` : `${this.acknowledged} to ${max}`;
    return [`${what}: found ${found}, but expected ${bounds} from the acknowledged operations`];
  }
}
