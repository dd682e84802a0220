/**
 * Collects the cluster activity that a session is allowed to see. Statements are read through SQL in that session, so
 * its privileges apply. Every user may see lock waits, as in `pg_locks`. Only superusers may see the keys of rows and
 * ranges, as in `SHOW RANGES`, and the backup jobs, as in `SHOW BACKUP JOBS`.
 */
import type { Key } from '../../../base/span.ts';
import { nodeOfProcess } from '../../pgwire/process-ids.ts';
import type { Activity, RunningStatement, SlowStatement } from '../api.ts';
import { LISTED_MAX } from '../bounds.ts';
import type { ReportPorts } from './report.ts';
import type { Row, Viewer } from './viewer.ts';

const QUERY_SHOWN_MAX = 2000;

const RUNNING = `
  SELECT pid, usename, state, left(query, ${QUERY_SHOWN_MAX}),
    extract(epoch FROM clock_timestamp() - query_start) * 1000
  FROM pg_stat_activity
  WHERE state <> 'idle' AND pid <> pg_backend_pid() ORDER BY query_start LIMIT ${LISTED_MAX}`;
const SLOW = `
  SELECT left(query, ${QUERY_SHOWN_MAX}), calls, total_time / (calls + failures), max_time, total_time
  FROM pg_stat_queries WHERE toplevel AND calls > 0 ORDER BY total_time DESC LIMIT ${LISTED_MAX}`;

export async function overviewReport(
  viewer: Viewer,
  { inspector, notableRanges, backupJobs }: ReportPorts,
): Promise<Activity> {
  const [waits, ranges] = await Promise.all([inspector.waits(), notableRanges()]);
  const running = (await viewer.rows('Running statements', RUNNING)) ?? [];
  const slow = ((await viewer.rows('Slow statements', SLOW)) ?? []).map(slowOf);
  const most = waits.toSorted((a, b) => b.waiters.length - a.waiters.length).slice(0, LISTED_MAX);
  const keys = [...most.map(({ key }) => key), ...ranges.map(({ start }) => start)];
  const words = await inspector.describeKeys(keys, viewer.signal);
  const tableOf = (key: Key): string => words.get(key)?.table ?? '';
  const rowOf = (key: Key): string => (viewer.isSuperuser ? (words.get(key)?.row ?? '') : '');
  const blockersOf = (pid: number): readonly number[] =>
    waits.find(({ waiters }) => waiters.includes(pid))?.holders.filter((each) => each !== pid) ??
    [];
  return {
    running: running.map((row) => runningOf(row, blockersOf)),
    slow,
    contention: most.map(({ key, isOfTable, holders, waiters }) => {
      return { table: tableOf(key), row: isOfTable ? '' : rowOf(key), holders, waiters };
    }),
    ranges: ranges.map(({ id, start, leader, bytes, requestsPerSecond }) => ({
      id,
      leader,
      bytes,
      requestsPerSecond,
      table: tableOf(start),
      from: rowOf(start),
    })),
    backups: viewer.isSuperuser ? backupJobs()?.slice(0, LISTED_MAX) : undefined,
  };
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
