/** SHOW CLUSTER STATUS and SHOW RANGES BY TABLE, with which `quorate status` and `quorate doctor` work over SQL. */
import { indexPrefix, indexPrefixOf, tableIdOf, tablePrefix } from '../../base/kv/keyspace.ts';
import type { Key } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import { rolesIn } from '../catalog/roles/databases.ts';
import { privilegesOfRole } from '../catalog/roles/role-privileges.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { quoteIdentifier } from '../parser/print/print.ts';
import { BOOL, INT4, INT8, JSON_TYPE, TEXT } from '../types/sql-type.ts';
import { RangeContents } from './range-contents.ts';
import { TableDirectoryReader } from './table-directory.ts';
import { QUESTIONS } from '../session/questions.ts';
import type { ResultColumn } from '../types/result-column.ts';
import type { ResultSink } from '../session/session-api.ts';
import type { PrivilegeContext, SessionWith } from '../session/state/session-context.ts';
import { requireMonitorPrivilege } from '../session/statements/privilege-checks.ts';
import type { FeatureStatements } from '../session/node/features.ts';
import { returning } from '../session/statements/statement-kinds.ts';

const STATUS_COLUMNS: readonly ResultColumn[] = [
  { name: 'node_id', type: INT4, tableId: 0, columnNumber: 0 },
  { name: 'is_up', type: BOOL, tableId: 0, columnNumber: 0 },
  { name: 'is_current', type: BOOL, tableId: 0, columnNumber: 0 },
  { name: 'status', type: JSON_TYPE, tableId: 0, columnNumber: 0 },
];

const TABLE_RANGE_COLUMNS: readonly ResultColumn[] = [
  { name: 'database', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'table_name', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'range_id', type: INT8, tableId: 0, columnNumber: 0 },
  { name: 'start_key', type: TEXT, tableId: 0, columnNumber: 0 },
  { name: 'end_key', type: TEXT, tableId: 0, columnNumber: 0 },
];

export const STATUS_STATEMENTS = {
  'show cluster status': {
    run: ({ ctx }, _statement, _job, { sink }) => showClusterStatus(ctx, sink),
    describe: () => returning(STATUS_COLUMNS),
  },
  'show ranges by table': {
    run: ({ ctx }, _statement, _job, { sink }) => showRangesByTable(ctx, sink),
    describe: () => returning(TABLE_RANGE_COLUMNS),
  },
} satisfies Partial<FeatureStatements>;

/** Reads nothing from the key-value store, so it also works without a majority. */
function* showClusterStatus(
  ctx: PrivilegeContext & SessionWith<'shared.kv' | 'shared.nodeStatus'>,
  sink: ResultSink,
): Steps<string> {
  requireMonitorPrivilege(ctx);
  const { kv, nodeStatus } = ctx.shared;
  const own = nodeStatus?.();
  if (own === undefined) {
    throw notSupported('SHOW CLUSTER STATUS is not supported in an in-memory cluster');
  }
  const nodes = kv.nodes().toSorted((a, b) => a.nodeId - b.nodeId);
  const asking = nodes.map(async ({ nodeId }) =>
    nodeId === own.nodeId ? own : kv.peers.askPeer(nodeId, QUESTIONS.status, {}),
  );
  const reports = yield* wait(Promise.all(asking));
  sink.columns(STATUS_COLUMNS);
  for (const [i, { nodeId, isUp }] of nodes.entries()) {
    yield* wait(sink.row([nodeId, isUp, nodeId === own.nodeId, reports[i]?.json ?? null]));
  }
  return 'SHOW';
}

/** Range bounds reveal key values, so the result has only the tables that the user owns, in any database. */
function* showRangesByTable(
  ctx: PrivilegeContext &
    SessionWith<'signal' | 'shared.kv' | 'shared.env' | 'shared.catalogCache'>,
  sink: ResultSink,
): Steps<string> {
  const { kv } = ctx.shared;
  const directory = yield* wait(new TableDirectoryReader(ctx.shared).readOnce(ctx.signal));
  ctx.signal.throwIfAborted();
  if (directory === undefined) {
    throw new SqlError(SQLSTATE.SYSTEM_ERROR, 'could not read the catalog', {
      hint: 'SHOW RANGES lists the ranges that have no majority.',
    });
  }
  const { oid, isSuperuser } = ctx.settings.config.user;
  const owned = directory.databases.map(({ database, tables }) => {
    if (isSuperuser) return { database, tables };
    const privileges = privilegesOfRole(rolesIn(directory.roles, database.oid), oid);
    return { database, tables: tables.filter((table) => privileges.owns(table)) };
  });
  const contents = new RangeContents(owned);
  const ranges = yield* wait(kv.cluster.rangeBounds());
  sink.columns(TABLE_RANGE_COLUMNS);
  for (const range of ranges) {
    const id = BigInt(range.rangeId);
    for (const placed of contents.tablesIn(range)) {
      const bounds = [range.start, range.end].map((key) => boundIn(placed.table, key, contents));
      yield* wait(sink.row([placed.database, contents.tableName(placed), id, ...bounds]));
    }
  }
  return 'SHOW';
}

/** Returns a bound such as `(7, north)` or `orders_by_day(2026-12-01)`, or null if it does not divide the table. */
function boundIn(table: TableDescriptor, key: Key, contents: RangeContents): string | null {
  if (tableIdOf(key) !== storageIdOf(table) || key === tablePrefix(storageIdOf(table))) return null;
  const found = contents.valuesAt(key);
  const index =
    found?.index ??
    table.indexes.find(({ id }) => indexPrefix(storageIdOf(table), id) === indexPrefixOf(key));
  if (index === undefined || index === table.primary) return found?.text ?? null;
  return (
    quoteIdentifier(index.name) +
    (found === undefined || index.isInverted === true ? '()' : found.text)
  );
}
