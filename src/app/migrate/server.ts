/** The two databases of a migration, and sessions in them. Every error names the server that reported it. */
import { untilAborted } from '../../../base/cancellation.ts';
import { QuorateError } from '../../../base/errors.ts';
import { withoutPasswords } from '../client/connection-string.ts';
import type { WireClient } from '../client/wire-client.ts';
import { describeError } from '../terminal/error-report.ts';

export type ServerName = 'PostgreSQL' | 'Quorate';

/** Identifies the command's own sessions, which a cut-over does not terminate. */
export const APPLICATION_NAME = 'quorate migrate';

/** Makes the text of every value, and the behavior of the command's statements, independent of any default. */
const SETTINGS: Readonly<Record<string, string>> = {
  client_encoding: 'UTF8',
  standard_conforming_strings: 'on',
  search_path: '',
  quote_all_identifiers: 'off',
  DateStyle: 'ISO, MDY',
  IntervalStyle: 'postgres',
  TimeZone: 'UTC',
  extra_float_digits: '3',
  bytea_output: 'hex',
  lc_monetary: 'C',
  // A policy that would hide rows raises an error instead.
  row_security: 'off',
};

/** Settings that only keep a default from stopping the command. Older servers lack some of them. */
const PERMISSIONS: Readonly<Record<string, string>> = {
  default_transaction_read_only: 'off',
  statement_timeout: '0',
  lock_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  idle_session_timeout: '0',
  transaction_timeout: '0',
};

/** The copied event triggers must neither refuse the command's own DDL, nor log it in tables that are being copied. */
const DISABLE_EVENT_TRIGGERS = `SELECT pg_catalog.set_config('event_triggers', 'off', false)
  WHERE pg_catalog.current_setting('is_superuser') = 'on'
    AND pg_catalog.current_setting('event_triggers', true) IS NOT NULL`;

export class MigrationError extends QuorateError {
  override readonly name: string = 'MigrationError';

  constructor(message: string, code = 'migration') {
    super(code, message);
  }
}

export function explained(error: unknown, explanation: string): MigrationError {
  return new MigrationError(`${(error as Error).message}\n${explanation}`);
}

/** A statement has failed. `code` is its SQLSTATE, or `08006` if the connection was lost. */
export class StatementError extends MigrationError {
  override readonly name = 'StatementError';
  /** The server's message, without the detail and the hint. */
  readonly reason: string;
  readonly hint: string | undefined;

  constructor(server: ServerName, cause: unknown) {
    const { severity, code, message, hint } = cause as Partial<Record<string, string>>;
    const reason = withoutPasswords(message ?? '');
    if (severity === undefined) super(`the connection to ${server} failed: ${reason}`, '08006');
    else super(`${server} reported ${withoutPasswords(describeError(cause))}`, code);
    this.reason = reason;
    this.hint = hint;
  }

  /** Whether the error comes from the state of the server, so that the same statement may succeed later. */
  get isTransient(): boolean {
    return /^(?:08|40|53|57|58|55P03)/.test(this.code);
  }
}

export interface ResultColumn {
  readonly name: string;
  readonly typeOid: number;
}

/** Runs simple queries. A NULL is returned as an empty string. */
export abstract class Queries {
  abstract readonly name: ServerName;

  protected abstract client(): Promise<WireClient>;

  /** Returns the rows of the last statement, by column name. */
  async rows<Column extends string>(sql: string): Promise<Record<Column, string>[]> {
    const client = await this.client();
    const results = await client.query(sql).catch((error: unknown) => {
      throw new StatementError(this.name, error);
    });
    const { columns = [], rows = [] } = results.at(-1) ?? {};
    return rows.map(
      (row) =>
        Object.fromEntries(columns.map((name, i) => [name, row[i] ?? ''])) as Record<
          Column,
          string
        >,
    );
  }

  /** Compiles a statement without running it, and returns its result columns. */
  async describe(sql: string): Promise<ResultColumn[]> {
    const client = await this.client();
    const { columns, types } = await client.describe(sql).catch((error: unknown) => {
      throw new StatementError(this.name, error);
    });
    return columns.map((name, i) => ({ name, typeOid: types[i]?.[0] ?? 0 }));
  }

  async run(sql: string): Promise<void> {
    await this.rows(sql);
  }

  /** Returns the first column of every row. */
  async values(sql: string): Promise<string[]> {
    return (await this.rows<string>(sql)).map((row) => Object.values(row)[0] ?? '');
  }

  async value(sql: string): Promise<string | undefined> {
    return (await this.values(sql))[0];
  }
}

export class Session extends Queries {
  readonly name: ServerName;
  readonly #client: WireClient;

  constructor(name: ServerName, client: WireClient) {
    super();
    this.name = name;
    this.#client = client;
  }

