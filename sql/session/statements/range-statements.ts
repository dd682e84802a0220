/**
 * Statements about ranges and their leaders: SHOW RANGES, ALTER TABLE ... SPLIT AT and ALTER RANGE ... TRANSFER LEADER.
 */
import { nodeId, rangeId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, KEY_MIN, formatKey, keyAfter } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { ROW_END, indexPrefix, tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import type { RangeOverview } from '../../../base/kv/cluster-admin.ts';
import type { LeaderPreferences } from '../../../base/kv/leader-preference.ts';
import {
  LEADER_PREFERENCES_KEY,
  decodePreferences,
  isAt,
} from '../../../base/kv/leader-preference.ts';
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { indexSpan, keyColumnsOf, codecOf, ordinalsOf } from '../../exec/tables/table-codec.ts';
import { compileKeyDecoder } from '../../rowcodec/row-key.ts';
import type { Datum } from '../../types/datum.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { INT4, INT8, TEXT } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext, PrivilegeContext, SessionWith } from '../state/session-context.ts';
import { requirePermanentTable } from '../../catalog/temporary/temporary-checks.ts';
import type { AlterTable, ShowRanges } from '../../parser/ast/ast-schema.ts';
import type { Job } from '../run/job.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { requireCurrentLogin } from '../state/unconfirmed-login.ts';
import { findTable } from '../catalog/table-lookup.ts';
import { requireOwner, requireSuperuser } from './privilege-checks.ts';
import { isIntervalKey } from '../../exec/indexes/interval-keys.ts';

export const RANGE_COLUMNS: readonly ResultColumn[] = [
  { name: 'range_id', type: INT8, tableId: 0, columnNumber: 0 },
  { name: 'start_key', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'end_key', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'leader', type: INT4, tableId: 0, columnNumber: 0 },
  { name: 'replicas', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'size_bytes', type: INT8, tableId: 0, columnNumber: 0 },
  { name: 'generation', type: INT8, tableId: 0, columnNumber: 0 },
  { name: 'leader_preference', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'why', type: TEXT, tableId: 0, columnNumber: 0 },
];

/** Runs SHOW RANGES for one table, or for the whole cluster if `table` is undefined. */
export function* showRanges(
  ctx: SessionContext,
  statement: ShowRanges,
  sink: ResultSink,
): Steps<string> {
  if (statement.index !== undefined) throw notSupported('SHOW RANGES FROM INDEX is not supported');
  const table = statement.table && (yield* findTable(ctx, statement.table));
  requireRangeReader(ctx, table);
  if (table !== undefined) requirePermanentTable(table);
  const span: Span =
    table === undefined ? { start: KEY_MIN, end: KEY_MAX } : tableSpan(storageIdOf(table));
  const ranges = yield* wait(ctx.shared.kv.cluster.showRanges(span, ctx.signal));
  // Leader preferences cannot be read while the first range has no leader. The ranges are then shown without them.
  const isStuck = ranges.some(({ start, leader }) => start === KEY_MIN && leader === undefined);
  const preferences = isStuck ? undefined : yield* leaderPreferences(ctx);
  // ACCESS-1: the replies may have revealed a revocation that precedes a split.
  const { nodeRoles } = ctx.shared;
  if (!isStuck) yield* wait(nodeRoles.refresh(ctx.signal));
  requireCurrentLogin(ctx);
  requireRangeReader(ctx, table);
  const hidesKeys = isStuck && nodeRoles.isStale;
  sink.columns(RANGE_COLUMNS);
  for (const range of ranges) {
    const preference = preferences?.get(tableIdOf((table ? span : range).start) ?? 0);
    const row = [...rangeRow(ctx, range, table), formatPreference(preference), range.why ?? null];
    if (hidesKeys) row.fill(null, 1, 3);
    yield* wait(sink.row(row));
  }
  return 'SHOW';
}

/** Range boundaries reveal key values, so only the table's owner or a superuser may see them. */
function requireRangeReader(ctx: PrivilegeContext, table: TableDescriptor | undefined): void {
  if (table === undefined) requireSuperuser(ctx);
  else requireOwner(ctx, table);
}

function* leaderPreferences(ctx: SessionWith<'signal' | 'shared.kv'>): Steps<LeaderPreferences> {
  const txn = ctx.shared.kv.begin({ txnMaxBytes: 1, signal: ctx.signal });
  try {
    return decodePreferences(yield* wait(txn.get(LEADER_PREFERENCES_KEY, undefined)));
  } finally {
    txn.rollback();
  }
}

/** Formats a leader preference in the syntax that ALTER TABLE accepts. */
function formatPreference(places: readonly string[] | undefined): string | null {
  return places?.map((place) => `'${place}'`).join(', ') ?? null;
}

export function* transferLeader(
  ctx: PrivilegeContext & SessionWith<'signal' | 'warn' | 'shared.kv'>,
  statement: { readonly rangeId: number; readonly nodeId: number },
): Steps<string> {
  requireSuperuser(ctx);
  const isNode = statement.nodeId > 0 && statement.nodeId < 65536;
  if (!isNode || statement.rangeId <= 0) {
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'range and node IDs must be at least 1');
  }
  const range = rangeId(statement.rangeId);
  const node = nodeId(statement.nodeId);
  const all = { start: KEY_MIN, end: KEY_MAX };
  const ranges = yield* wait(ctx.shared.kv.listRanges(all, ctx.signal));
  const found = ranges.find((each) => each.rangeId === range);
  if (found === undefined) {
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `range ${range} does not exist`);
  }
  if (!found.replicas.includes(node)) {
    const message = `node ${node} has no replica of range ${range}`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
  yield* wait(ctx.shared.kv.transferLeader(range, node, ctx.signal));
  const [place] = (yield* leaderPreferences(ctx)).get(tableIdOf(found.start) ?? 0) ?? [];
  const there = ctx.shared.kv.nodes().find(({ nodeId }) => nodeId === node);
  if (there?.isUp === false)
    ctx.warn(SQLSTATE.WARNING, `node ${node} does not answer, so it may not become the leader`);
  else if (place !== undefined && there !== undefined && !isAt(there, place)) {
    const message = `the table of range ${range} has leader preference '${place}', so leadership will soon move back`;
    ctx.warn(SQLSTATE.WARNING, message);
  }
  return 'ALTER RANGE';
}

