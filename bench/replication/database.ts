/** A database of Quorate or PostgreSQL that publishes or subscribes in a benchmark. */
import { QuorateError } from '../../base/errors.ts';
import { withSession } from '../driver/measure.ts';
import { endpointOf, inDatabase, queryNumber, runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { waitFor } from '../driver/wait.ts';
import { NO_SEQSCAN } from '../peers/postgres.ts';
import type { Runner } from '../runner.ts';

export type System = 'Quorate' | 'PostgreSQL' | 'PostgreSQL ANY 1';

/** Every database has this publication of all tables. */
export const PUBLICATION = 'everything';

/** By default, PostgreSQL can wait five seconds before it starts a subscription's worker. */
const CONFIGURATION = `wal_level = logical
max_replication_slots = 64
wal_retrieve_retry_interval = '100ms'`;

/** Creates a database with its publication, and returns it as a target. */
export async function createDatabase(
  runner: Runner,
  system: System,
  name: string,
  schema: string,
): Promise<Target> {
  const standbys = system === 'PostgreSQL' ? 0 : 2;
  const server = await (system === 'Quorate'
    ? runner.quorate()
    : runner.postgres(NO_SEQSCAN, { standbys, configuration: CONFIGURATION }));
  await runSql(server, `CREATE DATABASE ${name}`);
  const database = inDatabase(server, name);
  await runSql(database, `CREATE PUBLICATION ${PUBLICATION} FOR ALL TABLES; ${schema}`);
  return database;
}

export async function createSlot(database: Target, slot: string): Promise<void> {
  await runSql(database, `SELECT pg_create_logical_replication_slot('${slot}', 'pgoutput')`);
}

export async function dropSlot(database: Target, slot: string): Promise<void> {
  const active = `SELECT count(*) FROM pg_replication_slots WHERE slot_name = '${slot}' AND active`;
  await waitFor(`the slot ${slot}`, async () => (await queryNumber(database, active)) === 0);
  await runSql(database, `SELECT pg_drop_replication_slot('${slot}')`);
}

/**
 * Subscribes until the query `isDone` returns true, and returns how many seconds that took. The subscription has its
 * database's name. It is dropped afterward, together with its slot.
 */
export function timeSubscription(
  subscriber: Target,
  publisher: Target,
  options: string,
  isDone: string,
): Promise<number> {
  const { host, port, user, database } = endpointOf(publisher);
  const name = endpointOf(subscriber).database;
  const progress = `SELECT (${isDone}), apply_error_count + sync_error_count
                      FROM pg_stat_subscription_stats WHERE subname = '${name}'`;
  return withSession(subscriber, async (session) => {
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

/** Returns the options of a subscription that reads an existing slot and copies nothing. */
export function fromSlot(slot: string): string {
  return `create_slot = false, slot_name = '${slot}', copy_data = false`;
}
