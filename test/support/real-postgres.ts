/**
 * A real PostgreSQL server for tests, on a free port and in a temporary directory. It can be
 * killed and restarted. It does not call fsync, so it survives `kill -9` but not a crash of the machine.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import type { Installation } from '../../bench/peers/postgres.ts';
import { findInstallation } from '../../bench/peers/postgres.ts';
import { childrenOf } from '../../bench/driver/observe.ts';
import { Server, runProgram, temporaryDirectory } from '../../bench/peers/programs.ts';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { must } from '../../base/assert.ts';
import { freePort } from './free-ports.ts';
import { ProcessGuard } from './process-cluster-guard.ts';
import { until } from './process-cluster.ts';

export type PostgresVersion = '15' | '18';

const HOST = '127.0.0.1';
/** Quorate's first superuser has the same name. */
export const SUPERUSER = 'postgres';
const CONFIGURATION = `
listen_addresses = '${HOST}'
unix_socket_directories = ''
fsync = off
autovacuum = off
jit = off
timezone = 'UTC'
shared_buffers = '32MB'
dynamic_shared_memory_type = mmap
max_connections = 200
wal_level = logical
max_wal_senders = 64
max_replication_slots = 64
max_worker_processes = 64
max_logical_replication_workers = 60
max_sync_workers_per_subscription = 4
# Workers restart, and report their progress, sooner than by default.
wal_retrieve_retry_interval = '100ms'
wal_receiver_status_interval = '1s'
wal_writer_delay = '20ms'
`;
/** Settings that only some releases have. */
const NEWER_SETTINGS = {
  max_active_replication_origins: '64',
  output_plugin_libraries: "'pgoutput, test_decoding, wal2json'",
};

interface Options {
  /** The default is C, which sorts strings by code point, as Quorate does. */
  readonly locale?: string;
  /** Compiles the locale `en_US.UTF-8` for this server. That needs the sources in Debian's package `locales`. */
  readonly hasEnglishLocale?: boolean;
  /** More lines for postgresql.conf. */
  readonly configuration?: string;
  /** Keeps a copy of the new data directory for `reset`. */
  readonly isResettable?: boolean;
}

export class RealPostgres {
  readonly version: PostgresVersion;
  readonly port: number;
  readonly #installation: Installation;
  readonly #directory = temporaryDirectory('quorate-postgres-');
  readonly #guard = new ProcessGuard();
  #server: Server | undefined;
  #environment = process.env;

  /** Resolves once the server accepts clients. `hba` is the text of pg_hba.conf, which must trust the superuser. */
  static async start(
    version: PostgresVersion,
    hba: string,
    options: Options = {},
  ): Promise<RealPostgres> {
    const installation = findInstallation(version);
    if (typeof installation === 'string') throw new Error(installation);
    const postgres = new RealPostgres(version, await freePort(), installation);
    try {
      await postgres.#initialize(hba, options);
      await postgres.restart();
    } catch (error) {
      await postgres.stop();
      throw error;
    }
    return postgres;
  }

  private constructor(version: PostgresVersion, port: number, installation: Installation) {
    this.version = version;
    this.port = port;
    this.#installation = installation;
    this.#guard.watchDirectory(this.#directory.dir);
  }

