/**
 * Compares simulated machines with real processes, on one node and on three. The processes share this machine's cores
 * with each other and with the clients, so it compares the main threads' CPU time per transaction, and not the rate.
 */
import { measure, withSession } from '../driver/measure.ts';
import type { NodeUsage } from '../driver/result.ts';
import { REPLICAS } from '../layouts/layouts.ts';
import type { RunnerFlags } from '../runner.ts';
import { withRunner } from '../runner.ts';
import { sumBy } from '../statistics.ts';
import { aligned } from '../table.ts';
import type { Workload } from '../workload.ts';
import type { DataSet, Scenario } from './data-sets.ts';
import type { RunOptions } from './simulated-run.ts';
import { partsOf, simulateCluster } from './simulated-run.ts';

const RETRIES_MAX = 20;
const HEADER = [
  'workload',
  'nodes',
  'real CPU ms',
  'simulated',
  'error',
  'real syncs',
  'simulated',
];

/** Returns a mean per transaction, on all nodes together. */
export function perTransaction(
  { nodes, operations }: { readonly nodes: readonly NodeUsage[]; readonly operations: number },
  valueOf: (node: NodeUsage) => number | undefined,
): number {
  return sumBy(nodes, (node) => valueOf(node) ?? NaN) / operations;
}

export async function calibrate(
  data: DataSet,
  scenarios: readonly Scenario[],
  options: RunOptions,
  flags: RunnerFlags,
): Promise<string> {
  const rows = [HEADER];
  for (const nodes of [1, REPLICAS]) {
    const { samples } = await simulateCluster(data, scenarios, { nodes, isSplit: false }, options);
    // Each process compiles the code for itself.
    const times = { seconds: options.seconds, warmUpSeconds: options.warmUpSeconds * nodes };
    const load = { ...times, clients: options.clientsPerNode * nodes, retriesMax: RETRIES_MAX };
    await withRunner(flags, async (runner) => {
      const reads = ['--reads', options.usesLeases === true ? 'lease' : 'quorum'];
      const target = await runner.quorate({ nodes, flags: ['--auto-split', 'off', ...reads] });
      await withSession(target, (session) => data.load(session, partsOf(nodes), 'plain'));
      for (const [scenario, sample] of samples) {
        const workload: Workload = {
          name: scenario.name,
          load: () => Promise.resolve(),
          client: (index, random) => scenario.client(index, random, partsOf(nodes)),
          check: () => Promise.resolve([]),
        };
        const real = await measure(target, workload, load);
        const realMs = 1000 * perTransaction(real, (node) => node.mainThreadSeconds);
        const simulatedMs = 1000 * perTransaction(sample, (node) => node.cpuSeconds);
        rows.push([
          scenario.name,
          String(nodes),
          realMs.toFixed(3),
          simulatedMs.toFixed(3),
          `${Math.round(100 * (simulatedMs / realMs - 1))}%`,
          perTransaction(real, (node) => node.counters['logSyncs']).toFixed(2),
          perTransaction(sample, (node) => node.counters['diskSyncs']).toFixed(2),
        ]);
      }
    });
  }
  return aligned(rows);
}
