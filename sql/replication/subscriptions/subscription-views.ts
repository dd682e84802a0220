/** The rows that show the state of subscriptions. They combine the stored rows with the workers' reports. */
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { describedDatabase } from '../../catalog/roles/databases.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { subscriptionsIn, subscriptionsOf } from '../../catalog/roles/subscriptions.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { resumeHint, summaryOf } from './subscription-errors.ts';
import type { SubscribedTable, WorkerError } from '../../catalog/replication/subscription-rows.ts';
import { SubscriptionRows } from '../../catalog/replication/subscription-rows.ts';
import { LSN_BIAS } from '../../types/modules/positions.ts';
import { microsOf } from '../../exec/session-env.ts';
import { withCatalog } from '../../session/catalog/table-lookup.ts';
import type { CatalogContext, SessionWith } from '../../session/state/session-context.ts';
import type { RunnerReport } from './subscription-runner.ts';
import type { SubscriptionScheduler } from './subscription-scheduler.ts';

const READ_BYTES = 1 << 20;

type ViewContext = CatalogContext & SessionWith<'shared.systemCatalogs'>;

/** Returns the rows of `pg_subscription_rel` as the session's transaction sees them. */
export function* subscribedTableRows(
  ctx: SessionWith<'block' | 'signal' | 'shared.kv'>,
  schema: SchemaSnapshot,
): Steps<SystemRow[]> {
  const read = function* (txn: KvTxn): Steps<SystemRow[]> {
    const found: SystemRow[] = [];
    for (const { oid } of subscriptionsIn(schema.roles, describedDatabase(schema.roles))) {
      for (const { tableId, state, lsn } of yield* existingTables(txn, oid, schema))
        found.push({ srsubid: oid, srrelid: tableId, srsubstate: state, srsublsn: lsnDatum(lsn) });
    }
    return found;
  };
  const { block } = ctx;
  return yield* block === undefined
    ? inNewTxn(ctx, read)
    : block.catalog.withoutReadSet(read(block.txn));
}

/** Returns the rows of `pg_stat_get_subscriptions()`. Only those of the current database count tables and rows. */
export function* subscriptionStateRows(
  ctx: ViewContext,
  scheduler: SubscriptionScheduler,
): Steps<SystemRow[]> {
  const all = subscriptionsOf(ctx.roles);
  if (all.length === 0) return [];
  const { schema } = yield* withCatalog(ctx, (catalog) =>
    ctx.shared.systemCatalogs[ctx.settings.config.serverVersion].seenBy(catalog),
  );
  return yield* inNewTxn(ctx, function* (txn) {
    const claims = yield* SubscriptionRows.claims(
      txn,
      all.map(({ oid }) => oid),
    );
    const nodes = [...new Set(claims.flatMap((claim) => (claim?.stop ? [] : (claim?.node ?? []))))];
    const answers = yield* wait(Promise.all(nodes.map((node) => scheduler.reportsOf(node))));
    const found: SystemRow[] = [];
    for (const [i, subscription] of all.entries()) {
      const { oid, database, name, isEnabled } = subscription;
      const { node, stop } = claims[i] ?? {};
      const reports = node === undefined || stop ? undefined : answers[nodes.indexOf(node)];
      const report = reports?.find((each) => each.oid === oid);
      const rows = new SubscriptionRows(oid);
      const { appliedLsn, deletesMissing = 0 } = yield* rows.progress(txn);
      const counts = yield* rows.errorCounts(txn);
      const isHere = database === describedDatabase(schema.roles);
      const tables = isHere ? yield* existingTables(txn, oid, schema) : undefined;
      found.push({
        subid: oid,
        subdbid: database,
        is_in_current_database: isHere,
        name,
        state: stop ? 'stopped' : isEnabled ? runningState(report, tables) : 'disabled',
        node: report && node,
        applied_lsn: lsnDatum(appliedLsn),
        deletes_missing: BigInt(deletesMissing),
        apply_error_count: BigInt(counts.apply),
        sync_error_count: BigInt(counts.sync),
        ...(report && reportColumns(report)),
        ...(tables && tableColumns(tables, report)),
        ...errorColumns(ctx, subscription, stop ?? report?.error, stop !== undefined),
      });
    }
    return found;
  });
}

function runningState(
  report: RunnerReport | undefined,
  tables: readonly SubscribedTable[] = [],
): string {
  if (report !== undefined && report.phase !== 'connecting') return report.phase;
  const isAboutToCopy = !report?.error && tables.some(({ state }) => state !== 'r');
  return isAboutToCopy ? 'copying' : 'retrying';
}

function reportColumns(report: RunnerReport): SystemRow {
  const time = (ms: number | undefined): bigint | undefined =>
    ms === undefined ? undefined : microsOf(ms);
  const { lagMs } = report;
  return {
    is_connected: report.phase !== 'connecting',
    lag:
      lagMs === undefined
        ? null
        : { months: 0, days: 0, micros: BigInt(Math.round(lagMs)) * 1000n },
    received_lsn: lsnDatum(report.receivedLsn),
    last_msg_send_time: time(report.lastSendMs),
    last_msg_receipt_time: time(report.lastReceiptMs),
    latest_end_lsn: lsnDatum(report.latestEndLsn),
    latest_end_time: time(report.latestEndMs),
  };
}

function tableColumns(
  tables: readonly SubscribedTable[],
  report: RunnerReport | undefined,
): SystemRow {
  const stored = tables.reduce((sum, { rowsCopied }) => sum + rowsCopied, 0);
  return {
    tables: tables.length,
    tables_copied: tables.filter(({ state }) => state === 'r').length,
    rows_copied: BigInt(stored + (report?.rowsCopying ?? 0)),
  };
}

function errorColumns(
  { settings }: ViewContext,
  subscription: Subscription,
  error: WorkerError | undefined,
  isStop: boolean,
): SystemRow {
  if (error === undefined) return {};
  const { isSuperuser } = settings.config.user;
  const hints = [isSuperuser && error.hint, isStop && resumeHint(subscription, error)].filter(
    Boolean,
  );
  return {
    error: isSuperuser ? error.text : `${summaryOf(error)} (only superusers see its text)`,
    error_hint: hints.length === 0 ? null : hints.join(' '),
    error_lsn: lsnDatum(error.lsn),
  };
}

function* existingTables(
  txn: KvTxn,
  oid: number,
  schema: SchemaSnapshot,
): Steps<SubscribedTable[]> {
  const all = yield* new SubscriptionRows(oid).tables(txn);
  return all.filter(({ tableId }) => schema.descriptor(tableId) !== undefined);
}

function* inNewTxn<T>(
  ctx: SessionWith<'signal' | 'shared.kv'>,
  read: (txn: KvTxn) => Steps<T>,
): Steps<T> {
  const txn = ctx.shared.kv.begin({ txnMaxBytes: READ_BYTES, signal: ctx.signal });
  try {
    return yield* read(txn);
  } finally {
    txn.rollback();
  }
}

function lsnDatum(lsn: bigint | undefined): bigint | undefined {
  return lsn === undefined ? undefined : lsn - LSN_BIAS;
}
