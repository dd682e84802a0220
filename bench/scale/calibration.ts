/**
 * Compares simulated machines with real processes, on one node and on three. The processes share this machine's cores
 * with each other and with the clients, so it compares the main threads' CPU time per transaction, and not the rate.
 */
import { must } from '../../base/assert.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Measurement } from '../driver/result.ts';
import { REPLICAS } from '../layouts/layouts.ts';
import type { Runner, RunnerFlags } from '../runner.ts';
import { withRunner } from '../runner.ts';
import { sumBy } from '../statistics.ts';
import { aligned } from '../table.ts';
import type { Workload } from '../workload.ts';
import type { DataSet, Scenario } from './data-sets.ts';
import type { RunOptions } from './simulated-run.ts';
import { partsOf, simulateCluster } from './simulated-run.ts';

const RETRIES_MAX = 20;

export async function calibrate(
  data: DataSet,
  scenarios: readonly Scenario[],
  options: RunOptions,
  flags: RunnerFlags,
): Promise<string> {
  const rows = [
    ['workload', 'nodes', 'real CPU ms', 'simulated', 'error', 'real syncs', 'simulated'],
  ];
  for (const nodes of [1, REPLICAS]) {
    const { samples } = await simulateCluster(data, scenarios, { nodes, isSplit: false }, options);
    const real = await withRunner(flags, (runner) =>
      measureProcesses(runner, data, scenarios, nodes, options),
    );
    for (const [scenario, sample] of samples) {
      const { nodes: usage, operations } = must(real.get(scenario));
      const realMs = (1000 * sumBy(usage, (node) => node.mainThreadSeconds ?? NaN)) / operations;
      const realSyncs = sumBy(usage, (node) => node.counters['logSyncs'] ?? NaN) / operations;
      const simulatedMs = sumBy(sample.nodes, (node) => node.busyMs) / sample.operations;
      const syncs = sumBy(sample.nodes, (node) => node.syncs) / sample.operations;
      rows.push([
        scenario.name,
        String(nodes),
        realMs.toFixed(3),
        simulatedMs.toFixed(3),
        `${Math.round(100 * (simulatedMs / realMs - 1))}%`,
        realSyncs.toFixed(2),
        syncs.toFixed(2),
      ]);
    }
  }
  return aligned(rows);
}

async function measureProcesses(
  runner: Runner,
  data: DataSet,
  scenarios: readonly Scenario[],
  nodes: number,
  { clientsPerNode, seconds, warmUpSeconds }: RunOptions,
): Promise<ReadonlyMap<Scenario, Measurement>> {
  const target = await runner.quorate({ nodes, flags: ['--auto-split', 'off'] });
  const measured = new Map<Scenario, Measurement>();
  await withSession(target, (session) => data.load(session, partsOf(nodes), 'plain'));
  for (const scenario of scenarios) {
    const workload: Workload = {
      name: scenario.name,
      load: () => Promise.resolve(),
      client: (index, _count, random) => scenario.client(index, random, partsOf(nodes)),
      check: () => Promise.resolve([]),
    };
    const options = {
      clients: clientsPerNode * nodes,
      retriesMax: RETRIES_MAX,
      seconds,
      // Each process compiles the code for itself.
      warmUpSeconds: warmUpSeconds * nodes,
    };
    measured.set(scenario, await measure(target, workload, options));
  }
  return measured;
}
