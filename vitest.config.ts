/**
 * Tests run in two groups, one after the other. Those in virtual time come out the same however busy the machine is: they
 * take all cores, with the other tests of units beside them. Those with real processes come last, and leave a core free. A
 * worker loads the product once for all its files.
 */
import { availableParallelism } from 'node:os';
import { configDefaults, defineConfig } from 'vitest/config';
import type { TestSpecification } from 'vitest/node';
import { BaseSequencer } from 'vitest/node';

const VIRTUAL = [
  'test/{sim,golden,compliance,property}/**/*.test.ts',
  'test/unit/{base,check,cluster,kv,sim,sql,storage}/**/*.test.ts',
];

const UNITS = ['test/unit/**/*.test.ts'];

// NB: not by `extends`, with which `--maxWorkers` would not reach a project.
const SHARED = {
  testTimeout: 120_000,
  hookTimeout: 120_000,
  setupFiles: ['test/support/equal-bytes.ts'],
  isolate: false,
  restoreMocks: true,
  unstubEnvs: true,
  // Transformed modules are kept on disk, which halves the start of every run after the first.
  experimental: { fsModuleCache: true },
};

/** Short files may run long, and one that began last would leave the other workers idle. */
class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number =>
      /\/test\/(sim|golden|compliance)\//.test(moduleId) ? 0 : 1;
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

export default defineConfig({
  test: {
    reporters: ['default'],
    maxWorkers: '100%',
    sequence: { sequencer: LongFirst },
    projects: [
      {
        test: {
          ...SHARED,
          name: 'virtual',
          include: VIRTUAL,
          sequence: { groupOrder: 1 },
          benchmark: { include: [] },
        },
      },
      {
        test: {
          ...SHARED,
          name: 'units',
          include: UNITS,
          exclude: [...configDefaults.exclude, ...VIRTUAL],
          sequence: { groupOrder: 1 },
          benchmark: { include: [] },
        },
      },
      {
        test: {
          ...SHARED,
          name: 'real',
          include: ['test/**/*.test.ts'],
          exclude: [...configDefaults.exclude, ...VIRTUAL, ...UNITS],
          maxWorkers: Math.max(1, availableParallelism() - 1),
          sequence: { groupOrder: 2 },
          benchmark: { include: ['bench/micro/**/*.bench.ts'] },
        },
      },
    ],
  },
});
