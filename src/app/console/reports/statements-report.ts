/** Computes the Statements tab from `pg_stat_queries` and `pg_stat_index_suggestions`, which check the privileges. */
import { describeCondition } from '../../../../sql/errors/condition-names.ts';
import { quoteLiteral } from '../../../../sql/parser/print/print.ts';
import { shortenStatement } from '../../../../base/shorten-statement.ts';
import { isCommit } from './is-commit.ts';
import type { ReportPorts } from './report.ts';
import type { IndexSuggestion, StatementSummary, StatementsReport } from './statements-types.ts';
import type { Row, Viewer } from './viewer.ts';

const STATEMENTS_MAX = 100;
const SUGGESTIONS_MAX = 20;
/** Limit on the pairs of a statement and an index that are grouped into suggestions. */
const SUGGESTION_ROWS_MAX = 500;
const EXAMPLES_MAX = 3;
const EXAMPLE_LENGTH_MAX = 500;

const DATABASE = `coalesce(d.datname, '(dropped)')`;
const KEY = `concat_ws(' ', userid, dbid, queryid)`;
const agoMs = (column: string): string =>
  `greatest(0, extract(epoch FROM clock_timestamp() - ${column}) * 1000)`;

/** One row for each node. The other columns are the same in all rows. */
const STATE = `
  SELECT node_id, state, ${agoMs('min(stats_reset) OVER ()')}, current_setting('pg_stat_statements.track') <> 'none',
    has_function_privilege('pg_stat_reset_queries()', 'EXECUTE'), pg_has_role('pg_read_all_stats', 'usage')
  FROM pg_stat_query_nodes ORDER BY node_id`;
const CONFLICTS = `
  SELECT concat(userid, ' ', dbid, ' '), query, sum(failures) FROM pg_stat_conflicts
  WHERE failures > 0 AND queryid IS NOT NULL GROUP BY 1, 2 ORDER BY 3 DESC LIMIT ${STATEMENTS_MAX}`;
const DATABASES = 'SELECT datname FROM pg_database WHERE NOT datistemplate ORDER BY datname';

/** `prefix` selects the columns of the window. Hidden statements come last, and count only in the sums. */
function statementsQuery(prefix: string, ofDatabase: string): string {
  const numbers = [
    'calls',
    'failures',
    'total_time',
    'p50_time',
    'p95_time',
    'p99_time',
    'max_time',
    'rows',
    'rows_read',
    'wait_time',
  ];
  return `
    SELECT count(*) OVER (), count(queryid) OVER (), sum(${prefix}total_time) OVER (),
      ${KEY}, queryid, query, ${DATABASE}, coalesce(r.rolname, '(dropped)'), last_sqlstate, plan,
      CASE WHEN plan_changed IS NOT NULL THEN ${agoMs('plan_changed')} END, ${numbers.map((name) => prefix + name).join(', ')}
    FROM pg_stat_queries LEFT JOIN pg_database d ON d.oid = dbid LEFT JOIN pg_roles r ON r.oid = userid
    WHERE toplevel AND ${prefix}calls + ${prefix}failures > 0 AND ${ofDatabase}
    ORDER BY queryid IS NULL, ${prefix}total_time DESC, ${prefix}rows_read DESC LIMIT ${STATEMENTS_MAX}`;
}

function suggestionsQuery(ofDatabase: string): string {
  return `
    SELECT ${KEY}, d.datname, relname, command, query,
      calls, total_time, rows_read, rows_needed, ${agoMs('last_call')}
    FROM pg_stat_index_suggestions JOIN pg_database d ON d.oid = dbid
    WHERE ${ofDatabase} ORDER BY total_time DESC, rows_read DESC LIMIT ${SUGGESTION_ROWS_MAX}`;
}

