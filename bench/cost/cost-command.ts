/** `npm run bench -- cost` counts the work of one transaction on all nodes, and shows where it arises. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';
import { must } from '../../base/assert.ts';
import { packageRoot } from '../../src/app/host/package.ts';
import { chosen } from '../chosen.ts';
import type { CostFlags } from '../flags/simulation-flags.ts';
import { TRAFFIC } from '../machines/machines.ts';
import { aligned, print } from '../table.ts';
import { GROUPINGS } from './groupings.ts';
import type { Counts } from './v8-counts.ts';
import { TOTAL, sumOf } from './v8-counts.ts';
import { COST_WORKLOADS } from './workloads.ts';

export const FIGURES = ['calls', 'functions', 'bytes'] as const;
const TITLES = { calls: 'calls', functions: 'distinct functions', bytes: 'allocated bytes' };

/** Means per transaction, on all nodes together. `functions` has a 1 for each function that runs regularly. */
export interface Cost extends Readonly<Record<(typeof FIGURES)[number], Counts>> {
  readonly name: string;
  readonly counters: Readonly<Record<string, number>>;
}

/** Means per transaction. A group is charged for everything that runs while one of its functions is on the stack. */
export interface InclusiveCost {
  readonly micros: Counts;
  readonly bytes: Counts;
}

/** V8 optimizes the same functions at the same moments in every run, and draws the same allocation samples. */
const V8_FLAGS = [
  '--no-concurrent-recompilation',
  '--no-concurrent-osr',
  '--no-flush-bytecode',
  '--random-seed=1',
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
];
const OUTPUT_BYTES_MAX = 256 << 20;

/** Measures the named workloads in a new process, which runs the sources in `root`. */
export async function measureCosts(
  names: readonly string[],
  root = packageRoot(),
): Promise<readonly Cost[]> {
  return (await runMeasurement(names, root)) as Cost[];
}

async function runMeasurement(options: readonly string[], root = packageRoot()): Promise<unknown> {
  const args = [...V8_FLAGS, path.join(root, 'bench/cost/measure.ts'), ...options];
  const run = promisify(execFile)(process.execPath, args, { maxBuffer: OUTPUT_BYTES_MAX });
  return JSON.parse((await run).stdout);
}

export async function runCostCommand({ only, by, top, inclusive }: CostFlags): Promise<number> {
  const names = chosen('--only', only, COST_WORKLOADS).map(({ name }) => name);
  const { groupOf } = must(chosen('--by', by, GROUPINGS)[0]);
  print('Means per transaction, on all three nodes together.\n');
  if (inclusive) return printInclusive(names, by, top);
  const costs = await measureCosts(names);
  for (const figure of FIGURES.filter((each) => by !== 'function' || each !== 'functions')) {
    const columns = costs.map((cost) => grouped(cost[figure], groupOf));
    print(aligned([[TITLES[figure], ...names], ...rowsOf(columns, top)]));
  }
  const meansOf = (name: string) => costs.map(({ counters }) => must(counters[name]).toFixed(2));
  const traffic = Object.entries(TRAFFIC).map(([title, name]) => [title, ...meansOf(name)]);
  print(aligned([['traffic', ...names], ...traffic]));
  return 0;
}

async function printInclusive(names: readonly string[], by: string, top: number): Promise<number> {
  const costs = (await runMeasurement([`--inclusive=${by}`, ...names])) as InclusiveCost[];
  for (const figure of ['micros', 'bytes'] as const) {
    const title = figure === 'micros' ? 'CPU microseconds' : TITLES.bytes;
    const columns = costs.map((cost) => cost[figure]);
    const totals = columns.map((column) => must(column[TOTAL]));
    print(aligned([[`${title}, with callees`, ...names], ...rowsOf(columns, top, totals)]));
  }
  return 0;
}

function grouped(counts: Counts, groupOf: (key: string) => string): Counts {
  const sums: Record<string, number> = {};
  for (const [key, count] of Object.entries(counts))
    sums[groupOf(key)] = (sums[groupOf(key)] ?? 0) + count;
  return sums;
}

/** Returns the totals, and the `top` groups with the largest shares of them. */
function rowsOf(columns: readonly Counts[], top: number, totals = columns.map(sumOf)): string[][] {
  const whole = (count = 0): string => Math.round(count).toLocaleString('en-US');
  const shareOf = (group: string): number =>
    columns.reduce((sum, column, i) => sum + (column[group] ?? 0) / (totals[i] ?? 1), 0);
  const groups = [...new Set(columns.flatMap(Object.keys))]
    .filter((each) => each !== TOTAL)
    .sort((a, b) => shareOf(b) - shareOf(a));
  const rowOf = (group: string) => [group, ...columns.map((column) => whole(column[group]))];
  return [['total', ...totals.map(whole)], ...groups.slice(0, top).map(rowOf)];
}
