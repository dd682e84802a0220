/**
 * The worker of one subscription. It first copies the tables that need it, and then applies the publisher's stream.
 * Each table remembers the position of the snapshot from which it was copied, and ignores the transactions below it. So
 * tables that were copied at different times share one stream.
 */
import { must } from '../../../base/assert.ts';
import { untilAborted } from '../../../base/cancellation.ts';
import type { PublisherConnection, ReplicationStream } from '../../../base/publishers.ts';
import { PublisherError } from '../../../base/publishers.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { quoteAlways, quoteLiteral } from '../../parser/print/print.ts';
import { SourceSnapshot } from './source-snapshot.ts';
import { SourceStream } from './source-stream.ts';
import { formatLsn, parseLsn } from '../../catalog/replication/lsn.ts';
import type { SubscribedTable } from '../../catalog/replication/subscription-rows.ts';
import type { SubscriptionRun } from '../subscriptions/worker-api.ts';
import { SubscriptionStopped } from '../subscriptions/worker-api.ts';
import type { SharedState } from '../../session/node/shared-state.ts';
import { pause } from '../subscriptions/pause.ts';
import type { TransactionBlock } from '../../session/transaction/transaction-block.ts';
import { StreamApplier, StreamMustRestart } from './stream-applier.ts';
import { TableCopier } from './table-copier.ts';
import { WorkerSession } from './worker-session.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The publisher locks every table of a snapshot, and by default has room for about 6,400 locks. */
const SNAPSHOT_TABLES_MAX = threshold('subscription-worker.SNAPSHOT_TABLES_MAX', 1000, 1);
/** The publisher needs a moment to notice that the slot's previous connection has closed. */
const SLOT_IN_USE = { attempts: 20, waitMs: 100 };

interface Uncopied {
  readonly table: TableDescriptor;
  readonly state: SubscribedTable['state'];
}

/** Implements `SubscriptionWorker`. `shared` is the state of any database. */
export async function runSubscription(shared: SharedState, run: SubscriptionRun): Promise<void> {
  const session = await WorkerSession.open(shared, run);
  try {
    await new Worker(session, run).run();
  } finally {
    session.close();
  }
}

class Worker {
  readonly #session: WorkerSession;
  readonly #run: SubscriptionRun;

  constructor(session: WorkerSession, run: SubscriptionRun) {
    this.#session = session;
    this.#run = run;
  }

  async run(): Promise<void> {
    const { rows, status, signal } = this.#run;
    const uncopied = await this.#session.transaction((block) => this.#uncopied(block));
    while (uncopied.length > 0) await this.#copy(uncopied.splice(0, SNAPSHOT_TABLES_MAX.value));
    const tables = await this.#session.transaction(({ txn }) => rows.tables(txn));
    const applier = new StreamApplier(this.#session, this.#run, tables);
    for (let isAtStop = false; !isAtStop;) {
      try {
        await this.#stream(applier);
        isAtStop = true;
      } catch (error) {
        if (!(error instanceof StreamMustRestart)) throw error;
      }
    }
    // The connection is closed, so that the unread stream does not keep the publisher from shutting down.
    status.phase = 'waiting';
    await untilAborted(new Promise<never>(() => undefined), signal);
  }

  *#uncopied({ txn, catalog }: TransactionBlock): Steps<Uncopied[]> {
    const { rows, token } = this.#run;
    yield* rows.requireClaim(txn, token);
    const uncopied: Uncopied[] = [];
    for (const { tableId, state } of yield* rows.tables(txn)) {
      const table = state === 'r' ? undefined : yield* catalog.descriptorInTxn(tableId);
      if (table?.kind === 'table') uncopied.push({ table, state });
    }
    return uncopied;
  }

