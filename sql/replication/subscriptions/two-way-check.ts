/**
 * Detects two-way replication, in which every change would come back: the publisher has an enabled subscription to one
 * of a subscription's tables, through a slot of this database. The check is skipped if there are no slots.
 */
import { runTransaction } from '../../../base/kv/run-transaction.ts';
import { run } from '../../../base/steps.ts';
import { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { RelationName } from '../../objects/subscription/subscription-changes.ts';
import { fullName } from '../../parser/names/relation-names.ts';
import { quoteIdentifier, quoteLiteral } from '../../parser/print/print.ts';
import { lsnOf, parseLsn } from '../../catalog/replication/lsn.ts';
import type { Slot } from '../../catalog/replication/slot-rows.ts';
import { readSlots, slotDefinitions } from '../../catalog/replication/slot-rows.ts';
import type { SubscriptionRun, SubscriptionWorker } from './worker-api.ts';
import { SubscriptionStopped } from './worker-api.ts';
import { knownRoles } from '../../login/login.ts';
import type { SharedState } from '../../session/node/shared-state.ts';
import { pause } from './pause.ts';
import { PublisherCommands, relationNameOf } from './publisher-commands.ts';

/** The interval at which a running subscription looks for new consumers of the database's slots. */
const WATCH_MS = 3000;
const READ_OPTIONS = { txnMaxBytes: 1 << 20, retry: 'conflict' } as const;

export function slotsIn(
  { kv }: Pick<SharedState, 'kv'>,
  database: number,
  signal: AbortSignal,
): Promise<Slot[]> {
  return runTransaction(kv, { ...READ_OPTIONS, signal }, async (txn) => {
    const own = (await slotDefinitions(txn)).filter((slot) => slot.database === database);
    return readSlots(
      txn,
      own.filter(({ plugin }) => plugin === 'pgoutput').map(({ name }) => name),
    );
  });
}

/** Returns the error to raise if the publisher replicates one of the tables from one of the slots. */
export async function twoWayError(
  publisher: PublisherCommands,
  slots: readonly Slot[],
  tables: readonly RelationName[],
): Promise<SqlError | undefined> {
  if (slots.length === 0) return undefined;
  const rows = await publisher
    .query(
      `SELECT n.nspname, c.relname, s.subname, s.subslotname, w.received_lsn
     FROM pg_catalog.pg_subscription s
     JOIN pg_catalog.pg_subscription_rel r ON r.srsubid = s.oid
     JOIN pg_catalog.pg_class c ON c.oid = r.srrelid
     JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
     LEFT JOIN pg_catalog.pg_stat_subscription w ON w.subid = s.oid AND w.relid IS NULL
     WHERE s.subenabled AND s.subslotname IN (${slots.map(({ name }) => quoteLiteral(name)).join()})`,
      'receive list of subscriptions from the publisher',
    )
    .catch((error: unknown) => {
      // Older releases of PostgreSQL show these columns only to superusers.
      if (error instanceof SqlError && error.sqlState === SQLSTATE.INSUFFICIENT_PRIVILEGE)
        return [];
      throw error;
    });
  const subscribed = new Set(tables.map(fullName));
  for (const row of rows) {
    const [, , name, slotName, received] = row;
    const table = relationNameOf(row);
    const slot = slots.find((each) => each.name === slotName);
    if (slot === undefined || !subscribed.has(fullName(table))) continue;
    // The subscription may read a slot of that name on a third server. PostgreSQL's LSNs are far below Quorate's.
    const lsn = parseLsn(received ?? '') ?? 0n;
    if (lsn > 0n && lsn < lsnOf(slot.createdTs, 0)) continue;
    const message = `cannot replicate table ${fullName(table)} in both directions`;
    return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, {
      schema: table.schema,
      table: table.name,
      detail: `The publisher subscribes to the table through replication slot "${slotName}" of this database.`,
      hint: `Run ALTER SUBSCRIPTION ${quoteIdentifier(name ?? '')} DISABLE on the publisher, or keep this subscription disabled.`,
    });
  }
  return undefined;
}

/** Returns a worker that checks before it starts, and again whenever a consumer has connected to one of the slots. */
export function withTwoWayCheck(node: SharedState, worker: SubscriptionWorker): SubscriptionWorker {
  return async (outer) => {
    const abort = new AbortController();
    const onAbort = (): void => abort.abort();
    outer.signal.throwIfAborted();
    outer.signal.addEventListener('abort', onAbort);
    const inner = { ...outer, signal: abort.signal };
    let work: Promise<void> | undefined;
    try {
      const checked = await check(node, inner, '');
      work = worker(inner);
      await Promise.race([work, watch(node, inner, checked)]);
    } finally {
      outer.signal.removeEventListener('abort', onAbort);
      abort.abort();
      await work?.catch(() => undefined);
    }
  };
}

async function watch(node: SharedState, current: SubscriptionRun, first: string): Promise<never> {
  for (let checked = first; ;) {
    await pause(node.env, WATCH_MS, current.signal);
    try {
      checked = await check(node, current, checked);
    } catch (error) {
      // A check that could not be made is repeated. It is no reason to interrupt the worker.
      if (error instanceof SubscriptionStopped) throw error;
    }
  }
}

/** Asks the publisher, unless the slots and their consumers are those that `checked` names. Returns their names. */
async function check(
  node: SharedState,
  current: SubscriptionRun,
  checked: string,
): Promise<string> {
  const { subscription, signal } = current;
  const slots = await slotsIn(node, subscription.database, signal);
  const consumers = slots.map(({ id, token }) => `${id} ${token}`).join();
  if (consumers === checked || slots.length === 0) return consumers;
  const tables = await subscribedNames(node, current);
  const roles = await knownRoles(node);
  const publisher = await PublisherCommands.connect(node, subscription, { roles, signal });
  const error = await twoWayError(publisher, slots, tables).finally(() => publisher.close());
  if (error !== undefined) throw new SubscriptionStopped(error);
  return consumers;
}

function subscribedNames(
  { kv, databases }: SharedState,
  { subscription, rows, signal }: SubscriptionRun,
): Promise<RelationName[]> {
  return runTransaction(kv, { ...READ_OPTIONS, signal }, async (txn) => {
    const { catalogCache } = databases.stateOf(subscription.database);
    const catalog = new TxnCatalog(txn, kv, catalogCache, { signal });
    const names: RelationName[] = [];
    for (const { tableId } of await run(rows.tables(txn))) {
      const table = await run(catalog.byId(tableId));
      if (table !== undefined) names.push(table);
    }
    return names;
  });
}
