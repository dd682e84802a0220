/**
 * Runs PostgreSQL as a comparison system. It is either a single server, or a primary whose commits wait for one of two
 * standbys (`ANY 1`), which matches the durability of Quorate's majority of three. It uses its own processes and
 * temporary directory, and does not touch any running server. Isolation and planner settings are set per session, so
 * one server serves several configurations.
 *
 * It is tuned in its favor, with 1 GB of shared buffers and infrequent checkpoints.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { QuorateError } from '../../base/errors.ts';
import { childrenOf, cpuSecondsOf } from '../driver/observe.ts';
import { queryNumber, runSql, targetAt } from '../driver/queries.ts';
import { connectSession } from '../driver/session.ts';
import type { Observation, Target } from '../driver/target.ts';
import { waitFor } from '../driver/wait.ts';
import { sumBy } from '../statistics.ts';
import { Server, findProgram, runProgram, startServers, versionOf } from './programs.ts';

const VERSIONS = ['18', '17', '16', '15'];
const HOST = '127.0.0.1';
const LOGIN = { host: HOST, user: 'bench', database: 'postgres' };
const STANDBYS_MAX_MS = 30_000;
const CONFIGURATION = `shared_buffers = '1GB'
max_connections = 300
max_wal_size = '4GB'
listen_addresses = '${HOST}'
`;

export const SERIALIZABLE = '-c default_transaction_isolation=serializable';
/**
 * Gives PostgreSQL its best plan for TPC-B's small tables. It would otherwise scan them sequentially, including their
 * dead rows.
 */
export const NO_SEQSCAN = '-c enable_seqscan=off';

export interface PostgresOptions {
  /** The primary's port. Standbys use the following ports. */
  readonly port: number;
  /** Number of standbys. A commit waits for any one of them. */
  readonly standbys: 0 | 2;
  /** The major version to run. The default is the newest that is installed. */
  readonly version?: string;
  /** More lines for postgresql.conf. */
  readonly configuration?: string;
}

export interface Installation {
  readonly bin: string;
  /** The user to run the server as when this process is root, because PostgreSQL refuses to run as root. */
  readonly user: { readonly uid: number; readonly gid: number } | undefined;
}

export interface Postgres {
  readonly port: number;
  /** Returns a target whose sessions all connect to the primary. `settings` has options such as `-c name=value`. */
  target(name: string, settings: string): Target;
  stop(): Promise<void>;
}

export function whyNoPostgres(version?: string): string | undefined {
  const found = findInstallation(version);
  return typeof found === 'string' ? found : undefined;
}

/** Starts PostgreSQL. On failure, rejects with a `QuorateError` that includes the server's output. */
export function startPostgres(options: PostgresOptions): Promise<Postgres> {
  const { port, standbys, version, configuration = '' } = options;
  const names = ['primary', 'standby1', 'standby2'].slice(0, 1 + standbys);
  return startServers('postgres', async (dir, servers) => {
    const installation = findInstallation(version);
    if (typeof installation === 'string') throw new QuorateError('bench', installation);
    const { bin, user } = installation;
    if (user !== undefined) fs.chownSync(dir, user.uid, user.gid);
    const asUser = { ...user, cwd: dir };
    for (const [i, name] of names.entries()) {
      const data = path.join(dir, name);
      const create = (program: string, ...args: string[]): Promise<string> =>
        runProgram(path.join(bin, program), ['-D', data, '-U', LOGIN.user, ...args], asUser);
      if (name === 'primary') {
        // The C locale sorts strings by code point, as Quorate does.
        await create('initdb', '--auth=trust', '--locale=C', '--encoding=UTF8');
        const lines = `${CONFIGURATION}unix_socket_directories = '${dir}'\n${configuration}\n`;
        fs.appendFileSync(path.join(data, 'postgresql.conf'), lines);
      } else {
        const source = ['-h', HOST, '-p', String(port), '-d', `application_name=${name}`];
        await create('pg_basebackup', ...source, '-R', '-X', 'stream', '-c', 'fast');
      }
      // SIGINT requests a fast shutdown, which ends sessions immediately and shuts down cleanly.
      const how = { ...asUser, log: `${data}.log`, stopSignal: 'SIGINT' } as const;
      const server = new Server(path.join(bin, 'postgres'), ['-D', data, `-p${port + i}`], how);
      servers.push(server);
      await server.whenReady(async () =>
        (await connectSession({ ...LOGIN, port: port + i })).close(),
      );
    }
    const target = (name: string, settings: string): Target => ({
      ...targetAt(name, [{ ...LOGIN, port, options: settings }]),
      observe: () => Promise.resolve(servers.map(({ pid }, i) => usageOf(names[i] ?? '', pid))),
    });
    if (standbys > 0) await waitForStandbys(target('primary', ''), names.slice(1));
    return { port, target };
  });
}

/** Sums the CPU time of a server's processes. Those that have exited are not counted, so the sum can decrease. */
function usageOf(name: string, pid: number): Observation {
  const own = cpuSecondsOf(pid);
  const others = sumBy(childrenOf(pid), (child) => cpuSecondsOf(child) ?? 0);
  return { name, cpuSeconds: own === undefined ? own : own + others, counters: {}, gauges: {} };
}

/**
 * Returns the installation, or the reason why there is none. A variable such as `POSTGRES_18_BIN` names the directory
 * with the programs of one version. It counts only if that version is asked for.
 */
export function findInstallation(version: string | undefined): Installation | string {
  const versions = version === undefined ? VERSIONS : [version];
  const directories = versions.map((each) => `/usr/lib/postgresql/${each}/bin`);
  const named = version === undefined ? undefined : process.env[`POSTGRES_${version}_BIN`];
  const initdb = findProgram('initdb', [named ?? '', ...directories]);
  if (
    initdb === undefined ||
    (version !== undefined && versionOf(initdb)?.split('.')[0] !== version)
  )
    return ['PostgreSQL', version, 'is not installed'].filter(Boolean).join(' ');
  const bin = path.dirname(fs.realpathSync(initdb));
  if (process.getuid?.() !== 0) return { bin, user: undefined };
  const line = /^postgres:[^:]*:(\d+):(\d+):/m.exec(fs.readFileSync('/etc/passwd', 'utf8'));
  if (line === null) return 'PostgreSQL cannot run as root, and the user "postgres" does not exist';
  return { bin, user: { uid: Number(line[1]), gid: Number(line[2]) } };
}

/**
 * Makes commits wait for one standby. It does so only once both are streaming, because commits would otherwise block
 * forever.
 */
async function waitForStandbys(primary: Target, names: readonly string[]): Promise<void> {
  const untilAll = (condition: string): Promise<void> => {
    const count = `select count(*) from pg_stat_replication where ${condition}`;
    const isDone = async () => (await queryNumber(primary, count)) === names.length;
    return waitFor("PostgreSQL's standbys to replicate", isDone, { maxMs: STANDBYS_MAX_MS });
  };
  await untilAll("state = 'streaming'");
  const setting = `synchronous_standby_names = 'ANY 1 (${names.join(', ')})'`;
  await runSql(primary, `alter system set ${setting}`, 'select pg_reload_conf()');
  await untilAll("sync_state = 'quorum'");
}
