/**
 * Routes a transaction's snapshot reads to the leader or to this node's own replica (a follower read). The local
 * replica can serve a read if the leader has closed the range at the transaction's snapshot (TXN-16), or at a later
 * timestamp (TXN-19).
 *
 * With a fresh snapshot, the first read of each range goes to its leader, and most later reads need no message. The
 * transaction's very first read also takes the snapshot, if the leader and this node form a majority of the acceptors.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import type { RangeId } from '../../../base/ids.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { SendOptions } from '../routing/range-router.ts';
import type { LogPosition, RangeReply, ReadReply } from '../../protocol/requests.ts';
import { isRead } from '../../protocol/requests.ts';
import type { ClosedAt, SnapshotRead } from '../../replica/closed-read.ts';
import type { LockQueue } from '../../../base/kv/lock-queue.ts';
import type { TxnServices } from '../txn-services.ts';
import { meterOf } from '../../../base/kv/meter.ts';
import { meterRequest } from '../routing/metering.ts';
import type { KeyLease } from '../../../base/kv/key-lease.ts';

/** Access to this node's replicas, both leaders and followers. */
export interface LocalReplicas {
  readClosed(
    range: RangeId,
    request: SnapshotRead,
    closedAt: ClosedAt,
  ): MaybePromise<RangeReply> | undefined;
  learnCommitted(range: RangeId, position: LogPosition): void;
  /**
   * Returns the newest value of the key that the local replica has applied, which may be stale. Returns undefined if
   * there is no such row or no local replica.
   */
  newestLocal(range: RangeId, key: Key): Uint8Array | undefined;
  leads(range: RangeId): boolean;
  leaseKeys(range: RangeId, keys: readonly Key[], onWanted: () => void): KeyLease | undefined;
  /** Returns the lock queues of the ranges that this node leads. */
  lockQueues(): readonly LockQueue[];
}

interface ClosedPosition extends ClosedAt, LogPosition {
  readonly ts: Timestamp;
  /** Whether a read has already waited for the local replica to reach this position. */
  isAwaited: boolean;
}

const FIRST_BYTES = 16 << 10;

type Services = Pick<TxnServices, 'self' | 'env' | 'clock' | 'router' | 'replicas' | 'closedTimes'>;

export class FollowerReads {
  readonly #services: Services;
  /** For each range, the log position at which its leader closed the snapshot. Created on first use. */
  #closedPositions: Map<RangeId, ClosedPosition> | undefined;
  /** The ranges whose remote leader has already received a scan from this transaction. */
  #scanned: Set<RangeId> | undefined;
  /**
   * The read that took the snapshot or a reservation, and its reply. The reply is reused when the caller repeats that
   * read at the same timestamp.
   */
  #opening: { readonly request: SnapshotRead; readonly reply: ReadReply } | undefined;

  constructor(services: Services) {
    this.#services = services;
  }

  /**
   * Sends the transaction's first read so that it doubles as a gather (TXN-1), and returns the snapshot timestamp. The
   * caller then repeats the read through `send`, which returns the saved reply. Returns undefined if a clock round is
   * needed instead.
   */
  open(
    descriptor: RangeDescriptor,
    request: SnapshotRead,
    options: SendOptions,
  ): MaybePromise<Timestamp | undefined> {
    const { self, clock, router } = this.#services;
    const leader = router.leaderOf(descriptor.rangeId);
    const isGather = leader !== undefined && clock.isMajorityWith(leader);
    const ts = isGather ? clock.reading() : undefined;
    if (ts === undefined) return undefined;
    const sent = router.send(
      descriptor,
      { ...this.#limitFirstBatch(descriptor, request), ts, openedBy: self },
      options,
    );
    return thenMaybe(sent, (reply) => {
      if (!isRead(reply) || reply.openedAt === undefined) return undefined;
      reached('read: the reply served as the gather');
      this.#noteClosed(descriptor, reply.openedAt, reply);
      this.#opening = { request, reply };
      return reply.openedAt;
    });
  }

  /**
   * Sends a read with a reservation to the leader (TXN-22), and saves the reply like `open`. The reply's `openedAt` is
   * the timestamp that the leader has read at.
   */
  sendAhead(
    descriptor: RangeDescriptor,
    request: SnapshotRead,
    options: SendOptions,
  ): MaybePromise<RangeReply> {
    const { self, router } = this.#services;
    return thenMaybe(router.send(descriptor, { ...request, openedBy: self }, options), (reply) => {
      if (!isRead(reply)) return reply;
      const openedAt = reply.openedAt ?? request.ts;
      this.#noteClosed(descriptor, openedAt, reply);
      this.#opening = { request, reply: { ...reply, openedAt } };
      return reply;
    });
  }

  /** Returns the saved reply if it answers this request at `ts`. */
  savedReply(request: SnapshotRead, ts: Timestamp): ReadReply | undefined {
    const opening = this.#opening;
    return opening?.reply.openedAt === ts && isSame(opening.request, request)
      ? opening.reply
      : undefined;
  }

  /** Serves a read from the local replica if possible, and otherwise sends it to the leader with `RangeRouter.send`. */
  send(
    descriptor: RangeDescriptor,
    request: SnapshotRead,
    options: SendOptions,
  ): MaybePromise<RangeReply> {
    const { self, router, replicas, closedTimes } = this.#services;
    const saved = this.savedReply(request, request.ts);
    this.#opening = undefined;
    if (saved !== undefined) return saved;
    const isLatest = request.ts === TS_ZERO;
    const isPast = !isLatest && request.ts <= closedTimes.of(descriptor.rangeId);
    if (!isPast && router.leaderOf(descriptor.rangeId) === self) {
      return router.send(descriptor, request, options);
    }
    const here = isPast
      ? replicas.readClosed(descriptor.rangeId, request, { ...descriptor, index: 0 })
      : this.#readLocally(descriptor, request);
    if (here === undefined) {
      const applying = isPast ? undefined : this.#letReplicaApply(descriptor, request);
      return applying === undefined
        ? this.#sendToLeader(descriptor, request, options)
        : applying.then(() => this.send(descriptor, request, options));
    }
    const meter = meterOf(options.cancellation);
    const onReply =
      meter &&
      meterRequest(meter, this.#services.env.clock, {
        kind: request.kind,
        rangeId: descriptor.rangeId,
        isRemote: false,
      });
    return thenMaybe(here, (reply) => {
      // A schema mismatch from the local replica is as authoritative as its rows. Any other failure is retried at the
      // leader.
      if (!isRead(reply) && reply.kind !== 'schemaMismatch') {
        return this.#sendToLeader(descriptor, request, options);
      }
      this.#services.env.counters.rangeReadsSettled++;
      onReply?.(reply);
      return reply;
    });
  }

