/** Collects errors, failing statements and conflicts, as far as the viewer may see them. */
import { describeCondition } from '../../../../sql/errors/condition-names.ts';
import { LISTED_MAX } from '../bounds.ts';
import type {
  FailuresReport,
  FailingStatement,
  StatementConflicts,
  TableConflicts,
} from './activity-types.ts';
import { clientErrors } from './client-errors.ts';
import type { ReportPorts } from './report.ts';
import type { Row, Viewer } from './viewer.ts';

/** The view has at most a thousand rows for each node, so all are read and the sums by table are made here. */
const CONFLICTS = `
  SELECT datname, rolname, query, schemaname, relname, cause, failures, retries + replays, reservation_waits,
    extract(epoch FROM clock_timestamp() - last_event) * 1000
  FROM pg_stat_conflicts LEFT JOIN pg_database d ON d.oid = dbid LEFT JOIN pg_roles r ON r.oid = userid
  WHERE queryid IS NOT NULL`;

/** The texts can be long, so only the rows that `notable` may keep are read. */
const FAILING = `
  SELECT datname, rolname, query, last_sqlstate, failures, calls,
    extract(epoch FROM clock_timestamp() - last_failure) * 1000
  FROM (
    SELECT dbid, userid, query, last_sqlstate, failures, calls, last_failure,
      row_number() OVER (ORDER BY failures DESC) AS by_count, row_number() OVER (ORDER BY last_failure DESC) AS by_time
    FROM pg_stat_queries WHERE toplevel AND last_failure IS NOT NULL
  ) q LEFT JOIN pg_database d ON d.oid = dbid LEFT JOIN pg_roles r ON r.oid = userid
  WHERE least(by_count, by_time) <= ${LISTED_MAX}`;

const HIDDEN = `
  SELECT (SELECT count(*) FROM pg_stat_queries WHERE queryid IS NULL AND toplevel AND failures > 0),
    (SELECT count(*) FROM pg_stat_conflicts WHERE queryid IS NULL)`;

export async function failuresReport(viewer: Viewer, ports: ReportPorts): Promise<FailuresReport> {
  const errors = await clientErrors(viewer, ports);
  const conflicts = ((await viewer.rows('Conflicts', CONFLICTS)) ?? []).map(conflictsOf);
  const failing = ((await viewer.rows('Failing statements', FAILING)) ?? []).map(failingOf);
  const counts = viewer.isSuperuser ? [] : await viewer.rows('Hidden rows', HIDDEN);
  const [hiddenFailing = 0, hiddenConflicts = 0] = counts?.[0]?.map(Number) ?? [];
  return {
    hidden: { errors: errors.hiddenCount, failing: hiddenFailing, conflicts: hiddenConflicts },
    failing: notable(failing, (a, b) => b.failures - a.failures),
    errors: notable(errors.visible, (a, b) => b.count - a.count),
    conflicts: notable(conflicts, worstFirst),
    conflictsByTable: notable(byTable(conflicts), worstFirst),
  };
}

function failingOf([database, user, query, sqlState, ...numbers]: Row): FailingStatement {
  const [failures = 0, calls = 0, lastMs = 0] = numbers.map(Number);
  return {
    query: query ?? '',
    user: user ?? '',
    database: database ?? '',
    failures,
    calls,
    sqlState: sqlState ?? '',
    condition: describeCondition(sqlState ?? ''),
    lastMs: Math.max(0, Math.round(lastMs)),
  };
}

function conflictsOf([
  database,
  user,
  query,
  schema,
  table,
  cause,
  ...numbers
]: Row): StatementConflicts {
  const [failures = 0, retries = 0, waits = 0, lastMs = 0] = numbers.map(Number);
  return {
    database: database ?? '',
    user: user ?? '',
    query: query ?? '',
    table: [schema === 'public' ? null : schema, table].filter(Boolean).join('.'),
    cause: cause ?? '',
    failures,
    retries,
    waits,
    lastMs: Math.max(0, Math.round(lastMs)),
  };
}

function byTable(all: readonly StatementConflicts[]): readonly TableConflicts[] {
  const sums = new Map<string, TableConflicts>();
  for (const { database, table, cause, failures, retries, waits, lastMs } of all) {
    const key = JSON.stringify([database, table, cause]);
    const sum = sums.get(key);
    sums.set(key, {
      database,
      table,
      cause,
      failures: failures + (sum?.failures ?? 0),
      retries: retries + (sum?.retries ?? 0),
      waits: waits + (sum?.waits ?? 0),
      lastMs: Math.min(lastMs, sum?.lastMs ?? Infinity),
    });
  }
  return [...sums.values()];
}

function worstFirst(a: TableConflicts, b: TableConflicts): number {
  return b.failures - a.failures || b.retries - a.retries;
}

/** Sorts the items and keeps the first ones, together with the most recent ones, which old counts would hide. */
function notable<Item extends { readonly lastMs: number }>(
  all: readonly Item[],
  compare: (a: Item, b: Item) => number,
): readonly Item[] {
  const recent = all.toSorted((a, b) => a.lastMs - b.lastMs).slice(0, LISTED_MAX / 2);
  const sorted = all.toSorted(compare);
  const kept = new Set([...new Set([...recent, ...sorted])].slice(0, LISTED_MAX));
  return sorted.filter((each) => kept.has(each));
}
