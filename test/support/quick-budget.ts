/**
 * A Vitest reporter that names the files that are too slow for the quick tier, and fails the run for them in CI. The
 * budget is a share of the tier's CPU time, so it depends neither on the speed of the machine nor on its load.
 */
import path from 'node:path';
import process from 'node:process';
import type { Reporter, TestModule } from 'vitest/node';

const FILE_SHARE_MAX = 0.07;
/** A run with fewer files is only a selection from the tier, in which shares mean nothing. */
const FILES_MIN = 100;
/** Each of these files runs many scripts. */
const EXEMPT = /\/test\/golden\//;

export default class QuickBudget implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const files = modules.flatMap((module) => {
      const seconds = module.meta().cpuSeconds;
      return seconds === undefined ? [] : { file: module.moduleId, seconds };
    });
    if (files.length < FILES_MIN) return;
    const budget = FILE_SHARE_MAX * files.reduce((sum, { seconds }) => sum + seconds, 0);
    for (const { file, seconds } of files) {
      if (seconds <= budget || EXEMPT.test(file)) continue;
      console.log(
        `${path.relative('.', file)} took ${seconds.toFixed(1)} s of CPU time, but a file of the quick tier may take ` +
          `${budget.toFixed(1)} s. Add it to TOO_SLOW in vitest.config.ts.`,
      );
      if (process.env['CI'] !== undefined) process.exitCode = 1;
    }
  }
}
