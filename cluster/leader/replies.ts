/** Answers that every evaluator gives, and what they share. */
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { reached } from '../../src/base/probe.ts';
import type { RangeReply, RefusedReply } from '../protocol/requests.ts';
import type { LeaderState } from './leader-state.ts';
import type { Replica } from '../replica/replica.ts';

/** A request that waits inside the leader (for a record, a ceiling, the service) gives up after this long. */
export const WAIT_MAX_MS = 5000;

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

/**
 * Goes on when the newest proposal has been applied: then its state is in the range's. NB: a leader that has just been
 * deposed takes no proposal before its state is closed; to try again at once would never let that happen.
 */
export async function whenApplied(
  replica: Replica,
  leader: LeaderState,
  again: () => MaybePromise<RangeReply>,
): Promise<RangeReply> {
  const marker = { kind: 'noop', ts: replica.host.hlc.read() } as const;
  if (await replica.proposeAndWait(leader, marker)) return again();
  reached('leader: deposed while a request waited for its log');
  return { kind: 'unavailable', reason: 'the log takes no entries now' };
}
