/**
 * Converts statement statistics to and from the form that release 3 exchanges, which has only what `pg_stat_statements`
 * shows.
 */
import { noRuns, spreadOf } from './run-counts.ts';
import type { NodeStatementStats } from './statement-stats.ts';

export interface OlderStatementStats extends Omit<NodeStatementStats, 'entries'> {
  readonly statements: readonly {
    readonly user: number;
    readonly database: number;
    readonly id: string;
    readonly text: string;
    readonly calls: number;
    readonly rows: number;
    readonly totalMs: number;
    readonly minMs: number;
    readonly maxMs: number;
    /** Sum of the squared deviations from the mean time. */
    readonly spread: number;
  }[];
}

export function forOlderRelease({
  entries,
  dropCount,
  resetMs,
}: NodeStatementStats): OlderStatementStats {
  const statements = entries
    .filter(({ isNested, total }) => !isNested && total.calls > 0)
    .map(({ user, database, id, text, total }) => {
      const { calls, rows, ms, minMs, maxMs } = total;
      return {
        user,
        database,
        id,
        text,
        calls,
        rows,
        totalMs: ms,
        minMs,
        maxMs,
        spread: spreadOf(total),
      };
    });
  return { statements, dropCount, resetMs };
}

export function fromOlderRelease({
  statements,
  dropCount,
  resetMs,
}: OlderStatementStats): NodeStatementStats {
  const entries = statements.map(
    ({ user, database, id, text, calls, rows, totalMs: ms, minMs, maxMs, spread }) => {
      const total = {
        ...noRuns(),
        calls,
        rows,
        ms,
        minMs,
        maxMs,
        squares: spread + (ms * ms) / calls,
      };
      return { user, database, id, text, isNested: false, total, suggestions: [] };
    },
  );
  return { entries, dropCount, resetMs };
}
