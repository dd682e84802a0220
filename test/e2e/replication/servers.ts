/**
 * The servers that the replication tests share: a Quorate cluster, PostgreSQL 15 and PostgreSQL 18. Each test works in
 * databases of its own. Slots and roles belong to a whole server, so their names must be unique among all tests.
 */
import fs from 'node:fs';
import path from 'node:path';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { must } from '../../../base/assert.ts';
import { ProcessCluster, until } from '../../support/process-cluster.ts';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import { RealPostgres, SUPERUSER } from '../../support/real-postgres.ts';

export const HOST = '127.0.0.1';
/** A superuser that every server admits only with its SCRAM password. All other roles are trusted. */
export const SECURED = { user: 'secured', password: 'correct-horse-7' } as const;

const HBA = `host all ${SECURED.user} ${HOST}/32 scram-sha-256\nhost all all ${HOST}/32 trust\n`;

/** Statements that may create objects. A subscription's statements are left out, because they wait for a publisher. */
const DDL = /^(?!.*SUBSCRIPTION).*\b(?:CREATE|ALTER|TRUNCATE)\b/s;

export type ServerName = 'quorate' | PostgresVersion;
export type Rows = readonly (readonly (string | null)[])[];

export interface Login {
  readonly user: string;
  readonly password?: string;
}

export class Servers {
  readonly cluster: ProcessCluster;
  readonly #postgres: ReadonlyMap<PostgresVersion, RealPostgres>;
  readonly #databases: Database[] = [];
  #lastDdl: Promise<unknown> = Promise.resolve();

  static async start(versions: readonly PostgresVersion[]): Promise<Servers> {
    const [cluster, ...postgres] = await Promise.all([
      ProcessCluster.start({
        prepare: ({ dir }) => {
          const file = path.join(dir, '..', 'hba.conf');
          fs.writeFileSync(file, HBA);
          return Promise.resolve({ prefix: [], flags: ['--hba', file] });
        },
      }),
      ...versions.map((version) => RealPostgres.start(version, HBA)),
    ]);
    cluster.login = { user: SUPERUSER };
    const servers = new Servers(cluster, postgres);
    for (const server of ['quorate', ...versions] as const) {
      await servers
        .database(server, 'postgres')
        .query(`CREATE ROLE ${SECURED.user} LOGIN SUPERUSER PASSWORD '${SECURED.password}'`);
    }
    return servers;
  }

  private constructor(cluster: ProcessCluster, postgres: readonly RealPostgres[]) {
    this.cluster = cluster;
    this.#postgres = new Map(postgres.map((each) => [each.version, each]));
  }

  postgres(version: PostgresVersion): RealPostgres {
    return must(this.#postgres.get(version), `PostgreSQL ${version} was not started`);
  }

  /** Returns a database that exists. */
  database(server: ServerName, name: string): Database {
    const database = new Database(this, server, name);
    this.#databases.push(database);
    return database;
  }

  async createDatabase(server: ServerName, name: string): Promise<Database> {
    const admin = this.database(server, 'postgres');
    await admin.query(`CREATE DATABASE ${name}`);
    admin.disconnect();
    return this.database(server, name);
  }

  /**
   * Runs Quorate's schema changes one at a time. `CREATE DATABASE` and some extensions lock the cluster's list of roles
   * and databases. On a busy machine, concurrent changes then run out of retries, or time out.
   */
  queueDdl<T>(run: () => Promise<T>): Promise<T> {
    const result = this.#lastDdl.then(run);
    this.#lastDdl = result.catch(() => undefined);
    return result;
  }

  /** Waits as `until` does. A timeout shows the end of every server's log. */
  until<T>(what: string, ask: () => Promise<T | undefined | false> | T | undefined | false) {
    return until(what, ask, () => this.logs());
  }

  logs(): string {
    const nodes = this.cluster.nodes.map(({ id, dir }) => {
      return [`node ${id}`, fs.readFileSync(path.join(dir, 'log'), 'utf8')] as const;
    });
    const others = [...this.#postgres].map(([version, { log }]) => {
      return [`PostgreSQL ${version}`, log] as const;
    });
    return [...nodes, ...others]
      .map(([name, log]) => `\n--- ${name}\n${log.split('\n').slice(-12).join('\n')}`)
      .join('');
  }

  async stop(): Promise<void> {
    for (const database of this.#databases) database.disconnect();
    await Promise.all([this.cluster, ...this.#postgres.values()].map((each) => each.stop()));
  }
}

/** One database of one server, with a pool of superuser sessions. */
export class Database {
  readonly servers: Servers;
  readonly server: ServerName;
  readonly name: string;
  readonly #idle: WireClient[] = [];

  constructor(servers: Servers, server: ServerName, name: string) {
    this.servers = servers;
    this.server = server;
    this.name = name;
  }

  /** The port of PostgreSQL, or the SQL ports of the running nodes. */
  get ports(): readonly number[] {
    const { server, servers } = this;
    if (server !== 'quorate') return [servers.postgres(server).port];
    const { cluster } = servers;
    return cluster.nodes.filter(({ id }) => cluster.isRunning(id)).map(({ sqlPort }) => sqlPort);
  }

  /** Returns a libpq connection string that lists all of `ports`. */
  conninfo({ user, password }: Login = { user: SUPERUSER }, ports = this.ports): string {
    const address = `host=${ports.map(() => HOST).join()} port=${ports.join()}`;
    const secret = password === undefined ? '' : ` password=${password}`;
    return `${address} dbname=${this.name} user=${user}${secret}`;
  }

  url({ user, password }: Login = { user: SUPERUSER }, port = this.ports[0]): string {
    const secret = password === undefined ? '' : `:${password}`;
    return `postgres://${user}${secret}@${HOST}:${port}/${this.name}`;
  }

  /** Opens a session outside the pool. The caller closes it. */
  connect(port = must(this.ports[0])): Promise<WireClient> {
    return WireClient.connect({ host: HOST, port, user: SUPERUSER, database: this.name });
  }

  /** Runs statements as one simple query in any session of the pool, and returns the rows of the last one. */
  query(sql: string): Promise<Rows> {
    const isQueued = this.server === 'quorate' && DDL.test(sql);
    return isQueued ? this.servers.queueDdl(() => this.#run(sql)) : this.#run(sql);
  }

  async #run(sql: string): Promise<Rows> {
    const idle = this.#idle.pop();
    const client = idle?.isOpen === true ? idle : await this.connect();
    try {
      return (await client.query(sql)).at(-1)?.rows ?? [];
    } finally {
      if (client.transactionStatus === 'I') this.#idle.push(client);
      else client.close();
    }
  }

  /** Returns the first column of the first row, or undefined if there is no row. */
  async value(sql: string): Promise<string | null | undefined> {
    return (await this.query(sql))[0]?.[0];
  }

  /** Waits until a query returns true. */
  async until(sql: string): Promise<void> {
    const what = `${sql} in ${this.name} on ${this.server}`;
    await this.servers.until(what, async () => (await this.value(sql)) === 't');
  }

  /** Closes the pool's sessions. Later queries open new ones. */
  disconnect(): void {
    for (const client of this.#idle.splice(0)) client.close();
  }
}
