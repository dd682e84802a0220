/** Records the CPU time of each test file for `quick-budget.ts` and `file-costs.ts`. */
import fs from 'node:fs';
import process from 'node:process';
import { afterAll } from 'vitest';

declare module 'vitest' {
  interface TaskMeta {
    cpuSeconds?: number;
    childCpuSeconds?: number;
  }
}

const TICKS_PER_SECOND = 100;

/** Returns the CPU time of the descendants that have exited. It leaves out orphans, and is 0 except on Linux. */
function childSeconds(): number {
  if (process.platform !== 'linux') return 0;
  const stat = fs.readFileSync('/proc/self/stat', 'utf8');
  // The command's name may contain spaces. The fields are `cutime` and `cstime` of proc(5).
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
}

const start = process.cpuUsage();
const childStart = childSeconds();

// oxlint-disable-next-line no-empty-pattern -- Vitest requires a pattern for the fixtures
afterAll(({}, file) => {
  const { user, system } = process.cpuUsage(start);
  file.meta.cpuSeconds = (user + system) / 1e6;
  file.meta.childCpuSeconds = childSeconds() - childStart;
});