export async function statementsReport(
  viewer: Viewer,
  _ports: ReportPorts,
  argument: string | undefined,
): Promise<StatementsReport> {
  const choices = new URLSearchParams(argument);
  const database = choices.get('database')?.replaceAll('\0', '');
  const ofDatabase = database === undefined ? 'true' : `d.datname = ${quoteLiteral(database)}`;
  const prefix = choices.get('window') === 'total' ? '' : 'recent_';
  const rows = (await viewer.rows('Statements', statementsQuery(prefix, ofDatabase))) ?? [];
  const needs = widened(
    ((await viewer.rows('Suggested indexes', suggestionsQuery(ofDatabase))) ?? []).map(needOf),
  );
  const conflicts = (await viewer.rows('Conflicts', CONFLICTS)) ?? [];
  const databases = (await viewer.rows('Databases', DATABASES)) ?? [];
  const nodes = (await viewer.rows('Nodes', STATE)) ?? [];
  for (const [node, state] of nodes) {
    if (state === 'no answer')
      viewer.problems.push(
        `Node ${node} did not answer, so the statements of its clients are missing.`,
      );
  }
  const [count = 0, visibleCount = 0, totalMs = 0] = (rows[0] ?? []).map(Number);
  const [, , collectedMs, isCollecting, mayReset, seesAll] = nodes[0] ?? [];
  return {
    statements: rows.slice(0, visibleCount).map((row) => summaryOf(row.slice(3), needs, conflicts)),
    count,
    totalMs,
    hiddenCount: count - visibleCount,
    suggestions: grouped(needs)
      .slice(0, SUGGESTIONS_MAX)
      .map((each) => ({
        ...each,
        queries: each.queries.map((query) => shortenStatement(query, EXAMPLE_LENGTH_MAX)),
      })),
    databases: databases.map(([name]) => name ?? ''),
    collectedMs: numberOf(collectedMs),
    isCollecting: isCollecting !== 'f',
    mayReset: mayReset === 't',
    hidesOtherRoles: seesAll === 'f',
  };
}

function numberOf(text: string | null | undefined): number | undefined {
  return text === null || text === undefined ? undefined : Number(text);
}

function summaryOf(
  [key, queryId, query, database, user, lastSqlState, plan, ...numbers]: Row,
  needs: readonly Need[],
  conflicts: readonly Row[],
): StatementSummary {
  const [
    planChangedAgoMs,
    calls = 0,
    failures = 0,
    totalMs = 0,
    p50Ms,
    p95Ms,
    p99Ms,
    maxMs = 0,
    rows = 0,
    rowsRead = 0,
    waitMs,
  ] = numbers.map(numberOf);
  const isFailedCommit = failures > 0 && isCommit(query ?? '');
  return {
    key: key ?? '',
    queryId: queryId ?? '',
    query: query ?? '',
    database: database ?? '',
    user: user ?? '',
    calls,
    failures,
    lastSqlState: lastSqlState ?? undefined,
    lastCondition: lastSqlState ? describeCondition(lastSqlState) : undefined,
    totalMs,
    waitMs,
    p50Ms,
    p95Ms,
    p99Ms,
    maxMs,
    rows,
    rowsRead,
    plan: plan ?? undefined,
    planChangedAgoMs,
    conflicts: conflicts
      .filter(([owner]) => isFailedCommit && key?.startsWith(owner ?? ''))
      .slice(0, EXAMPLES_MAX)
      .map(([, read, count]) => ({ query: read ?? '', failures: Number(count) })),
    commands: [...new Set(needs.filter((need) => need.key === key).map(({ command }) => command))],
  };
}

/** One statement's need for an index. */
interface Need extends IndexSuggestion {
  readonly key: string;
}

function needOf([key, database, table, command, query, ...numbers]: Row): Need {
  const [calls = 0, totalMs = 0, rowsRead = 0, rowsNeeded = 0, lastAgoMs = 0] = numbers.map(Number);
  const names = {
    key: key ?? '',
    database: database ?? '',
    table: table ?? '',
    command: command ?? '',
  };
  return {
    ...names,
    calls,
    totalMs,
    rowsRead,
    rowsNeeded,
    lastAgoMs,
    queries: [query ?? ''],
    queryCount: 1,
  };
}

/** Replaces an index on `(a)` with one on `(a, b)` if that is suggested too, because the wider one serves both. */
function widened(needs: readonly Need[]): readonly Need[] {
  const longestFirst = needs.toSorted((a, b) => b.command.length - a.command.length);
  return needs.map((need) => {
    const start = `${need.command.slice(0, -1)}, `;
    const wider = longestFirst.find(
      ({ database, command }) => database === need.database && command.startsWith(start),
    );
    return { ...need, command: wider?.command ?? need.command };
  });
}

function grouped(needs: readonly Need[]): readonly IndexSuggestion[] {
  const sums = new Map<string, IndexSuggestion>();
  for (const { key: _statement, ...need } of needs) {
    const key = `${need.database}\0${need.command}`;
    const sum = sums.get(key);
    sums.set(
      key,
      sum === undefined
        ? need
        : {
            ...sum,
            calls: sum.calls + need.calls,
            totalMs: sum.totalMs + need.totalMs,
            rowsRead: sum.rowsRead + need.rowsRead,
            rowsNeeded: sum.rowsNeeded + need.rowsNeeded,
            lastAgoMs: Math.min(sum.lastAgoMs, need.lastAgoMs),
            queries: [...new Set([...sum.queries, ...need.queries])].slice(0, EXAMPLES_MAX),
            queryCount: sum.queryCount + 1,
          },
    );
  }
  return [...sums.values()].sort((a, b) => b.totalMs - a.totalMs);
}
