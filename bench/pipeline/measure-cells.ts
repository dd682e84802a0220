/** Measures a group of cells on a new cluster of three nodes, which are simulated machines or real processes. */
import { must } from '../../base/assert.ts';
import { DEFAULT_SETTINGS } from '../../src/app/node/config.ts';
import { DEFAULT_NODE_COUNT as NODES } from '../driver/cluster.ts';
import type { Clock } from '../driver/database.ts';
import { REAL_CLOCK, sqlOf } from '../driver/database.ts';
import { LatencyHistogram } from '../driver/histogram.ts';
import type { Latency } from '../driver/latency.ts';
import { latencySettings } from '../driver/latency.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Measurement } from '../driver/result.ts';
import type { MeasureOptions } from '../driver/target.ts';
import { spreadLeaders } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { ClosedLoop } from '../machines/closed-loop.ts';
import { CostModel } from '../machines/cost-model.ts';
import { Machines } from '../machines/machines.ts';
import { withRunner } from '../runner.ts';
import type { Session, Workload } from '../workload.ts';
import { SqlFailure } from '../workload.ts';
import { DisjointUpserts } from '../workloads/disjoint-upserts.ts';
import { ScanningBlocks } from '../workloads/scanning-blocks.ts';
import type { PipelineFlags } from './flags.ts';
import { SIMULATED } from './summary.ts';
import type { Cell, CellGroup } from './sweeps.ts';
import { warmUpSecondsOf } from './sweeps.ts';

const WARM_UP_CLIENTS = 32;
const SCRIPT_WARM_UP_RUNS = 180;
const STATEMENTS_MIN = 120;
const RETRIES_MAX = 100;
/** A client's first run prepares its statements, and does not meet a full queue. */
const WARM_UP_RUNS_PER_CLIENT = 2;
const RUNS_PER_CLIENT = 3;
const CHECKS_MAX = 10;

type Shape = Pick<MeasureOptions, 'clients' | 'parameters' | 'units'>;

export interface Experiment extends CellGroup {
  readonly latency: Latency | undefined;
  /** The user's workload, which replaces the upserts. */
  readonly script?: Workload | undefined;
}

export async function simulateCells(experiment: Experiment): Promise<Measurement[]> {
  const { cells, latency, script } = experiment;
  const first = must(cells[0]);
  const limit = (flag: string, on: number): number => ({ on, off: 1 })[flag] ?? Number(flag);
  const simulated = await SimulatedCluster.start(1, NODES, {
    raftBatch: limit(first['raft-batch'], DEFAULT_SETTINGS.raftBatch),
    raftPipeline: limit(first['raft-pipeline'], DEFAULT_SETTINGS.raftPipeline),
    groupCommit: first['group-commit'] === 'on',
    logSegmentBytes: 4 << 20,
    autoSplit: false,
    autovacuum: false,
  });
  simulated.stopPlacement();
  const machines = new Machines(simulated);
  const workload = workloadOf(experiment);
  const session = await simulated.run(machines.connect(1));
  await simulated.run(arrange(simulated, session, workload));
  machines.startCpus(new CostModel(machines), latency);
  const measurements: Measurement[] = [];
  // A script's tables need many commits to settle on a concurrency mode. Upserts only have to find the leaders.
  const warmUpRuns = script ? SCRIPT_WARM_UP_RUNS : 0;
  await measureSteadyState(machines, workload, { clients: NODES }, warmUpRuns);
  for (const cell of cells) {
    if (warmUpSecondsOf(cell, measurements.at(-1)) === undefined) continue;
    const options = configure(workload, cell, latency);
    const operations = STATEMENTS_MIN / must(options.units).perOperation;
    measurements.push(await measureSteadyState(machines, workload, options, operations));
  }
  return checked(measurements, () => simulated.run(workload.check(session)));
}

