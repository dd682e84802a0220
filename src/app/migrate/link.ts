/**
 * The replication in one direction: a publication and a slot at the publisher, and a subscription at the subscriber.
 * All three have the same name. Either server can have either part, and every change here can be repeated.
 */
import { fullName } from '../../../sql/parser/names/relation-names.ts';
import { quoteLiteral } from '../../../sql/parser/print/print.ts';
import { parseLsn } from '../../../sql/catalog/replication/lsn.ts';
import { must } from '../../../base/assert.ts';
import type { Migration } from './migration.ts';
import { waitUntil } from './migration.ts';
import type { MigrationRecord } from './record.ts';
import { listTables } from './relations.ts';
import { withholdDomainChecks } from './schema/unvalidated-checks.ts';
import type { Server, ServerName } from './server.ts';
import { MigrationError, StatementError } from './server.ts';

export const LINK_PREFIX = 'quorate_migration_';

/** A wait fails if the subscription has only been retrying for this long. */
const RETRYING_MAX_MS = 60_000;
/** A worker that is starting looks the same for a moment. */
const RETRYING_QUIET_MS = 1000;

export type LinkStatus = Record<
  'state' | 'applied_lsn' | 'lag_seconds' | 'rows_copied' | 'error' | 'error_hint',
  string
>;

export class Link {
  readonly name: string;
  readonly publisher: Server;
  readonly subscriber: Server;
  readonly #migration: Migration;
  readonly #record: MigrationRecord;

  constructor(migration: Migration, record: MigrationRecord, from: ServerName = record.primary) {
    const { postgres, quorate } = migration;
    const isForward = from === 'PostgreSQL';
    this.name = `${LINK_PREFIX}${record.id}${isForward ? '' : '_back'}`;
    [this.publisher, this.subscriber] = isForward ? [postgres, quorate] : [quorate, postgres];
    this.#migration = migration;
    this.#record = record;
  }

  get reverse(): Link {
    return new Link(this.#migration, this.#record, this.subscriber.name);
  }

  /**
   * Creates or updates the publication. It lists its tables, because `FOR ALL TABLES` would make the application's
   * updates fail in a new table without a replica identity.
   */
  async publish(): Promise<void> {
    const { name, publisher } = this;
    const tables = await listTables(publisher, this.#record.excluded);
    const list = tables.map(({ sql }) => `ONLY ${sql}`).join(', ');
    const exists = await publisher.value(`SELECT 1 FROM pg_publication WHERE pubname = '${name}'`);
    const statements = [
      ...(exists === undefined ? [`CREATE PUBLICATION ${name}`] : []),
      ...(list === '' ? [] : [`ALTER PUBLICATION ${name} SET TABLE ${list}`]),
    ];
    await publisher.withSession(this.#migration.signal, (session) =>
      session.run(statements.join(';')),
    );
  }

  /** Creates the subscription with its slot. It begins by copying all rows. */
  async subscribeAndCopy(): Promise<void> {
    // An interrupted CREATE SUBSCRIPTION can leave its slot behind.
    await this.#dropSlot();
    await this.#subscribe('');
  }

  /** Creates a disabled subscription, which copies nothing. Its changes begin at `createSlot`. */
  async subscribeWithoutSlot(): Promise<void> {
    await this.#subscribe('WITH (create_slot = false, enabled = false, copy_data = false)');
  }

  async #subscribe(options: string): Promise<void> {
    const { name } = this;
    const connection = quoteLiteral(this.#migration.connectionStringOf(this.publisher.name));
    await this.subscriber.withSession(this.#migration.signal, (session) =>
      session.run(
        `CREATE SUBSCRIPTION ${name} CONNECTION ${connection} PUBLICATION ${name} ${options}`,
      ),
    );
  }

  async createSlot(signal: AbortSignal): Promise<void> {
    await this.publisher.withSession(signal, (session) =>
      session.run(`SELECT pg_create_logical_replication_slot('${this.name}', 'pgoutput')`),
    );
  }

  async isSubscribed(): Promise<boolean> {
    const sql = `SELECT 1 FROM pg_subscription WHERE subname = '${this.name}'`;
    return (await this.subscriber.value(sql)) !== undefined;
  }

  /** `change` is the rest of an `ALTER SUBSCRIPTION` statement. */
  async alter(change: string): Promise<void> {
    await this.subscriber.run(`ALTER SUBSCRIPTION ${this.name} ${change}`);
  }

  /** Lets the subscription run, after an error or after an interrupted comparison or cut-over. */
  async resume(): Promise<void> {
    if (this.subscriber.name === 'Quorate') {
      await withholdDomainChecks(this.publisher, this.subscriber);
      await this.alter('SET (stop_lsn = NONE)');
    }
    await this.alter('ENABLE');
  }

  /** Removes whatever exists of the link. The subscriber need not be able to reach the publisher. */
  async remove(): Promise<void> {
    if (await this.isSubscribed()) {
      await this.alter('DISABLE');
      await this.alter('SET (slot_name = NONE)');
      await this.subscriber.run(`DROP SUBSCRIPTION ${this.name}`);
    }
    await this.#dropSlot();
    await this.publisher.run(`DROP PUBLICATION IF EXISTS ${this.name}`);
  }

  async #dropSlot(): Promise<void> {
    await this.#useSlot('SELECT pg_drop_replication_slot(slot_name)', new AbortController().signal);
  }

  /**
   * Whether a change to a published row was committed after a position of `catchUp`. The subscription must be disabled.
   * The change itself can have an earlier position than its commit.
   */
  async hasChangesAfter(position: string, signal: AbortSignal): Promise<boolean> {
    await this.#flushedPosition();
    const options = `'proto_version', '1', 'publication_names', '${this.name}'`;
    const found = await this.#useSlot(
      `SELECT EXISTS (SELECT FROM pg_logical_slot_peek_binary_changes(slot_name, NULL, NULL, ${options})
         GROUP BY xid::text
         HAVING bool_or(lsn > '${position}') AND bool_or(chr(get_byte(data, 0)) IN ('I', 'U', 'D', 'T')))`,
      signal,
    );
    return found === 't';
  }

