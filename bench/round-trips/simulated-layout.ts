/**
 * Measures transactions on a layout in the simulator, where counts are exact. Besides round trips, it counts the
 * messages, log entries and syncs that a transaction causes, also after its acknowledgment. The traffic of the idle
 * cluster is subtracted. These are counted in separate runs with a short latency, because a slow transaction also sets
 * off timers, such as that of deadlock detection.
 */
import type { Layout } from '../layouts/layouts.ts';
import { rangesOf, spreadLeaders } from '../layouts/layouts.ts';
import type { Sql } from '../driver/database.ts';
import type { Schema, Transaction } from '../layouts/schema.ts';
import { loadSchema } from '../layouts/schema.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { sumBy } from '../statistics.ts';
import { RUNS_PER_GATEWAY, SETTLE_MS, connectRunner } from './by-layout.ts';
import { logMessages } from './message-log.ts';

/** Long enough that the delays for batching round to zero. Longer times cost more CPU for periodic traffic. */
export const SIMULATED_RTT_MS = 50;
/** The time for a transaction's background work, such as forgetting its outcome. */
const BACKGROUND_MS = 1200;
const IDLE_MS = 10_000;
/** The latency and the pause while work is counted. The pause keeps successive transactions from sharing messages. */
const SHORT_ONE_WAY_MS = 0.5;
const WORK_PAUSE_MS = 23;
/** Raft's heartbeats depend on the time and on which ranges are quiescent, but not on the number of transactions. */
const HEARTBEAT = /^(raft heartbeat|quiet\.)/;
/** Transactions use these messages, so a trace shows them even if an idle cluster sends them too. */
const ALWAYS_TRACED = /^(raft append|clock\.|range\b)/;

export interface Counts {
  /** The mean number of round trips through each node. */
  readonly trips: readonly number[];
  /** Means per transaction, summed over all nodes. */
  readonly work: { readonly messages: number; readonly entries: number; readonly syncs: number };
  readonly messagesByType: readonly (readonly [type: string, mean: number])[];
}

export interface SimulatedLayout {
  /** Describes the ranges of each table. */
  readonly tables: readonly (readonly [table: string, ranges: string])[];
  measure(transaction: Transaction): Promise<Counts>;
  /** Traces each of the measured runs through one node. Periodic messages are left out, and times are in round trips. */
  trace(transaction: Transaction, node: number): Promise<string[]>;
}