  async #initialize(hba: string, options: Options): Promise<void> {
    const { locale = 'C', configuration = '', isResettable = false } = options;
    const { user } = this.#installation;
    const { dir } = this.#directory;
    if (user !== undefined) fs.chownSync(dir, user.uid, user.gid);
    const data = path.join(dir, 'data');
    const args = [
      '-D',
      data,
      '-U',
      SUPERUSER,
      '--no-sync',
      `--locale=${locale}`,
      '--encoding=UTF8',
    ];
    if (isResettable) args.push('--wal-segsize=1');
    await runProgram(this.program('initdb'), args, { ...user, cwd: dir });
    const file = path.join(data, 'postgresql.conf');
    const defaults = fs.readFileSync(file, 'utf8');
    const known = Object.entries(NEWER_SETTINGS).filter(([name]) =>
      defaults.includes(`#${name} =`),
    );
    fs.appendFileSync(file, CONFIGURATION + known.map((pair) => `${pair.join(' = ')}\n`).join(''));
    fs.appendFileSync(file, configuration);
    fs.writeFileSync(path.join(data, 'pg_hba.conf'), hba);
    if (options.hasEnglishLocale === true) {
      await runProgram('localedef', ['-i', 'en_US', '-f', 'UTF-8', './en_US.UTF-8'], { cwd: dir });
      this.#environment = { ...process.env, LOCPATH: `${dir}:/usr/lib/locale` };
    }
    if (isResettable) await runProgram('cp', ['-a', 'data', 'empty'], { cwd: dir });
  }

  /** Restarts the server with the data that it had at first, and with an empty log. */
  async reset(): Promise<void> {
    const { dir } = this.#directory;
    await this.#whenStopped();
    for (const name of ['data', 'log']) fs.rmSync(path.join(dir, name), { recursive: true });
    await runProgram('cp', ['-a', 'empty', 'data'], { cwd: dir });
    await this.restart();
  }

  /** Returns the path of a program of this version, such as `pg_dump`. */
  program(name: string): string {
    return path.join(this.#installation.bin, name);
  }

  get log(): string {
    return fs.readFileSync(path.join(this.#directory.dir, 'log'), 'utf8');
  }

  /** Starts the server after `kill`, and resolves when it has recovered. */
  async restart(): Promise<void> {
    const { dir } = this.#directory;
    const { port } = this;
    this.#server = new Server(this.program('postgres'), ['-D', 'data', '-p', String(port)], {
      ...this.#installation.user,
      cwd: dir,
      env: this.#environment,
      log: path.join(dir, 'log'),
      // SIGQUIT requests an immediate shutdown, which waits for neither a checkpoint nor a subscriber.
      stopSignal: 'SIGQUIT',
    });
    this.#guard.watch(this.#server.pid);
    await this.#server.whenReady(async () => {
      const login = { host: HOST, port, user: SUPERUSER, database: 'postgres' };
      (await WireClient.connect(login)).close();
    });
  }

  /** Ends every process of the server with SIGKILL, and resolves when all have exited. */
  async kill(): Promise<void> {
    const server = must(this.#server, 'PostgreSQL is not running');
    // A stopped postmaster starts no new child and reaps none, so the list is complete and its ids stay valid.
    process.kill(server.pid, 'SIGSTOP');
    await until('the postmaster to stop', () => stateOf(server.pid) === 'T');
    const children = childrenOf(server.pid);
    for (const pid of children) process.kill(pid, 'SIGKILL');
    await until('the backends to exit', () => children.every((pid) => stateOf(pid) === 'Z'));
    process.kill(server.pid, 'SIGKILL');
    await this.#whenStopped();
  }

  async stop(): Promise<void> {
    await this.#whenStopped();
    this.#directory.remove();
    this.#guard.release();
  }

  async #whenStopped(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return;
    await server.stop();
    this.#guard.forget(server.pid);
  }
}

/** Returns the letter for a process's state in /proc: `T` if it is stopped, and `Z` if it has exited. */
function stateOf(pid: number): string | undefined {
  return /\) (\w)/.exec(fs.readFileSync(`/proc/${pid}/stat`, 'utf8'))?.[1];
}

/**
 * Returns whether tests that need a program should run. `whyMissing` is undefined if the program is installed. In CI
 * the tests always run, and fail without it.
 */
export function wantsProgram(tests: string, whyMissing: string | undefined): boolean {
  if (whyMissing === undefined || process.env.CI === 'true') return true;
  process.stderr.write(`skipped: ${tests}, because ${whyMissing}\n`);
  return false;
}
