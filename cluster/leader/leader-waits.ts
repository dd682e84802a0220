/** The waits of requests at a leader (TXN-46). */
import type { RequestWait, Wait, WaitName, WaitOwner } from '../../base/waits.ts';
import { performWait, reportWait } from '../../base/waits.ts';
import { waiterIdOf } from '../protocol/request-traits.ts';
import type { RangeRequest } from '../protocol/requests.ts';

export interface LeaderWait extends Wait {
  readonly request: RangeRequest;
}

/** Performs the wait, and returns `work`. */
export function leaderWait<Work>(
  leader: WaitOwner<LeaderWait> | undefined,
  request: RangeRequest,
  name: WaitName,
  work: Work,
  blockers?: Wait['blockers'],
): Work {
  if (leader !== undefined)
    performWait(leader, { name, request, blockers }, work, request.observer);
  return work;
}

export function reportWaits({ openWaits }: WaitOwner<LeaderWait>): RequestWait[] {
  return Array.from(openWaits ?? [], (wait) => ({
    ...reportWait(wait),
    waiter: waiterIdOf(wait.request),
  }));
}
