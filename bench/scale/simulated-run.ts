/** Measures scenarios on one cluster of simulated machines. */
import { must } from '../../base/assert.ts';
import { sqlOf } from '../driver/database.ts';
import type { Latency } from '../driver/latency.ts';
import type { RangePlace } from '../layouts/layouts.ts';
import { REPLICAS, evenLeaders, placeLeaders } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { ClosedLoop } from '../machines/closed-loop.ts';
import type { MachineUsage } from '../machines/machines.ts';
import { Machines, usageBetween } from '../machines/machines.ts';
import { RealTime } from '../machines/real-time.ts';
import type { DataSet, Scenario } from './data-sets.ts';

const PARTS_PER_NODE = 2;
/** The cluster idles this long, so that moves end, and tables get the read leases that gateways have asked for. */
export const SETTLE_MS = 6000;
/** A node locks optimistically only after 50 of its writers have committed, and each session prepares its statements. */
const WARM_UP_RUNS_PER_CLIENT = 3;
/** With fewer, the transactions that are in progress at the ends of the window would distort the rate. */
const MEASURED_RUNS_PER_CLIENT_MIN = 5;

export interface Shape {
  readonly nodes: number;
  readonly isSplit: boolean;
}

export interface RunOptions {
  readonly clientsPerNode: number;
  /** The real time of a measurement on three nodes. It grows in proportion to the nodes. */
  readonly seconds: number;
  /** The real time for which a scenario runs before its first measurement in this process, so that V8 optimizes it. */
  readonly warmUpSeconds: number;
  readonly latency: Latency | undefined;
}

export interface Sample {
  readonly operations: number;
  readonly conflicts: number;
  readonly simulatedMs: number;
  readonly nodes: readonly MachineUsage[];
}

export interface ClusterResult {
  readonly samples: ReadonlyMap<Scenario, Sample>;
  readonly violations: readonly string[];
}

export function partsOf(nodes: number): number {
  return PARTS_PER_NODE * nodes;
}

export async function simulateCluster(
  data: DataSet,
  scenarios: readonly Scenario[],
  shape: Shape,
  options: RunOptions,
): Promise<ClusterResult> {
  const settings = { autoSplit: false, autovacuum: false };
  const simulated = await SimulatedCluster.start(1, shape.nodes, settings);
  simulated.stopPlacement();
  const machines = new Machines(simulated);
  const ranges = await simulated.run(arrange(machines, data, shape));
  return measureAll(machines, data, scenarios, ranges, options);
}

/** `ranges[i]` is the range of part `i`. */
export async function measureAll(
  machines: Machines,
  data: DataSet,
  scenarios: readonly Scenario[],
  ranges: readonly RangePlace[],
  options: RunOptions,
): Promise<ClusterResult> {
  const { simulated, count } = machines;
  machines.startCpus(new RealTime(), options.latency);
  const samples = new Map<Scenario, Sample>();
  for (const scenario of scenarios)
    samples.set(scenario, await measure(machines, scenario, ranges, options));
  const session = await simulated.run(machines.connect(1));
  return { samples, violations: await simulated.run(data.check(session, partsOf(count))) };
}

/** Loads the data, and gives every node equally many parts to lead, or else equally many ranges. Returns the parts. */
async function arrange(
  machines: Machines,
  data: DataSet,
  { nodes, isSplit }: Shape,
): Promise<readonly RangePlace[]> {
  const { simulated } = machines;
  const session = await machines.connect(1);
  const sql = sqlOf(session);
  await data.load(session, partsOf(nodes), isSplit ? 'split' : 'plain');
  await simulated.spreadReplicas(sql);
  const partRanges = async (): Promise<readonly RangePlace[]> =>
    isSplit ? data.partRanges(sql, partsOf(nodes)) : [];
  const ids = (await partRanges()).map(({ id }) => id);
  await placeLeaders(simulated, sql, (ranges) =>
    evenLeaders(
      ranges.filter(({ id }) => ids.length === 0 || ids.includes(id)),
      nodes,
    ),
  );
  return partRanges().finally(() => session.close());
}

async function measure(
  machines: Machines,
  scenario: Scenario,
  ranges: readonly RangePlace[],
  { clientsPerNode, seconds, warmUpSeconds }: RunOptions,
): Promise<Sample> {
  const { count, simulated } = machines;
  const clients = clientsPerNode * count;
  const leaderOf = (index: number): number => must(ranges[index % ranges.length]?.leader);
  const loop = new ClosedLoop(machines, {
    clients,
    client: (index, random) => scenario.client(index, random, partsOf(count)),
    nodeOf: scenario.isAtLeader === true ? leaderOf : undefined,
  });
  const runFor = (realSeconds: number): Promise<void> => {
    const endMs = performance.now() + 1000 * realSeconds;
    return loop.runUntil(() => performance.now() >= endMs);
  };
  await loop.run(WARM_UP_RUNS_PER_CLIENT * clients);
  await loop.pause(SETTLE_MS);
  await loop.run(WARM_UP_RUNS_PER_CLIENT * clients);
  await runFor(warmUpSeconds);
  const [before, fromMs] = [machines.usage(), simulated.nowMs()];
  const { succeeded, conflicts } = loop;
  await runFor((seconds * count) / REPLICAS);
  await loop.runUntil(() => loop.succeeded - succeeded >= MEASURED_RUNS_PER_CLIENT_MIN * clients);
  const sample = {
    operations: loop.succeeded - succeeded,
    conflicts: loop.conflicts - conflicts,
    simulatedMs: simulated.nowMs() - fromMs,
    nodes: usageBetween(before, machines.usage()),
  };
  await loop.stop();
  return sample;
}
