/**
 * `quorate bench scale` simulates the rate of a growing cluster. Each database is loaded into three nodes with one
 * range, and then into a new cluster of each size with its ranges spread evenly.
 */
import process from 'node:process';
import { must } from '../../base/assert.ts';
import { chosen, numbersIn } from '../chosen.ts';
import { latencyOf } from '../driver/latency.ts';
import type { ScaleFlags } from '../flags/simulation-flags.ts';
import { REPLICAS } from '../layouts/layouts.ts';
import { writeText } from '../result-file.ts';
import { print } from '../table.ts';
import { calibrate } from './calibration.ts';
import type { DataSet, Scenario } from './data-sets.ts';
import { DATA_SETS } from './data-sets.ts';
import { simulateJoins } from './joined-run.ts';
import { LEGEND, formatScenario, rateOf } from './report.ts';
import type { Curves } from './scale-chart.ts';
import { renderScaleChart } from './scale-chart.ts';
import type { ClusterResult, RunOptions, Sample } from './simulated-run.ts';
import { simulateCluster } from './simulated-run.ts';

const NODES_MAX = 48;
const BASELINE = `${REPLICAS} nodes, one range`;

interface DataSetResult extends Curves {
  /** True if a data check has failed. */
  readonly isWrong: boolean;
}

export async function runScaleCommand(flags: ScaleFlags): Promise<number> {
  const sizes = [...new Set(numbersIn('--nodes', flags.nodes, REPLICAS, NODES_MAX))];
  const offered = DATA_SETS.flatMap(({ scenarios }) => scenarios);
  const wanted = chosen('--only', flags.only, offered);
  const options: RunOptions = {
    clientsPerNode: flags.clients,
    seconds: flags.seconds,
    warmUpSeconds: flags.warmup,
    latency: latencyOf(flags),
  };
  const selections = DATA_SETS.map((data) => ({
    data,
    scenarios: data.scenarios.filter((scenario) => wanted.includes(scenario)),
  })).filter(({ scenarios }) => scenarios.length > 0);
  if (flags.calibrate) {
    for (const { data, scenarios } of selections)
      print(await calibrate(data, baselinesOf(scenarios), options, flags));
    return 0;
  }
  print(LEGEND);
  const results: DataSetResult[] = [];
  for (const { data, scenarios } of selections)
    results.push(await measureDataSet(data, scenarios, sizes, options, flags.placement));
  if (results.some(({ isWrong }) => isWrong)) return 1;
  if (flags.chart !== undefined) writeText(flags.chart, renderScaleChart(results, sizes));
  return 0;
}

function baselinesOf(scenarios: readonly Scenario[]): readonly Scenario[] {
  return [...new Set(scenarios.map((each) => each.baseline ?? each))];
}

async function measureDataSet(
  data: DataSet,
  scenarios: readonly Scenario[],
  sizes: readonly number[],
  options: RunOptions,
  measuresPlacement: boolean,
): Promise<DataSetResult> {
  const names = scenarios.map(({ name }) => name).join(', ');
  const results = new Map<string, ClusterResult>();
  process.stderr.write(`simulating ${names} on ${BASELINE}\n`);
  const oneRange = { nodes: REPLICAS, isSplit: false };
  results.set(BASELINE, await simulateCluster(data, baselinesOf(scenarios), oneRange, options));
  for (const [i, nodes] of sizes.entries()) {
    process.stderr.write(`simulating ${names} on ${nodes} nodes\n`);
    // The first split cluster runs code that one range does not. All nodes share the optimized code.
    const warm = { ...options, warmUpSeconds: i === 0 ? options.warmUpSeconds : options.seconds };
    const result = await simulateCluster(data, scenarios, { nodes, isSplit: true }, warm);
    results.set(splitLayout(nodes), result);
    if (measuresPlacement && nodes > REPLICAS) {
      const later = { ...options, warmUpSeconds: options.seconds };
      results.set(`${nodes} nodes, placed`, await measurePlacement(data, result, nodes, later));
    }
  }
  const curves = scenarios.map((scenario) => {
    const byLayout = new Map<string, Sample>();
    for (const [layout, { samples }] of results)
      byLayout.set(layout, samples.get(scenario) ?? must(samples.get(must(scenario.baseline))));
    print(`${scenario.name}: ${scenario.title}\n${formatScenario(byLayout)}`);
    const rateIn = (layout: string): number => rateOf(must(byLayout.get(layout)));
    const ratios = new Map(
      sizes.map((nodes) => [nodes, rateIn(splitLayout(nodes)) / rateIn(BASELINE)]),
    );
    return { label: scenario.title, ratios };
  });
  const wrong = [...results].flatMap(([layout, { violations }]) =>
    violations.map((violation) => `WRONG on ${layout}: ${violation}`),
  );
  for (const line of wrong) print(line);
  return { title: data.title, curves, isWrong: wrong.length > 0 };
}

function splitLayout(nodes: number): string {
  return `${nodes} nodes, split`;
}

/** Placement follows the workload, so each scenario gets a cluster of its own. */
async function measurePlacement(
  data: DataSet,
  byHand: ClusterResult,
  nodes: number,
  options: RunOptions,
): Promise<ClusterResult> {
  const results: ClusterResult[] = [];
  for (const [scenario, sample] of byHand.samples) {
    process.stderr.write(`simulating ${scenario.name} while ${nodes - REPLICAS} nodes join\n`);
    results.push(await simulateJoins(data, { nodes, scenario, rate: rateOf(sample) }, options));
  }
  return {
    samples: new Map(results.flatMap(({ samples }) => [...samples])),
    violations: results.flatMap(({ violations }) => violations),
  };
}
