/**
 * Measures transactions on a layout in the simulator, where counts are exact. Besides round trips, it counts the
 * messages, log entries and syncs that a transaction causes, also after its acknowledgment. The traffic of the idle
 * cluster is subtracted. These are counted in separate runs with a short latency, because a slow transaction also sets
 * off timers, such as that of deadlock detection.
 */
import { must } from '../../base/assert.ts';
import type { Layout, RangePlace } from '../layouts/layouts.ts';
import { evenLeaders, placeLeaders, rangesOf } from '../layouts/layouts.ts';
import type { Schema, Transaction } from '../layouts/schema.ts';
import { loadSchema } from '../layouts/schema.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { RUNS_PER_GATEWAY, SETTLE_MS, TransactionRunner } from './by-layout.ts';
import type { LoggedMessage } from './message-log.ts';
import { countByType, logMessages } from './message-log.ts';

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

/** Means per transaction, summed over all nodes. */
export interface Work {
  readonly messagesByType: ReadonlyMap<string, number>;
  readonly logEntries: number;
  readonly logSyncs: number;
}

export interface Counts {
  /** The mean number of round trips through each node. */
  readonly trips: readonly number[];
  readonly work?: Work;
}

export interface Trace {
  readonly trips: number;
  /** Times count from the start of the transaction. */
  readonly steps: readonly { readonly sentMs: number; readonly text: string }[];
  readonly messages: readonly LoggedMessage[];
}

interface Window extends Work {
  readonly ms: number;
}

export class SimulatedLayout {
  readonly #simulated: SimulatedCluster;
  readonly #runner: TransactionRunner;
  readonly #idle: Window;
  readonly #rttMs: number;
  /** The ranges of each table. */
  readonly tables: ReadonlyMap<string, readonly RangePlace[]>;

  static async start(schema: Schema, layout: Layout, rttMs: number): Promise<SimulatedLayout> {
    const simulated = await SimulatedCluster.start(1, layout.nodes, { autovacuum: false });
    simulated.stopPlacement();
    const arrange = async (): Promise<SimulatedLayout> => {
      const admin = await simulated.connect(0);
      await loadSchema(admin.sql, schema, layout.isSplit);
      await simulated.spreadReplicas(admin.sql);
      await placeLeaders(simulated, admin.sql, (ranges) => evenLeaders(ranges, layout.nodes));
      const tables = new Map<string, readonly RangePlace[]>();
      for (const table of Object.keys(schema.splits))
        tables.set(table, await rangesOf(admin.sql, table));
      admin.close();
      simulated.setLatency(SHORT_ONE_WAY_MS);
      const runner = await TransactionRunner.connect(simulated, { schema, ...layout, rttMs });
      await simulated.sleep(SETTLE_MS);
      const idle = await windowOf(simulated, () => simulated.sleep(IDLE_MS));
      return new SimulatedLayout(simulated, runner, { idle, rttMs }, tables);
    };
    return simulated.run(arrange());
  }

  private constructor(
    simulated: SimulatedCluster,
    runner: TransactionRunner,
    { idle, rttMs }: { idle: Window; rttMs: number },
    tables: SimulatedLayout['tables'],
  ) {
    this.#simulated = simulated;
    this.#runner = runner;
    this.#idle = idle;
    this.#rttMs = rttMs;
    this.tables = tables;
  }

  measure(transaction: Transaction): Promise<Counts> {
    return this.#whenWarm(transaction, async () => {
      const busy = await windowOf(this.#simulated, async () => {
        await this.#runner.measure(transaction, WORK_PAUSE_MS);
        await this.#simulated.sleep(BACKGROUND_MS);
      });
      const trips = await this.#withLatency(() => this.#runner.measure(transaction));
      const idle = this.#idle;
      const each = (count: number, idleCount = 0): number =>
        Math.max(0, count - (idleCount * busy.ms) / idle.ms) / (trips.length * RUNS_PER_GATEWAY);
      const types = [...busy.messagesByType].filter(([type]) => !HEARTBEAT.test(type));
      const work = {
        messagesByType: new Map(
          types.map(([type, count]) => [type, each(count, idle.messagesByType.get(type))]),
        ),
        logEntries: each(busy.logEntries, idle.logEntries),
        logSyncs: each(busy.logSyncs, idle.logSyncs),
      };
      return { trips, work };
    });
  }

  /** Traces each of the measured runs through one node. Periodic messages are left out. */
  trace(transaction: Transaction, node: number): Promise<Trace[]> {
    return this.#whenWarm(transaction, () =>
      this.#withLatency(async () => {
        const simulated = this.#simulated;
        const isShown = ({ type }: LoggedMessage): boolean =>
          ALWAYS_TRACED.test(type) ||
          !(HEARTBEAT.test(type) || this.#idle.messagesByType.has(type));
        const traces: Trace[] = [];
        for (let run = 0; run < RUNS_PER_GATEWAY; run++) {
          const startMs = simulated.nowMs();
          const steps: Trace['steps'][number][] = [];
          const note = (text: string): void =>
            void steps.push({ sentMs: simulated.nowMs() - startMs, text });
          let trips = 0;
          const log = await logMessages(simulated.cluster, async () => {
            trips = await this.#runner.runOnce(transaction, node, run, note);
            note('(the client has the last response)');
            await simulated.sleep(5 * this.#rttMs + WORK_PAUSE_MS);
          });
          const messages = log
            .filter(isShown)
            .map((each) => ({ ...each, sentMs: each.sentMs - startMs }));
          traces.push({ trips, steps, messages });
        }
        return traces;
      }),
    );
  }

  async #withLatency<T>(work: () => Promise<T>): Promise<T> {
    this.#simulated.setLatency(this.#rttMs / 2);
    const result = await work();
    this.#simulated.setLatency(SHORT_ONE_WAY_MS);
    await this.#simulated.sleep(2 * this.#rttMs);
    return result;
  }

  #whenWarm<T>(transaction: Transaction, work: () => Promise<T>): Promise<T> {
    const simulated = this.#simulated;
    const warm = this.#runner.warmUp(transaction).then(() => simulated.sleep(BACKGROUND_MS));
    return simulated.run(warm.then(work));
  }
}

async function windowOf(simulated: SimulatedCluster, work: () => Promise<void>): Promise<Window> {
  const total = (name: 'logEntries' | 'logSyncs'): number =>
    simulated.cluster.machines.reduce(
      (sum, { node }) => sum + Number(must(node).status().counters[name]),
      0,
    );
  const [startMs, entries, syncs] = [simulated.nowMs(), total('logEntries'), total('logSyncs')];
  const log = await logMessages(simulated.cluster, work);
  return {
    ms: simulated.nowMs() - startMs,
    messagesByType: countByType(log),
    logEntries: total('logEntries') - entries,
    logSyncs: total('logSyncs') - syncs,
  };
}

export function meanTrips({ trips }: Counts): number {
  return trips.reduce((sum, each) => sum + each, 0) / trips.length;
}

export function messagesOf({ messagesByType }: Work): number {
  return [...messagesByType.values()].reduce((sum, each) => sum + each, 0);
}
