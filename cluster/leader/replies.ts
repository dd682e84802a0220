/** Replies and helpers that all request evaluators share. */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Key } from '../../base/span.ts';
import type { RangeReply, RefusedReply } from '../protocol/replies.ts';
import type { LeaderState } from './leader-state.ts';
import type { Replica } from '../replica/replica.ts';
import type { CommitObstacle } from '../../base/kv/kv-errors.ts';

/** How long a request may wait at the leader, for example for a prepare record or for the leader to start serving. */
export const WAIT_MAX_MS = 5000;

export const LOG_REFUSED: RangeReply = {
  kind: 'unavailable',
  reason: 'its Raft log is not accepting entries',
};

export function notLeader(replica: Replica): RangeReply {
  const leader = replica.raft.leader();
  return { kind: 'notLeader', leader: leader === replica.host.self ? undefined : leader };
}

export function moved(replica: Replica): RangeReply {
  const { descriptor } = replica.state;
  return { kind: 'moved', descriptors: [descriptor, ...replica.host.neighbours(descriptor)] };
}

export function refused(
  reason: RefusedReply['reason'],
  descriptors: RefusedReply['descriptors'] = [],
): RefusedReply {
  return { kind: 'refused', reason, descriptors };
}

/** Refuses a commit because one of its reads is no longer valid. `changedKey` lies in that read. */
export function readConflict(changedKey: Key | undefined): RefusedReply {
  return { kind: 'refused', reason: 'conflict', descriptors: [], changedKey };
}

/** Refuses a commit that has met no concurrent write. */
export function blocked(obstacle: CommitObstacle): RefusedReply {
  return { kind: 'refused', reason: 'conflict', descriptors: [], obstacle };
}

/**
 * Proposes a no-op entry, and calls `again` once it is applied. All earlier proposals have been applied by then.
 *
 * Replies `unavailable` if the proposal fails. A leader that has just been deposed rejects proposals until its state is
 * closed, and an immediate retry would loop without ever letting that happen.
 */
export async function whenApplied(
  replica: Replica,
  leader: LeaderState,
  again: () => MaybePromise<RangeReply>,
): Promise<RangeReply> {
  const marker = { kind: 'noop', ts: replica.host.hlc.read() } as const;
  if (await replica.proposeAndWait(leader, marker)) return again();
  reached('leader: deposed while a request waited for its log');
  return LOG_REFUSED;
}
