/**
 * `quorate bench large` measures bulk changes on data that exceeds the nodes' memory, beside PostgreSQL with two
 * synchronous standbys. It runs on pgbench's tables at a tenth of `--rows` first, and then on new servers at the full
 * size. Bulk changes cannot be undone, so everything is measured once.
 */
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import { interferenceTargets } from './interference-targets.ts';
import { speedTargets } from './speed-targets.ts';

export function runLargeCommand(flags: LargeBenchFlags, args: readonly string[]): Promise<number> {
  // The parts form one group, so that the tables are loaded only once. Each cell checks its own data.
  const group = [...speedTargets(flags), ...interferenceTargets(flags)];
  return runAndReport([group], { ...flags, repeat: 1 }, ['bench', 'large', ...args]);
}
