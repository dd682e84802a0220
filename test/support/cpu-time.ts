/** Records the CPU time of each test file for `quick-budget.ts`. It leaves out child processes. */
import process from 'node:process';
import { afterAll } from 'vitest';

declare module 'vitest' {
  interface TaskMeta {
    cpuSeconds?: number;
  }
}

const start = process.cpuUsage();

// oxlint-disable-next-line no-empty-pattern -- Vitest requires a pattern for the fixtures
afterAll(({}, file) => {
  const { user, system } = process.cpuUsage(start);
  file.meta.cpuSeconds = (user + system) / 1e6;
});
