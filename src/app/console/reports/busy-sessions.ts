/**
 * Lists busy sessions and the locks that they wait for, and signals a session. Sessions are read and signaled through
 * SQL, so the viewer's privileges apply. Every user may see lock waits, as in `pg_locks`. Only superusers may see the
 * keys of rows, as in `SHOW RANGES`.
 */
import { shortenStatement } from '../../../../base/shorten-statement.ts';
import { nodeOfProcess } from '../../../../base/process-ids.ts';
import type { Done } from '../api.ts';
import { LISTED_MAX, QUERY_READ_MAX, SESSIONS_LISTED_MAX } from '../bounds.ts';
import { Refusal } from '../calls.ts';
import type { ActivityReport, BusySession, Signal, StatementProgress } from './activity-types.ts';
import type { ReportPorts } from './report.ts';
import type { Row, Viewer } from './viewer.ts';

const QUERY_SHOWN_MAX = 2000;

/** Converts a timestamp column to whole Unix milliseconds. */
function unixMs(column: string): string {
  return `floor(extract(epoch FROM ${column}) * 1000)`;
}

/**
 * The first row is the viewer's own session, so that the counts are returned even if no session is busy. Blockers,
 * blocked sessions and the sessions `involved` come next. They are listed even if they are hidden or idle, as the
 * holder of an advisory lock is.
 */
function sessionsQuery(involved: readonly number[]): string {
  const isInvolved = `(pid = ANY ('{${involved.join()}}'::int[]) OR cardinality(blockers) > 0
    OR pid IN (SELECT unnest(blockers) FROM activity))`;
  return `
    WITH activity AS MATERIALIZED (SELECT *, pg_blocking_pids(pid) AS blockers FROM pg_stat_activity)
    SELECT count(*) OVER () - 1, (SELECT count(*) FROM activity WHERE state IS NULL),
      pid, usename, rolname, datname, state, left(query, ${QUERY_READ_MAX}), application_name,
      ${unixMs('clock_timestamp()')}, ${unixMs('query_start')}, ${unixMs('xact_start')}, ${unixMs('backend_start')},
      wait_event, array_to_string(blockers, ' ')
    FROM activity LEFT JOIN pg_roles r ON r.oid = usesysid
    WHERE pid = pg_backend_pid() OR state <> 'idle' OR ${isInvolved}
    ORDER BY pid = pg_backend_pid() DESC, ${isInvolved} DESC, least(xact_start, query_start)
    LIMIT ${1 + SESSIONS_LISTED_MAX}`;
}

const PROGRESS_QUERY = `
  SELECT pid, phase, heap_tuples_scanned FROM pg_stat_progress_cluster
  UNION ALL SELECT pid, phase, tuples_done FROM pg_stat_progress_create_index`;

/** Each view asks all nodes, so they are read only while a statement is running. */
async function progressByPid(
  viewer: Viewer,
  sessions: readonly Row[],
): Promise<ReadonlyMap<number, StatementProgress>> {
  const isRunning = sessions.some(([, , , , , , state]) => state === 'active');
  const rows = (isRunning ? await viewer.rows('Progress', PROGRESS_QUERY) : undefined) ?? [];
  return new Map(
    rows.map(([pid, phase, count]) => [Number(pid), { phase: phase ?? '', rows: Number(count) }]),
  );
}

export async function busySessions(
  viewer: Viewer,
  { inspector, yieldIfDue }: ReportPorts,
): Promise<ActivityReport> {
  const silent: number[] = [];
  const waits = await inspector.waits((node) => silent.push(node));
  viewer.noteSilent('Lock waits', silent);
  const most = waits.toSorted((a, b) => b.waiters.length - a.waiters.length).slice(0, LISTED_MAX);
  const holders = most.flatMap((wait) => wait.holders);
  const involved = [...new Set([...holders, ...most.flatMap(({ waiters }) => waiters)])];
  const sql = sessionsQuery(involved.slice(0, SESSIONS_LISTED_MAX));
  const [own = [], ...rows] = (await viewer.rows('Sessions', sql)) ?? [];
  const [busyCount = 0, hiddenCount = 0] = own.map(Number);
  const progress = await progressByPid(viewer, rows);
  const keys = most.map(({ key }) => key);
  const names = await inspector.describeKeys(keys, viewer.signal);
  const holdersByWaiter = new Map(
    waits.flatMap((wait) => wait.waiters.map((pid) => [pid, wait.holders] as const)),
  );
  const sessions: BusySession[] = [];
  for (const row of rows) {
    sessions.push(sessionOf(row, holdersByWaiter, progress));
    await yieldIfDue();
  }
  return {
    sessions,
    busyCount,
    hiddenCount,
    locks: most.map(({ key, isOfTable, ...parties }) => {
      const { table = '', row = '' } = names.get(key) ?? {};
      return { table, row: viewer.isSuperuser && !isOfTable ? row : '', ...parties };
    }),
  };
}

function sessionOf(
  row: Row,
  holdersByWaiter: ReadonlyMap<number, readonly number[]>,
  progress: ReadonlyMap<number, StatementProgress>,
): BusySession {
  const [, , id, user, role, database, state, query, application, ...rest] = row;
  const [now, queryStart, txnStart, start, wait, blockers] = rest;
  const pid = Number(id);
  const since = (ms: string | null | undefined): number => Math.max(0, Number(now) - Number(ms));
  return {
    pid,
    node: nodeOfProcess(pid),
    user: user ?? '',
    role: role ?? user ?? '',
    database: database ?? '',
    blockedBy:
      holdersByWaiter.get(pid)?.filter((holder) => holder !== pid) ??
      (blockers ?? '').split(' ').filter(Boolean).map(Number),
    activity:
      typeof state === 'string'
        ? {
            state,
            query: shortenStatement(query ?? '', QUERY_SHOWN_MAX),
            ms: since(queryStart),
            transactionMs: txnStart === null ? undefined : since(txnStart),
            application: application ?? '',
            wait: wait ?? undefined,
            progress: progress.get(pid),
            queryStartedMs: Number(queryStart),
            sessionStartedMs: Number(start),
          }
        : undefined,
  };
}

/** Rejects with `Refusal` if the viewer may not signal the session, or if its target is gone. */
export async function signalSession(
  viewer: Viewer,
  { pid, terminate = false, startedMs }: Signal,
): Promise<Done> {
  const call = `SELECT pg_${terminate ? 'terminate' : 'cancel'}_backend(${pid})`;
  const isSame = terminate
    ? `${unixMs('backend_start')} = ${startedMs}`
    : `${unixMs('query_start')} = ${startedMs} AND state = 'active'`;
  // A member of pg_signal_backend may signal sessions whose start times are hidden from it.
  const guard = `FROM pg_stat_activity WHERE pid = ${pid} AND coalesce(${isSame}, true)`;
  const rows = await viewer.rows(
    `session ${pid}`,
    startedMs === undefined ? call : `${call} ${guard}`,
  );
  if (rows === undefined) throw new Refusal(403, viewer.problems.join('; '));
  if (rows.length === 0 && viewer.problems.length > 0)
    throw new Refusal(503, `the state of session ${pid} is unknown, because a node did not answer`);
  if (rows.length === 0 && !terminate)
    throw new Refusal(404, `that statement of session ${pid} has already ended`);
  if (rows[0]?.[0] !== 't') throw new Refusal(404, `session ${pid} does not exist`);
  return {
    text: terminate
      ? `Session ${pid} is being ended, and its transaction rolls back.`
      : `The statement of session ${pid} is being canceled.`,
  };
}
