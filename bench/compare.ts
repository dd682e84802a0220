/**
 * Compares two benchmark runs. Measurements are matched by workload, parameters and target, and each side is
 * represented by the median of its repetitions. A difference counts as noise if the two sides' ranges overlap, whatever
 * the ratio. With one repetition on a side, the noise is reported as unknown.
 *
 * Comparing results from different machines or Node.js versions produces a warning.
 */
import process from 'node:process';
import { groupBy } from '../base/collections/group-by.ts';
import { mergeDistributions } from './driver/histogram.ts';
import type { Measurement, RunResult } from './driver/result.ts';
import { readResult } from './result-file.ts';
import type { Spread } from './statistics.ts';
import { spreadOf, sumBy } from './statistics.ts';
import { aligned } from './table.ts';

export interface ComparedPair {
  readonly label: string;
  readonly throughput: ComparedFigure;
  /** The p50 and p99 latency over all kinds of operation, in microseconds. */
  readonly p50: ComparedFigure;
  readonly p99: ComparedFigure;
  /** CPU time of all nodes per operation, in microseconds. Undefined if either side lacks it. */
  readonly cpu: ComparedFigure | undefined;
}

export interface ComparedFigure {
  readonly a: Spread;
  readonly b: Spread;
  /** B's median divided by A's. Undefined if A's median is zero. */
  readonly ratio: number | undefined;
  readonly verdict: 'within noise' | 'differs' | 'noise unknown';
}

export interface Comparison {
  readonly warnings: readonly string[];
  readonly pairs: readonly ComparedPair[];
  /** Labels of the measurements that only run A has. `onlyB` lists those of run B. */
  readonly onlyA: readonly string[];
  readonly onlyB: readonly string[];
}

export function runCompareCommand(a: string, b: string): number {
  process.stdout.write(formatComparison(compareResults(readResult(a), readResult(b))));
  return 0;
}

export function compareResults(a: RunResult, b: RunResult): Comparison {
  const left = groupBy(a.measurements, labelOf);
  const right = groupBy(b.measurements, labelOf);
  const pairs: ComparedPair[] = [];
  for (const [label, measuredA] of left) {
    const measuredB = right.get(label);
    if (measuredB !== undefined) pairs.push(comparePair(label, measuredA, measuredB));
  }
  return {
    warnings: warningsOf(a, b),
    pairs,
    onlyA: [...left.keys()].filter((label) => !right.has(label)),
    onlyB: [...right.keys()].filter((label) => !left.has(label)),
  };
}

function labelOf({ workload, target, parameters }: Measurement): string {
  const sorted = Object.entries(parameters).sort(([x], [y]) => (x < y ? -1 : 1));
  const chosen = sorted.map(([name, value]) => `${name}=${value}`).join(' ');
  return `${workload} on ${target}, ${chosen}`;
}

function comparePair(
  label: string,
  a: readonly Measurement[],
  b: readonly Measurement[],
): ComparedPair {
  const figure = (of: (measured: Measurement) => number): ComparedFigure =>
    compareFigures(a.map(of), b.map(of));
  const knowsCpu = [...a, ...b].every((each) => cpuPerOperation(each) !== undefined);
  return {
    label,
    throughput: figure(({ throughput }) => throughput),
    p50: figure((measured) => overall(measured).p50),
    p99: figure((measured) => overall(measured).p99),
    cpu: knowsCpu ? figure((measured) => cpuPerOperation(measured) ?? 0) : undefined,
  };
}

function overall({ latency }: Measurement): { readonly p50: number; readonly p99: number } {
  const kinds = Object.values(latency);
  const [only] = kinds;
  return kinds.length === 1 && only !== undefined ? only : mergeDistributions(kinds);
}

function cpuPerOperation({ nodes, operations }: Measurement): number | undefined {
  const us = (sumBy(nodes, (node) => node.cpuSeconds ?? NaN) / operations) * 1e6;
  return nodes.length > 0 && Number.isFinite(us) ? us : undefined;
}

export function compareFigures(a: readonly number[], b: readonly number[]): ComparedFigure {
  const spreadA = spreadOf(a);
  const spreadB = spreadOf(b);
  const ratio = spreadA.median === 0 ? undefined : spreadB.median / spreadA.median;
  const isOverlapping = spreadA.min <= spreadB.max && spreadB.min <= spreadA.max;
  const isSingle = spreadA.count < 2 || spreadB.count < 2;
  const verdict = isSingle ? 'noise unknown' : isOverlapping ? 'within noise' : 'differs';
  return { a: spreadA, b: spreadB, ratio, verdict };
}

function warningsOf(a: RunResult, b: RunResult): readonly string[] {
  const warnings: string[] = [];
  if (a.machine.cpus !== b.machine.cpus || a.machine.cpuModel !== b.machine.cpuModel) {
    warnings.push('the results come from different machines, so the ratios are unreliable');
  }
  if (a.machine.node !== b.machine.node) {
    warnings.push(
      `the drivers used different Node.js versions: ${a.machine.node} and ${b.machine.node}`,
    );
  }
  for (const [side, { measurements }] of [['A', a] as const, ['B', b] as const]) {
    const violated = measurements.filter(({ violations }) => violations.length > 0).length;
    if (violated > 0) warnings.push(`${violated} measurements of ${side} failed their check`);
  }
  return warnings;
}

export function formatComparison({ warnings, pairs, onlyA, onlyB }: Comparison): string {
  const lines = warnings.map((warning) => `warning: ${warning}`);
  for (const { label, throughput, p50, p99, cpu } of pairs) {
    const rows = [
      rowOf('throughput, /s', throughput, 1),
      rowOf('p50, ms', p50, 1000),
      rowOf('p99, ms', p99, 1000),
    ];
    if (cpu !== undefined) rows.push(rowOf('CPU of nodes per operation, us', cpu, 1));
    lines.push(label, aligned([['figure', 'A', 'B', 'B / A', 'verdict'], ...rows]));
  }
  if (pairs.length === 0) lines.push('the two files have no measurement in common');
  for (const label of onlyA) lines.push(`only in A: ${label}`);
  for (const label of onlyB) lines.push(`only in B: ${label}`);
  return `${lines.join('\n')}\n`;
}

function rowOf(name: string, { a, b, ratio, verdict }: ComparedFigure, unit: number): string[] {
  const shown = (value: number): string => (value / unit).toFixed(value / unit >= 100 ? 0 : 3);
  const side = ({ median, min, max, count }: Spread): string =>
    `${shown(median)} (${shown(min)} to ${shown(max)}, n=${count})`;
  return [name, side(a), side(b), ratio?.toFixed(3) ?? '-', verdict];
}