  /** Evaluates a select list for the link's slot, if it exists, once the slot has no consumer. */
  async #useSlot(select: string, signal: AbortSignal): Promise<string | undefined> {
    const slot = `FROM pg_replication_slots WHERE slot_name = '${this.name}'`;
    let result: string | undefined;
    await waitUntil(signal, async (waitedMs) => {
      try {
        result = await this.publisher.value(`${select} ${slot}`);
        return true;
      } catch (error) {
        // The slot stays active until its sender notices that the subscriber has gone.
        if ((error as MigrationError).code !== '55006' || waitedMs > RETRYING_MAX_MS) throw error;
        await this.publisher.run(`SELECT pg_terminate_backend(active_pid) ${slot}`).catch(() => {});
        return false;
      }
    });
    return result;
  }

  async status(): Promise<LinkStatus> {
    const [status] = await this.subscriber.rows<keyof LinkStatus>(
      this.subscriber.name === 'Quorate'
        ? `SELECT state, applied_lsn, extract(epoch FROM lag) AS lag_seconds, rows_copied, error, error_hint
           FROM quorate_subscriptions WHERE name = '${this.name}'`
        : // The worker sets `latest_end_lsn` at a keepalive, when it has applied everything that came before.
          `SELECT CASE WHEN NOT subenabled THEN 'disabled' WHEN pid IS NULL THEN 'retrying' ELSE 'streaming' END AS state,
             latest_end_lsn AS applied_lsn, extract(epoch FROM now() - last_msg_send_time) AS lag_seconds,
             0 AS rows_copied, CASE WHEN pid IS NULL THEN 'its worker is not running' END AS error,
             'Fix the cause, which is in the log of PostgreSQL.' AS error_hint
           FROM pg_subscription s LEFT JOIN pg_stat_subscription t ON subid = s.oid AND relid IS NULL
           WHERE s.subname = '${this.name}' ORDER BY latest_end_lsn DESC NULLS LAST`,
    );
    if (status !== undefined) return status;
    throw new MigrationError(
      `the subscription ${this.name} does not exist in ${this.subscriber.name}. ` +
        (this.#record.phase === 'copying'
          ? 'Run "quorate migrate" again.'
          : 'Changes are no longer replicated. End the migration with "quorate migrate abandon" or "finish".'),
    );
  }

  /** Returns each table's letter in `pg_subscription_rel`: `i` if it waits, `r` if it is copied. */
  async tableStates(): Promise<Map<string, string>> {
    const rows = await this.subscriber.rows<'schema' | 'name' | 'srsubstate'>(
      `SELECT nspname AS schema, relname AS name, srsubstate
       FROM pg_subscription_rel JOIN pg_subscription s ON s.oid = srsubid
         JOIN pg_class c ON c.oid = srrelid JOIN pg_namespace n ON n.oid = relnamespace
       WHERE subname = '${this.name}' ORDER BY nspname, relname`,
    );
    return new Map(rows.map((row) => [fullName(row), row.srsubstate]));
  }

  /** Waits until the subscriber has every transaction that was committed before this call. Returns their position. */
  async catchUp(signal: AbortSignal): Promise<string> {
    const position = await this.#flushedPosition();
    await this.waitFor(signal, (status) => {
      this.#migration.progress.showText(`Catching up: ${describeLag(status)}`);
      return hasApplied(status, position);
    });
    return position;
  }

  /** Returns a position of the publisher after all its commits. A slot can read up to it. */
  async #flushedPosition(): Promise<string> {
    // The message's commit flushes the WAL, including the transactions that ran with `synchronous_commit = off`.
    const position = await this.publisher.value(
      this.publisher.name === 'Quorate'
        ? 'SELECT pg_current_wal_lsn()'
        : `SET LOCAL synchronous_commit = local; SELECT pg_logical_emit_message(true, '${this.name}', '')`,
    );
    return must(position);
  }

  /** Polls the subscription, and throws if it has stopped. */
  async waitFor(
    signal: AbortSignal,
    isDone: (status: LinkStatus) => boolean | Promise<boolean>,
  ): Promise<void> {
    let position = '';
    /** When the subscription first had to retry at that position. */
    let retryingSinceMs: number | undefined;
    let reported = '';
    const poll = async (waitedMs: number): Promise<boolean> => {
      const status = await this.status();
      const { state, error } = status;
      if (state === 'stopped' || state === 'disabled') throw this.#failure(status);
      if (await isDone(status)) return true;
      const latest = `${status.applied_lsn} ${status.rows_copied}`;
      if (error === '' && latest !== position) [position, retryingSinceMs] = [latest, undefined];
      if (state !== 'retrying') return false;
      retryingSinceMs ??= waitedMs;
      if (waitedMs - retryingSinceMs > RETRYING_MAX_MS) throw this.#failure(status);
      if (error !== '' && error !== reported && waitedMs - retryingSinceMs > RETRYING_QUIET_MS) {
        this.#migration.print(`The subscription in ${this.subscriber.name} is retrying: ${error}`);
        reported = error;
      }
      return false;
    };
    // A copy can take hours, and should outlast the restart of a node.
    await waitUntil(signal, (waitedMs) =>
      poll(waitedMs).catch((error: unknown) => {
        retryingSinceMs ??= waitedMs;
        const mayRetry = waitedMs - retryingSinceMs <= RETRYING_MAX_MS;
        if (mayRetry && error instanceof StatementError && error.isTransient) return false;
        throw error;
      }),
    );
  }

  #failure(status: LinkStatus): MigrationError {
    return new MigrationError(`${this.describe(status)}\nThen run the command again.`);
  }

  describe({ state, error, error_hint: hint }: LinkStatus): string {
    const head = `the subscription ${this.name} in ${this.subscriber.name} is ${state}`;
    return error === '' ? `${head}.` : `${head}: ${error}\n${hint}`.trimEnd();
  }
}

export function hasApplied({ applied_lsn: applied }: LinkStatus, position: string): boolean {
  return applied !== '' && must(parseLsn(applied)) >= must(parseLsn(position));
}

export function describeLag({ lag_seconds: lag }: LinkStatus): string {
  return lag === '' ? 'the lag is unknown' : `the lag is ${Math.max(0, Number(lag)).toFixed(1)} s`;
}
