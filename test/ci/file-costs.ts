/**
 * A Vitest reporter that ends a run with the CPU time of its test files, largest first. With `RECORD_COSTS=1` it also
 * records them, for the division of the tests into samples and parts.
 */
import path from 'node:path';
import process from 'node:process';
import type { Reporter, TestModule } from 'vitest/node';
import { IS_FULL_SIZE } from '../support/property-runs.ts';
import { recordCosts } from './recorded-costs.ts';

/** Cheaper files count only toward the total. */
const SHOWN_SECONDS_MIN = 2;
const COLUMNS = ['cpu', 'children', 'elapsed'] as const;

export class FileCosts implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const costs = modules.map((module) => {
      const { cpuSeconds = 0, childCpuSeconds: children = 0 } = module.meta();
      const name = path.relative('.', module.moduleId);
      const elapsed = module.diagnostic().duration / 1000;
      return { name, cpu: cpuSeconds + children, children, elapsed };
    });
    if (process.env['RECORD_COSTS'] === '1') {
      const seconds = new Map(costs.map(({ name, cpu }) => [name, cpu]));
      recordCosts(IS_FULL_SIZE ? 'full' : 'reduced', seconds);
    }
    const total = { name: `all ${costs.length} files`, cpu: 0, children: 0, elapsed: 0 };
    for (const cost of costs) for (const column of COLUMNS) total[column] += cost[column];
    const shown = costs.filter(({ cpu }) => cpu >= SHOWN_SECONDS_MIN).sort((a, b) => b.cpu - a.cpu);
    console.log('Seconds per file. The CPU time includes that of the child processes.');
    console.log(COLUMNS.map((column) => column.padStart(9)).join(''));
    for (const cost of [total, ...shown]) {
      const cells = COLUMNS.map((column) => cost[column].toFixed(1).padStart(9));
      console.log(`${cells.join('')}  ${cost.name}`);
    }
  }
}
