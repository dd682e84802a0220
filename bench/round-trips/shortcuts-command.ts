/**
 * `npm run bench -- shortcuts` switches off one mechanism at a time, and compares the costs with those of the defaults.
 */
import { must } from '../../base/assert.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import { chosen } from '../chosen.ts';
import { CallCounter } from '../cost/v8-counts.ts';
import type { ShortcutsFlags } from '../flags/simulation-flags.ts';
import type { Layout } from '../layouts/layouts.ts';
import { LAYOUTS } from '../layouts/layouts.ts';
import { meanOf } from '../statistics.ts';
import { aligned, print } from '../table.ts';
import { BUSY_WORKLOADS, measureBusy } from './busy-costs.ts';
import { MECHANISMS, without } from './mechanisms.ts';
import type { Cost, Measurement, TrialLayout } from './shortcut-costs.ts';
import { measureTrial } from './shortcut-costs.ts';
import { CASES, WORKLOADS } from './shortcut-workloads.ts';

/** Gossip saves pings only in a cluster of more than seven nodes. */
const MANY: Layout = { name: '24-split', title: '24 nodes', nodes: 24, isSplit: true };
const BUSY: Layout = { ...MANY, name: '24-busy', title: '24 saturated nodes' };
const FAR: TrialLayout = {
  name: '6-far',
  title: '6 distant nodes',
  nodes: 6,
  isSplit: true,
  rttMs: 50,
};
const OFFERED = [...LAYOUTS, FAR, MANY, BUSY];
/** A lower count per transaction is background work, such as the log entries during a read-only workload. */
const COUNT_MIN = 0.5;

interface Case {
  readonly where: string;
  readonly measure: (off: Shortcut[]) => Promise<Measurement>;
}

interface Comparison {
  readonly where: string;
  readonly on: Measurement;
  readonly off: Measurement;
}

export async function runShortcutsCommand(flags: ShortcutsFlags): Promise<number> {
  const offered = MECHANISMS.map((name) => ({ name }));
  const baselines = new Map<string, Measurement>();
  for (const { name } of chosen('--only', flags.only, offered)) {
    const [workloads, layouts] = CASES[name];
    const cases = chosen('--layout', flags.layout ?? layouts.join(), OFFERED).flatMap((layout) =>
      casesOf(layout, flags.workload ?? workloads.join(), flags.seed),
    );
    const comparisons: Comparison[] = [];
    for (const { where, measure } of cases) {
      const on = baselines.get(where) ?? (await measure([]));
      baselines.set(where, on);
      comparisons.push({ where, on, off: await without(name, measure) });
    }
    print(`${name}: on / off\n${comparisons.map(formatCosts).join('')}${formatBest(comparisons)}`);
  }
  return 0;
}

function casesOf(layout: TrialLayout, workloads: string, seed: number): Case[] {
  const place = layout.name;
  if (layout === BUSY) {
    return chosen('--workload', workloads, BUSY_WORKLOADS).map((workload) => ({
      where: `${workload.name}, ${place}`,
      measure: (off) => measureBusy(workload, layout.nodes, off),
    }));
  }
  return chosen('--workload', workloads, WORKLOADS).map((workload) => ({
    where: `${workload.name}, ${place}`,
    measure(off) {
      const calls = new CallCounter();
      return measureTrial({ workload, layout, seed, calls }, off).finally(() => calls.close());
    },
  }));
}

function formatCosts({ where, on, off }: Comparison): string {
  const units = Object.keys(on.concurrent);
  const cells = (...costs: readonly Cost[]): string[] =>
    units.map((unit) =>
      costs.map((cost) => must(cost[unit]).toFixed(unit === 'calls' ? 0 : 2)).join(' / '),
    );
  return aligned([
    ['workload', 'clients', ...units],
    ...(on.alone === undefined
      ? []
      : [[where, '1', ...cells(on.alone.cost, must(off.alone).cost)]]),
    [where, `${on.clients}`, ...cells(on.concurrent, off.concurrent)],
  ]);
}

function formatBest(comparisons: readonly Comparison[]): string {
  const gains = comparisons.flatMap(({ where, on, off }) =>
    Object.entries(off.concurrent)
      .filter(([, cost]) => cost >= COUNT_MIN)
      .map(([unit, cost]) => {
        const value = 100 * (1 - must(on.concurrent[unit]) / cost);
        return {
          value,
          text: `best gain with ${on.clients} clients: ${value.toFixed(0)}% of ${unit} (${where})\n`,
        };
      }),
  );
  const savings = comparisons.flatMap(({ where, on: { alone }, off }) => {
    if (alone === undefined) return [];
    const saved = must(off.alone).tripsByGateway.map(
      (trips, i) => trips - must(alone.tripsByGateway[i]),
    );
    const [value, mean] = [Math.max(...saved), meanOf(saved).toFixed(1)];
    const text = `most round trips saved: ${value.toFixed(1)} through one gateway, ${mean} on average (${where})\n`;
    return [{ value, text }];
  });
  const bestOf = (all: typeof gains): string =>
    all.sort((a, b) => b.value - a.value)[0]?.text ?? '';
  return bestOf(gains) + bestOf(savings);
}
