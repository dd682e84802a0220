/**
 * Which ranges of a node may campaign in a tick, where hundreds are without a leader. All at once they would take the
 * processor for so long that new leaders lose their followers, and all begins again.
 */
import type { RaftGroup } from './raft-group.ts';

const CAMPAIGNS_MAX = 40;

/** Those that have waited longest. Timeouts are drawn, so the nodes of a range seldom choose it at the same time. */
export function nextCampaigners(groups: Iterable<RaftGroup>): Set<RaftGroup> {
  const due = [...groups].filter(({ data, raft }) => !data.needsSnapshot && raft.overdueTicks >= 0);
  due.sort((a, b) => b.raft.overdueTicks - a.raft.overdueTicks);
  return new Set(due.slice(0, CAMPAIGNS_MAX));
}
