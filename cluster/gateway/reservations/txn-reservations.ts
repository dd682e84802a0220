/**
 * Takes and releases the reservations of one transaction (TXN-22).
 *
 * A reservation travels with the read that it protects. That read is sent to the leader ahead of the ordinary read
 * path, which then finds the reply in `FollowerReads`. If the leader has read at a newer timestamp, the snapshot moves
 * there first, provided that the earlier reads are still valid (TXN-13). If they are not, the session may replay the
 * block (TXN-21). Failing that, the ordinary path reads again at the old snapshot. So a reservation never causes an
 * error.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { pointSpan, spanCovers, KEY_MIN } from '../../../base/span.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError, ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { ReadAdvisor, ReservationAdvice, AdvisedMode } from '../../../base/kv/read-advisor.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { Reservation } from '../../protocol/requests.ts';
import type { ReadReply } from '../../protocol/replies.ts';
import { isRead } from '../../protocol/replies.ts';
import { coveredPart } from '../../protocol/reservations.ts';
import type { SnapshotRead } from '../../replica/closed-read.ts';
import { byRange, placeKey } from '../routing/by-range.ts';
import type { QueueEntry, QueueingTxn } from './hot-queue.ts';
import { HotQueue } from './hot-queue.ts';
import type { TrackedRead } from './read-tracker.ts';
import { HolderReports } from './holder-reports.ts';
import { ReadTracker } from './read-tracker.ts';
import { reservedRowsOf } from './reserved-rows.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { Values } from '../reads/known-rows.ts';
import type { TxnSnapshot } from '../reads/txn-snapshot.ts';
import type { FollowerReads } from '../reads/follower-reads.ts';
import type { AccessExecutor } from '../access/access-executor.ts';
import { routed } from '../../protocol/range-codec.ts';
import { threshold } from '../../../base/thresholds.ts';

type Txn = QueueingTxn &
  TxnContext<'self' | 'env' | 'router' | 'contention' | 'deadlocks' | 'shortcuts'> & {
    readonly snapshot: Pick<TxnSnapshot, 'ts' | 'read' | 'advance' | 'isPinned' | 'isHeld'>;
    readonly footprint: Pick<Footprint, 'reads' | 'writes' | 'fences' | 'grants' | 'rows'>;
    readonly followerReads: Pick<FollowerReads, 'open' | 'sendAhead' | 'savedReply'>;
    readonly hasSeveralRanges: boolean;
    readonly access: Pick<AccessExecutor, 'plan' | 'gather'>;
    waitCount: number;
  };

/** The limits on a transaction's reservations, on the keys of each, and on the bytes of a key. */
const RESERVATIONS_MAX = threshold('txn-reservations.RESERVATIONS_MAX', 192, 1);
const KEYS_MAX = threshold('txn-reservations.KEYS_MAX', 64, 1);
const KEY_BYTES_MAX = threshold('txn-reservations.KEY_BYTES_MAX', 512, 8);
/** Only the first reads of a transaction take trials, because each may cost a round trip. */
const TRIALS_MAX = threshold('txn-reservations.TRIALS_MAX', 32, 1);

/** The request that the ordinary read path is about to send. Its `ts` is not set yet. */
export interface NextRead {
  readonly range: RangeDescriptor;
  readonly request: SnapshotRead;
  /** True if the same read has keys in other ranges too. */
  readonly isPart?: boolean;
}

/** The reads of one statement in one table, with their filter. */
export interface Reader {
  readonly advisor: ReadAdvisor;
  readonly table: TableFence;
  readonly tableId: number;
  readonly filter: ReadFilter | undefined;
}

interface Wanted {
  readonly read: TrackedRead;
  readonly advice: ReservationAdvice;
  readonly filter: Reservation['filter'];
  /** True for the common key of hot rows. */
  readonly isQueue?: boolean;
}

interface Held {
  readonly filterId: string | undefined;
  readonly mode: AdvisedMode;
  readonly spans: readonly Span[];
}

export class TxnReservations {
  readonly tracker = new ReadTracker();
  readonly hotQueue: HotQueue;
  readonly #services: Txn['services'];
  readonly #txn: Txn;
  #held: Held[] = [];
  readonly #reports: HolderReports;
  #requestCount = 0;
  #trialCount = 0;
  /** The reservation whose reply has taken the snapshot. */
  #opener: Wanted | undefined;

