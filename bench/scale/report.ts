/** Prints the simulated rates of a scenario, and the costs that explain them. */
import type { MachineUsage } from '../machines/machines.ts';
import { aligned } from '../table.ts';
import type { Sample } from './simulated-run.ts';

const COSTS: Readonly<Record<string, (node: MachineUsage) => number>> = {
  'CPU ms': ({ busyMs }) => busyMs,
  messages: ({ messages }) => messages,
  'socket writes': ({ socketWrites }) => socketWrites,
  'log entries': ({ entries }) => entries,
  syncs: ({ syncs }) => syncs,
  'remote commits': ({ remoteCommits }) => remoteCommits,
};

export const LEGEND = `All rates are simulated: each node has a simulated CPU of its own.
Costs are per transaction, on all nodes together. "busy" is the CPU use of the mean node and of the busiest one.
`;

export function rateOf({ operations, simulatedMs }: Sample): number {
  return (1000 * operations) / simulatedMs;
}

/** Returns a table of one scenario's samples by layout. The ratios refer to the first sample. */
export function formatScenario(samples: ReadonlyMap<string, Sample>): string {
  const [baseline = NaN] = [...samples.values()].map(rateOf);
  const rows = [...samples].map(([layout, sample]) => {
    const { operations, conflicts, simulatedMs, nodes } = sample;
    const totalOf = (cost: (node: MachineUsage) => number): number =>
      nodes.reduce((sum, node) => sum + cost(node), 0);
    const busyMs = [
      totalOf((node) => node.busyMs) / nodes.length,
      Math.max(...nodes.map((node) => node.busyMs)),
    ];
    return [
      layout,
      rateOf(sample).toFixed(0) + (conflicts === 0 ? '' : ` (${conflicts} retried)`),
      (rateOf(sample) / baseline).toFixed(2),
      busyMs.map((ms) => `${Math.round((100 * ms) / simulatedMs)}%`).join(', '),
      ...Object.values(COSTS).map((cost) => (totalOf(cost) / operations).toFixed(2)),
    ];
  });
  return aligned([['layout', 'simulated/s', 'ratio', 'busy', ...Object.keys(COSTS)], ...rows]);
}
