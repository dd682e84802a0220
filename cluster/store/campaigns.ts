/**
 * Limits how many ranges of a node may start an election in one tick, when hundreds have no leader. Running all
 * elections at once would take so much CPU time that new leaders would miss their heartbeats, which would cause new
 * elections.
 */
import type { RaftGroup } from './raft-group.ts';
import { threshold } from '../../base/thresholds.ts';

const CAMPAIGNS_MAX = threshold('campaigns.CAMPAIGNS_MAX', 40, 1);

/**
 * Returns the ranges that are most overdue for an election. Timeouts are randomized, so the replicas of a range are
 * rarely selected at the same time.
 */
export function nextCampaigners(groups: Iterable<RaftGroup>): Set<RaftGroup> {
  const due = [...groups].filter(({ data, raft }) => !data.needsSnapshot && raft.overdueTicks >= 0);
  due.sort((a, b) => b.raft.overdueTicks - a.raft.overdueTicks);
  return new Set(due.slice(0, CAMPAIGNS_MAX.value));
}
