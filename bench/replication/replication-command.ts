/** `quorate bench replication` measures replication slots and subscriptions against their benchmark targets. */
import type { ReplicationBenchFlags } from '../flags/target-flags.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import { bulkTargets } from './bulk-targets.ts';
import { memoryTargets } from './memory-targets.ts';
import { slotTargets } from './slot-targets.ts';

export function runReplicationCommand(
  flags: ReplicationBenchFlags,
  args: readonly string[],
): Promise<number> {
  const groups = [slotTargets(flags), bulkTargets(flags), memoryTargets(flags)];
  return runAndReport(groups, flags, ['bench', 'replication', ...args]);
}
