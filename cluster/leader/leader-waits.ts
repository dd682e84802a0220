/** The waits of requests at a leader (TXN-46). */
import { assert } from '../../base/assert.ts';
import type {
  GraphWaitName,
  PlainWaitName,
  RequestWait,
  Wait,
  WaitOwner,
} from '../../base/waits.ts';
import { performWait, reportWait } from '../../base/waits.ts';
import { isWatched, waiterIdOf } from '../protocol/request-traits.ts';
import type { RangeRequest } from '../protocol/requests.ts';
import type { Key } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import { ADVISORY_LOCKS_SPAN, tableSpan } from '../../base/kv/keyspace.ts';
import type { RecentBlockers } from './recent-blockers.ts';

export interface LeaderWait extends Wait {
  readonly request: RangeRequest;
}

/** Performs the wait, and returns `work`. */
export function leaderWait<Work>(
  leader: WaitOwner<LeaderWait> | undefined,
  request: RangeRequest,
  name: PlainWaitName,
  work: Work,
  blockers?: Wait['blockers'],
): Work {
  if (leader !== undefined)
    performWait(leader, { name, request, blockers }, work, request.observer);
  return work;
}

/**
 * Like `leaderWait`, in the queue for a lock or a reservation. TXN-45: a request that is not in the waits-for graph must
 * leave the queue at a deadline. Its gateway then sends one that is.
 */
export function queueWait<Work>(
  leader: WaitOwner<LeaderWait> & { readonly recentBlockers: RecentBlockers },
  request: RangeRequest,
  name: GraphWaitName,
  work: Work,
  {
    blockers,
    deadlineMs,
  }: { readonly blockers: () => readonly string[]; readonly deadlineMs: number },
): Work {
  assert(
    isWatched(request) || deadlineMs < Infinity,
    'an unlimited wait is not in the waits-for graph',
  );
  const key = request.kind === 'lock' ? request.keys[0] : undefined;
  // An application may wait for an advisory lock indefinitely, as in a leader election.
  if (key === undefined || !spanContains(ADVISORY_LOCKS_SPAN, key))
    leader.recentBlockers.noteWait(blockers());
  performWait(leader, { name, request, blockers }, work, request.observer);
  return work;
}

export function reportWaits({ openWaits }: WaitOwner<LeaderWait>): RequestWait[] {
  return Array.from(openWaits ?? [], (wait) => ({
    ...reportWait(wait),
    waiter: waiterIdOf(wait.request),
    key: firstKeyOf(wait.request),
  }));
}

function firstKeyOf(request: RangeRequest): Key | undefined {
  switch (request.kind) {
    case 'get':
      return request.keys[0];
    case 'scan':
      return request.span.start;
    case 'lock':
      return request.keys[0] ?? request.fenceLocks.map(tableSpan)[0]?.start;
    case 'prepare':
      return request.writes[0]?.key;
    default:
      return undefined;
  }
}
