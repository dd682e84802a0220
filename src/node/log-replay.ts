/**
 * After a start, a node applies the log entries behind its last checkpoint. That can take most of its processor time for a
 * long while, so it does not report ready before the end.
 */
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import type { Env } from '../env/env.ts';

const POLL_MS = 50;
/** A range that cannot commit its entries does not keep clients from the others for longer than this. */
const STALLED_MAX_MS = 5000;

/** Resolves when each replica has applied what its log had when it was first seen, or when none makes progress. */
export async function untilReplayed(
  { clock, scheduler, log }: Env,
  groups: () => Iterable<RaftGroup>,
): Promise<void> {
  const targets = new Map<RaftGroup, number>();
  const backlogOf = (group: RaftGroup): number => {
    const { lastIndex, leader } = group.raft;
    // An uncommitted end of the log may have been cut off since.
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
    if (entries !== last.entries || behind.some(({ isApplying }) => isApplying)) {
      last = { entries, atMs: nowMs };
    } else if (nowMs - last.atMs > STALLED_MAX_MS) {
      log.warn({ entries }, 'node: some log entries are not committed yet');
      return;
    }
    await scheduler.sleep(POLL_MS);
  }
}
