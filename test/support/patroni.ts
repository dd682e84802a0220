/** Runs Patroni with a real PostgreSQL server, in a temporary directory and with Quorate as its etcd3 store. */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import pg from 'pg';
import { findInstallation } from '../../bench/peers/postgres.ts';
import { Server, findProgram, temporaryDirectory } from '../../bench/peers/programs.ts';
import { must } from '../../base/assert.ts';
import { freePorts } from './free-ports.ts';
import { ProcessGuard } from './process-cluster-guard.ts';

const HOST = '127.0.0.1';
/** Patroni requires `ttl >= loop_wait + 2 * retry_timeout`. From version 3.2 on, it raises `ttl` to 20 s. */
const TIMING = { ttl: 7, loop_wait: 1, retry_timeout: 3 };

export interface EtcdLogin {
  readonly hosts: readonly string[];
  readonly username: string;
  readonly password: string;
}

export class Patroni {
  readonly #port: number;
  readonly #directory = temporaryDirectory('quorate-patroni-');
  readonly #guard = new ProcessGuard();
  readonly #server: Server;

  static async start(name: string, etcd3: EtcdLogin): Promise<Patroni> {
    const [port = 0, apiPort = 0] = await freePorts(2);
    return new Patroni(name, etcd3, port, apiPort);
  }

  private constructor(name: string, etcd3: EtcdLogin, port: number, apiPort: number) {
    const installation = findInstallation(undefined);
    if (typeof installation === 'string') throw new Error(installation);
    const { bin, user } = installation;
    const { dir } = this.#directory;
    if (user !== undefined) fs.chownSync(dir, user.uid, user.gid);
    const addressOf = (own: number) => ({
      listen: `${HOST}:${own}`,
      connect_address: `${HOST}:${own}`,
    });
    const configuration = {
      scope: 'test',
      name,
      etcd3,
      restapi: addressOf(apiPort),
      watchdog: { mode: 'off' },
      bootstrap: { dcs: TIMING, initdb: ['no-sync', { auth: 'trust' }, { locale: 'C' }] },
      postgresql: {
        ...addressOf(port),
        bin_dir: bin,
        data_dir: path.join(dir, 'data'),
        pgpass: path.join(dir, 'pgpass'),
        authentication: {
          superuser: { username: 'postgres' },
          replication: { username: 'replicator' },
        },
        parameters: { unix_socket_directories: dir, fsync: 'off', shared_buffers: '16MB' },
        basebackup: ['no-sync', { checkpoint: 'fast' }],
      },
    };
    // JSON is valid YAML.
    const file = path.join(dir, 'patroni.yml');
    fs.writeFileSync(file, JSON.stringify(configuration));
    this.#port = port;
    this.#server = new Server(must(findProgram('patroni'), 'patroni is not installed'), [file], {
      ...user,
      cwd: dir,
      env: { PATH: process.env.PATH, HOME: dir },
      log: path.join(dir, 'log'),
      stopSignal: 'SIGKILL',
    });
    this.#guard.watch(this.#server.pid);
    this.#guard.watchDirectory(dir);
  }

  get log(): string {
    return fs.readFileSync(path.join(this.#directory.dir, 'log'), 'utf8');
  }

  /** Returns the rows of the last statement, or undefined if it fails or the server is not up. */
  async tryQuery(text: string): Promise<unknown[] | undefined> {
    const client = new pg.Client({ host: HOST, port: this.#port, user: 'postgres' });
    client.on('error', () => undefined);
    try {
      await client.connect();
      this.#guard.watch(must(this.#postmasterPid()));
      return (await client.query(text)).rows;
    } catch {
      return undefined;
    } finally {
      await client.end();
    }
  }

  /** Ends Patroni and PostgreSQL as a crash would, so that the leader key stays until its lease expires. */
  async kill(): Promise<void> {
    await this.#server.stop();
    this.#guard.forget(this.#server.pid);
    const pid = this.#postmasterPid();
    if (pid === undefined) return;
    fs.rmSync(path.join(this.#directory.dir, 'data/postmaster.pid'));
    process.kill(pid, 'SIGQUIT');
    this.#guard.forget(pid);
  }

  async remove(): Promise<void> {
    await this.kill();
    this.#directory.remove();
    this.#guard.release();
  }

  #postmasterPid(): number | undefined {
    const file = path.join(this.#directory.dir, 'data/postmaster.pid');
    const pid = fs.existsSync(file) ? Number.parseInt(fs.readFileSync(file, 'utf8'), 10) : 0;
    // A negative number is the single-user server of initdb.
    return pid > 0 ? pid : undefined;
  }
}
