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
import {
  intersectSpans,
  keyAfter,
  pointSpan,
  spanContains,
  spanCovers,
  KEY_MIN,
} from '../../../base/span.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import { tableSpan } from '../../../base/kv/keyspace.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError, ReadConflict } from '../../../base/kv/kv-errors.ts';
import type {
  ReadAdvisor,
  ReservationAdvice,
  ReservationMode,
} from '../../../base/kv/read-advisor.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { Reservation } from '../../protocol/requests.ts';
import type { RangeReply, ReadReply } from '../../protocol/replies.ts';
import { isRead } from '../../protocol/replies.ts';
import { coveredPart } from '../../protocol/reservations.ts';
import type { SnapshotRead } from '../../replica/closed-read.ts';
import { byRange, placeKey } from '../routing/by-range.ts';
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

type Txn = TxnContext<'self' | 'env' | 'router' | 'contention' | 'deadlocks' | 'version'> & {
  readonly snapshot: Pick<TxnSnapshot, 'ts' | 'read' | 'advance' | 'isPinned' | 'isHeld'>;
  readonly footprint: Pick<Footprint, 'reads' | 'writes' | 'fences' | 'grants' | 'rows'>;
  readonly followerReads: Pick<FollowerReads, 'open' | 'sendAhead' | 'savedReply'>;
  waitCount: number;
};

/** The limits on a transaction's reservations, on the keys of each, and on the bytes of a key. */
const RESERVATIONS_MAX = 192;
const KEYS_MAX = 64;
const KEY_BYTES_MAX = 512;
/** A reservation that is taken after its scan covers at most this much of each span. */
const LATE_SCAN = { limitRows: 1000, limitBytes: 512 << 10 };

/** The request that the ordinary read path is about to send. Its `ts` is not set yet. */
export interface NextRead {
  readonly range: RangeDescriptor;
  readonly request: SnapshotRead;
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
}

interface Held {
  readonly filterId: string | undefined;
  readonly mode: ReservationMode;
  readonly spans: readonly Span[];
}

export class TxnReservations {
  readonly tracker: ReadTracker;
  readonly #services: Txn['services'];
  readonly #txn: Txn;
  #held: Held[] = [];
  readonly #reports: HolderReports;
  #requestCount = 0;

  constructor(txn: Txn) {
    const { services } = txn;
    this.#services = services;
    this.#txn = txn;
    this.#reports = new HolderReports(services, txn.footprint.grants);
    this.tracker = new ReadTracker(services.contention, services.env.clock.wallMs(), (read) =>
      this.#reserveLate(read),
    );
  }

