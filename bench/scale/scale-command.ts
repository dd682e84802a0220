/**
 * `npm run bench -- scale` simulates the rate of a growing cluster. Each database is loaded into three nodes with one
 * range, and then into a new cluster of each size with its ranges spread evenly.
 */
import { must } from '../../base/assert.ts';
import { SHORTCUTS } from '../../base/shortcuts.ts';
import { chosen, numbersIn } from '../chosen.ts';
import { latencyOf } from '../driver/latency.ts';
import type { ScaleFlags } from '../flags/simulation-flags.ts';
import { REPLICAS } from '../layouts/layouts.ts';
import type { Sample } from '../machines/closed-loop.ts';
import { TRAFFIC } from '../machines/machines.ts';
import type { Chart } from '../pipeline/chart.ts';
import { renderImage } from '../pipeline/chart.ts';
import { writeText } from '../result-file.ts';
import { meanOf } from '../statistics.ts';
import { aligned, print, reportViolations } from '../table.ts';
import { calibrate, perTransaction } from './calibration.ts';
import type { DataSet, Scenario } from './data-sets.ts';
import { DATA_SETS } from './data-sets.ts';
import type { ClusterResult, RunOptions, ScaleSample } from './simulated-run.ts';
import { simulateCluster, simulateJoins } from './simulated-run.ts';

const NODES_MAX = 48;
const BASELINE = `${REPLICAS} nodes, one range`;
const LEGEND = `All rates are simulated: each node has a simulated CPU of its own.
Costs are per transaction, on all nodes together. "busy" is the CPU use of the mean node and of the busiest one.
`;
const HEADER = ['layout', 'simulated/s', 'ratio', 'busy', 'CPU ms', ...Object.keys(TRAFFIC)];
const AXES = {
  xLabel: 'simulated machines',
  yLabel: 'simulated rate, over three machines with one range',
  isLogarithmic: false,
};

export async function runScaleCommand(flags: ScaleFlags): Promise<number> {
  const sizes = [...new Set(numbersIn('--nodes', flags.nodes, REPLICAS, NODES_MAX))];
  const offered = DATA_SETS.flatMap(({ scenarios }) => scenarios);
  const wanted = chosen('--only', flags.only, offered);
  const { clients: clientsPerNode, seconds, warmup: warmUpSeconds } = flags;
  const shortcuts = SHORTCUTS.map((name) => ({ name }));
  const off = flags.without === undefined ? [] : chosen('--without', flags.without, shortcuts);
  const shortcutsOff = off.map(({ name }) => name);
  const options = {
    clientsPerNode,
    seconds,
    warmUpSeconds,
    shortcutsOff,
    usesLeases: flags.leases,
    latency: latencyOf(flags),
  };
  const charts: Chart[] = [];
  let exitCode = 0;
  if (!flags.calibrate) print(LEGEND);
  for (const data of DATA_SETS) {
    const scenarios = data.scenarios.filter((scenario) => wanted.includes(scenario));
    if (scenarios.length === 0) continue;
    if (flags.calibrate) {
      print(await calibrate(data, baselinesOf(scenarios), options, flags));
      continue;
    }
    const results = await measureLayouts(data, scenarios, sizes, options, flags.placement);
    const lines = scenarios.map((scenario) => {
      const baseline = scenario.baseline ?? scenario;
      const byLayout = new Map<string, ScaleSample>();
      for (const [layout, { samples }] of results) {
        const sample = samples.get(layout === BASELINE ? baseline : scenario);
        if (sample !== undefined) byLayout.set(layout, sample);
      }
      print(`${scenario.name}: ${scenario.title}\n${formatScenario(byLayout)}`);
      for (const [layout, sample] of byLayout)
        if (sample.nodes.length > REPLICAS) print(`${layout}:\n${formatNodes(sample)}`);
      const rateIn = (layout: string): number => rateOf(must(byLayout.get(layout)));
      const ratioOn = (nodes: number) => rateIn(`${nodes} nodes, split`) / rateIn(BASELINE);
      const points = sizes.map((nodes) => ({ place: String(nodes), y: ratioOn(nodes) }));
      return { label: scenario.title, points };
    });
    charts.push({ ...AXES, title: data.title, places: sizes.map(String), lines });
    for (const [layout, { violations }] of results)
      exitCode |= reportViolations(violations.map((violation) => `${layout}: ${violation}`));
  }
  if (exitCode === 0 && charts.length > 0 && flags.chart !== undefined)
    writeText(flags.chart, renderImage(charts));
  return exitCode;
}

