/**
 * Keeps the log entries and round trips of what job queues and migration tools do all the time. After an improvement,
 * update the table with `vitest -u`.
 */
import { expect, it } from 'vitest';
import type { Sql } from '../../bench/driver/database.ts';
import { SimulatedCluster } from '../../bench/layouts/simulated-cluster.ts';
import { aligned } from '../../bench/table.ts';

const RTT_MS = 2;
const RUNS = 5;
const SCHEMA = `CREATE TABLE line (id bigserial PRIMARY KEY, code int UNIQUE);
  CREATE TABLE account (id int PRIMARY KEY, n int); INSERT INTO account VALUES (1, 0);
  CREATE TABLE job (id int PRIMARY KEY);
  CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NOTIFY news; RETURN NULL; END';
  CREATE TRIGGER announce AFTER INSERT ON job FOR EACH ROW EXECUTE FUNCTION announce()`;
const UPDATE = 'UPDATE account SET n = n + 1 WHERE id = 1';
const INSERT = 'INSERT INTO line (code) VALUES (#)';
const inBlock = (count: number, ...texts: string[]): string[] => [
  'BEGIN',
  ...Array.from({ length: count }, () => texts).flat(),
  'COMMIT',
];

/** Each `#` becomes a new number. */
const HABITS: Readonly<Record<string, readonly string[]>> = {
  'transaction lock': ['SELECT pg_advisory_xact_lock(#)'],
  'shared try lock': ['SELECT pg_try_advisory_xact_lock_shared(#)'],
  'session lock and unlock': ['SELECT pg_advisory_lock(1)', 'SELECT pg_advisory_unlock(1)'],
  'lock and update': inBlock(1, 'SELECT pg_advisory_xact_lock(#)', UPDATE),
  'NOTIFY, no listener': ['NOTIFY news'],
  'trigger notifies, no listener': ['INSERT INTO job VALUES (#)'],
  '20 inserts in savepoints': inBlock(20, 'SAVEPOINT s', INSERT, 'RELEASE s'),
  '20 lookups and inserts': inBlock(20, 'SELECT id FROM line WHERE code = #', INSERT),
  'add and drop a column': ['ALTER TABLE account ADD x int', 'ALTER TABLE account DROP x'],
};
const WITH_LISTENER: typeof HABITS = {
  'pg_notify, a listener': ["SELECT pg_notify('news', '#')"],
  'trigger notifies, a listener': ['INSERT INTO job VALUES (#)'],
};

it('everyday habits cost the recorded log entries and round trips', async () => {
  const simulated = await SimulatedCluster.start(1, 3, { autovacuum: false });
  simulated.stopPlacement();
  simulated.setLatency(RTT_MS / 2);
  let next = 0;
  /** Periodic work and warming up only add, so the cheapest run has the habit's own cost. */
  const measure = async (sql: Sql, texts: readonly string[]): Promise<string[]> => {
    let [entries, trips] = [Infinity, Infinity];
    for (let run = 0; run < RUNS; run++) {
      const [proposed, startMs] = [simulated.total('raftProposed'), simulated.nowMs()];
      for (const text of texts) await sql(text.replace('#', String(++next)));
      entries = Math.min(entries, simulated.total('raftProposed') - proposed);
      trips = Math.min(trips, Math.round((simulated.nowMs() - startMs) / RTT_MS));
    }
    return [String(entries), String(trips)];
  };
  const rows = [
    ['habit', 'entries at the leader', 'round trips', 'entries elsewhere', 'round trips'],
  ];
  const measureAll = async (): Promise<void> => {
    const leader = simulated.cluster.machines.findIndex(({ node }) =>
      node?.status().ranges.some(({ isLeader }) => isLeader),
    );
    const sqlAt = async (offset: number): Promise<Sql> =>
      (await simulated.connect(leader + offset)).sql;
    const [here, there, listener] = [await sqlAt(0), await sqlAt(1), await sqlAt(2)];
    await here(SCHEMA);
    for (const habits of [HABITS, WITH_LISTENER]) {
      if (habits === WITH_LISTENER) await listener('LISTEN news');
      for (const [name, texts] of Object.entries(habits))
        rows.push([name, ...(await measure(here, texts)), ...(await measure(there, texts))]);
    }
  };
  await simulated.run(measureAll());
  await expect(aligned(rows)).toMatchFileSnapshot('habits.txt');
});
