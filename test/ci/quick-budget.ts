/**
 * A Vitest reporter that names the files that are too slow for the quick tier. The budget is a share of the tier's CPU
 * time, so it hardly depends on the machine. It is still a measured time, and therefore never fails the run.
 */
import path from 'node:path';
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
          `${budget.toFixed(1)} s. Add it to TOO_SLOW in test/ci/tiers.ts.`,
      );
    }
  }
}
