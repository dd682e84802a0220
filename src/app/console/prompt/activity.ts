/**
 * Collects the cluster activity that a session is allowed to see. Statements are read through SQL in that session, so
 * its privileges apply. Every user may see lock waits, as in `pg_locks`. Only superusers may see the keys of rows and
 * ranges, as in `SHOW RANGES`, and the backup jobs, as in `SHOW BACKUP JOBS`.
 */
import type { Key } from '../../../base/span.ts';
import type { Env } from '../../../base/env/env.ts';
import { nodeOfProcess } from '../../pgwire/process-ids.ts';
import type { SqlInspector } from '../../../../sql/session/activity/sql-inspector.ts';
import type { Activity, BackupJob, RangeLoad, RunningStatement, SlowStatement } from '../api.ts';
import { LISTED_MAX } from '../bounds.ts';
import type { PromptClient } from './prompt-client.ts';

export interface LedRange extends Omit<RangeLoad, 'table' | 'from'> {
  readonly start: Key;
}

export interface ActivityPorts {
  readonly env: Env;
  readonly onlooker: SqlInspector;
  /** Returns the busiest and largest ranges of all nodes that respond. */
  readonly notableRanges: () => Promise<readonly LedRange[]>;
  readonly backupJobs: () => readonly BackupJob[] | undefined;
}

type Row = readonly (string | null)[];

/** Timeout for the whole collection, because queries hang on a node that is partitioned from the cluster. */
const TIME_MAX_MS = 6000;
const QUERY_SHOWN_MAX = 2000;
/** Pins the search path, so that no object created by another role runs with the viewer's privileges. */
const SAFE_SEARCH_PATH = 'SET LOCAL search_path = pg_catalog, pg_temp';

const RUNNING = `
  SELECT pid, usename, state, left(query, ${QUERY_SHOWN_MAX}),
    extract(epoch FROM clock_timestamp() - query_start) * 1000
  FROM pg_stat_activity
  WHERE state <> 'idle' AND pid <> pg_backend_pid() ORDER BY query_start LIMIT ${LISTED_MAX}`;
const STATISTICS_SCHEMA_QUERY = `
  SELECT quote_ident(nspname) AS pg_stat_schema FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace
  WHERE extname = 'pg_stat_statements'`;

/** Builds the query for the statements with the highest total time, leaving out this file's own queries. */
function slowStatementsQuery(schema: string): string {
  return `
    SELECT left(query, ${QUERY_SHOWN_MAX}), calls, mean_exec_time, max_exec_time, total_exec_time
    FROM ${schema}.pg_stat_statements WHERE strpos(query, 'pg_stat_') = 0 AND query <> '${SAFE_SEARCH_PATH}'
    ORDER BY total_exec_time DESC LIMIT ${LISTED_MAX}`;
}

export async function activityOf(ports: ActivityPorts, client: PromptClient): Promise<Activity> {
  const { env, onlooker, notableRanges } = ports;
  const late = new AbortController();
  const timer = env.scheduler.after(TIME_MAX_MS, () => {
    late.abort();
    client.cancel();
  });
  const problems: string[] = [];
  const rowsOf = async (sql: string, what: string): Promise<readonly Row[] | undefined> => {
    const done = late.signal.aborted
      ? undefined
      : await client.query(`${SAFE_SEARCH_PATH}; ${sql}`);
    if (done !== undefined && done.error === undefined) return done.results[1]?.rows;
    problems.push(`${what}: ${done?.error?.message ?? 'the query timed out'}`);
    return undefined;
  };
  const slowRows = async (what: string): Promise<readonly Row[] | undefined> => {
    const found = await rowsOf(STATISTICS_SCHEMA_QUERY, what);
    const schema = found?.[0]?.[0];
    if (typeof schema === 'string') return rowsOf(slowStatementsQuery(schema), what);
    if (found !== undefined)
      problems.push(`${what}: run CREATE EXTENSION pg_stat_statements to see them`);
    return undefined;
  };
  try {
    const [waits, ranges] = await Promise.all([onlooker.waits(), notableRanges()]);
    const running = (await rowsOf(RUNNING, 'Running statements')) ?? [];
    const slow = (await slowRows('Slow statements')) ?? [];
    const most = waits.toSorted((a, b) => b.waiters.length - a.waiters.length).slice(0, LISTED_MAX);
    const keys = [...most.map(({ key }) => key), ...ranges.map(({ start }) => start)];
    const words = await onlooker.describeKeys(keys, late.signal);
    const tableOf = (key: Key): string => words.get(key)?.table ?? '';
    const rowOf = (key: Key): string => (client.isSuperuser ? (words.get(key)?.row ?? '') : '');
    const blockersOf = (pid: number): readonly number[] =>
      waits.find(({ waiters }) => waiters.includes(pid))?.holders.filter((each) => each !== pid) ??
      [];
    return {
      running: running.map((row) => runningOf(row, blockersOf)),
      slow: slow.map(slowOf),
      contention: most.map(({ key, isOfTable, holders, waiters }) => {
        return { table: tableOf(key), row: isOfTable ? '' : rowOf(key), holders, waiters };
      }),
      ranges: ranges.map(({ start, ...range }) => ({
        ...range,
        table: tableOf(start),
        from: rowOf(start),
      })),
      backups: client.isSuperuser ? ports.backupJobs()?.slice(0, LISTED_MAX) : undefined,
      problems,
    };
  } finally {
    timer.cancel();
  }
}

function runningOf(
  [id, user, state, query, ms]: Row,
  blockersOf: (pid: number) => readonly number[],
): RunningStatement {
  const pid = Number(id);
  return {
    pid,
    node: nodeOfProcess(pid),
    user: user ?? '',
    state: state ?? '',
    ms: Math.max(0, Math.round(Number(ms))),
    query: query ?? '',
    blockedBy: blockersOf(pid),
  };
}

function slowOf([query, calls, meanMs, maxMs, totalMs]: Row): SlowStatement {
  return {
    query: query ?? '',
    calls: Number(calls),
    meanMs: Number(meanMs),
    maxMs: Number(maxMs),
    totalMs: Number(totalMs),
  };
}
