/**
 * Computes the cost of a transaction, and projects the rate of a cluster that has a machine for each node. The main
 * thread of the busiest node would limit that rate, so the projection is the inverse of its CPU time per transaction.
 */
import type { Measurement, NodeUsage } from '../driver/result.ts';
import { aligned } from '../targets/report.ts';

export type ScaleSample = Pick<Measurement, 'operations' | 'throughput' | 'errors' | 'nodes'>;

const COSTS: Readonly<Record<string, (node: NodeUsage) => number>> = {
  messages: ({ counters }) => counters['netMessagesSent'] ?? NaN,
  'log entries': ({ counters }) => counters['logEntries'] ?? NaN,
  syncs: ({ counters }) => counters['logSyncs'] ?? NaN,
  'CPU ms': cpuMsOf,
};

function cpuMsOf({ mainThreadSeconds = NaN }: NodeUsage): number {
  return 1000 * mainThreadSeconds;
}

function busiestOf({ nodes }: ScaleSample): NodeUsage | undefined {
  return nodes.toSorted((a, b) => cpuMsOf(b) - cpuMsOf(a))[0];
}

function projectedRateOf(sample: ScaleSample): number {
  const busiest = busiestOf(sample);
  return busiest === undefined ? NaN : (1000 * sample.operations) / cpuMsOf(busiest);
}

function figure(value: number, digits: number): string {
  return Number.isFinite(value) ? value.toFixed(digits) : '-';
}

export const LEGEND = `Costs are per transaction: of all nodes, and of the node whose main thread was busiest.
The projected rate assumes a machine for each node. It is calculated from that node's CPU time, and not measured.
`;

/** Returns a table of one scenario's samples by layout. The ratios refer to the first sample. */
export function formatScenario(samples: ReadonlyMap<string, ScaleSample>): string {
  const [baseline = NaN] = [...samples.values()].map(projectedRateOf);
  const rows = [...samples].map(([layout, sample]) => {
    const { operations, throughput, errors, nodes } = sample;
    const busiest = busiestOf(sample);
    const costs = Object.values(COSTS).map((costOf) => {
      const total = nodes.reduce((sum, node) => sum + costOf(node), 0);
      const own = busiest === undefined ? NaN : costOf(busiest);
      return `${figure(total / operations, 2)}, ${figure(own / operations, 2)}`;
    });
    const failed = Object.values(errors).reduce((sum, count) => sum + count, 0);
    const rate = figure(throughput, 0) + (failed === 0 ? '' : ` (${failed} failed)`);
    const projected = projectedRateOf(sample);
    return [layout, rate, ...costs, figure(projected, 0), figure(projected / baseline, 2)];
  });
  const head = ['layout', 'measured/s', ...Object.keys(COSTS), 'projected/s', 'projected ratio'];
  return aligned([head, ...rows]);
}
