/** Runs golden SQL scripts on PostgreSQL, each on a new copy of an empty data directory. */
import { setImmediate } from 'node:timers/promises';
import type { ConnectOptions } from '../../src/app/client/login.ts';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { PostgresScriptClient } from './postgres-script-client.ts';
import type { PostgresVersion } from './real-postgres.ts';
import { RealPostgres, SUPERUSER } from './real-postgres.ts';
import type { ScriptClient } from './script-client.ts';
import type { ScriptServer } from './sql-golden.ts';

const CONFIGURATION = `
# The defaults of Quorate.
default_transaction_isolation = serializable
default_text_search_config = 'pg_catalog.english'
datestyle = 'iso, mdy'
shared_preload_libraries = 'pg_stat_statements'
# A backend logs its wait once it has found no deadlock.
deadlock_timeout = 1ms
log_lock_waits = on
log_line_prefix = '[%p] '
log_min_error_statement = panic
# A smaller server starts faster.
max_connections = 30
max_worker_processes = 8
max_wal_senders = 4
max_logical_replication_workers = 0
`;

/** How late a timeout may fire on a busy machine. */
const TIMEOUT_SLACK_MS = 5000;

export class PostgresScriptServer implements ScriptServer {
  readonly #postgres: RealPostgres;
  #clients: PostgresScriptClient[] = [];
  /** Opened only when a script has several sessions, so that other scripts see no further session. */
  #monitor: WireClient | undefined;
  #hasListened = false;

  static async start(version: PostgresVersion): Promise<PostgresScriptServer> {
    const hba = 'host all all 127.0.0.1/32 trust';
    const options = {
      locale: 'C.UTF-8',
      hasEnglishLocale: true,
      configuration: CONFIGURATION,
      isResettable: true,
    };
    return new PostgresScriptServer(await RealPostgres.start(version, hba, options));
  }

  private constructor(postgres: RealPostgres) {
    this.#postgres = postgres;
  }

  /** Discards all that the previous script has done, including its roles and databases. */
  async reset(): Promise<void> {
    this.#monitor?.close();
    [this.#monitor, this.#clients, this.#hasListened] = [undefined, [], false];
    await this.#postgres.reset();
  }

  stop(): Promise<void> {
    return this.#postgres.stop();
  }

  async connect(database: string | undefined): Promise<ScriptClient> {
    const client = await PostgresScriptClient.connect(this.#login(database));
    this.#clients.push(client);
    if (this.#clients.length > 1) this.#monitor ??= await WireClient.connect(this.#login());
    return client;
  }

  /** PostgreSQL's clock cannot be set. If a statement is blocked, this waits for its timeout. */
  async advance(ms: number): Promise<void> {
    const replies = this.#replies();
    if (replies.length === 0) return;
    let timer: NodeJS.Timeout | undefined;
    const limit = new Promise((resolve) => (timer = setTimeout(resolve, ms + TIMEOUT_SLACK_MS)));
    await Promise.race([limit, ...replies]);
    clearTimeout(timer);
  }

  async run(pending: () => number, text = ''): Promise<void> {
    this.#hasListened ||= /\blisten\b/i.test(text);
    for (const { closing } of this.#clients) await closing;
    this.#clients = this.#clients.filter(({ closing }) => closing === undefined);
    if (this.#monitor === undefined) await Promise.all(this.#replies());
    else while (!(await this.#areAllBlocked(this.#monitor)));
    if (this.#hasListened) for (const client of this.#clients) await client.fetchNotifications();
    await setImmediate();
    pending();
  }

  #replies(): Promise<unknown>[] {
    return this.#clients.flatMap(({ running }) => (running === undefined ? [] : [running]));
  }

  /**
   * A backend counts as blocked only after its deadlock check. The session that closes a cycle is then always the one
   * that fails. The check is repeated, because the backends are not inspected at one instant.
   */
  async #areAllBlocked(monitor: WireClient): Promise<boolean> {
    const pids = this.#clients.flatMap((each) => (each.running ? [each.processId] : []));
    if (pids.length === 0) return true;
    const text = `SELECT bool_and(pg_blocking_pids(pid) <> '{}') FROM unnest('{${pids.join()}}'::int[]) pid`;
    const areWaiting = async (): Promise<boolean> =>
      (await monitor.query(text))[0]?.rows[0]?.[0] === 't';
    if (!(await areWaiting())) return false;
    const { log } = this.#postgres;
    const isChecked = (pid: number): boolean =>
      [...log.matchAll(new RegExp(`^\\[${pid}\\] (?:LOG|ERROR): .*`, 'gm'))]
        .at(-1)?.[0]
        .includes(' still waiting ') === true;
    return pids.every(isChecked) && areWaiting();
  }

  #login(database = 'postgres'): ConnectOptions {
    return { host: '127.0.0.1', port: this.#postgres.port, user: SUPERUSER, database };
  }
}