function baselinesOf(scenarios: readonly Scenario[]): readonly Scenario[] {
  return [...new Set(scenarios.map((each) => each.baseline ?? each))];
}

/** Returns the result of each cluster, with the name of its layout. */
async function measureLayouts(
  data: DataSet,
  scenarios: readonly Scenario[],
  sizes: readonly number[],
  options: RunOptions,
  measuresPlacement: boolean,
): Promise<[layout: string, ClusterResult][]> {
  const results: [string, ClusterResult][] = [];
  const add = async (layout: string, simulate: () => Promise<ClusterResult>) => {
    process.stderr.write(`simulating ${layout}: ${data.title}\n`);
    const result = await simulate();
    results.push([layout, result]);
    return result.samples;
  };
  const oneRange = { nodes: REPLICAS, isSplit: false };
  await add(BASELINE, () => simulateCluster(data, baselinesOf(scenarios), oneRange, options));
  // The first split cluster runs code that one range does not. Later ones share its optimized code.
  const later = { ...options, warmUpSeconds: options.seconds };
  for (const [i, nodes] of sizes.entries()) {
    const samples = await add(`${nodes} nodes, split`, () =>
      simulateCluster(data, scenarios, { nodes, isSplit: true }, i === 0 ? options : later),
    );
    // Placement follows the workload, so each scenario gets a cluster of its own.
    for (const [scenario, sample] of measuresPlacement && nodes > REPLICAS ? samples : []) {
      const growth = { nodes, scenario, rate: rateOf(sample) };
      await add(`${nodes} nodes, placed`, () => simulateJoins(data, growth, later));
    }
  }
  return results;
}

function rateOf({ operations, simulatedMs }: Sample): number {
  return (1000 * operations) / simulatedMs;
}

/** Returns a table of one scenario's samples by layout. The ratios refer to the first sample. */
export function formatScenario(samples: ReadonlyMap<string, Sample>): string {
  const [baseline = NaN] = [...samples.values()].map(rateOf);
  const rows = [...samples].map(([layout, sample]) => {
    const { conflicts } = sample;
    const busy = busyShares(sample);
    const shares = [meanOf(busy), Math.max(...busy)];
    const countOf = (name: string) => perTransaction(sample, (node) => node.counters[name]);
    return [
      layout,
      rateOf(sample).toFixed(0) + (conflicts === 0 ? '' : ` (${conflicts} retried)`),
      (rateOf(sample) / baseline).toFixed(2),
      shares.map(percent).join(', '),
      (1000 * perTransaction(sample, (node) => node.cpuSeconds)).toFixed(2),
      ...Object.values(TRAFFIC).map((name) => countOf(name).toFixed(2)),
    ];
  });
  return aligned([HEADER, ...rows]);
}

function busyShares({ nodes, simulatedMs }: Sample): number[] {
  return nodes.map(({ cpuSeconds = NaN }) => (1000 * cpuSeconds) / simulatedMs);
}

function percent(share: number): string {
  return `${Math.round(100 * share)}%`;
}

/** Returns every node's busy share, and the frames that the busiest and the median node handle in a second. */
export function formatNodes(sample: ScaleSample): string {
  const busy = busyShares(sample);
  const order = [...busy.keys()].sort((a, b) => must(busy[b]) - must(busy[a]));
  const [busiest, median] = [must(order[0]), must(order[order.length >> 1])];
  const perSecond = rateOf(sample) / sample.frames.operations;
  const countsOf = (kind: string): number[] =>
    [busiest, median].map((at) => (sample.frames.kinds[at]?.get(kind) ?? 0) * perSecond);
  const kinds = new Set(
    [busiest, median].flatMap((at) => [...must(sample.frames.kinds[at]).keys()]),
  );
  const rows = [...kinds]
    .sort((a, b) => must(countsOf(b)[0]) - must(countsOf(a)[0]))
    .map((kind) => [kind, ...countsOf(kind).map((count) => count.toFixed(0))]);
  const header = ['frames/s', `busiest (node ${busiest + 1})`, `median (node ${median + 1})`];
  const ratio = (must(busy[busiest]) / must(busy[median])).toFixed(2);
  return `busy: ${busy.map(percent).join(' ')}; busiest over median: ${ratio}\n${aligned([header, ...rows])}`;
}
