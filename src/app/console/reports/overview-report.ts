/**
 * A short summary of the cluster's activity for programs, which `/console/api/session/activity` returns. Only
 * superusers see the keys of ranges, as in `SHOW RANGES`, and the backup jobs, as in `SHOW BACKUP JOBS`.
 */
import { shortenStatement } from '../../../../base/shorten-statement.ts';
import type { Activity, SlowStatement } from '../api.ts';
import { LISTED_MAX } from '../bounds.ts';
import { busySessions } from './busy-sessions.ts';
import type { ReportPorts } from './report.ts';
import type { Row, Viewer } from './viewer.ts';

const QUERY_SHOWN_MAX = 2000;

const SLOW = `
  SELECT query, calls, total_time / (calls + failures), max_time, total_time
  FROM pg_stat_queries WHERE toplevel AND calls > 0 ORDER BY total_time DESC LIMIT ${LISTED_MAX}`;

export async function overviewReport(viewer: Viewer, ports: ReportPorts): Promise<Activity> {
  const { inspector, notableRanges, backupJobs } = ports;
  const [{ sessions, locks }, ranges] = await Promise.all([
    busySessions(viewer, ports),
    notableRanges(),
  ]);
  const slow = ((await viewer.rows('Slow statements', SLOW)) ?? []).map(slowOf);
  const keys = ranges.map(({ start }) => start);
  const names = await inspector.describeKeys(keys, viewer.signal);
  const running = sessions.flatMap(({ pid, node, user, blockedBy, activity }) => {
    if (activity === undefined || activity.state === 'idle') return [];
    const { state, ms, query } = activity;
    return { pid, node, user, state, ms, query, blockedBy };
  });
  return {
    running: running.sort((a, b) => b.ms - a.ms).slice(0, LISTED_MAX),
    slow,
    contention: locks,
    ranges: ranges.map(({ id, start, leader, bytes, requestsPerSecond }) => {
      const { table = '', row = '' } = names.get(start) ?? {};
      return { id, leader, bytes, requestsPerSecond, table, from: viewer.isSuperuser ? row : '' };
    }),
    backups: viewer.isSuperuser ? backupJobs()?.slice(0, LISTED_MAX) : undefined,
  };
}

function slowOf([query, ...numbers]: Row): SlowStatement {
  const [calls = 0, meanMs = 0, maxMs = 0, totalMs = 0] = numbers.map(Number);
  return { query: shortenStatement(query ?? '', QUERY_SHOWN_MAX), calls, meanMs, maxMs, totalMs };
}