  #readLocally(
    { rangeId, generation }: RangeDescriptor,
    request: SnapshotRead,
  ): MaybePromise<RangeReply> | undefined {
    const mark = this.#closedPositions?.get(rangeId);
    if (mark?.ts !== request.ts || mark.generation !== generation) return undefined;
    const { replicas } = this.#services;
    const reply = replicas.readClosed(rangeId, request, mark);
    // The replica may have received the missing entries by now, without knowing that they are committed.
    if (reply === undefined) replicas.learnCommitted(rangeId, mark);
    return reply;
  }

  /**
   * Waits for one iteration of the event loop, once for each range and snapshot. The local replica usually has the entries
   * already, and has only just learned that they are committed. Applying them is faster than asking the leader.
   */
  #letReplicaApply({ rangeId }: RangeDescriptor, { ts }: SnapshotRead): Promise<void> | undefined {
    const mark = this.#closedPositions?.get(rangeId);
    if (mark?.ts !== ts || mark.isAwaited) return undefined;
    mark.isAwaited = true;
    return new Promise((resolve) => this.#services.env.scheduler.defer(resolve));
  }

  #sendToLeader(
    descriptor: RangeDescriptor,
    request: SnapshotRead,
    options: SendOptions,
  ): MaybePromise<RangeReply> {
    const sent = this.#services.router.send(
      descriptor,
      this.#limitFirstBatch(descriptor, request),
      options,
    );
    return thenMaybe(sent, (reply) => {
      if (isRead(reply)) this.#noteClosed(descriptor, request.ts, reply);
      return reply;
    });
  }

  /**
   * Limits the first scan of a remotely led range to a small batch. The local replica can probably serve the
   * rest.
   */
  #limitFirstBatch({ rangeId }: RangeDescriptor, request: SnapshotRead): SnapshotRead {
    const { self, router } = this.#services;
    if (request.kind === 'get') return request;
    if (router.leaderOf(rangeId) === self || this.#scanned?.has(rangeId) === true) return request;
    (this.#scanned ??= new Set()).add(rangeId);
    return { ...request, limitBytes: FIRST_BYTES };
  }

  #noteClosed(
    { rangeId, generation }: RangeDescriptor,
    ts: Timestamp,
    { closedBehind }: ReadReply,
  ): void {
    if (closedBehind === undefined) return;
    const { index, term } = closedBehind;
    this.#closedPositions ??= new Map();
    // A replica that was too far behind for this snapshot once is not awaited again.
    const known = this.#closedPositions.get(rangeId);
    const isAwaited = known?.ts === ts && known.isAwaited;
    this.#closedPositions.set(rangeId, { generation, ts, index, term, isAwaited });
    this.#services.replicas.learnCommitted(rangeId, closedBehind);
  }
}

/** Returns whether two requests read the same data, ignoring their timestamps. */
function isSame(one: SnapshotRead, other: SnapshotRead): boolean {
  if (one.kind === 'get') {
    if (other.kind !== 'get' || one.keys !== other.keys) return false;
    return (one.isVersioned === true) === (other.isVersioned === true);
  }
  if (other.kind === 'get') return false;
  // A reply may contain decoded columns instead of rows, which only the scan that asked for them can read.
  if (one.decodedOf !== other.decodedOf) return false;
  const isSameSpan = one.span.start === other.span.start && one.span.end === other.span.end;
  return isSameSpan && one.reverse === other.reverse && one.limitRows === other.limitRows;
}
