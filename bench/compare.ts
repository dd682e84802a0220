/**
 * Compares two benchmark runs. Measurements are matched by workload, parameters and target, and each side is
 * represented by the median of its repetitions. A difference counts as noise if the two sides' ranges overlap, whatever
 * the ratio. With one repetition on a side, the noise is reported as unknown.
 *
 * Comparing results from different machines or Node.js versions produces a warning.
 */
import process from 'node:process';
import { mergeDistributions } from './driver/histogram.ts';
import type { Measurement, RunResult } from './driver/result.ts';
import { readResult } from './result-file.ts';
import type { Spread } from './statistics.ts';
import { spreadOf, sumBy } from './statistics.ts';
import { aligned } from './table.ts';

/** A figure is left out unless it is finite in all measurements. Latencies cover all kinds of operation. */
const FIGURES: Readonly<Record<string, (measured: Measurement) => number>> = {
  'throughput, /s': ({ throughput }) => throughput,
  'p50, ms': ({ latency }) => mergeDistributions(Object.values(latency)).p50 / 1000,
  'p99, ms': ({ latency }) => mergeDistributions(Object.values(latency)).p99 / 1000,
  'CPU of nodes per operation, us': ({ nodes, operations }) =>
    nodes.length === 0 ? NaN : (sumBy(nodes, (node) => node.cpuSeconds ?? NaN) / operations) * 1e6,
};

export function runCompareCommand(a: string, b: string): number {
  process.stdout.write(compareResults(readResult(a), readResult(b)));
  return 0;
}

export function compareResults(a: RunResult, b: RunResult): string {
  const [left, right] = [
    Map.groupBy(a.measurements, labelOf),
    Map.groupBy(b.measurements, labelOf),
  ];
  const lines = warningsOf(a, b).map((warning) => `warning: ${warning}`);
  const common = [...left.keys()].filter((label) => right.has(label));
  for (const label of common) {
    const rows = Object.entries(FIGURES).flatMap(([name, valueOf]) => {
      const [x = [], y = []] = [left, right].map((side) => side.get(label)?.map(valueOf));
      return [...x, ...y].every(Number.isFinite) ? [[name, ...compareFigures(x, y)]] : [];
    });
    lines.push(label, aligned([['figure', 'A', 'B', 'B / A', 'verdict'], ...rows]));
  }
  if (common.length === 0) lines.push('the two files have no measurement in common');
  for (const label of left.keys()) if (!right.has(label)) lines.push(`only in A: ${label}`);
  for (const label of right.keys()) if (!left.has(label)) lines.push(`only in B: ${label}`);
  return `${lines.join('\n')}\n`;
}

function labelOf({ workload, target, parameters }: Measurement): string {
  const sorted = Object.entries(parameters).sort(([x], [y]) => (x < y ? -1 : 1));
  const chosen = sorted.map(([name, value]) => `${name}=${value}`).join(' ');
  return `${workload} on ${target}, ${chosen}`;
}

/** Returns the cells of a row: both sides, the ratio of their medians, and the verdict. */
export function compareFigures(valuesA: readonly number[], valuesB: readonly number[]): string[] {
  const [a, b] = [spreadOf(valuesA), spreadOf(valuesB)];
  const shown = (value: number): string => value.toFixed(value >= 100 ? 0 : 3);
  const side = ({ median, min, max, count }: Spread): string =>
    `${shown(median)} (${shown(min)} to ${shown(max)}, n=${count})`;
  const ratio = a.median === 0 ? '-' : (b.median / a.median).toFixed(3);
  const verdict = a.min <= b.max && b.min <= a.max ? 'within noise' : 'differs';
  return [side(a), side(b), ratio, a.count < 2 || b.count < 2 ? 'noise unknown' : verdict];
}

function warningsOf(a: RunResult, b: RunResult): readonly string[] {
  const warnings: string[] = [];
  const [x, y] = [a.machine, b.machine];
  if (x.cpus !== y.cpus || x.cpuModel !== y.cpuModel)
    warnings.push('the results come from different machines, so the ratios are unreliable');
  if (x.node !== y.node)
    warnings.push(`the drivers used different Node.js versions: ${x.node} and ${y.node}`);
  for (const [side, { measurements }] of [['A', a] as const, ['B', b] as const]) {
    const violated = measurements.filter(({ violations }) => violations.length > 0).length;
    if (violated > 0) warnings.push(`${violated} measurements of ${side} failed their check`);
  }
  return warnings;
}