  /** Tracks a read of keys. Returns a promise if it has to reserve them first. */
  beforeGet(reader: Reader, keys: readonly Key[]): Promise<void> | undefined {
    const read = this.tracker.readOf(reader.advisor, reader.tableId);
    if (read === undefined) return undefined;
    const starting = this.#start(read);
    if (starting !== undefined) return starting.then(() => this.beforeGet(reader, keys));
    this.tracker.noteKeys(read, keys);
    const wanted = keys.length > KEYS_MAX ? undefined : wantedBy(read, reader.filter);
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
  beforeBatch(reader: Reader, next: () => NextRead | undefined): Promise<void> | undefined {
    const read = this.tracker.readOf(reader.advisor, reader.tableId);
    if (read === undefined) return undefined;
    const starting = this.#start(read);
    if (starting !== undefined) return starting.then(() => this.beforeBatch(reader, next));
    const wanted = wantedBy(read, reader.filter);
    if (wanted === undefined) return undefined;
    const visit = (): MaybePromise<boolean> => {
      const batch = next();
      return batch === undefined || this.#reserve(wanted, batch);
    };
    // After a split or merge, `next` has the new bounds of the batch.
    return Promise.resolve(byRange(this.#services.router, [KEY_MIN], placeKey, visit));
  }

  #start(read: TrackedRead): Promise<void> | undefined {
    if (read.isStarted) return undefined;
    read.isStarted = true;
    const waiting = read.advisor.noteStart(read.tableId);
    this.#txn.cancellation.meter?.trace?.watch({ name: 'first-run wait' }, waiting);
    return waiting?.then(() => {
      this.#txn.waitCount++;
      this.#txn.checkActive();
      if (this.#txn.cancellation.isCancelled) throw new KvError('cancelled', 'cancelled');
    });
  }

  afterBatch({ advisor, tableId, filter }: Reader, span: Span): void {
    const read = this.tracker.readOf(advisor, tableId);
    if (read === undefined) return;
    this.tracker.noteSpan(read, span, filter);
    const { writes } = this.#txn.footprint;
    if (!read.wasWritten && !writes.isEmpty && writes.touches(span))
      this.tracker.noteOwnWritesIn(read, span);
  }

  /**
   * Learns from a failure. A replay of the transaction then requests its reservations again, because one may be lost.
   */
  noteFailure(error: unknown): void {
    if (!(error instanceof ReadConflict)) return;
    this.tracker.noteConflict(error);
    this.#held = [];
  }

  /** Reserves keys in the order of their ranges. */
  async #reserveKeys(wanted: Wanted, keys: readonly Key[], table: TableFence): Promise<void> {
    const fences = this.#txn.footprint.fences.fencesToCheck(table);
    await byRange(this.#services.router, [...keys].sort(), placeKey, (range, some) => {
      const here = some.length === keys.length ? keys : some;
      return this.#reserve(wanted, {
        range,
        request: { kind: 'get', keys: here, ts: TS_ZERO, fences },
      });
    });
  }

  /**
   * Reserves what the next read covers, unless the transaction has done so already or has reached its limit. Returns
   * false if the range has split or merged.
   */
  async #reserve(wanted: Wanted, next: NextRead): Promise<boolean> {
    wanted.read.isAdvised = true;
    try {
      if (wanted.advice.isWholeTable) await this.#reserveFirstRange(wanted, next);
      if (!this.#isNeeded(next.request, wanted)) return true;
      wanted.read.reserved = wanted.advice.mode;
      return await this.#send(wanted, next);
    } catch (error) {
      // The ordinary read reports this error, if it applies there too.
      if (!(error instanceof KvError) || error.code !== 'too_old') throw error;
      return true;
    }
  }

  /**
   * A table is reserved one range at a time, so its readers could still form a cycle across ranges. They therefore all
   * queue in its first range, with a read of a key that has no row.
   */
  async #reserveFirstRange(wanted: Wanted, next: NextRead): Promise<void> {
    const key = keyAfter(tableSpan(wanted.read.tableId).start);
    if (spanContains(next.range, key)) return;
    const request = { kind: 'get', keys: [key], ts: TS_ZERO, fences: next.request.fences } as const;
    if (!this.#isNeeded(request, wanted)) return;
    await this.#send(wanted, { range: this.#services.router.find(key), request });
  }

  #isNeeded(request: SnapshotRead, { advice, filter }: Wanted): boolean {
    if (this.#requestCount >= RESERVATIONS_MAX) return false;
    const spans = spansOf(request);
    if (spans.some(({ start, end }) => Math.max(start.length, end.length) > KEY_BYTES_MAX))
      return false;
    const held = this.#held.filter(({ mode, filterId }) => {
      const isAsStrong = mode === 'exclusive' || advice.mode === 'shared';
      return isAsStrong && (filterId === undefined || filterId === filter?.id);
    });
    return !spans.every((span) => held.some((h) => h.spans.some((each) => spanCovers(each, span))));
  }

  /** Returns false if the range has split or merged. */
  async #send(wanted: Wanted, next: NextRead): Promise<boolean> {
    const { range, request } = next;
    const { snapshot, followerReads: reads } = this.#txn;

    const { tableId } = wanted.read;
    const ts = await snapshot.read(() => {
      const reservation = this.#begin(range, wanted, false);
      const mayWait = !this.#services.contention.isUncontended(tableId);
      return reads.open(range, { ...request, reservation }, mayWait);
    });
    this.#txn.checkActive();
    const opened = reads.savedReply(request, ts);
    if (opened !== undefined) {
      this.#keep(wanted, next, opened, ts);
      return true;
    }
    const reservation = this.#begin(range, wanted, true);
    const sent = reads.sendAhead(range, { ...request, ts, reservation });
    const reply = await this.#watch(sent, range);
    this.#txn.checkActive();
    if (!isRead(reply)) return reply.kind !== 'moved';
    const { openedAt = ts } = reply;
    this.#keep(wanted, next, reply, openedAt);
    if (openedAt <= ts || snapshot.isPinned || snapshot.isHeld) return true;
    const change = await snapshot.advance(openedAt);
    if (change === undefined) {
      reached('reservation: the snapshot was advanced');
      return true;
    }
    const conflict = this.#txn.footprint.reads.conflictAt(change.key);
    this.tracker.noteConflict(conflict);
    if (wanted.read.advisor.offerReplay(conflict)) throw conflict;
    return true;
  }

  /**
   * Reserves the spans of a read that has only just learned to do so, without waiting. Other sessions now skip the
   * first-run gate, and no row lock would keep them from missing the rows that this transaction inserts.
   */
  #reserveLate(read: TrackedRead): void {
    const { ts } = this.#txn.snapshot;
    if (read.isAdvised || ts === undefined) return;
    const { router, self } = this.#services;
    for (const { start, end, filter } of read.spans) {
      const wanted = wantedBy(read, filter);
      if (wanted?.advice.mode !== 'exclusive') return;
      const range = router.find(start);
      const span = intersectSpans({ start, end }, range);
      if (span === undefined) continue;
      const scan = { kind: 'scan', span, ts, reverse: false, fences: [], ...LATE_SCAN } as const;
      if (!this.#isNeeded(scan, wanted)) continue;
      const { rangeId, generation } = range;
      const reservation = { ...this.#begin(range, wanted, true), isNoWait: true };
      router.cast({ ...scan, rangeId, generation, openedBy: self, reservation });
    }
  }

  /** Records a request before it is sent, because the leader may grant it even if the reply is lost. */
  #begin(range: RangeDescriptor, { advice, filter }: Wanted, hasSnapshot: boolean): Reservation {
    const { txnId } = this.#txn;
    this.#txn.checkActive();
    const { mode, timeoutMs, isWholeTable, isNoWait } = advice;
    this.#requestCount++;
    this.#reports.noteRequest(range.rangeId, timeoutMs);
    return { txnId, mode, timeoutMs, isWholeTable, isNoWait, hasSnapshot, filter };
  }

  #keep({ read, advice, filter }: Wanted, next: NextRead, reply: ReadReply, ts: Timestamp): void {
    const { range, request } = next;
    const { mode, isWholeTable } = advice;
    if (reply.waitedMs !== undefined && reply.waitedMs > 0) {
      this.#txn.waitCount++;
      read.advisor.noteWait(read.tableId);
      read.hasQueued ||= !isWholeTable;
    }
    const [table] = request.fences;
    if (request.kind === 'get' && reply.kind === 'values' && table !== undefined)
      this.#txn.footprint.rows.add(request.keys, reply.values, table, ts);
    let spans = spansOf(request);
    if (isWholeTable) spans = [intersectSpans(tableSpan(read.tableId), range) ?? range];
    else if (request.kind === 'scan' && reply.kind !== 'values') {
      spans = [coveredPart(request.span, reply.resume, request.reverse)];
    }
    this.#held.push({ mode, spans, filterId: filter?.id });
  }

  /** Tells the leaders that have not heard of the transaction for a while that it is not idle. */
  reportProgress(): void {
    this.#reports.report();
  }

  /**
   * Awaits a read that may queue while the transaction holds other reservations or locks. The deadlock detector finds a
   * cycle across ranges, or through the session's advisory locks.
   */
  async #watch(sent: MaybePromise<RangeReply>, range: RangeDescriptor): Promise<RangeReply> {
    const unwatch = this.#services.deadlocks.watch(
      this.#txn.footprint.grants,
      range,
      () => undefined,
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
    this.#reports.end();
  }
}

function wantedBy(
  read: TrackedRead,
  filter: ReadFilter | undefined,
  advice = read.advisor.adviceFor(read.tableId),
): Wanted | undefined {
  if (advice === undefined) return undefined;
  const rows = reservedRowsOf(advice.isWholeTable ? undefined : filter, advice.policyRole);
  return rows && { read, advice, filter: rows.filter };
}

function spansOf(request: SnapshotRead): readonly Span[] {
  return request.kind === 'get' ? request.keys.map(pointSpan) : [request.span];
}
