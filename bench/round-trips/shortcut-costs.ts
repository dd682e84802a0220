/**
 * Counts the costs of a workload on a new simulated cluster, first with one client and then with 16. The counts include
 * periodic traffic, because some shortcuts save only that. ADR 0050 describes the method.
 */
import { must } from '../../base/assert.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import type { CallCounter } from '../cost/v8-counts.ts';
import { sumOf } from '../cost/v8-counts.ts';
import type { Sql } from '../driver/database.ts';
import { sqlStateOf } from '../driver/database.ts';
import { SeededRandom } from '../driver/random.ts';
import type { Layout } from '../layouts/layouts.ts';
import { spreadLeaders } from '../layouts/layouts.ts';
import type { Draw } from '../layouts/schema.ts';
import { loadSchema } from '../layouts/schema.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { meanOf } from '../statistics.ts';
import { RUNS_PER_GATEWAY, SETTLE_MS, connectRunner } from './by-layout.ts';
import type { Workload } from './shortcut-workloads.ts';
import { CLIENTS } from './shortcut-workloads.ts';

/** At this latency, 16 clients commit several hundred transactions per second, as they do on real processes. */
const RTT_MS = 10;
const RUNS = 10 * CLIENTS;
/** Concurrent writers lock optimistically only after 50 of them have committed on their node. */
const WARM_UP_RUNS_PER_NODE = 55;
const ATTEMPTS_MAX = 100;
/** Placement needs lasting traffic. With a low `busyRequests`, a few transactions per second are enough. */
const PLACEMENT = { ms: 60_000, pauseMs: 200, busyRequests: 100 };

/** Means per committed transaction by their unit, summed over all nodes. */
export type Cost = Readonly<Record<string, number>>;

export interface Measurement {
  /** The costs of a single client, with its round trips through each node. */
  readonly alone?: { readonly cost: Cost; readonly tripsByGateway: readonly number[] };
  readonly clients: number;
  readonly concurrent: Cost;
}

export interface TrialLayout extends Layout {
  /** The round-trip time between nodes, if it is not the usual one. */
  readonly rttMs?: number;
}

export interface Trial {
  readonly workload: Workload;
  readonly layout: TrialLayout;
  readonly seed: number;
  readonly calls: Pick<CallCounter, 'take'>;
}

export async function measureTrial(trial: Trial, shortcutsOff: Shortcut[]): Promise<Measurement> {
  const { workload, layout, seed, calls } = trial;
  const { nodes, isSplit, rttMs = RTT_MS } = layout;
  const { busyRequests } = PLACEMENT;
  const settings = { autovacuum: false, autoSplit: false, busyRequests, shortcutsOff };
  const simulated = await SimulatedCluster.start(seed, nodes, settings);
  if (workload.usesPlacement !== true) simulated.stopPlacement();
  const measure = async (): Promise<Measurement> => {
    const { sql } = await simulated.connect(0);
    await loadSchema(sql, workload.schema, isSplit);
    await simulated.spreadReplicas(sql);
    await spreadLeaders(simulated, sql, nodes);
    simulated.setLatency(rttMs / 2);
    const runner = await connectRunner(simulated, workload.schema, { nodes, rttMs });
    await runner.measure(workload);
    // A table gets read leases only after it has stayed unwritten for this long.
    await simulated.sleep(SETTLE_MS);
    const placedMs = simulated.nowMs() + (workload.usesPlacement === true ? PLACEMENT.ms : 0);
    while (simulated.nowMs() < placedMs) await runner.measure(workload, PLACEMENT.pauseMs);
    simulated.stopPlacement();
    await runner.measure(workload);
    const stop = startCounting(simulated, calls);
    const tripsByGateway = await runner.measure(workload);
    const cost = stop(nodes * RUNS_PER_GATEWAY, meanOf(tripsByGateway));
    runner.close();
    const concurrent = await runConcurrently(simulated, trial);
    return { alone: { cost, tripsByGateway }, clients: CLIENTS, concurrent };
  };
  return simulated.run(measure());
}

/** The clients run before and after the measured window, so background work crosses both of its ends alike. */
async function runConcurrently(simulated: SimulatedCluster, trial: Trial): Promise<Cost> {
  const { workload, layout, seed, calls } = trial;
  const { rttMs = RTT_MS } = layout;
  const runs = workload.runs ?? RUNS;
  const gateways = Math.min(layout.nodes, CLIENTS);
  // Clients at a leader are faster, so each node counts its own warm-up.
  const warmUpRuns = workload.runs === undefined ? WARM_UP_RUNS_PER_NODE : workload.runs / gateways;
  const warmUpsLeft = Array.from({ length: gateways }, () => warmUpRuns);
  let [committed, totalMs, lastUnique] = [0, 0, 10_000];
  const window: { stop?: StopCounting; cost?: Cost } = {};
  const runClient = async (client: number): Promise<void> => {
    const connection = await simulated.connect(client);
    const random = new SeededRandom(seed, client);
    const row = (): number =>
      1 + client + CLIENTS * random.between(0, workload.schema.rows / CLIENTS - 1);
    while (window.cost === undefined) {
      // Without a pause, the clients would run in lockstep and share all their messages.
      await simulated.sleep(random.next() * rttMs);
      const startMs = simulated.nowMs();
      await runUntilCommitted(workload, connection.sql, { row, unique: () => ++lastUnique });
      if (window.stop === undefined) {
        warmUpsLeft[client % gateways] = must(warmUpsLeft[client % gateways]) - 1;
        if (warmUpsLeft.every((left) => left <= 0)) window.stop = startCounting(simulated, calls);
      } else {
        totalMs += simulated.nowMs() - startMs;
        if (++committed === runs) window.cost = window.stop(runs, totalMs / runs / rttMs);
      }
    }
    connection.close();
  };
  await Promise.all(Array.from({ length: CLIENTS }, (_, client) => runClient(client)));
  return must(window.cost);
}

async function runUntilCommitted(workload: Workload, sql: Sql, draw: Draw): Promise<unknown> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await workload.run(sql, draw);
    } catch (error) {
      if (sqlStateOf(error) !== '40001' || attempt === ATTEMPTS_MAX) throw error;
      await sql('ROLLBACK');
    }
  }
}

type StopCounting = (runs: number, trips: number) => Cost;

function startCounting(simulated: SimulatedCluster, calls: Trial['calls']): StopCounting {
  // Reading the nodes' counters calls their functions, so it stays outside the window.
  const [messages, entries] = [simulated.total('netMessagesSent'), simulated.total('raftProposed')];
  calls.take();
  return (runs, trips) => ({
    trips,
    calls: sumOf(calls.take()) / runs,
    messages: (simulated.total('netMessagesSent') - messages) / runs,
    entries: (simulated.total('raftProposed') - entries) / runs,
  });
}
