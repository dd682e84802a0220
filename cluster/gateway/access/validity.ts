/**
 * A request that is sent before the snapshot is known returns rows that are valid for an interval of timestamps. The
 * transaction may use them only at a snapshot within that interval (TXN-31).
 */
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp } from '../../../base/timestamp.ts';

/** Both ends are included. */
export interface Validity {
  readonly since: Timestamp;
  readonly until: Timestamp;
}

/** What the reply to a transaction's first request says about the snapshot. */
export interface FirstReply extends Validity {
  /** Whether `until` is the result of a gather (TXN-1). */
  readonly isGather: boolean;
  readonly hasWaited: boolean;
}

export function isValidAt({ since, until }: Validity, ts: Timestamp): boolean {
  return since <= ts && ts <= until;
}

/**
 * Returns a snapshot that is at or above a gather, and at which the reply is valid, if there is one. `gathered` is the
 * result of the opening round beside the request. The lowest such snapshot is best, because more ranges are closed at
 * it. After a wait, it would be needlessly old.
 */
export function snapshotFor(
  reply: FirstReply,
  gathered: Timestamp | undefined,
): Timestamp | undefined {
  const lowest = gathered && maxTimestamp(gathered, reply.since);
  if (lowest === undefined || !isValidAt(reply, lowest))
    return reply.isGather ? reply.until : undefined;
  return reply.hasWaited ? reply.until : lowest;
}
