/** `quorate bench shortcuts` switches off one shortcut at a time, and compares the costs with those of the defaults. */
import { must } from '../../base/assert.ts';
import { SHORTCUTS } from '../../base/shortcuts.ts';
import { chosen } from '../chosen.ts';
import { CallCounter } from '../cost/v8-counts.ts';
import type { ShortcutsFlags } from '../flags/simulation-flags.ts';
import { LAYOUTS } from '../layouts/layouts.ts';
import { aligned, print } from '../table.ts';
import type { Cost, Measurement } from './shortcut-costs.ts';
import { METRICS, measureTrial } from './shortcut-costs.ts';
import { CASES, CLIENTS, WORKLOADS } from './shortcut-workloads.ts';

/** Gossip saves pings only in a cluster of more than seven nodes. */
const OFFERED = [...LAYOUTS, { name: '24-split', title: '24 nodes', nodes: 24, isSplit: true }];
/** A lower count per transaction is background work, such as the log entries during a read-only workload. */
const COUNT_MIN = 0.5;

interface Comparison {
  readonly where: string;
  readonly on: Measurement;
  readonly off: Measurement;
}

export async function runShortcutsCommand(flags: ShortcutsFlags): Promise<number> {
  const offered = SHORTCUTS.map((name) => ({ name }));
  const baselines = new Map<string, Measurement>();
  const calls = new CallCounter();
  try {
    for (const { name } of chosen('--only', flags.only, offered)) {
      const [workloads, layouts] = CASES[name];
      const comparisons: Comparison[] = [];
      for (const workload of chosen('--workload', flags.workload ?? workloads.join(), WORKLOADS)) {
        for (const layout of chosen('--layout', flags.layout ?? layouts.join(), OFFERED)) {
          const trial = { workload, layout, seed: flags.seed, calls };
          const where = `${workload.name}, ${layout.name}`;
          const on = baselines.get(where) ?? (await measureTrial(trial, []));
          baselines.set(where, on);
          comparisons.push({ where, on, off: await measureTrial(trial, [name]) });
        }
      }
      print(`${name}: on / off\n${formatCosts(comparisons)}${formatBest(comparisons)}`);
    }
  } finally {
    calls.close();
  }
  return 0;
}

function formatCosts(comparisons: readonly Comparison[]): string {
  const cells = (...costs: readonly Cost[]): string[] =>
    METRICS.map((metric) =>
      costs.map((cost) => cost[metric].toFixed(metric === 'calls' ? 0 : 2)).join(' / '),
    );
  const rows = comparisons.flatMap(({ where, on, off }) => [
    [where, '1', ...cells(on.alone, off.alone)],
    [where, `${CLIENTS}`, ...cells(on.concurrent, off.concurrent)],
  ]);
  return aligned([['workload', 'clients', ...METRICS], ...rows]);
}

function formatBest(comparisons: readonly Comparison[]): string {
  const gains = comparisons.flatMap(({ where, on, off }) =>
    METRICS.filter((metric) => off.concurrent[metric] >= COUNT_MIN).map((metric) => {
      const value = 100 * (1 - on.concurrent[metric] / off.concurrent[metric]);
      return { value, text: `${value.toFixed(0)}% of ${metric} (${where})` };
    }),
  );
  const savings = comparisons.map(({ where, on, off }) => {
    const saved = off.tripsByGateway.map((trips, i) => trips - must(on.tripsByGateway[i]));
    const [value, mean] = [Math.max(...saved), (off.alone.trips - on.alone.trips).toFixed(1)];
    const text = `${value.toFixed(1)} through one gateway, ${mean} on average (${where})`;
    return { value, text };
  });
  const bestOf = (all: typeof gains) => all.sort((a, b) => b.value - a.value)[0]?.text;
  return `best gain with ${CLIENTS} clients: ${bestOf(gains)}\nmost round trips saved: ${bestOf(savings)}\n`;
}
