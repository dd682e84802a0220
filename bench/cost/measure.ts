/**
 * The process in which `quorate bench cost` measures. Its argument is a `CostRequest` in JSON, and it prints a `Cost`
 * for each workload as JSON. It needs the V8 flags of cost-process.ts.
 *
 * Allocation is measured first, in optimized code. Counting calls disables the optimizing compiler, so it comes last.
 */
import { must } from '../../base/assert.ts';
import type { TaskTimer } from '../../src/app/sim/cpu.ts';
import { sqlOf } from '../driver/database.ts';
import { REPLICAS, evenLeaders, placeLeaders } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { ClosedLoop } from '../machines/closed-loop.ts';
import type { MachineUsage } from '../machines/machines.ts';
import { Machines, usageBetween } from '../machines/machines.ts';
import type { Cost, CostRequest } from './cost-process.ts';
import type { Counts } from './v8-counts.ts';
import { CallCounter, countAllocations } from './v8-counts.ts';
import type { CostDatabase, CostWorkload } from './workloads.ts';
import { COST_WORKLOADS } from './workloads.ts';

const CLIENTS = 15;
/** Every task takes the same time, so that the batches do not depend on the real machine. */
const FIXED_TIME: TaskTimer = { start: () => undefined, stop: () => 0.05 };
/** The warm-up of a workload is this many times as long as its measurement. */
const WARM_UP_FACTOR = 4;
const SAMPLE_BYTES = 1024;
/** A function that runs in fewer transactions than this is background work, and is not a distinct function of them. */
const REGULAR_SHARE = 0.05;

async function startMachines(database: CostDatabase): Promise<Machines> {
  const simulated = await SimulatedCluster.start(1, REPLICAS, { autoSplit: false });
  const machines = new Machines(simulated);
  const load = async (): Promise<void> => {
    const session = await machines.connect(1);
    await database(session);
    await placeLeaders(simulated, sqlOf(session), (ranges) => evenLeaders(ranges, REPLICAS));
    session.close();
  };
  simulated.stopPlacement();
  await simulated.run(load());
  machines.startCpus(FIXED_TIME);
  return machines;
}

/** The clients run before and after the measured window, so work in progress crosses both of its ends alike. */
async function underLoad<T>(
  machines: Machines,
  { client }: CostWorkload,
  warmUpRuns: number,
  measure: (loop: ClosedLoop) => Promise<T>,
): Promise<T> {
  const loop = new ClosedLoop(machines, { clients: CLIENTS, client });
  await loop.run(warmUpRuns);
  const result = await measure(loop);
  await loop.stop();
  return result;
}

function perRun(counts: Counts, runs: number): Record<string, number> {
  return Object.fromEntries(Array.from(counts, ([name, count]) => [name, count / runs]));
}

async function measureCosts({ names }: CostRequest): Promise<Cost[]> {
  const workloads = COST_WORKLOADS.filter(({ name }) => names.includes(name));
  const clusters = new Map<CostDatabase, Machines>();
  const bytes = new Map<CostWorkload, Counts>();
  for (const workload of workloads) {
    const { database, runs } = workload;
    const machines = clusters.get(database) ?? (await startMachines(database));
    clusters.set(database, machines);
    const allocated = await underLoad(machines, workload, WARM_UP_FACTOR * runs, (loop) =>
      countAllocations(SAMPLE_BYTES, () => loop.run(runs)),
    );
    bytes.set(workload, allocated);
  }
  const counter = new CallCounter();
  const costs: Cost[] = [];
  for (const workload of workloads) {
    const { name, database, runs } = workload;
    const machines = must(clusters.get(database));
    const measure = async (loop: ClosedLoop): Promise<Cost> => {
      const before = machines.usage();
      counter.take();
      await loop.run(runs);
      const calls = perRun(counter.take(), runs);
      const usage = usageBetween(before, machines.usage());
      const mean = (figure: keyof MachineUsage): number =>
        usage.reduce((sum, node) => sum + node[figure], 0) / runs;
      const regular = Object.entries(calls).filter(([, count]) => count >= REGULAR_SHARE);
      return {
        name,
        calls,
        functions: Object.fromEntries(regular.map(([each]) => [each, 1])),
        bytes: perRun(must(bytes.get(workload)), runs),
        messages: mean('messages'),
        entries: mean('entries'),
        socketWrites: mean('socketWrites'),
        syncs: mean('syncs'),
      };
    };
    costs.push(await underLoad(machines, workload, 4 * CLIENTS, measure));
  }
  return costs;
}

const request = JSON.parse(must(process.argv[2])) as CostRequest;
process.stdout.write(JSON.stringify(await measureCosts(request)));
