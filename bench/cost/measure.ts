/**
 * The process in which `npm run bench -- cost` measures. Its arguments are the names of workloads, and it prints a
 * `Cost` for each as JSON, or with `--inclusive=GROUPING` an `InclusiveCost`. It needs the V8 flags of cost-command.ts.
 *
 * Allocation is measured first, in optimized code. Counting calls disables the optimizing compiler, so it comes last.
 * The clients run before and after each measured window, so work in progress crosses both of its ends alike.
 */
import { parseArgs } from 'node:util';
import { must } from '../../base/assert.ts';
import type { TaskTimer } from '../../src/app/sim/cpu.ts';
import { sqlOf } from '../driver/database.ts';
import { totalCounters, usageBetween } from '../driver/observe.ts';
import { REPLICAS, spreadLeaders } from '../layouts/layouts.ts';
import { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import { ClosedLoop } from '../machines/closed-loop.ts';
import { Machines } from '../machines/machines.ts';
import type { Cost, InclusiveCost } from './cost-command.ts';
import { GROUPINGS } from './groupings.ts';
import type { Counts } from './v8-counts.ts';
import {
  CallCounter,
  countAllocations,
  inclusiveCounts,
  sampleAllocations,
  sampleTime,
} from './v8-counts.ts';
import type { CostDatabase } from './workloads.ts';
import { COST_WORKLOADS } from './workloads.ts';

const CLIENTS = 15;
/** Every task takes the same time, so that the batches do not depend on the real machine. */
const FIXED_TIME: TaskTimer = { start: () => undefined, stop: () => 0.05 };
/** The warm-up of a workload is this many times as long as its measurement. */
const WARM_UP_FACTOR = 4;
/** A function that runs in fewer transactions than this is background work, and is not a distinct function of them. */
const REGULAR_SHARE = 0.05;
/**
 * After a leader change, timestamps are ahead of the wall clocks for two seconds, and a statement that follows a lock
 * wait needs another gather (TXN-52). A whole measurement is shorter than that in virtual time.
 */
const CLOCKS_SETTLE_MS = 5000;

async function startMachines(database: CostDatabase): Promise<Machines> {
  const simulated = await SimulatedCluster.start(1, REPLICAS, { autoSplit: false });
  simulated.stopPlacement();
  const machines = new Machines(simulated);
  await machines.withSession(async (session) => {
    await database(session);
    await spreadLeaders(simulated, sqlOf(session), REPLICAS);
    await simulated.sleep(CLOCKS_SETTLE_MS);
  });
  machines.startCpus(FIXED_TIME);
  return machines;
}

function perRun(counts: Counts, runs: number): Counts {
  return Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, count / runs]));
}

async function measureCosts(names: readonly string[]): Promise<Cost[]> {
  const workloads = COST_WORKLOADS.filter(({ name }) => names.includes(name));
  const clusters = new Map<CostDatabase, Machines>();
  const allocated = new Map<string, Counts>();
  for (const { name, database, client, runs } of workloads) {
    if (!clusters.has(database)) clusters.set(database, await startMachines(database));
    const loop = new ClosedLoop(must(clusters.get(database)), { clients: CLIENTS, client });
    await loop.run(WARM_UP_FACTOR * runs);
    allocated.set(name, perRun(await countAllocations(() => loop.run(runs)), runs));
    await loop.stop();
  }
  const counter = new CallCounter();
  const costs: Cost[] = [];
  for (const { name, database, client, runs } of workloads) {
    const machines = must(clusters.get(database));
    const loop = new ClosedLoop(machines, { clients: CLIENTS, client });
    await loop.run(4 * CLIENTS);
    // Reading the nodes' counters calls their functions, so it stays outside the window.
    const before = machines.observe();
    counter.take();
    await loop.run(runs);
    const calls = perRun(counter.take(), runs);
    const counters = perRun(totalCounters(usageBetween(before, machines.observe())), runs);
    await loop.stop();
    const regular = Object.entries(calls).filter(([, count]) => count >= REGULAR_SHARE);
    const functions = Object.fromEntries(regular.map(([each]) => [each, 1]));
    costs.push({ name, calls, functions, bytes: must(allocated.get(name)), counters });
  }
  return costs;
}

async function measureInclusive(names: readonly string[], by: string): Promise<InclusiveCost[]> {
  const { groupOf } = must(GROUPINGS.find(({ name }) => name === by));
  const costs: InclusiveCost[] = [];
  for (const { database, client, runs } of COST_WORKLOADS.filter(({ name }) =>
    names.includes(name),
  )) {
    const loop = new ClosedLoop(await startMachines(database), { clients: CLIENTS, client });
    await loop.run(2 * WARM_UP_FACTOR * runs);
    const time = await sampleTime(() => loop.run(WARM_UP_FACTOR * runs));
    const heap = await sampleAllocations(() => loop.run(runs));
    await loop.stop();
    costs.push({
      micros: perRun(inclusiveCounts(time, groupOf), WARM_UP_FACTOR * runs),
      bytes: perRun(inclusiveCounts(heap, groupOf), runs),
    });
  }
  return costs;
}

const { values, positionals } = parseArgs({
  options: { inclusive: { type: 'string' } },
  allowPositionals: true,
});
const { inclusive } = values;
const measuring =
  inclusive === undefined ? measureCosts(positionals) : measureInclusive(positionals, inclusive);
process.stdout.write(JSON.stringify(await measuring));
