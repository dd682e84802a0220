/**
 * Routes a transaction's snapshot reads to the leader or to this node's own replica (a follower read). The local
 * replica can serve a read if the leader has closed the range at the transaction's snapshot (TXN-16), or at a later
 * timestamp (TXN-19).
 *
 * An opening round closes the ranges that this node has replicas of (txn-rounds.ts), and any reply of a leader can
 * close its range for further reads. This file keeps those positions, and sends each read where access-plan.ts says.
 *
 * The rule holds for the leader's own replica too. A transaction with many reads uses it to bypass routing and
 * admission. Its first reads do not, because placement counts the requests that a leader admits.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { TxnStatement } from '../../../base/kv/kv-txn.ts';
import type { RangeId } from '../../../base/ids.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LogPosition, RangeReply, ReadReply } from '../../protocol/replies.ts';
import { isRead } from '../../protocol/replies.ts';
import type { ClosedAt, SnapshotRead } from '../../replica/closed-read.ts';
import { meterRequest } from '../routing/metering.ts';
import { REQUEST_TIMEOUT_MS } from '../txn-services.ts';
import { traceTables } from '../routing/request-events.ts';
import type { TxnContext } from '../txn.ts';
import type { AccessExecutor } from '../access/access-executor.ts';
import { must, assert } from '../../../base/assert.ts';
import type { ReadAccess } from '../access/access-plan.ts';
import type { ReadBuffer } from './read-buffer.ts';
import { threshold } from '../../../base/thresholds.ts';

type Txn = TxnContext<
  'self' | 'env' | 'hlc' | 'router' | 'replicas' | 'openingRounds' | 'closedTimes' | 'contention'
> & { readonly access: AccessExecutor; readonly statement: TxnStatement | undefined };

interface ClosedPosition extends ClosedAt, LogPosition {
  readonly ts: Timestamp;
  /** Whether a read has already waited for the local replica to reach this position. */
  isAwaited: boolean;
}

const FIRST_BYTES = threshold('follower-reads.FIRST_BYTES', 16 << 10, 100);

export class FollowerReads {
  readonly #services: Txn['services'];
  readonly #txn: Txn;
  /** For each range, the log position at which its leader closed the snapshot. Created on first use. */
  #closedPositions: Map<RangeId, ClosedPosition> | undefined;
  /** The ranges whose remote leader has already received a scan from this transaction. */
  #scanned: Set<RangeId> | undefined;
  /**
   * The read that took the snapshot, and its reply. The reply is reused when the caller repeats that
   * read at the same timestamp.
   */
  #saved:
    | { readonly request: SnapshotRead; readonly reply: ReadReply; readonly ts: Timestamp }
    | undefined;
  /** The buffers of the transaction's open prefetches. */
  buffers: Set<ReadBuffer> | undefined;
  /** See `KvPrefetcher.remoteReads`. */
  remoteReads = 0;
  /** The reads that have been routed to a leader on this node. */
  #ledReads = 0;

  constructor(txn: Txn) {
    this.#services = txn.services;
    this.#txn = txn;
  }