  constructor(txn: Txn) {
    const { services } = txn;
    this.#services = services;
    this.#txn = txn;
    this.#reports = new HolderReports(services, txn.footprint.grants);
    services.contention.openBlocks++;
    this.hotQueue = new HotQueue(txn, this.tracker);
  }

  /** Tracks a read of keys. Returns a promise if it has to reserve them first. */
  beforeGet(reader: Reader, keys: readonly Key[]): Promise<void> | undefined {
    const read = this.tracker.readOf(reader.advisor, reader.tableId);
    if (read === undefined) return undefined;
    const isFirst = keys.length > 0 && read.keys.size === 0 && read.scan === undefined;
    this.tracker.noteKeys(read, keys);
    if (keys.length > KEYS_MAX.value || this.hotQueue.protects(read)) return undefined;
    const trial = isFirst ? this.#trialOf(read, reader) : undefined;
    const ahead =
      this.#enterQueue(read, trial) ?? (trial && this.#reserveKeys(trial, keys, reader.table));
    if (ahead !== undefined) return ahead.then(() => this.beforeGet(reader, keys));
    const wanted = wantedBy(read, reader.filter);
    return wanted && this.#reserveKeys(wanted, keys, reader.table);
  }

  /**
   * Tracks a lookup that has found no row. The transaction may be about to insert it, so this may reserve the key and
   * look it up again with `lookUp`. The key must not be in the read set yet, because the snapshot may have to move.
   */
  afterMiss(
    { advisor, table, tableId, filter }: Reader,
    key: Key,
    lookUp: () => MaybePromise<Values>,
  ): Promise<Values> | undefined {
    const read = this.tracker.readOf(advisor, tableId);
    if (read === undefined || read.hasMissed || !read.isPlain) return undefined;
    read.hasMissed = true;
    const advice = read.reserved === 'exclusive' ? undefined : advisor.adviceForMiss(tableId);
    const wanted = advice && wantedBy(read, filter, advice);
    if (wanted === undefined) return undefined;
    return this.#reserveKeys(wanted, [key], table).then(async () => {
      const values = await lookUp();
      read.hasMissed = values[0] === undefined;
      return values;
    });
  }

  /** Returns a promise if a scan has to reserve its next batch first. */
  beforeBatch(
    reader: Reader,
    remaining: Span,
    next: () => NextRead | undefined,
  ): Promise<void> | undefined {
    const read = this.tracker.readOf(reader.advisor, reader.tableId);
    if (read === undefined) return undefined;
    const trial = read.scan === undefined ? this.#trialOf(read, reader) : undefined;
    read.scan ??= { span: remaining, filter: reader.filter };
    if (this.hotQueue.protects(read)) return undefined;
    const ahead = this.#enterQueue(read, trial) ?? (trial && this.#reserveBatch(trial, next));
    if (ahead !== undefined) return ahead.then(() => this.beforeBatch(reader, remaining, next));
    const wanted = wantedBy(read, reader.filter);
    if (wanted === undefined || (wanted.advice.isGuess && isLongScan(read, reader, remaining)))
      return undefined;
    const { hasOverlap } = this.hotQueue;
    return this.#reserveBatch(wanted, next).then(() =>
      this.hotQueue.hasOverlap === hasOverlap
        ? undefined
        : this.beforeBatch(reader, remaining, next),
    );
  }

  #reserveBatch(wanted: Wanted, next: () => NextRead | undefined): Promise<void> {
    const visit = (): MaybePromise<boolean> => {
      const batch = next();
      return batch === undefined || this.#reserve(wanted, batch);
    };
    // After a split or merge, `next` has the new bounds of the batch.
    return Promise.resolve(byRange(this.#services.router, [KEY_MIN], placeKey, visit));
  }

  #trialOf(read: TrackedRead, { filter }: Reader): Wanted | undefined {
    const advice = read.advisor.adviceForTrial(read.tableId);
    if (advice === undefined || this.#trialCount++ >= TRIALS_MAX.value) return undefined;
    return wantedBy(read, filter, advice);
  }

  #enterQueue(read: TrackedRead, trial: Wanted | undefined): Promise<void> | undefined {
    const entry = this.hotQueue.enter(read, trial?.advice);
    if (entry === undefined) return undefined;
    const wanted = { read, advice: entry.advice, filter: undefined, isQueue: true };
    return this.#reserveKeys(wanted, [entry.key], undefined).then(async () => {
      if (this.hotQueue.hasOverlap && this.hotQueue.seemsReadOnly) this.#leaveQueue(entry);
      if (!this.hotQueue.isInCrowd && trial === undefined) return;
      // The only leader has chosen the snapshot after the wait.
      if (this.#opener === wanted && !this.#txn.hasSeveralRanges) return;
      // Most reads will not go to their leaders, so the snapshot must include the commit of the previous holder.
      const now = await this.#txn.access.gather();
      this.#txn.checkActive();
      await this.#advance(read, now);
    });
  }

  /** Lets the next block go on. Unlike a release, this message leaves the transaction's locks alone. */
  #leaveQueue({ key, advice }: QueueEntry): void {
    const { router } = this.#services;
    const { rangeId, generation } = router.find(key);
    router.cast({
      kind: 'idle',
      rangeId,
      generation,
      txnId: this.#txn.txnId,
      idleMs: advice.timeoutMs,
    });
    this.hotQueue.isInCrowd = false;
  }

  afterBatch({ advisor, tableId }: Reader, span: Span): void {
    const read = this.tracker.readOf(advisor, tableId);
    if (read === undefined) return;
    this.tracker.noteSpan(read, span);
    const { writes } = this.#txn.footprint;
    if (read.wasWritten || writes.isEmpty || !writes.touches(span)) return;
    this.tracker.noteOwnWritesIn(read);
    this.hotQueue.noteOwnWritesIn(read, span);
  }

  /**
   * Learns from a failure. A replay of the transaction then requests its reservations again, because one may be lost.
   */
  noteFailure(error: unknown): void {
    if (!(error instanceof ReadConflict)) return;
    this.tracker.noteConflict(error);
    this.hotQueue.noteConflict(error.key);
    this.#held = [];
  }

  /** Reserves keys in the order of their ranges. */
  async #reserveKeys(
    wanted: Wanted,
    keys: readonly Key[],
    table: TableFence | undefined,
  ): Promise<void> {
    const fences = this.#txn.footprint.fences.fencesToCheck(table);
    await byRange(this.#services.router, [...keys].sort(), placeKey, (range, some) => {
      const here = some.length === keys.length ? keys : some;
      return this.#reserve(wanted, {
        range,
        request: { kind: 'get', keys: here, ts: TS_ZERO, fences },
        isPart: here !== keys,
      });
    });
  }

  /**
   * Reserves what the next read covers, unless the transaction has done so already or has reached its limit. Returns
   * false if the range has split or merged.
   */
  async #reserve(wanted: Wanted, next: NextRead): Promise<boolean> {
    const {
      read,
      advice: { mode },
    } = wanted;
    const isOfRows = mode !== 'trial' && wanted.isQueue !== true;
    read.isAdvised ||= isOfRows;
    read.hasTrial ||= mode === 'trial';
    try {
      if (!this.#isNeeded(next.request, wanted)) return true;
      if (isOfRows) read.reserved = mode;
      return await this.#send(wanted, next);
    } catch (error) {
      // The ordinary read reports this error, if it applies there too.
      if (!(error instanceof KvError) || error.code !== 'too_old') throw error;
      return true;
    }
  }

  #isNeeded(request: SnapshotRead, { advice, filter }: Wanted): boolean {
    if (this.#requestCount >= RESERVATIONS_MAX.value) return false;
    const spans = spansOf(request);
    if (spans.some(({ start, end }) => Math.max(start.length, end.length) > KEY_BYTES_MAX.value))
      return false;
    const held = this.#held.filter(({ mode, filterId }) => {
      const isAsStrong = mode === 'exclusive' || mode === advice.mode;
      return isAsStrong && (filterId === undefined || filterId === filter?.id);
    });
    return !spans.every((span) => held.some((h) => h.spans.some((each) => spanCovers(each, span))));
  }

  /** Returns false if the range has split or merged. */
  async #send(wanted: Wanted, next: NextRead): Promise<boolean> {
    const { range, request } = next;
    const { snapshot, followerReads: reads } = this.#txn;

    const { tableId, advisor } = wanted.read;
    const isOpening = snapshot.ts === undefined;
    // In these cases, another request is going to take the snapshot.
    const isLeft =
      next.isPart === true || (isLoneTrial(wanted) && advisor.adviceFor(tableId) !== undefined);
    if (isOpening && isLeft && this.#castTrial(wanted, next)) return true;
    const ts = await snapshot.read(() => {
      const reservation = this.#begin(range, wanted, false);
      const mayWait = wanted.isQueue === true || !this.#services.contention.isUncontended(tableId);
      const kind = isLoneTrial(wanted) ? 'read' : mayWait ? 'queued' : 'reserved';
      const opening = reads.open(range, { ...request, reservation }, kind);
      // TXN-45: before its first read, a session can already hold a turn, locks or the reservations of a rerun.
      return this.#watch(opening, range);
    });
    this.#txn.checkActive();
    // Otherwise the saved reply may be that of the same read's trial.
    const opened = isOpening ? reads.savedReply(request, ts) : undefined;
    if (opened !== undefined) {
      this.#opener = wanted;
      this.#keep(wanted, next, opened, ts);
      return true;
    }
    if (this.#castTrial(wanted, next)) return true;
    const reservation = this.#begin(range, wanted, true);
    const sent = reads.sendAhead(range, { ...request, ts, reservation });
    const reply = await this.#watch(sent, range);
    this.#txn.checkActive();
    if (reply.kind === 'lockRefused') this.hotQueue.noteOverlap(wanted.read, wanted.advice);
    if (!isRead(reply)) return reply.kind !== 'moved';
    const { openedAt = ts } = reply;
    this.#keep(wanted, next, reply, openedAt);
    if (openedAt > ts) await this.#advance(wanted.read, openedAt);
    return true;
  }

  /** Sends the trial of a block without a rival, if waiting for it would cost a round trip. Returns whether it did. */
  #castTrial(wanted: Wanted, { range, request }: NextRead): boolean {
    if (!isLoneTrial(wanted)) return false;
    const { router, self, shortcuts } = this.#services;
    const { access, snapshot } = this.#txn;
    const isLed = snapshot.ts !== undefined && router.leaderOf(range.rangeId) === self;
    const claim = {
      kind: 'claim',
      isLed,
      hasRemoteRead: false,
      isOptional: true,
      mayOverlap: shortcuts['overlapped-claims'],
    } as const;
    if (access.plan(claim, range.rangeId).reserves !== 'without waiting') return false;
    const reservation = { ...this.#begin(range, wanted, true), ifTaken: 'share' as const };
    router.cast(routed({ ...request, reservation }, range));
    return true;
  }

  async #advance({ advisor }: TrackedRead, to: Timestamp): Promise<void> {
    const { snapshot, footprint } = this.#txn;
    if (snapshot.isPinned || snapshot.isHeld || to <= (snapshot.ts ?? to)) return;
    const change = await snapshot.advance(to);
    if (change === undefined) {
      reached('reservation: the snapshot was advanced');
      return;
    }
    const conflict = footprint.reads.conflictAt(change.key);
    this.tracker.noteConflict(conflict);
    this.hotQueue.noteConflict(conflict.key);
    if (advisor.offerReplay(conflict)) throw conflict;
  }

  /** Records a request before it is sent, because the leader may grant it even if the reply is lost. */
  #begin(
    range: RangeDescriptor,
    { read, advice, filter }: Wanted,
    hasSnapshot: boolean,
  ): Reservation {
    const { txnId } = this.#txn;
    this.#txn.checkActive();
    const { mode, timeoutMs, isNoWait } = advice;
    this.#requestCount++;
    this.#reports.noteRequest(range.rangeId, timeoutMs);
    const mayRefuse = hasSnapshot && this.hotQueue.avoidsOverlap(read, advice);
    const ifTaken = mayRefuse ? 'refuse' : isNoWait ? 'share' : 'wait';
    return { txnId, mode, timeoutMs, isWholeTable: false, ifTaken, hasSnapshot, filter };
  }

  #keep(
    { read, advice, filter, isQueue }: Wanted,
    next: NextRead,
    reply: ReadReply,
    ts: Timestamp,
  ): void {
    const { request } = next;
    const { mode } = advice;
    if (reply.waitedMs !== undefined && reply.waitedMs > 0) {
      this.#txn.waitCount++;
      // The grant counts as progress, so no report is due.
      this.#reports.noteRequest(next.range.rangeId, advice.timeoutMs);
      // A trial may have waited for another reader, which is no sign of contention.
      if (mode !== 'trial') read.advisor.noteWait(read.tableId);
      if (isQueue === true) this.hotQueue.noteWait();
      else read.hasQueued = true;
    }
    const [table] = request.fences;
    if (request.kind === 'get' && reply.kind === 'values' && table !== undefined)
      this.#txn.footprint.rows.add(request.keys, reply.values, table, ts);
    let spans = spansOf(request);
    if (request.kind === 'scan' && reply.kind !== 'values') {
      spans = [coveredPart(request.span, reply.resume, request.reverse)];
    }
    this.#held.push({ mode, spans, filterId: filter?.id });
  }

  /**
   * Returns whether other writers of these rows already wait for the transaction, so that its locks can be optimistic
   * (TXN-34). Conflicts on other rows of the table then cost it no round trips.
   */
  excludesWriters(tableId: number, keys: readonly Key[]): boolean {
    if (this.hotQueue.isAloneIn(tableId)) return true;
    // After a wait, a cycle or a timeout may have let another transaction past the reservation.
    if (this.#txn.waitCount > 0 || this.#held.length === 0) return false;
    const isReserved = (key: Key): boolean =>
      this.tracker.reads.some((read) => read.reserved === 'exclusive' && read.keys.has(key));
    return keys.every(isReserved) && this.#services.contention.hasOnlyQueuedWriters(tableId);
  }

  /** Tells the leaders that have not heard of the transaction for a while that it is not idle. */
  reportProgress(): void {
    this.#reports.report();
  }

  /**
   * Awaits a read that may queue while the transaction holds other reservations or locks. The deadlock detector finds a
   * cycle across ranges, or through the session's advisory locks.
   */
  async #watch<T>(sent: MaybePromise<T>, range: RangeDescriptor): Promise<T> {
    const { grants } = this.#txn.footprint;
    const unwatch = this.#services.deadlocks.watch(
      grants,
      range,
      () => undefined,
      this.#txn.cancellation,
      this.hotQueue.isInCrowd && this.#requestCount === 1 && grants.isEmpty,
    );
    try {
      return await sent;
    } finally {
      unwatch();
    }
  }

  /** Records that a one-phase commit has released the reservations in its range. */
  noteReleased(rangeId: number): void {
    this.#reports.noteReleased(rangeId);
  }

  /** `isAborted` is true if the transaction has ended with a conflict or a deadlock. */
  end(hasWrites: boolean, isAborted: boolean): void {
    this.tracker.noteEnd(hasWrites, isAborted);
    if (hasWrites || isAborted) this.hotQueue.end(isAborted);
    this.#services.contention.openBlocks--;
    this.#reports.end();
  }
}

function isLoneTrial({ advice, read }: Wanted): boolean {
  return advice.mode === 'trial' && !read.advisor.hasRival();
}

function wantedBy(
  read: TrackedRead,
  filter: ReadFilter | undefined,
  advice = read.advisor.adviceFor(read.tableId),
): Wanted | undefined {
  if (advice === undefined) return undefined;
  const rows = reservedRowsOf(filter, advice.policyRole);
  return rows && { read, advice, filter: rows.filter };
}

/** Returns whether a scan uses all rows of a whole index, or of more than one batch. */
function isLongScan({ spans }: TrackedRead, { filter }: Reader, { start, end }: Span): boolean {
  if (filter?.rejectsRows === true) return false;
  const last = spans.at(-1);
  return start === indexPrefixOf(start) || last?.end === start || last?.start === end;
}

function spansOf(request: SnapshotRead): readonly Span[] {
  return request.kind === 'get' ? request.keys.map(pointSpan) : [request.span];
}
