/** Runs a statement on Quorate or PostgreSQL without changing the data, and observes its answer and its rows read. */
import { must } from '../../base/assert.ts';
import type { Clock, Sql, Value } from '../driver/database.ts';
import type { SqlSystem } from '../targets/postgres-comparison.ts';

export interface Query {
  readonly text: string;
  readonly values?: readonly Value[];
  /** Runs first in the same transaction, and is not measured. */
  readonly before?: string | undefined;
}

export interface Observed {
  /** One line for each row. The lines are sorted unless the statement has an ORDER BY. */
  readonly answer: readonly string[];
  readonly rowsRead: number;
}

/** The rows of sequential scans plus the entries of index scans. The sum is reset only between transactions. */
const POSTGRES_ROWS_READ =
  'SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE oid >= 16384';
const WRITES = /\b(insert|update|delete|merge)\b/i;
const PARENTHESES = /\([^()]*\)/g;

export function answerOf(sql: Sql, query: Query): Promise<string[]> {
  return rolledBack(sql, query, () => linesOf(sql, query));
}

/** Returns the statement's duration in milliseconds. That of a write does not include a commit. */
export function durationOf(sql: Sql, query: Query, clock: Clock): Promise<number> {
  return rolledBack(sql, query, async () => {
    const startMs = clock.nowMs();
    await sql(query.text, ...(query.values ?? []));
    return clock.nowMs() - startMs;
  });
}

/**
 * Counts the rows that the statement itself reads, including those in routines. EXPLAIN ANALYZE would bypass the plan
 * cache. On Quorate, this resets the statement statistics, and `before` must read fewer rows than the statement.
 */
export async function observe(sql: Sql, system: SqlSystem, query: Query): Promise<Observed> {
  // A missing statistic must not count as zero rows.
  const numberOf = async (text: string): Promise<number> =>
    Number(must((await sql(text))[0]?.[0] ?? undefined));
  if (system === 'quorate') {
    await sql('SELECT pg_stat_reset_queries()');
    const answer = await answerOf(sql, query);
    return { answer, rowsRead: await numberOf('SELECT max(rows_read) FROM pg_stat_queries') };
  }
  return rolledBack(sql, { ...query, before: query.before ?? '' }, async () => {
    const earlier = await numberOf(POSTGRES_ROWS_READ);
    const answer = await linesOf(sql, query);
    return { answer, rowsRead: (await numberOf(POSTGRES_ROWS_READ)) - earlier };
  });
}

/** Describes the first difference between two answers, or returns undefined if they are equal. */
export function differenceOf(
  actual: readonly string[],
  expected: readonly string[],
): string | undefined {
  const longer = actual.length > expected.length ? actual : expected;
  const at = longer.findIndex((_, i) => actual[i] !== expected[i]);
  if (at < 0) return undefined;
  const rowOf = (rows: readonly string[]): string =>
    `${rows[at] ?? 'missing'} (of ${rows.length} rows)`;
  return `row ${at + 1} is ${rowOf(actual)} instead of ${rowOf(expected)}`;
}

/** A plain query runs in autocommit mode, as applications send it. */
async function rolledBack<T>(
  sql: Sql,
  { text, before }: Query,
  work: () => Promise<T>,
): Promise<T> {
  if (before === undefined && !WRITES.test(text)) return work();
  try {
    await sql(`BEGIN; ${before ?? ''}`);
    return await work();
  } finally {
    await sql('ROLLBACK');
  }
}

async function linesOf(sql: Sql, { text, values = [] }: Query): Promise<string[]> {
  const lines = (await sql(text, ...values)).map((row) =>
    row.map((value) => value ?? 'NULL').join('|'),
  );
  return isOrdered(text) ? lines : lines.sort();
}

function isOrdered(text: string): boolean {
  const outer = text.replaceAll(PARENTHESES, '');
  return outer === text ? /\border by\b/i.test(text) : isOrdered(outer);
}
