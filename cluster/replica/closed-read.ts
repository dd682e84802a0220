/**
 * Follower reads (TXN-16). When a leader answers a snapshot read, it can also declare the range closed at that
 * timestamp as of a log entry. This means that every write at or below the timestamp that will ever commit is decided
 * and in the log up to that entry. A replica that has applied the entry has the final data for that timestamp, and can
 * serve reads without a leader, lease or clock.
 *
 * An opening round closes a range except for its undecided writes. A read that overlaps one goes to the leader
 * (TXN-16).
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import { spanCovers, spanHasAll } from '../../base/span.ts';
import type { InFlightWrites } from '../protocol/bodies/opening-rounds.ts';
import type { GetRequest, ScanRequest, Unrouted } from '../protocol/requests.ts';
import type { RangeReply } from '../protocol/replies.ts';
import type { Replica } from './replica.ts';
import { keysAt, rowsAt } from './state-read.ts';
import { meetsUndecidedWrite } from './undecided-writes.ts';

export type SnapshotRead = Unrouted<GetRequest> | Unrouted<ScanRequest>;

/** The range generation and log index as of which a range is closed at some timestamp. */
export interface ClosedAt {
  readonly generation: number;
  readonly index: number;
  /** Set if the range was closed except for these writes and its prepare records. */
  readonly inFlight?: InFlightWrites | undefined;
}

/**
 * Serves a read at a closed timestamp from the local replica. Returns undefined if the leader must be asked instead:
 * the replica is behind, has a different generation, may have collected the versions, or has an undecided write to the
 * keys.
 */
export function readClosed(
  replica: Replica,
  request: SnapshotRead,
  { generation, index, inFlight }: ClosedAt,
): MaybePromise<RangeReply> | undefined {
  const { state } = replica;
  if (state.descriptor.generation !== generation) return undefined;
  if (state.appliedIndex < index && !isBroken('TXN-16')) return undefined;
  const { ts } = request;
  if (ts < state.threshold) return undefined;
  if (inFlight !== undefined && meetsUndecidedWrite(replica, request, inFlight)) {
    reached('read: a follower met an undecided write');
    return undefined;
  }
  const at = { ts, closedBehind: undefined };
  if (request.kind === 'get') {
    if (!spanHasAll(state.descriptor, request.keys)) return undefined;
    reached('read: served by a follower at a closed timestamp');
    return keysAt(replica, request, at);
  }
  if (!spanCovers(state.descriptor, request.span)) return undefined;
  reached('read: served by a follower at a closed timestamp');
  return rowsAt(replica, request, at);
}
