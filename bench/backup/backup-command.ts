/**
 * `quorate bench backup` measures backups and restores, and checks them against their benchmark targets. It is separate
 * from `compare-peers` because it has options for the size of the data.
 */
import type { BackupBenchFlags } from '../flags/target-flags.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import { failureTargets } from './failure-targets.ts';
import { memoryTargets } from './memory-targets.ts';
import { speedTargets } from './speed-targets.ts';

export function runBackupCommand(
  flags: BackupBenchFlags,
  args: readonly string[],
): Promise<number> {
  // These parts form one group, so that pgbench's tables are loaded only once.
  const groups = [[...speedTargets(flags), ...failureTargets(flags)], memoryTargets(flags)];
  return runAndReport(groups, flags, ['bench', 'backup', ...args]);
}
