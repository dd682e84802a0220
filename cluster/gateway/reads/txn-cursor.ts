/**
 * A transaction's scan cursor. It reads batches from one range after another at the snapshot, and overlays the
 * transaction's own writes before it applies the row limit. The span that each batch covers is added to the read set.
 * Large scans get their rows packed, in the format in which the replica holds them.
 */
import { must } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { DecodedColumns, PackedPart } from '../../../base/packed-rows.ts';
import { packRows, patchedParts, unpacked } from '../../../base/packed-rows.ts';
import type { Span } from '../../../base/span.ts';
import { intersectSpans, keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import type { KvCursor, KvRow, ScanOptions, TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { ScanRequest, Unrouted, Write } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import { coveredPart } from '../../protocol/reservations.ts';
import type { ConflictAvoidance, ScannedPart } from '../reservations/conflict-avoidance.ts';
import { atKey, unlessMoved } from '../routing/by-range.ts';
import { ReadAhead } from './read-ahead.ts';
import type { WriteBuffer } from '../writes/write-buffer.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { TxnSnapshot } from './txn-snapshot.ts';
import type { FollowerReads } from './follower-reads.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { LargeValueReader, RowBatch, WantedValues } from '../../../base/kv/whole-rows.ts';
import { UnfetchedRows } from '../../../base/kv/whole-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

export type ScanningTxn = TxnContext<'router'> &
  LargeValueReader & {
    readonly snapshot: Pick<TxnSnapshot, 'read' | 'ts'>;
    readonly footprint: Pick<Footprint, 'fences'> & {
      readonly reads: Pick<Footprint['reads'], 'addSpan'>;
      readonly deferred: Pick<Footprint['deferred'], 'flush'>;
    };
    readonly followerReads: Pick<FollowerReads, 'open' | 'send' | 'isLocal' | 'isRemote'>;
    readonly avoidance: ConflictAvoidance;
  };

const BATCH_ROWS = threshold('txn-cursor.BATCH_ROWS', 1000, 4);
const BATCH_BYTES = threshold('txn-cursor.BATCH_BYTES', 512 * 1024, 200);
/** After a small first batch, each batch may be this many times as large as the one before. */
const BATCH_GROWTH = threshold('txn-cursor.BATCH_GROWTH', 4, 1);
/** Under a LIMIT, a scan reserves this many batches one by one (TXN-22). Any other scan reserves its whole span. */
const LIMITED_BATCHES_MAX = threshold('txn-cursor.LIMITED_BATCHES_MAX', 100, 1);

export class TxnCursor implements KvCursor {
  isExhausted: boolean;
  readonly #txn: ScanningTxn;
  readonly #table: TableFence | undefined;
  readonly #filter: ReadFilter | undefined;
  /** Returns the writes to overlay. Those of a view end at the view's creation. */
  readonly #writes: () => WriteBuffer;
  readonly #isReverse: boolean;
  readonly #wanted: WantedValues;
  /** The span that remains to be read. */
  #remaining: Span;
  #limit: number;
  #batchRows: number;
  /** Whether further batches are requested as packed rows. */
  #isPacked = false;
  #limitedBatchesLeft: number;
  /** Whether the current batch must be covered by a reservation. */
  #isReserving = false;
  #hasBegun = false;
  #decodedOf: DecodedColumns | undefined;
  /** Created if the first batch does not end the scan. */
  #ahead: ReadAhead | undefined;
  /** The rest of a batch whose rows need large values. */
  #unfetched: UnfetchedRows | undefined;

  constructor(
    txn: ScanningTxn,
    span: Span,
    table: TableFence | undefined,
    options: ScanOptions,
    writes: () => WriteBuffer,
  ) {
    this.#txn = txn;
    this.#table = table;
    this.#filter = options.filter;
    this.#writes = writes;
    this.#remaining = span;
    this.isExhausted = span.start >= span.end;
    this.#isReverse = options.reverse ?? false;
    this.#wanted = table ?? options;
    this.#limit = options.limit ?? Number.POSITIVE_INFINITY;
    const isLimited = (options.expectedRows ?? this.#limit) < Infinity;
    this.#limitedBatchesLeft = isLimited ? LIMITED_BATCHES_MAX.value : 0;
    this.#batchRows = Math.max(
      1,
      Math.min(BATCH_ROWS.value, options.expectedRows ?? BATCH_ROWS.value),
    );
  }

  next(): MaybePromise<readonly KvRow[] | undefined> {
    return thenMaybe(this.#next(), rowsOf);
  }

  nextPacked(decodedOf?: DecodedColumns): MaybePromise<readonly PackedPart[] | undefined> {
    this.#decodedOf = decodedOf;
    this.#batchRows = Math.max(this.#batchRows, BATCH_ROWS.value);
    this.#isPacked = !this.#isReverse && this.#limit === Number.POSITIVE_INFINITY;
    return thenMaybe(this.#next(), (batch) => {
      if (batch === undefined || 'parts' in batch) return batch?.parts;
      return [{ rows: packRows(batch), from: 0, to: batch.length }];
    });
  }

  #next(): MaybePromise<RowBatch | undefined> {
    if (this.#unfetched !== undefined) return this.#nextWhole(this.#unfetched);
    if (this.isExhausted || this.#limit <= 0) return undefined;
    const flushing = this.#txn.footprint.deferred.flush(this.#table);
    if (flushing !== undefined) return flushing.then(() => this.#next());
    const { snapshot, avoidance } = this.#txn;
    const scanned = this.#scanned(this.#remaining);
    const waiting = this.#hasBegun ? undefined : avoidance.beforeScan(scanned);
    this.#hasBegun = true;
    if (waiting !== undefined) return waiting.then(() => this.#next());
    const reason = avoidance.beforeBatch(scanned);
    this.#isReserving = reason !== undefined;
    if (this.#isReserving)
      return this.#reserveAndFetch(reason === 'new' || this.#limitedBatchesLeft-- > 0);
    if (snapshot.ts !== undefined) return this.#fetch(snapshot.ts);
    return thenMaybe(this.#snapshot(), (ts) => this.#fetch(ts));
  }

  #scanned(span: Span): ScannedPart {
    return { span, table: this.#table, filter: this.#filter };
  }

  #nextWhole(rows: UnfetchedRows): MaybePromise<RowBatch> {
    return thenMaybe(rows.next(this.#txn), (batch) => {
      if (!rows.isDone) return batch;
      this.#unfetched = undefined;
      this.isExhausted = this.#remaining.start >= this.#remaining.end;
      return batch;
    });
  }

  /** Reserves the next batch or the whole remaining span, in the round trip of that batch if it needs one. */
  #reserveAndFetch(isBatchOnly: boolean): MaybePromise<RowBatch | undefined> {
    const { snapshot, followerReads, avoidance } = this.#txn;
    let early: { span: Span; ts: Timestamp; reply: RangeReply } | undefined;
    const fetch = async (): Promise<void> => {
      const ts = await this.#snapshot();
      const span = this.#partOf(this.#remaining);
      early = span && { span, ts, reply: await this.#send(span, ts) };
    };
    const isRemote =
      snapshot.ts === undefined ||
      !followerReads.isLocal(this.#rangeOf(this.#remaining), snapshot.ts);
    const part = isBatchOnly ? this.#partOf(this.#remaining) : undefined;
    const reach = part && { rows: this.#limitRows(), isReverse: this.#isReverse };
    const scan = this.#scanned(part ?? this.#remaining);
    const reserving = avoidance.reserveScan(scan, reach, isRemote ? fetch : undefined);
    return thenMaybe(
      thenMaybe(reserving, () => this.#snapshot()),
      (ts) =>
        early?.ts === ts && early.reply.kind !== 'moved'
          ? this.#take(early.span, early.reply, ts)
          : this.#fetch(ts),
    );
  }

  close(): void {
    this.#limit = 0;
    this.#unfetched = undefined;
    this.#ahead?.clear();
  }

  /** Returns the snapshot. The first batch can take it. */
  #snapshot(): MaybePromise<Timestamp> {
    return this.#txn.snapshot.read(() => {
      const span = this.#partOf(this.#remaining);
      return (
        span && this.#txn.followerReads.open(this.#rangeOf(span), this.#request(span, TS_ZERO))
      );
    });
  }

  #fetch(ts: Timestamp): MaybePromise<RowBatch | undefined> {
    const range = this.#rangeOf(this.#remaining);
    const span = this.#partOf(this.#remaining, range);
    if (span === undefined)
      throw new KvError('unavailable', 'no known range contains the keys to scan');
    const reply = this.#ahead?.take(span, ts) ?? this.#send(span, ts, range);
    // Read ahead only in a long scan, because a short one may never reach the next ranges.
    if (
      this.#ahead !== undefined &&
      this.#limit === Infinity &&
      this.#batchRows >= BATCH_ROWS.value
    ) {
      const partAfter = (part: Span): Span | undefined => this.#partOf(this.#remainderAfter(part));
      const { memory } = this.#txn.cancellation;
      this.#ahead.prefetch(span, ts, {
        partAfter,
        send: (part) => this.#send(part, ts),
        hasRoomFor: (batches) => memory?.coverRead(batches * BATCH_BYTES.value, true) !== false,
      });
    }
    if (!(reply instanceof Promise) && reply.kind !== 'moved') return this.#take(span, reply, ts);
    return thenMaybe(reply, (answer) =>
      answer.kind === 'moved' ? this.#fetchMoved(ts) : this.#take(span, answer, ts),
    );
  }

  /** After a split or merge, the next batch has other bounds. */
  async #fetchMoved(ts: Timestamp): Promise<RowBatch | undefined> {
    this.#ahead?.clear();
    const { span, reply } = await atKey(
      this.#txn.services.router,
      this.#remaining.start,
      async () => {
        const part = must(this.#partOf(this.#remaining));
        const answer = unlessMoved(await this.#send(part, ts));
        return answer && { span: part, reply: answer };
      },
    );
    return this.#take(span, reply, ts);
  }

  /**
   * Returns the next piece of `span` to request. It lies in one range, and contains no more of the transaction's own
   * writes than fit in a batch.
   */
  #partOf(span: Span, range?: RangeDescriptor): Span | undefined {
    const part =
      span.start < span.end ? intersectSpans(span, range ?? this.#rangeOf(span)) : undefined;
    const writes = this.#writes();
    return part !== undefined && writes.isLarge ? writes.firstPartOf(part, this.#isReverse) : part;
  }

  #rangeOf(span: Span): RangeDescriptor {
    const { router } = this.#txn.services;
    return this.#isReverse ? router.findBefore(span.end) : router.find(span.start);
  }

  /** Returns the span that remains to be read after `part`. */
  #remainderAfter(part: Span): Span {
    return this.#isReverse
      ? { start: this.#remaining.start, end: part.start }
      : { start: part.end, end: this.#remaining.end };
  }

  #send(span: Span, ts: Timestamp, range = this.#rangeOf(span)): MaybePromise<RangeReply> {
    return this.#txn.followerReads.send(range, this.#request(span, ts));
  }

  /** The transaction's own deletions may hide some rows, so it requests a few extra. */
  #limitRows(): number {
    return Math.min(this.#batchRows, this.#limit + (this.#writes().isEmpty ? 0 : 16));
  }

  #request(span: Span, ts: Timestamp): Unrouted<ScanRequest> {
    return {
      kind: 'scan',
      span,
      ts,
      reverse: this.#isReverse,
      limitRows: this.#limitRows(),
      limitBytes: BATCH_BYTES.value,
      fences: this.#txn.footprint.fences.fencesToCheck(this.#table),
      isPacked: this.#isPacked,
      // A first read overwrites this field in a copy, which is much faster than adding it.
      openedBy: undefined,
      decodedOf: this.#decodedOf,
    };
  }

  #take(span: Span, reply: RangeReply, ts: Timestamp): MaybePromise<RowBatch | undefined> {
    this.#txn.check(reply);
    const checking = this.#txn.options.rights?.afterRead(ts);
    return checking === undefined
      ? this.#takeChecked(span, reply, ts)
      : checking.then(() => this.#takeChecked(span, reply, ts));
  }

  #takeChecked(span: Span, reply: RangeReply, ts: Timestamp): MaybePromise<RowBatch | undefined> {
    if (reply.kind !== 'rows' && reply.kind !== 'packed') {
      throw new KvError('unavailable', 'unexpected reply to a scan request');
    }
    const covered = coveredPart(span, reply.resume, this.#isReverse);
    const isLong =
      reply.resume !== undefined && Math.min(this.#batchRows, this.#limit) >= BATCH_ROWS.value;
    // The batch may reach further than the leader has expected.
    const reserving = this.#isReserving
      ? this.#txn.avoidance.reserveScan(this.#scanned(covered))
      : undefined;
    if (reserving !== undefined) {
      return reserving.then(() => {
        const moved = must(this.#txn.snapshot.ts);
        return moved === ts ? this.#take(span, reply, ts) : this.#fetch(moved);
      });
    }
    const writes = this.#writes();
    const own = writes.isEmpty ? [] : [...writes.iterate(covered)];
    if (own.length > 0 && reply.kind === 'packed' && reply.parts.some((part) => part.decoded)) {
      // The transaction's own writes can be merged only into rows.
      this.#decodedOf = undefined;
      return this.#fetch(ts);
    }
    const batch =
      reply.kind === 'packed'
        ? { parts: patchedParts(reply.parts, own) }
        : this.#limited(overlay(reply.rows, own, this.#isReverse));
    const isEnded = this.#limit <= 0 && !('parts' in batch);
    this.#addRead(isEnded ? upTo(covered, batch, this.#isReverse) : covered);
    this.#remaining = this.#remainderAfter(covered);
    this.isExhausted = this.#remaining.start >= this.#remaining.end;
    const mayGrow = isLong && this.#txn.followerReads.isRemote(this.#rangeOf(span));
    const rowsMax = mayGrow ? bulkSizes.remoteBatchRows.value : BATCH_ROWS.value;
    this.#batchRows = Math.min(rowsMax, this.#batchRows * BATCH_GROWTH.value);
    if (!this.isExhausted) (this.#ahead ??= new ReadAhead()).note(reply.resume === undefined);
    const isEmpty = 'parts' in batch ? batch.parts.length === 0 : batch.length === 0;
    this.#unfetched = UnfetchedRows.of(batch, this.#wanted);
    if (this.#unfetched !== undefined) {
      this.isExhausted = false;
      return this.#nextWhole(this.#unfetched);
    }
    if (!isEmpty) return batch;
    // A large transaction may have deleted many whole batches. Continue asynchronously then, to avoid a stack overflow.
    return writes.isLarge ? Promise.resolve().then(() => this.#next()) : this.#next();
  }

  #addRead(span: Span): void {
    this.#txn.avoidance.afterBatch(span, this.#table);
    // The TXN-22 mutant leaves reserved reads out of the read set.
    if (this.#isReserving && isBroken('TXN-22')) return;
    this.#txn.footprint.reads.addSpan(span, this.#filter);
  }

  #limited(rows: readonly KvRow[]): readonly KvRow[] {
    const within = rows.length > this.#limit ? rows.slice(0, this.#limit) : rows;
    this.#limit -= within.length;
    return within;
  }
}

function rowsOf(batch: RowBatch | undefined): readonly KvRow[] | undefined {
  return batch !== undefined && 'parts' in batch ? batch.parts.flatMap(unpacked) : batch;
}

/**
 * Trims `covered` to end with the last row returned. A scan that reached its limit does not depend on the keys beyond
 * that row.
 */
function upTo(covered: Span, rows: readonly KvRow[], isReverse: boolean): Span {
  const last = rows.at(-1)?.key;
  if (last === undefined) return covered;
  return isReverse
    ? { start: last, end: covered.end }
    : { start: covered.start, end: keyAfter(last) };
}

/**
 * Merges the transaction's own writes into a batch of rows. `own` is ascending. `rows` and the result are descending if
 * `isReverse`, and otherwise ascending.
 */
function overlay(
  rows: readonly KvRow[],
  own: readonly Write[],
  isReverse: boolean,
): readonly KvRow[] {
  if (own.length === 0) return rows;
  const base = isReverse ? [...rows].reverse() : rows;
  const merged: KvRow[] = [];
  let i = 0;
  for (const { key, value } of own) {
    for (let row = base[i]; row !== undefined && row.key < key; row = base[++i]) merged.push(row);
    if (base[i]?.key === key) i++;
    if (value !== null) merged.push({ key, value });
  }
  merged.push(...base.slice(i));
  return isReverse ? merged.reverse() : merged;
}
