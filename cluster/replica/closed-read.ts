/**
 * Follower reads (TXN-16). When a leader answers a snapshot read, it can also declare the range closed at that
 * timestamp as of a log entry. This means that every write at or below the timestamp that will ever commit is decided
 * and in the log up to that entry. A replica that has applied the entry has the final data for that timestamp, and can
 * serve reads without a leader, lease or clock.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import { spanCovers, spanHasAll } from '../../base/span.ts';
import type { GetRequest, RangeReply, ScanRequest, Unrouted } from '../protocol/requests.ts';
import type { Replica } from './replica.ts';
import { keysAt, rowsAt } from './state-read.ts';

export type SnapshotRead = Unrouted<GetRequest> | Unrouted<ScanRequest>;

/** The range generation and log index as of which a range is closed at some timestamp. */
export interface ClosedAt {
  readonly generation: number;
  readonly index: number;
}

/**
 * Serves a read at a closed timestamp from the local replica. Returns undefined if the leader must be asked instead:
 * the replica is behind, has a different generation, or may have collected the versions.
 */
export function readClosed(
  replica: Replica,
  request: SnapshotRead,
  { generation, index }: ClosedAt,
): MaybePromise<RangeReply> | undefined {
  const { state } = replica;
  if (state.descriptor.generation !== generation) return undefined;
  if (state.appliedIndex < index && !isBroken('TXN-16')) return undefined;
  const { ts } = request;
  if (ts < state.threshold) return undefined;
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