/** Splits a table's ranges. Each row gives values for the leading columns of the primary key. */
function* splitTable(
  ctx: SessionWith<'block' | 'signal' | 'shared.kv'>,
  table: TableDescriptor,
  rows: readonly (readonly Datum[])[],
): Steps<string> {
  requirePermanentTable(table);
  const codec = codecOf(table);
  const columns = keyColumnsOf(table, table.primary);
  // A split survives a rollback. An index id that this transaction has allocated may then go to an index with other
  // columns, so the split key must not look like any row key. The first index keeps its id as long as the table.
  const mayIdBeReused = table.primary.id > 1 && ctx.block?.catalog.hasChanged === true;
  const starts = rows.map((values) => {
    if (values.length > columns.length) {
      throw new SqlError(
        SQLSTATE.SYNTAX_ERROR,
        `SPLIT AT has ${values.length} values, but the primary key has ${columns.length} columns`,
      );
    }
    const { start } = indexSpan(codec.prefix, columns, { values, isInclusive: true }, undefined);
    return mayIdBeReused && start.endsWith(ROW_END) ? keyAfter(start) : start;
  });
  // Split from the last key backward. The new right-hand range has no leader yet, and in this order the next split does
  // not need it.
  for (const start of starts.sort().reverse())
    yield* wait(ctx.shared.kv.splitAt(start, ctx.signal));
  return 'ALTER TABLE';
}

function rangeRow(
  ctx: Pick<SessionContext, 'settings'>,
  range: RangeOverview,
  table: TableDescriptor | undefined,
): Datum[] {
  return [
    bigIntOf(range.rangeId),
    formatRangeKey(ctx.settings.config.format, range.start, table),
    formatRangeKey(ctx.settings.config.format, range.end, table),
    range.leader ?? null,
    range.replicas?.toSorted((a, b) => a - b).join(',') ?? null,
    bigIntOf(range.sizeBytes),
    bigIntOf(range.generation),
  ];
}

function bigIntOf(value: number | undefined): Datum {
  return value === undefined ? null : BigInt(value);
}

/**
 * Formats a range boundary: as primary key values if the key is in the table, as a label such as `<min>` if it is
 * outside, and otherwise as bytes.
 */
export function formatRangeKey(
  format: FormatContext,
  key: Key,
  table: TableDescriptor | undefined,
): string {
  if (key === KEY_MIN) return '<min>';
  if (key === KEY_MAX) return '<max>';
  if (table === undefined) return formatKey(key);
  const codec = codecOf(table);
  if (!key.startsWith(codec.prefix)) {
    return key < codec.prefix ? '<before table>' : '<after table>';
  }
  return formatIndexKey(format, key, table, table.primary);
}

/** Formats the column values in a key of `index`. The key may end after any column. */
export function formatIndexKey(
  format: FormatContext,
  key: Key,
  table: TableDescriptor,
  index: IndexDescriptor,
): string {
  if (index.isInverted === true) return formatKey(key);
  const columns = keyColumnsOf(table, index);
  const shown: string[] = [];
  let at = indexPrefix(storageIdOf(table), index.id).length;
  if (isIntervalKey(key, at)) return formatKey(key);
  for (const column of columns) {
    if (at >= key.length) break;
    const out: Datum[] = [null];
    try {
      at = compileKeyDecoder([column], [0])(key, at, out);
    } catch {
      return formatKey(key);
    }
    const value = out[0] ?? null;
    shown.push(value === null ? 'NULL' : encodeText(column.type, value, format));
  }
  return `(${shown.join(', ')})`;
}

/** Runs ALTER TABLE ... SPLIT AT VALUES. The splits are not transactional. */
export function* runAlterSplit(
  ctx: SessionContext,
  job: Job,
  statement: AlterTable,
): Steps<string> {
  yield* wait(ctx.shared.nodeRoles.confirm(ctx.signal));
  const table = yield* findTable(ctx, statement.table);
  requireOwner(ctx, table);
  const ordinals = ordinalsOf(table, table.primary);
  const evalContext = new SessionEvalContext(ctx);
  const rows: Datum[][] = [];
  for (const action of statement.actions) {
    if (action.kind !== 'split at')
      throw notSupported('SPLIT AT cannot be combined with other ALTER TABLE actions');
    for (const row of action.rows) {
      rows.push(
        yield* evaluating(() =>
          row.map((expr, i) => {
            const type = table.columns[ordinals[i] ?? 0]?.type;
            if (type === undefined)
              throw notSupported('SPLIT AT is not supported on a table without columns');
            return ctx.shared.planner.constant(expr, type, job.text)(evalContext);
          }),
        ),
      );
    }
  }
  return yield* splitTable(ctx, table, rows);
}
