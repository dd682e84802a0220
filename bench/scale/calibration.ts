/**
 * Compares simulated machines with real processes, on one node and on three. The processes share this machine's cores
 * with each other and with the clients, so it compares the main threads' CPU time per transaction, and not the rate.
 */
import { must } from '../../base/assert.ts';
import { portsOf, startCluster } from '../driver/cluster.ts';
import { measure, withSession } from '../driver/measure.ts';
import type { Measurement } from '../driver/result.ts';
import { REPLICAS } from '../layouts/layouts.ts';
import { aligned } from '../targets/report.ts';
import type { Workload } from '../workload.ts';
import type { DataSet, Scenario } from './data-sets.ts';
import type { RunOptions } from './simulated-run.ts';
import { partsOf, simulateCluster } from './simulated-run.ts';

const RETRIES_MAX = 20;

export async function calibrate(
  data: DataSet,
  scenarios: readonly Scenario[],
  options: RunOptions,
  ports: Parameters<typeof portsOf>[0],
): Promise<string> {
  const rows = [
    ['workload', 'nodes', 'real CPU ms', 'simulated', 'error', 'real syncs', 'simulated'],
  ];
  for (const nodes of [1, REPLICAS]) {
    const { samples } = await simulateCluster(data, scenarios, { nodes, isSplit: false }, options);
    const real = await measureProcesses(data, scenarios, nodes, options, ports);
    for (const [scenario, sample] of samples) {
      const { nodes: usage, operations } = must(real.get(scenario));
      const realMs = (1000 * sum(usage.map((node) => node.mainThreadSeconds ?? NaN))) / operations;
      const realSyncs = sum(usage.map((node) => node.counters['logSyncs'] ?? NaN)) / operations;
      const simulatedMs = sum(sample.nodes.map((node) => node.busyMs)) / sample.operations;
      const syncs = sum(sample.nodes.map((node) => node.syncs)) / sample.operations;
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
  data: DataSet,
  scenarios: readonly Scenario[],
  nodes: number,
  { clientsPerNode, seconds, warmUpSeconds, latency }: RunOptions,
  ports: Parameters<typeof portsOf>[0],
): Promise<ReadonlyMap<Scenario, Measurement>> {
  const flags = ['--auto-split', 'off'];
  const cluster = await startCluster({ nodes, latency, flags, ...portsOf(ports) });
  const measured = new Map<Scenario, Measurement>();
  try {
    await withSession(cluster.target, (session) => data.load(session, partsOf(nodes), 'plain'));
    for (const scenario of scenarios) {
      const workload: Workload = {
        name: scenario.name,
        summary: scenario.title,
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
      measured.set(scenario, await measure(cluster.target, workload, options));
    }
    return measured;
  } finally {
    await cluster.stop();
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
