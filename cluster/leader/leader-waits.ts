/** The waits of requests at a leader (TXN-46). */
import type { RequestWait, Wait, WaitName, WaitOwner } from '../../base/waits.ts';
import { performWait, reportWait } from '../../base/waits.ts';
import { waiterIdOf } from '../protocol/request-traits.ts';
import type { RangeRequest } from '../protocol/requests.ts';
import type { Key } from '../../base/span.ts';
import { tableSpan } from '../../base/kv/keyspace.ts';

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
