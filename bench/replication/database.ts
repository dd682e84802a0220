/** A database of Quorate or PostgreSQL that publishes or subscribes in a benchmark. */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { connectSession } from '../driver/session.ts';
import type { DriverSession, Endpoint, Target } from '../driver/target.ts';
import { waitFor } from '../driver/wait.ts';
import { NO_SEQSCAN } from '../peers/postgres.ts';
import type { Resources } from '../targets/resources.ts';
import type { Field } from '../workload.ts';

export type System = 'Quorate' | 'PostgreSQL' | 'PostgreSQL ANY 1';

/** Every database has this publication of all tables. */
export const PUBLICATION = 'everything';

/** By default, PostgreSQL can wait five seconds before it starts a subscription's worker. */
const CONFIGURATION = `wal_level = logical
max_replication_slots = 64
wal_retrieve_retry_interval = '100ms'`;

export function targetOf(resources: Resources, system: System): Promise<Target> {
  if (system === 'Quorate') return resources.quorate();
  return resources.postgres(system === 'PostgreSQL' ? 0 : 2, NO_SEQSCAN, CONFIGURATION);
}

/** Returns a violation unless the two values are equal. */
export function differences(what: string, actual: unknown, expected: unknown): string[] {
  return actual === expected ? [] : [`${what}: ${String(actual)} instead of ${String(expected)}`];
}

export class Database {
  /** One endpoint per node. */
  readonly endpoints: readonly Endpoint[];
  readonly #name: string;

  constructor({ endpoints }: Target, name: string) {
    this.endpoints = endpoints.map((endpoint) => ({ ...endpoint, database: name }));
    this.#name = name;
  }

  static async create(target: Target, name: string, schema = ''): Promise<Database> {
    await new Database(target, 'postgres').run(`CREATE DATABASE ${name}`);
    const database = new Database(target, name);
    await database.run(`CREATE PUBLICATION ${PUBLICATION} FOR ALL TABLES; ${schema}`);
    return database;
  }

  endpoint(index: number): Endpoint {
    return must(this.endpoints[index % this.endpoints.length]);
  }

  async withSession<T>(index: number, use: (session: DriverSession) => Promise<T>): Promise<T> {
    const session = await connectSession(this.endpoint(index));
    return use(session).finally(() => session.close());
  }

  /** Runs statements in a new session, and returns the first row of the last one. */
  run(sql: string): Promise<readonly Field[]> {
    return this.withSession(0, async (session) => (await session.query(sql)).at(-1)?.rows[0] ?? []);
  }

  async createSlot(slot: string): Promise<void> {
    await this.run(`SELECT pg_create_logical_replication_slot('${slot}', 'pgoutput')`);
  }

  async dropSlot(slot: string): Promise<void> {
    const isFree = `SELECT NOT active FROM pg_replication_slots WHERE slot_name = '${slot}'`;
    await waitFor(`the slot ${slot}`, async () => (await this.run(isFree))[0] === 't');
    await this.run(`SELECT pg_drop_replication_slot('${slot}')`);
  }

  /**
   * Subscribes until the query `isDone` returns true, and returns how many seconds that took. The subscription has this
   * database's name. It is dropped afterward, together with its slot.
   */
  timeSubscription(publisher: Database, options: string, isDone: string): Promise<number> {
    const { host, port, user, database } = publisher.endpoint(0);
    const name = this.#name;
    const progress = `SELECT (${isDone}), apply_error_count + sync_error_count
                      FROM pg_stat_subscription_stats WHERE subname = '${name}'`;
    return this.withSession(0, async (session) => {
      const startMs = performance.now();
      await session.query(
        `CREATE SUBSCRIPTION ${name} CONNECTION 'host=${host} port=${port} user=${user} dbname=${database}'
         PUBLICATION ${PUBLICATION} WITH (${options})`,
      );
      await waitFor(`the subscription ${name}`, async () => {
        const [done, errors] = (await session.query(progress))[0]?.rows[0] ?? [];
        if (Number(errors) > 0) throw new QuorateError('bench', `the subscription ${name} failed`);
        return done === 't';
      });
      const seconds = (performance.now() - startMs) / 1000;
      await session.query(`DROP SUBSCRIPTION ${name}`);
      return seconds;
    });
  }
}

/** Returns the options of a subscription that reads an existing slot and copies nothing. */
export function fromSlot(slot: string): string {
  return `create_slot = false, slot_name = '${slot}', copy_data = false`;
}
