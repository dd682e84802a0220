/**
 * Evaluates a read that a gateway has sent before its transaction has a snapshot. The leader chooses the timestamp, and
 * reports it as `openedAt`. From then on the request is an ordinary snapshot read, and keeps that timestamp however
 * long it waits.
 *
 * - TXN-1: a read with `openedBy` takes the snapshot. If the gateway and this node are a majority of the acceptors, the
 *   snapshot is this node's clock, forwarded to the gateway's.
 * - TXN-31: a read with `isEarly` travels beside the gather. The snapshot will be at or above the request's timestamp,
 *   and is seldom above this node's clock. So the leader reads at its clock, and reports that timestamp only if the
 *   answer is the same for the whole interval.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { pointSpan } from '../../../base/span.ts';
import type { GetRequest, ScanRequest } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import { isRead } from '../../protocol/replies.ts';
import type { Replica } from '../../replica/replica.ts';

export function readFirst(
  replica: Replica,
  request: GetRequest | ScanRequest,
  cancellation: Cancellation | undefined,
): MaybePromise<RangeReply> {
  const { clock, hlc } = replica.host;
  const { openedBy } = request;
  const isEarly = openedBy === undefined;
  hlc.forward(request.ts);
  const isGather = !isEarly && clock.isMajorityWith(openedBy);
  const openedAt = isEarly ? hlc.read() : isGather ? clock.reading() : undefined;
  const plain = Object.assign({}, request, {
    ts: openedAt ?? request.ts,
    openedBy: undefined,
    isEarly: undefined,
  });
  return thenMaybe(replica.handle(plain, cancellation), (reply) => {
    if (!isRead(reply)) return reply;
    // All writes up to `openedAt` have been applied by now, however long the read has waited.
    if (isEarly && mayHaveChanged(replica, request) && !isBroken('TXN-31 early read')) return reply;
    const hasWriters = (isGather && replica.leaderState?.hasWritersBeside(openedBy)) || undefined;
    // V8 makes a new hidden class each time that a property is added after a spread.
    return Object.assign({}, reply, { openedAt, hasWriters });
  });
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
