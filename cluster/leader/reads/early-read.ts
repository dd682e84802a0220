/**
 * Evaluates a read that a gateway has sent beside the gather of its snapshot (TXN-31). The snapshot is not known yet,
 * but it will be at or above the request's timestamp, and is seldom above this node's clock. So the leader reads at its
 * clock, and reports whether the answer is the same for the whole interval.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { pointSpan } from '../../../base/span.ts';
import type { GetRequest, RangeReply, ScanRequest } from '../../protocol/requests.ts';
import { isRead } from '../../protocol/requests.ts';
import type { Replica } from '../../replica/replica.ts';

export function readEarly(
  replica: Replica,
  request: GetRequest | ScanRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { hlc } = replica.host;
  hlc.forward(request.ts);
  const ts = hlc.read();
  return thenMaybe(
    replica.handle({ ...request, ts, isEarly: undefined }, cancellation),
    (reply) => {
      // All writes up to `ts` have been applied by now, however long the read has waited.
      if (!isRead(reply) || (mayHaveChanged(replica, request) && !isBroken('TXN-31 early read')))
        return reply;
      return Object.assign({}, reply, { openedAt: ts });
    },
  );
}

/** Returns false only if neither the rows nor their schemas have a version above the request's timestamp. */
function mayHaveChanged(replica: Replica, request: GetRequest | ScanRequest): boolean {
  const { mvcc } = replica.host;
  const { ts, fences } = request;
  if (ts < mvcc.windowFloor()) return true;
  if (fences.some(({ tableId }) => replica.fences.newestFence(tableId).ts > ts)) return true;
  if (request.kind === 'scan') return mvcc.newerInMemory(request.span, ts);
  return request.keys.some((key) => mvcc.newerInMemory(pointSpan(key), ts));
}