  async #copy(uncopied: readonly Uncopied[]): Promise<void> {
    const { subscription, status } = this.#run;
    const copierOf = (table: TableDescriptor): TableCopier =>
      new TableCopier(this.#session, this.#run, table);
    const connection = await this.#connect();
    try {
      status.phase = 'copying';
      for (const { table, state } of uncopied) if (state === 'd') await copierOf(table).undo();
      const unique = Buffer.from(this.#session.ctx.shared.env.random.bytes(6)).toString('hex');
      const source = {
        slotName: `quorate_${subscription.oid}_sync_${unique}`,
        publications: subscription.publications,
      };
      const tables = uncopied.map(({ table }) => table);
      const snapshot = await SourceSnapshot.open(connection, source, tables);
      for (const table of tables) await copierOf(table).copy(snapshot);
    } finally {
      connection.close();
    }
  }

  /** Returns when the subscription has reached `stopLsn`. */
  async #stream(applier: StreamApplier): Promise<void> {
    const { subscription, rows, token, status } = this.#run;
    const { appliedLsn } = await this.#session.transaction(({ txn }) =>
      rows.readAsWorker(txn, token),
    );
    if (appliedLsn >= (subscription.stopLsn ?? Infinity)) return;
    const connection = await this.#connect();
    let stream: SourceStream | undefined;
    try {
      const start = await this.#startOf(connection, appliedLsn);
      const { env } = this.#session.ctx.shared;
      stream = new SourceStream(await this.#startReplication(connection, start), env, this.#run, {
        appliedLsn,
        start,
      });
      status.phase = 'streaming';
      await applier.follow(stream);
    } finally {
      stream?.close();
      connection.close();
    }
  }

  /**
   * Returns the position from which to stream. A publisher silently starts at the slot's position if that is higher.
   * The worker confirms only what it has stored, so in that case something else has consumed changes.
   */
  async #startOf(connection: PublisherConnection, appliedLsn: bigint): Promise<bigint> {
    const { slotName = '', skipLsn } = this.#run.subscription;
    const [slot] = await connection.query(
      `SELECT confirmed_flush_lsn FROM pg_catalog.pg_replication_slots WHERE slot_name = ${quoteLiteral(slotName)}`,
    );
    const confirmed = parseLsn(slot?.[0] ?? '') ?? 0n;
    if (confirmed <= appliedLsn) return appliedLsn;
    // No commit record is at this position, so skipping it only accepts the gap.
    const gapLsn = confirmed - 1n;
    if (appliedLsn === 0n || skipLsn === gapLsn) return confirmed;
    const message =
      `replication slot "${slotName}" is at ${formatLsn(confirmed)} on the publisher, ` +
      `but changes were applied only up to ${formatLsn(appliedLsn)}`;
    const detail =
      'The changes in between are lost. The slot was advanced or created again, or this database was restored.';
    throw new SubscriptionStopped(
      new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, { detail }),
      gapLsn,
    );
  }

  async #startReplication(
    connection: PublisherConnection,
    start: bigint,
  ): Promise<ReplicationStream> {
    const { subscription, signal } = this.#run;
    const options = [
      "proto_version '1'",
      `publication_names ${quoteLiteral(subscription.publications.map((name) => quoteAlways(name)).join())}`,
    ];
    if (subscription.isBinary && connection.version >= 14) options.push("binary 'true'");
    if (subscription.origin === 'none' && connection.version >= 16) options.push("origin 'none'");
    const slot = quoteAlways(must(subscription.slotName));
    const command = `START_REPLICATION SLOT ${slot} LOGICAL ${formatLsn(start)} (${options.join(', ')})`;
    for (let attempt = 1; ; attempt++) {
      try {
        return await connection.startReplication(command);
      } catch (error) {
        const isInUse = error instanceof PublisherError && error.code === SQLSTATE.OBJECT_IN_USE;
        if (!isInUse || attempt >= SLOT_IN_USE.attempts) throw error;
      }
      await pause(this.#session.ctx.shared.env, SLOT_IN_USE.waitMs, signal);
    }
  }

  #connect(): Promise<PublisherConnection> {
    const { subscription, signal } = this.#run;
    const { shared, options } = this.#session.ctx;
    const publishers = must(shared.publishers, 'this node has no client for publishers');
    return publishers.connect(subscription.connection, {
      user: options.user,
      applicationName: subscription.name,
      signal,
    });
  }
}
