/**
 * Waits for log replay at startup. A node applies the log entries after its last checkpoint, which can use most of its
 * CPU time for a long while. It does not report that it is ready until the replay has finished.
 */
import type { RaftGroup } from '../../../cluster/store/raft-group.ts';
import type { Env } from '../../../base/env/env.ts';

const POLL_MS = 50;
/**
 * Stop waiting after this long without progress, so that a range that cannot commit does not keep clients from using
 * the other ranges.
 */
const STALLED_MAX_MS = 5000;

/**
 * Resolves when each replica has applied the entries that its log had when first seen here, or when no replica makes
 * progress.
 */
export async function untilReplayed(
  { clock, scheduler, log }: Env,
  groups: () => Iterable<RaftGroup>,
): Promise<void> {
  const targets = new Map<RaftGroup, number>();
  const backlogOf = (group: RaftGroup): number => {
    const { lastIndex, leader } = group.raft;
    // An uncommitted suffix of the log may have been truncated since the target was recorded.
    const target = Math.min(targets.get(group) ?? lastIndex, lastIndex);
    targets.set(group, target);
    return group.hasData && leader !== undefined ? target - group.state.appliedIndex : 0;
  };
  let last = { entries: 0, atMs: 0 };
  for (;;) {
    const behind = [...groups()].filter((group) => backlogOf(group) > 0);
    if (behind.length === 0) return;
    const entries = behind.reduce((sum, group) => sum + backlogOf(group), 0);
    const nowMs = clock.monotonicMs();
    if (entries !== last.entries || behind.some(({ applier }) => applier.isApplying)) {
      last = { entries, atMs: nowMs };
    } else if (nowMs - last.atMs > STALLED_MAX_MS) {
      log.warn({ entries }, 'node: log replay is making no progress; continuing startup');
      return;
    }
    await scheduler.sleep(POLL_MS);
  }
}
