/** Measures scenarios on one cluster of simulated machines. */
import { must } from '../../base/assert.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import { DEFAULT_SETTINGS } from '../../src/app/node/config.ts';
import { sqlOf } from '../driver/database.ts';
import type { Latency } from '../driver/latency.ts';
import type { RangePlace } from '../layouts/layouts.ts';
import { REPLICAS, evenLeaders, placeLeaders } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import type { Load, Sample } from '../machines/closed-loop.ts';
import { ClosedLoop } from '../machines/closed-loop.ts';
import { Machines, RealTime } from '../machines/machines.ts';
import type { DataSet, Scenario } from './data-sets.ts';
import { PARTS_PER_NODE } from './data-sets.ts';
import type { FrameKinds } from './frame-kinds.ts';
import { countFrames } from './frame-kinds.ts';

/** The cluster idles this long, so that moves end, and tables get the read leases that gateways have asked for. */
const SETTLE_MS = 6000;
/** A node locks optimistically only after 50 of its writers have committed, and each session prepares its statements. */
const WARM_UP_RUNS_PER_CLIENT = 3;
/** With fewer, the transactions that are in progress at the ends of the window would distort the rate. */
const MEASURED_RUNS_PER_CLIENT_MIN = 5;
const COUNTED_RUNS_PER_CLIENT = 2;
const PLACEMENT = { ms: 300_000, slowdown: 100, clientsPerNode: 2 };

export interface RunOptions {
  readonly clientsPerNode: number;
  /** The real time of a measurement on three nodes. It grows in proportion to the nodes. */
  readonly seconds: number;
  /** The real time for which a scenario runs before its first measurement in this process, so that V8 optimizes it. */
  readonly warmUpSeconds: number;
  readonly latency: Latency | undefined;
  readonly shortcutsOff?: readonly Shortcut[];
  readonly usesLeases?: boolean;
  /** By default, a task takes its real time. */
  readonly timerOf?: (machines: Machines) => Parameters<Machines['startCpus']>[0];
}

export interface ScaleSample extends Sample {
  /** The frames during further operations, which are not timed because counting slows them down. */
  readonly frames: { readonly operations: number; readonly kinds: FrameKinds };
}

export interface ClusterResult {
  readonly samples: ReadonlyMap<Scenario, ScaleSample>;
  readonly violations: readonly string[];
}

export function partsOf(nodes: number): number {
  return PARTS_PER_NODE * nodes;
}

/** Measures a layout in which every node leads equally many parts, or else equally many ranges. */
export async function simulateCluster(
  data: DataSet,
  scenarios: readonly Scenario[],
  { nodes, isSplit }: { readonly nodes: number; readonly isSplit: boolean },
  options: RunOptions,
): Promise<ClusterResult> {
  const simulated = await SimulatedCluster.start(1, nodes, {
    autoSplit: false,
    autovacuum: false,
    shortcutsOff: options.shortcutsOff ?? [],
    usesLeases: options.usesLeases ?? false,
  });
  simulated.stopPlacement();
  const machines = new Machines(simulated);
  const ranges = await machines.withSession(async (session) => {
    const sql = sqlOf(session);
    await data.load(session, partsOf(nodes), isSplit ? 'split' : 'plain');
    await simulated.spreadReplicas(sql);
    const partRanges = async () => (isSplit ? await data.partRanges(sql, partsOf(nodes)) : []);
    const ids = (await partRanges()).map(({ id }) => id);
    const isCounted = ({ id }: RangePlace): boolean => ids.length === 0 || ids.includes(id);
    await placeLeaders(simulated, sql, (all) => evenLeaders(all.filter(isCounted), nodes));
    return partRanges();
  });
  return measureAll(machines, data, scenarios, ranges, options);
}

/**
 * Measures the layout that placement finds automatically, after nodes have joined a loaded cluster of three. `rate` is
 * the scenario's transactions per second at full load.
 *
 * Five simulated minutes at full load would take an hour. Placement decides by request rates, so during those minutes
 * the load and the threshold for a busy range are both divided by 100. The layout is then measured at full load.
 */
export async function simulateJoins(
  data: DataSet,
  { nodes, scenario, rate }: { nodes: number; scenario: Scenario; rate: number },
  options: RunOptions,
): Promise<ClusterResult> {
  const busyRequests = DEFAULT_SETTINGS.busyRequests / PLACEMENT.slowdown;
  const simulated = await SimulatedCluster.start(1, REPLICAS, {
    autovacuum: false,
    busyRequests,
    shortcutsOff: options.shortcutsOff ?? [],
    usesLeases: options.usesLeases ?? false,
  });
  const machines = new Machines(simulated);
  const [parts, clients] = [partsOf(nodes), PLACEMENT.clientsPerNode * nodes];
  const session = await simulated.run(machines.connect(1));
  await simulated.run(data.load(session, parts, 'partitioned'));
  await simulated.grow(nodes);
  const pauseMaxMs = 2 * Math.round((1000 * clients * PLACEMENT.slowdown) / rate);
  const client: Load['client'] = (index, random) => {
    // The clients connect to all nodes, because the leaders are still moving.
    const paced = (scenario.baseline ?? scenario).client(index, random, parts);
    return {
      run: (own) => simulated.sleep(random.between(0, pauseMaxMs)).then(() => paced.run(own)),
    };
  };
  const endMs = simulated.nowMs() + PLACEMENT.ms;
  const loop = new ClosedLoop(machines, { clients, client });
  await loop.runUntil(() => simulated.nowMs() >= endMs);
  simulated.stopPlacement();
  await loop.stop();
  await simulated.run(simulated.sleep(SETTLE_MS));
  const ranges = scenario.isAtLeader
    ? await simulated.run(data.partRanges(sqlOf(session), parts))
    : [];
  return measureAll(machines, data, [scenario], ranges, options);
}

/** `ranges[i]` is the range of part `i`. */
async function measureAll(
  machines: Machines,
  data: DataSet,
  scenarios: readonly Scenario[],
  ranges: readonly RangePlace[],
  { clientsPerNode, seconds, warmUpSeconds, latency, timerOf }: RunOptions,
): Promise<ClusterResult> {
  const [parts, clients] = [partsOf(machines.count), clientsPerNode * machines.count];
  const realSeconds = (seconds * machines.count) / REPLICAS;
  const leaderOf = (index: number): number => must(ranges[index % ranges.length]?.leader);
  machines.startCpus(timerOf?.(machines) ?? new RealTime(), latency);
  const samples = new Map<Scenario, ScaleSample>();
  for (const scenario of scenarios) {
    const loop = new ClosedLoop(machines, {
      clients,
      client: (index, random) => scenario.client(index, random, parts),
      nodeOf: scenario.isAtLeader === true ? leaderOf : undefined,
    });
    await loop.run(WARM_UP_RUNS_PER_CLIENT * clients);
    await loop.pause(SETTLE_MS);
    await loop.run(WARM_UP_RUNS_PER_CLIENT * clients);
    await loop.measure(0, warmUpSeconds);
    const sample = await loop.measure(MEASURED_RUNS_PER_CLIENT_MIN * clients, realSeconds);
    const operations = COUNTED_RUNS_PER_CLIENT * clients;
    const kinds = await countFrames(machines.simulated, () => loop.run(operations));
    samples.set(scenario, { ...sample, frames: { operations, kinds } });
    await loop.stop();
  }
  const violations = await machines.withSession((session) => data.check(session, parts));
  return { samples, violations };
}