  protected client(): Promise<WireClient> {
    return Promise.resolve(this.#client);
  }

  /** Closes the connection. A query that is running on it fails. */
  destroy(): void {
    this.#client.destroy();
  }

  /** Runs `COPY TO STDOUT`. The bytes are valid only during the call of `onData`. */
  async copyOut(sql: string, onData: (bytes: Buffer) => void): Promise<void> {
    const copyInput = (): never => {
      throw new MigrationError(`${this.name} asked for input in COPY TO`);
    };
    await this.#client
      .stream(Buffer.from(sql), { onResult: () => {}, onCopyData: onData, copyInput })
      .catch((error: unknown) => {
        throw new StatementError(this.name, error);
      });
  }
}

export interface SessionOptions {
  /** `defaults` keeps the settings that the application's sessions have. `replication` accepts replication commands. */
  readonly kind?: 'defaults' | 'replication';
}

export type Connect = (settings: Readonly<Record<string, string>>) => Promise<WireClient>;

/** One database. Its own queries share a connection, which is opened again after a failure. They must be short. */
export class Server extends Queries {
  readonly name: ServerName;
  /** The sessions that `interrupt` has closed. The server may still be running their statements. */
  readonly abandonedPids: number[] = [];
  readonly #connect: Connect;
  #shared: WireClient | undefined;
  #runningQueries = 0;
  #disconnecting = new AbortController();

  constructor(name: ServerName, connect: Connect) {
    super();
    this.name = name;
    this.#connect = connect;
  }

  protected async client(): Promise<WireClient> {
    if (this.#shared?.isOpen !== true)
      this.#shared = await this.#openUnless(this.#disconnecting.signal, {});
    return this.#shared;
  }

  override rows<Column extends string>(sql: string): Promise<Record<Column, string>[]> {
    this.#runningQueries++;
    return super.rows<Column>(sql).finally(() => this.#runningQueries--);
  }

  /** Makes a query that is running on the shared connection fail at once. An idle connection stays open. */
  interrupt(): void {
    if (this.#runningQueries === 0) return;
    if (this.#shared !== undefined) this.abandonedPids.push(this.#shared.processId);
    this.#shared?.cancel().catch(() => {});
    this.disconnect();
  }

  /** Runs `use` in a new session. An abort cancels its statement and closes it. */
  async withSession<T>(
    signal: AbortSignal,
    use: (session: Session) => Promise<T>,
    options: SessionOptions = {},
  ): Promise<T> {
    const client = await this.#openUnless(signal, options);
    const stop = (): void => {
      client.cancel().catch(() => {});
      client.destroy();
    };
    signal.addEventListener('abort', stop);
    try {
      signal.throwIfAborted();
      return await use(new Session(this.name, client));
    } catch (error) {
      throw signal.aborted && error instanceof StatementError ? signal.reason : error;
    } finally {
      signal.removeEventListener('abort', stop);
      client.destroy();
    }
  }

  /** Closes the shared connection. A query that is running on it fails. */
  disconnect(): void {
    this.#shared?.destroy();
    this.#shared = undefined;
    this.#disconnecting.abort(new MigrationError(`${this.name} has not answered.`));
    this.#disconnecting = new AbortController();
  }

  /** Returns the name of the database. In Quorate, `current_database()` can be an alias. */
  async databaseName(): Promise<string> {
    const sql = 'SELECT datname FROM pg_database WHERE datname = current_database()';
    return (await this.value(sql)) ?? '';
  }

  async majorVersion(): Promise<number> {
    return Math.floor(Number(await this.value('SHOW server_version_num')) / 10_000);
  }

  /** An abort does not wait for a server that has stopped answering. */
  #openUnless(signal: AbortSignal, options: SessionOptions): Promise<WireClient> {
    return untilAborted(this.#open(signal, options), signal);
  }

  async #open(signal: AbortSignal, { kind }: SessionOptions): Promise<WireClient> {
    const client = await this.#connect({
      application_name: APPLICATION_NAME,
      ...(kind === 'replication' && { replication: 'database' }),
    });
    const settings = { ...PERMISSIONS, ...(kind === 'defaults' ? {} : SETTINGS) };
    const values = Object.entries(settings).map(([name, value]) => `('${name}', '${value}')`);
    const more = this.name === 'Quorate' ? DISABLE_EVENT_TRIGGERS : '';
    try {
      const preparing = client.query(
        `SET client_encoding = 'UTF8'; SET default_transaction_read_only = off;
         SELECT pg_catalog.set_config(name, value, false) FROM (VALUES ${values.join()}) v (name, value)
         WHERE pg_catalog.current_setting(name, true) IS NOT NULL; ${more}`,
      );
      await untilAborted(preparing, signal);
    } catch (error) {
      client.destroy();
      throw new StatementError(this.name, error);
    }
    return client;
  }
}
