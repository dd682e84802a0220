/** `quorate bench cost` counts the work of one transaction on all nodes, and shows where it arises. */
import path from 'node:path';
import process from 'node:process';
import { must } from '../../base/assert.ts';
import { packageRoot } from '../../src/app/host/package.ts';
import { chosen } from '../chosen.ts';
import type { CostFlags } from '../flags/simulation-flags.ts';
import { aligned } from '../table.ts';
import type { ByFunction, Cost } from './cost-process.ts';
import { FIGURES, measureCosts, sumOf } from './cost-process.ts';
import { COST_WORKLOADS } from './workloads.ts';

const TITLES = { calls: 'calls', functions: 'distinct functions', bytes: 'allocated bytes' };
const TRAFFIC = {
  messages: 'messages',
  entries: 'log entries',
  socketWrites: 'socket writes',
  syncs: 'syncs',
};

/** Each maps the key of a function to the name of its group. */
const GROUPINGS = [
  { name: 'folder', groupOf: folderOf },
  { name: 'file', groupOf: fileOf },
  { name: 'function', groupOf: (key: string): string => key },
];

function fileOf(key: string): string {
  return key.slice(0, key.indexOf(':'));
}

function folderOf(key: string): string {
  const folders = path.posix.dirname(fileOf(key)).split('/');
  return folders.slice(0, folders[0] === 'src' ? 3 : 2).join('/');
}

export async function runCostCommand({ only, by, top }: CostFlags): Promise<number> {
  const names = chosen('--only', only, COST_WORKLOADS).map(({ name }) => name);
  const { groupOf } = must(chosen('--by', by, GROUPINGS)[0]);
  const costs = await measureCosts(path.join(packageRoot(), 'dist'), { names });
  const tables = FIGURES.filter((figure) => by !== 'function' || figure !== 'functions').map(
    (figure) => {
      const columns = costs.map((cost) => grouped(cost[figure], groupOf));
      return aligned([[TITLES[figure], ...names], ...rowsOf(columns, top)]);
    },
  );
  process.stdout.write(`Means per transaction, on all three nodes together.\n\n`);
  process.stdout.write([...tables, trafficTable(costs)].join('\n'));
  return 0;
}

function grouped(counts: ByFunction, groupOf: (key: string) => string): ByFunction {
  const sums: Record<string, number> = {};
  for (const [key, count] of Object.entries(counts))
    sums[groupOf(key)] = (sums[groupOf(key)] ?? 0) + count;
  return sums;
}

/** Returns the totals, and the `top` groups with the largest shares of them. */
function rowsOf(columns: readonly ByFunction[], top: number): string[][] {
  const totals = columns.map(sumOf);
  const shares = [...new Set(columns.flatMap(Object.keys))].map((group) => ({
    group,
    share: columns.reduce((sum, column, i) => sum + (column[group] ?? 0) / (totals[i] ?? 1), 0),
  }));
  const largest = shares.sort((a, b) => b.share - a.share).slice(0, top);
  return [
    ['total', ...totals.map(whole)],
    ...largest.map(({ group }) => [group, ...columns.map((column) => whole(column[group] ?? 0))]),
  ];
}

function trafficTable(costs: readonly Cost[]): string {
  const rows = Object.entries(TRAFFIC).map(([figure, title]) => [
    title,
    ...costs.map((cost) => cost[figure as keyof typeof TRAFFIC].toFixed(2)),
  ]);
  return aligned([['traffic', ...costs.map(({ name }) => name)], ...rows]);
}

function whole(count: number): string {
  return Math.round(count).toLocaleString('en-US');
}