export async function simulateLayout(
  schema: Schema,
  layout: Layout,
  rttMs: number,
  isSerializable = false,
): Promise<SimulatedLayout> {
  const { nodes, isSplit } = layout;
  const simulated = await SimulatedCluster.start(1, nodes, { autovacuum: false });
  simulated.stopPlacement();
  const tables: [string, string][] = [];
  const arrange = async () => {
    const admin = await simulated.connect(0);
    await loadSchema(admin.sql, schema, isSplit);
    await simulated.spreadReplicas(admin.sql);
    await spreadLeaders(simulated, admin.sql, nodes);
    for (const table of Object.keys(schema.splits))
      tables.push([table, (await placesOf(admin.sql, table)).join('; ')]);
    if (isSerializable)
      await admin.sql('ALTER DATABASE postgres SET default_transaction_isolation = serializable');
    admin.close();
    simulated.setLatency(SHORT_ONE_WAY_MS);
    const runner = await connectRunner(simulated, schema, { nodes, rttMs });
    await simulated.sleep(SETTLE_MS);
    return { runner, idle: await windowOf(simulated, () => simulated.sleep(IDLE_MS)) };
  };
  const { runner, idle } = await simulated.run(arrange());
  const withLatency = async <T>(work: () => Promise<T>): Promise<T> => {
    simulated.setLatency(rttMs / 2);
    const result = await work();
    simulated.setLatency(SHORT_ONE_WAY_MS);
    await simulated.sleep(2 * rttMs);
    return result;
  };
  const whenWarm = <T>(transaction: Transaction, work: () => Promise<T>): Promise<T> => {
    const warm = runner.warmUp(transaction).then(() => simulated.sleep(BACKGROUND_MS));
    return simulated.run(warm.then(work));
  };

  const measure = async (transaction: Transaction): Promise<Counts> => {
    const busy = await windowOf(simulated, async () => {
      await runner.measure(transaction, WORK_PAUSE_MS);
      await simulated.sleep(BACKGROUND_MS);
    });
    const trips = await withLatency(() => runner.measure(transaction));
    const each = (count: number, idleCount = 0): number =>
      Math.max(0, count - (idleCount * busy.ms) / idle.ms) / (nodes * RUNS_PER_GATEWAY);
    const messagesByType = [...busy.byType]
      .filter(([type]) => !HEARTBEAT.test(type))
      .map(([type, count]) => [type, each(count, idle.byType.get(type))] as const);
    const messages = sumBy(messagesByType, ([, mean]) => mean);
    const [entries, syncs] = [each(busy.entries, idle.entries), each(busy.syncs, idle.syncs)];
    return { trips, work: { messages, entries, syncs }, messagesByType };
  };

  const trace = async (transaction: Transaction, node: number): Promise<string[]> => {
    const traces: string[] = [];
    for (let run = 0; run < RUNS_PER_GATEWAY; run++) {
      const startMs = simulated.nowMs();
      const events: { sentMs: number; text: string }[] = [];
      const note = (text: string) => events.push({ sentMs: simulated.nowMs(), text });
      let trips = 0;
      const log = await logMessages(simulated.cluster, async () => {
        trips = await runner.runOnce(noting(transaction, note), node, run);
        note('(the client has the last response)');
        await simulated.sleep(5 * rttMs + WORK_PAUSE_MS);
      });
      for (const { sentMs, from, to, type, content } of log) {
        if (ALWAYS_TRACED.test(type) || !(HEARTBEAT.test(type) || idle.byType.has(type)))
          events.push({ sentMs, text: `    ${from} > ${to}  ${type}  ${content}`.trimEnd() });
      }
      const timeOf = (ms: number): string => ((ms - startMs) / rttMs).toFixed(2).padStart(6);
      const sorted = events.sort((a, b) => a.sentMs - b.sentMs);
      const lines = sorted.map(({ sentMs, text }) => `${timeOf(sentMs)}  ${text}\n`);
      traces.push(`${trips} round trips\n${lines.join('')}`);
    }
    return traces;
  };

  return {
    tables,
    measure: (transaction) => whenWarm(transaction, () => measure(transaction)),
    trace: (each, node) => whenWarm(each, () => withLatency(() => trace(each, node))),
  };
}

/** Describes the leader and the replicas of each range of the cluster or table. */
export async function placesOf(sql: Sql, table?: string): Promise<string[]> {
  const ranges = await rangesOf(sql, table);
  return ranges.map(({ id, leader, replicas }) => `r${id} at ${leader} of ${replicas.join()}`);
}

/** Returns a transaction that passes each statement to `note` as it is sent. */
function noting(transaction: Transaction, note: (text: string) => unknown): Transaction {
  const run: Transaction['run'] = (sql, draw) =>
    transaction.run((text, ...values) => {
      note(text.replaceAll(/\s+/g, ' ') + (values.length === 0 ? '' : ` -- ${values.join(', ')}`));
      return sql(text, ...values);
    }, draw);
  return { ...transaction, run };
}

/** Counts the messages of each type, the log entries and the syncs while `work` runs. */
async function windowOf(simulated: SimulatedCluster, work: () => Promise<void>) {
  const startMs = simulated.nowMs();
  const before = { entries: simulated.total('logEntries'), syncs: simulated.total('logSyncs') };
  const byType = new Map<string, number>();
  for (const { type } of await logMessages(simulated.cluster, work))
    byType.set(type, (byType.get(type) ?? 0) + 1);
  const entries = simulated.total('logEntries') - before.entries;
  const syncs = simulated.total('logSyncs') - before.syncs;
  return { ms: simulated.nowMs() - startMs, byType, entries, syncs };
}