  /**
   * Takes the snapshot for the transaction's first read (TXN-1), and returns its timestamp. The caller then makes the
   * read through `send`, which usually needs no further message. Returns undefined if a clock round is needed instead.
   */
  open(descriptor: RangeDescriptor, request: SnapshotRead): MaybePromise<Timestamp | undefined> {
    const { self, hlc, contention } = this.#services;
    /** The timestamp of an early read. The round is sent later, so the snapshot will not be below it. */
    let earlyTs: Timestamp | undefined;
    return this.#txn.access.open<RangeReply>(descriptor, {
      kind: 'read',
      send: (ts) => {
        const first = this.#limitFirstBatch(descriptor, request);
        if (ts !== undefined) return this.#request(descriptor, { ...first, ts, openedBy: self });
        earlyTs = hlc.read();
        return this.#request(descriptor, { ...first, ts: earlyTs, isEarly: true });
      },
      validityOf: (reply) => {
        if (!isRead(reply)) return 'unusable';
        const until = reply.openedAt;
        if (until === undefined) return 'unusable';
        return {
          since: earlyTs ?? until,
          until,
          isGather: earlyTs === undefined,
          hasWaited: false,
        };
      },
      accept: (reply, ts) => {
        assert(isRead(reply), 'a reply without rows was accepted');
        if (earlyTs === undefined) {
          reached('read: the reply served as the gather');
          if (reply.hasWriters === true) contention.remoteWriterSightings++;
        } else reached('read: an early read was valid at the snapshot');
        this.#save(descriptor, request, reply, ts);
      },
    });
  }

  #save(range: RangeDescriptor, request: SnapshotRead, reply: ReadReply, ts: Timestamp): void {
    this.#noteClosed(range, ts, reply);
    this.#saved = { request, reply, ts };
  }

  #request(range: RangeDescriptor, request: SnapshotRead): MaybePromise<RangeReply> {
    const { cancellation } = this.#txn;
    const { router } = this.#services;
    if (this.isRemote(range)) {
      this.remoteReads++;
      router.hasReadRemotely = true;
      this.#txn.statement?.upcoming?.prefetch();
    }
    return router.send(range, request, { timeoutMs: REQUEST_TIMEOUT_MS, cancellation });
  }

  /** Returns whether every read of the range takes a round trip, because this node has no replica. */
  isRemote({ replicas }: RangeDescriptor): boolean {
    return !replicas.includes(this.#services.self);
  }

  /** Returns the saved reply if it answers this request at `ts`. */
  #savedReply(request: SnapshotRead, ts: Timestamp): ReadReply | undefined {
    const saved = this.#saved;
    return saved?.ts === ts && isSame(saved.request, request) ? saved.reply : undefined;
  }

  /**
   * Returns whether this node can serve snapshot reads of the range at `ts`, except for keys with undecided writes. It
   * may still have to wait for a reply that is on its way.
   */
  isLocal(descriptor: RangeDescriptor, ts: Timestamp): boolean {
    const { replicas, openingRounds } = this.#services;
    if (replicas.leads(descriptor.rangeId)) return true;
    if (!openingRounds.hasReplica(descriptor.rangeId)) return false;
    const isClosed = this.#closedPosition(descriptor, ts)?.generation === descriptor.generation;
    return isClosed || this.#txn.access.rounds?.isClosing(descriptor.rangeId, ts) === true;
  }

  /** Like `route`, unless the transaction already has the reply. */
  send(descriptor: RangeDescriptor, request: SnapshotRead): MaybePromise<RangeReply> {
    const saved = this.#savedReply(request, request.ts);
    this.#saved = undefined;
    if (saved !== undefined) return saved;
    if (this.buffers !== undefined && this.isRemote(descriptor)) {
      for (const buffer of this.buffers) {
        const prefetched = buffer.find(request);
        if (prefetched !== undefined) return prefetched;
      }
    }
    return this.route(descriptor, request);
  }

  /** Serves a read from the local replica if possible, and otherwise sends it to the leader with `RangeRouter.send`. */
  route(descriptor: RangeDescriptor, request: SnapshotRead): MaybePromise<RangeReply> {
    const { self, router, replicas, closedTimes } = this.#services;
    const {
      access,
      cancellation: { meter },
    } = this.#txn;
    const { rangeId } = descriptor;
    const { ts } = request;
    const isLed = router.leaderOf(rangeId) === self;
    if (isLed && ++this.#ledReads > bulkSizes.routedReads.value && meter === undefined)
      return this.#readLed(descriptor, request);
    const isPast = ts !== TS_ZERO && ts <= closedTimes.of(rangeId);
    const mark = isPast || isLed ? undefined : this.#closedPosition(descriptor, ts);
    let closure: ReadAccess['closure'] = isPast ? 'past' : mark === undefined ? 'open' : 'closed';
    if (closure === 'open' && !isLed) closure = this.#closureByRound(descriptor, ts);
    const plan = access.plan({ kind: 'read', isLed, closure }, rangeId);
    if (plan.readsAt === 'leader') {
      if (!isLed) return this.#sendToLeader(descriptor, request);
      access.rounds?.noteRead(rangeId);
      return this.#request(descriptor, request);
    }
    if (plan.waitsFor === 'closing') {
      const closing = must(access.rounds).awaitClosing(rangeId, ts);
      return this.#sendAfter(closing, descriptor, request);
    }
    const startMs = meter?.trace?.clock.monotonicMs() ?? 0;
    const here = isPast
      ? replicas.readClosed(rangeId, request, { ...descriptor, index: 0 })
      : mark && this.#readLocally(descriptor, request, mark);
    if (here === undefined)
      return this.#sendAfter(mark && this.#letReplicaApply(mark), descriptor, request);
    if (meter === undefined && !(here instanceof Promise) && isRead(here)) {
      this.#services.env.counters.rangeReadsSettled++;
      return here;
    }
    return this.#settle(descriptor, request, here, startMs);
  }

  /** Completes a read at the local replica, or repeats it at the leader. */
  #settle(
    descriptor: RangeDescriptor,
    request: SnapshotRead,
    here: MaybePromise<RangeReply>,
    startMs: number,
  ): MaybePromise<RangeReply> {
    const { meter } = this.#txn.cancellation;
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
        return this.#sendToLeader(descriptor, request);
      }
      this.#services.env.counters.rangeReadsSettled++;
      onReply?.(reply);
      meter?.trace?.finish(
        meter.trace.add({
          name: 'follower read',
          startMs,
          rangeId: descriptor.rangeId,
          tableId: traceTables(meter.trace, request),
        }),
      );
      return reply;
    });
  }

  /** Reads a range that this node leads, directly once a reply has closed it at the snapshot. */
  #readLed(descriptor: RangeDescriptor, request: SnapshotRead): MaybePromise<RangeReply> {
    const mark = this.#closedPositions?.get(descriptor.rangeId);
    const reply =
      mark?.ts === request.ts ? this.#readLocally(descriptor, request, mark) : undefined;
    if (reply === undefined) return this.#askOwnLeader(descriptor, request);
    const { env, replicas, self } = this.#services;
    env.counters.rangeReadsLocal++;
    replicas.noteDirectRead(descriptor.rangeId, self, request);
    if (!(reply instanceof Promise) && isRead(reply)) return reply;
    return thenMaybe(reply, (answer) =>
      isRead(answer) ? answer : this.#request(descriptor, request),
    );
  }

  #askOwnLeader(descriptor: RangeDescriptor, request: SnapshotRead): MaybePromise<RangeReply> {
    this.#txn.access.rounds?.noteRead(descriptor.rangeId);
    return thenMaybe(this.#request(descriptor, request), (reply) => {
      if (isRead(reply) && reply.closedBehind !== undefined)
        this.#noteClosed(descriptor, request.ts, reply);
      return reply;
    });
  }

  /** Plans the read again after a wait. If there is nothing to wait for, the leader must be asked. */
  #sendAfter(
    waiting: Promise<void> | undefined,
    descriptor: RangeDescriptor,
    request: SnapshotRead,
  ): MaybePromise<RangeReply> {
    return (
      waiting?.then(() => this.route(descriptor, request)) ??
      this.#sendToLeader(descriptor, request)
    );
  }

  /** Returns the position at which a read's reply or an opening round has closed the range at `ts`. */
  #closedPosition({ rangeId }: RangeDescriptor, ts: Timestamp): ClosedPosition | undefined {
    let mark = this.#closedPositions?.get(rangeId);
    if (mark?.ts !== ts) {
      this.#txn.access.rounds?.noteRead(rangeId);
      const closed = this.#txn.access.rounds?.closedAt(rangeId, ts);
      if (closed === undefined) return undefined;
      const { index, term, inFlight } = closed;
      mark = { generation: closed.generation, ts, index, term, inFlight, isAwaited: false };
      (this.#closedPositions ??= new Map()).set(rangeId, mark);
    }
    return mark;
  }

  #readLocally(
    descriptor: RangeDescriptor,
    request: SnapshotRead,
    mark: ClosedPosition,
  ): MaybePromise<RangeReply> | undefined {
    if (mark.generation !== descriptor.generation) return undefined;
    const { rangeId } = descriptor;
    const { replicas } = this.#services;
    const reply = replicas.readClosed(rangeId, request, mark);
    // The replica may have received the missing entries by now, without knowing that they are committed.
    if (reply === undefined) replicas.learnCommitted(rangeId, mark);
    return reply;
  }

  #closureByRound(descriptor: RangeDescriptor, ts: Timestamp): ReadAccess['closure'] {
    const { self, hlc, openingRounds } = this.#services;
    if (isOnlyRange(descriptor) || !openingRounds.isEnabled || ts === TS_ZERO || ts > hlc.read())
      return 'open';
    return (openingRounds.closerOf(descriptor.rangeId) ?? self) === self
      ? 'no replica'
      : 'closable';
  }

  /**
   * Waits for one iteration of the event loop, once for each range and snapshot. The local replica usually has the
   * entries already, and has only just learned that they are committed. Applying them is faster than asking the leader.
   */
  #letReplicaApply(mark: ClosedPosition): Promise<void> | undefined {
    if (mark.isAwaited) return undefined;
    mark.isAwaited = true;
    return new Promise((resolve) => this.#services.env.scheduler.defer(resolve));
  }

  #sendToLeader(descriptor: RangeDescriptor, request: SnapshotRead): MaybePromise<RangeReply> {
    const sent = this.#request(descriptor, this.#limitFirstBatch(descriptor, request));
    return thenMaybe(sent, (reply) => {
      if (isRead(reply)) this.#noteClosed(descriptor, request.ts, reply);
      return reply;
    });
  }

  /**
   * Limits the first scan of a remotely led range to a small batch. The local replica can probably serve the
   * rest.
   */
  #limitFirstBatch(range: RangeDescriptor, request: SnapshotRead): SnapshotRead {
    const { rangeId } = range;
    const { self, router } = this.#services;
    if (request.kind === 'get' || this.isRemote(range)) return request;
    if (router.leaderOf(rangeId) === self || this.#scanned?.has(rangeId) === true) return request;
    (this.#scanned ??= new Set()).add(rangeId);
    return { ...request, limitBytes: FIRST_BYTES.value };
  }

  #noteClosed(
    { rangeId, generation }: RangeDescriptor,
    ts: Timestamp,
    { closedBehind }: ReadReply,
  ): void {
    if (closedBehind === undefined) {
      if (ts !== TS_ZERO) this.#services.openingRounds.noteLeftOpen();
      return;
    }
    const { index, term } = closedBehind;
    this.#closedPositions ??= new Map();
    // A replica that was too far behind for this snapshot once is not awaited again.
    const known = this.#closedPositions.get(rangeId);
    const isAwaited = known?.ts === ts && known.isAwaited;
    this.#closedPositions.set(rangeId, {
      generation,
      ts,
      index,
      term,
      inFlight: undefined,
      isAwaited,
    });
    this.#services.replicas.learnCommitted(rangeId, closedBehind);
  }
}

function isOnlyRange({ start, end }: RangeDescriptor): boolean {
  return start === KEY_MIN && end === KEY_MAX;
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