/** Reports a simulated closed loop as a real measurement. One that an overload has ended has no operations. */
async function measureSteadyState(
  machines: Machines,
  workload: Workload,
  { clients, parameters, units }: Shape,
  operationsMin: number,
): Promise<Measurement> {
  const loop = new ClosedLoop(machines, { clients, client: workload.client.bind(workload) });
  let latency = new LatencyHistogram().toDistribution();
  let nodes: Measurement['nodes'] = [];
  const errors: Record<string, number> = {};
  const retries: Record<string, number> = {};
  try {
    await loop.run(WARM_UP_RUNS_PER_CLIENT * clients);
    const histogram = new LatencyHistogram();
    loop.onSuccess = (ms) => histogram.record(1000 * ms);
    const sample = await loop.measure(Math.max(operationsMin, RUNS_PER_CLIENT * clients));
    [latency, nodes] = [histogram.toDistribution(), sample.nodes];
    retries['40001'] = sample.conflicts;
    await loop.stop();
  } catch (error) {
    if (!isOverload(error)) throw error;
    errors[error.sqlState] = 1;
    // This call rejects with the same error, once the other clients have ended.
    await loop.stop().catch(() => undefined);
  }
  // Operations end in bursts, so their number in a short window is imprecise. Little's law avoids that error.
  const seconds = (latency.count * latency.mean) / (1e6 * clients);
  return {
    workload: workload.name,
    parameters: { ...parameters, clients },
    target: SIMULATED,
    repetition: 1,
    mode: 'closed',
    clients,
    units,
    seconds,
    operations: latency.count,
    throughput: seconds === 0 ? 0 : latency.count / seconds,
    latency: { [workload.name]: latency },
    errors,
    retries,
    violations: [],
    driver: { cpuSeconds: 0, stallMax: 0 },
    nodes,
  };
}

export function measureProcesses(
  experiment: Experiment,
  flags: PipelineFlags,
  repetition: number,
): Promise<Measurement[]> {
  const { cells, flags: settings, latency } = experiment;
  // Without automatic splits, a busy table keeps the number of ranges that its cell names.
  const all = [...settings, '--auto-split', 'off'];
  return withRunner(flags, async (runner) => {
    const cluster = await runner.cluster({ flags: all, latency });
    const workload = workloadOf(experiment);
    await withSession(cluster.target, (session) => arrange(REAL_CLOCK, session, workload));
    const run = (cell: Cell, warmUpSeconds: number, seconds: number): Promise<Measurement> =>
      measure(cluster.target, workload, {
        ...configure(workload, cell, latency),
        warmUpSeconds,
        seconds,
        repetition,
        seed: cell.clients,
        retriesMax: RETRIES_MAX,
        isLoading: false,
        isChecking: false,
      });
    await run({ ...must(cells[0]), clients: WARM_UP_CLIENTS }, 0, flags.warmup);
    const measurements: Measurement[] = [];
    for (const cell of cells) {
      const warmUp = warmUpSecondsOf(cell, measurements.at(-1));
      if (warmUp !== undefined) measurements.push(await run(cell, warmUp, flags.seconds ?? 2));
    }
    return checked(measurements, () => withSession(cluster.target, (each) => workload.check(each)));
  });
}

function workloadOf({ script, cells, ranges }: Experiment): Workload {
  return (
    script ??
    (cells[0]?.transaction === 'scans' ? new ScanningBlocks() : new DisjointUpserts(ranges))
  );
}

/** Node 1 leads the first range and serves the first client, so a single client is connected to that leader. */
async function arrange(clock: Clock, session: Session, workload: Workload): Promise<void> {
  await workload.load(session);
  await spreadLeaders(clock, sqlOf(session), NODES);
}

function configure(workload: Workload, cell: Cell, latency: Latency | undefined): Shape {
  const isFixed = workload instanceof ScanningBlocks;
  if (isFixed || workload instanceof DisjointUpserts) workload.statements = cell.pipeline;
  const units = {
    name: 'statements',
    perOperation: isFixed ? ScanningBlocks.STATEMENTS : cell.pipeline,
  };
  return { clients: cell.clients, parameters: { ...cell, ...latencySettings(latency) }, units };
}

/** Adds the result of the data check. It can time out until the backlog of an overloaded setting has drained. */
async function checked(
  all: readonly Measurement[],
  check: () => Promise<readonly string[]>,
): Promise<Measurement[]> {
  for (let attempt = 1; ; attempt++) {
    try {
      return all.with(-1, { ...must(all.at(-1)), violations: await check() });
    } catch (error) {
      if (!isOverload(error) || attempt === CHECKS_MAX) throw error;
    }
  }
}

/** Returns whether a request has timed out in a long queue. */
function isOverload(error: unknown): error is SqlFailure {
  return error instanceof SqlFailure && /^(?:40003|57|58)/.test(error.sqlState);
}
