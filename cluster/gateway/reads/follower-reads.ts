/**
 * Where the snapshot reads of one transaction go: to the leader, or to this node's own replica where a leader has said
 * that the range is closed at the transaction's snapshot (TXN-16), or at some time above it (TXN-19). Of a fresh snapshot
 * the first read of a range asks its leader, and most of the others need no message. The very first one also brings the
 * snapshot, where the leader's clock and this node's are a majority.
 */
import type { MaybePromise } from '../../../src/base/maybe-promise.ts';
import { thenMaybe } from '../../../src/base/maybe-promise.ts';
import { reached } from '../../../src/base/probe.ts';
import type { Key } from '../../../src/base/span.ts';
import type { RangeId } from '../../../src/base/ids.ts';
import type { Timestamp } from '../../../src/base/timestamp.ts';
import { TS_ZERO } from '../../../src/base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { SendOptions } from '../routing/range-router.ts';
import type { LogPosition, RangeReply, ReadReply } from '../../protocol/requests.ts';
import { isRead } from '../../protocol/requests.ts';
import type { ClosedAt, SnapshotRead } from '../../replica/closed-read.ts';
import type { LockQueue } from '../../../src/kv/lock-queue.ts';
import type { TxnServices } from '../txn-services.ts';
import { meterOf } from '../../../src/kv/meter.ts';
import { meterRequest } from '../metering.ts';

/** This node's replicas, whoever leads them. */
export interface OwnReplicas {
  readClosed(
    range: RangeId,
    request: SnapshotRead,
    closedAt: ClosedAt,
  ): MaybePromise<RangeReply> | undefined;
  learnCommitted(range: RangeId, position: LogPosition): void;
  /** What a replica here has applied of a row, which may be behind; undefined: nothing, or there is no replica here. */
  newestHere(range: RangeId, key: Key): Uint8Array | undefined;
  /** Of the ranges led here. */
  lockQueues(): readonly LockQueue[];
}

interface Mark extends ClosedAt, LogPosition {
  readonly ts: Timestamp;
}

const FIRST_BYTES = 16 << 10;

type Services = Pick<TxnServices, 'self' | 'env' | 'clock' | 'router' | 'replicas' | 'closedTimes'>;

export class FollowerReads {
  readonly #services: Services;
  /** By range; made when the first leader elsewhere has answered. */
  #marks: Map<RangeId, Mark> | undefined;
  /** Ranges whose leaders elsewhere have been asked for packed rows. */
  #scanned: Set<RangeId> | undefined;
  /** What the read that has brought the snapshot has found, until it is sent at that snapshot. */
  #opening: { readonly request: SnapshotRead; readonly reply: ReadReply } | undefined;

  constructor(services: Services) {
    this.#services = services;
  }

  /**
   * Sends the first read of a transaction, which is to be sent again at the snapshot that its answer has brought.
   * Undefined: it brings none, and the clocks are to be asked.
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
      { ...this.#first(descriptor, request), ts, openedBy: self },
      options,
    );
    return thenMaybe(sent, (reply) => {
      if (!isRead(reply) || reply.openedAt === undefined) return undefined;
      reached('read: its answer was the gather');
      this.#noteClosed(descriptor, reply.openedAt, reply);
      this.#opening = { request, reply };
      return reply.openedAt;
    });
  }

  /** As `RangeRouter.send`. */
  send(
    descriptor: RangeDescriptor,
    request: SnapshotRead,
    options: SendOptions,
  ): MaybePromise<RangeReply> {
    const { self, router, replicas, closedTimes } = this.#services;
    const opening = this.#opening;
    this.#opening = undefined;
    if (opening?.reply.openedAt === request.ts && isSame(opening.request, request)) {
      return opening.reply;
    }
    const isLatest = request.ts === TS_ZERO;
    const isPast = !isLatest && request.ts <= closedTimes.of(descriptor.rangeId);
    if (!isPast && router.leaderOf(descriptor.rangeId) === self) {
      return router.send(descriptor, request, options);
    }
    const here = isPast
      ? replicas.readClosed(descriptor.rangeId, request, { ...descriptor, index: 0 })
      : this.#readHere(descriptor, request);
    if (here === undefined) return this.#ask(descriptor, request, options);
    const meter = meterOf(options.cancellation);
    const onReply =
      meter &&
      meterRequest(meter, this.#services.env.clock, {
        kind: request.kind,
        rangeId: descriptor.rangeId,
        isRemote: false,
      });
    return thenMaybe(here, (reply) => {
      // What schema there was is as certain as the rows.
      if (!isRead(reply) && reply.kind !== 'schemaMismatch') {
        return this.#ask(descriptor, request, options);
      }
      this.#services.env.counters.rangeReadsSettled++;
      onReply?.(reply);
      return reply;
    });
  }

  #readHere(
    { rangeId, generation }: RangeDescriptor,
    request: SnapshotRead,
  ): MaybePromise<RangeReply> | undefined {
    const mark = this.#marks?.get(rangeId);
    if (mark?.ts !== request.ts || mark.generation !== generation) return undefined;
    const { replicas } = this.#services;
    const reply = replicas.readClosed(rangeId, request, mark);
    // Its entries may have come since it was last told how far they are committed.
    if (reply === undefined) replicas.learnCommitted(rangeId, mark);
    return reply;
  }

  #ask(
    descriptor: RangeDescriptor,
    request: SnapshotRead,
    options: SendOptions,
  ): MaybePromise<RangeReply> {
    const sent = this.#services.router.send(descriptor, this.#first(descriptor, request), options);
    return thenMaybe(sent, (reply) => {
      if (isRead(reply)) this.#noteClosed(descriptor, request.ts, reply);
      return reply;
    });
  }

  /** Of many rows that are wanted, a leader elsewhere is first asked for a page: the others can most likely be read here. */
  #first({ rangeId }: RangeDescriptor, request: SnapshotRead): SnapshotRead {
    const { self, router } = this.#services;
    if (request.kind === 'get' || request.isPacked !== true) return request;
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
    this.#marks ??= new Map();
    this.#marks.set(rangeId, { generation, ts, index, term });
    this.#services.replicas.learnCommitted(rangeId, closedBehind);
  }
}

/** Whether both ask for the same, at whatever snapshot. */
function isSame(one: SnapshotRead, other: SnapshotRead): boolean {
  if (one.kind === 'get') return other.kind === 'get' && one.keys === other.keys;
  if (other.kind === 'get') return false;
  const isSameSpan = one.span.start === other.span.start && one.span.end === other.span.end;
  return isSameSpan && one.reverse === other.reverse && one.limitRows === other.limitRows;
}
