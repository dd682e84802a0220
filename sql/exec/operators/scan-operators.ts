/**
 * Operators that read table rows: point lookups, scans of the primary index, and scans through a secondary index.
 * Output rows contain only the requested columns, followed by the row's key if that is requested.
 */
import { must } from '../../../base/assert.ts';
import type { DecodedColumns, PackedPart } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import type { KvCursor, KvRow, KvTxn, ScanOptions, TableFence } from '../../../base/kv/kv-txn.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import { internalError } from '../../errors/sql-error.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { Suspended, evaluatedNow, OffloadWait, evaluatingWhile } from '../evaluation-wait.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import type { Predicate } from '../../compile/row-env.ts';
import { Yielder, largeValuesOf } from '../operator.ts';
import type { RowReader, TableCodec } from '../tables/table-codec.ts';
import type { ScanColumns } from '../vectors/scan-columns.ts';
import type { Narrow } from '../vectors/selection.ts';
import { SELECTION_ROWS, Selection } from '../vectors/selection.ts';
import { BatchMeter } from '../batch-meter.ts';
import { FetchedMemory } from '../fetched-memory.ts';
import { keysPerRequest, noteFetchedRows } from './key-chunks.ts';
import type { ScanSite, ScanTally } from '../scan-tally.ts';
import { NOTABLE_STEPS, stepsDone } from '../../../base/work-budget.ts';
import { appended } from '../../../base/short-list.ts';
import type { Task } from '../runahead.ts';
import { Runahead } from '../runahead.ts';
import { batchOf, prefetchSpan } from './prefetch-span.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { PackedRows } from '../../../base/packed-rows.ts';
import { UnfetchedRows, deferring, mayHaveReferences } from '../../../base/kv/whole-rows.ts';
import { type LargeSlot, LateRows } from '../tables/unfetched-values.ts';
import { type RuntimeFilter, adaptiveFilter } from '../vectors/row-tests.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The read methods of a transaction. A latest read provides them without a transaction. */
export interface RowSource extends Pick<KvTxn, 'get' | 'getMany' | 'scan' | 'prefetcher'> {
  /** Receives the index entries that a scan has read. */
  readonly noteEntries?: (entries: readonly KvRow[]) => void;
}

/** The index entries that a scan reads, in index order. */
export type ScanAccess =
  | { readonly kind: 'points'; readonly keys: readonly Key[] }
  | { readonly kind: 'spans'; readonly spans: readonly Span[] }
  /** Secondary index entries that have already been read. */
  | { readonly kind: 'entries'; readonly entries: readonly KvRow[] };

/**
 * A scan access that is not computed yet, because it has so many keys or spans that encoding and sorting them must
 * yield.
 */
export interface PendingAccess {
  readonly kind: 'pending';
  finish(yielder: Yielder): Steps<ScanAccess>;
}

export interface ScanSpec {
  readonly codec: TableCodec;
  /** Names the columns whose large values the rows must have. */
  readonly fence: TableFence;
  /** Set if a `ScanOperator` should read with this fence, and fetch the values of `slots` only for rows that pass. */
  readonly late?: { readonly fence: TableFence; readonly slots: readonly LargeSlot[] } | undefined;
  /** Whether the scan reads the primary index. If not, it reads secondary index entries and then fetches their rows. */
  readonly isPrimary: boolean;
  readonly isReverse: boolean;
  readonly read: RowReader;
  /** Column-wise decoders for packed rows. Absent if the scan returns something other than table columns. */
  readonly columns?: ScanColumns;
  /** Whether the row's key is appended after the columns. */
  readonly withKey: boolean;
  /** Returns a reader like `read` that decodes only the columns of the predicate. Absent if there are no others. */
  readonly readTested?: (() => RowReader) | undefined;
}

export interface ScanInput {
  /**
   * Computes the keys or spans to read. Called when the first rows are requested, and may throw an `EvaluationWait`.
   */
  readonly access: () => ScanAccess | PendingAccess;
  readonly source: RowSource;
  /** The residual filter on the rows. It may wait only for offloaded calls. */
  readonly predicate: Predicate | undefined;
  /** Returns false for an entry of a secondary index whose row cannot pass `predicate`. */
  readonly entryFilter?: ((entry: KvRow) => boolean) | undefined;
  /** Vectorized form of `predicate` for packed rows: filters that are applied in order. One of them is `sieve`. */
  readonly conditions?: ((sieve: Narrow | undefined) => readonly Narrow[]) | undefined;
  /** The runtime filter of the consumer. */
  readonly sieve?: RuntimeFilter | undefined;
  readonly length?: ScanLength;
  /** Tells commit validation which of the rows and columns that are read matter. */
  readonly filter?: ReadFilter | undefined;
  /** The most rows that the consumer needs, or Infinity. */
  readonly limit: number;
  /** The rows that the scan will probably have to read, if the consumer may stop early. */
  readonly expectedRows?: number | undefined;
  /** The statement's transaction, if its snapshot may advance during the scan. */
  readonly txn?: Pick<KvTxn, 'snapshotTs'> | undefined;
  /** Where the rows are counted. Absent if the scan returns index entries, whose rows another scan reads. */
  readonly site?: ScanSite;
  /** Adds rows to the statistics of the table. */
  readonly countReads?: ((rows: number) => void) | undefined;
}

/**
 * The expected number of rows per span of a scan: first the planner's estimate, then the count in the last span read.
 * It is shared between executions and affects only performance.
 */
export interface ScanLength {
  rows: number;
}

/** A span that is expected to have at least this many rows is read in packed form from the start. */
const PACKED_ROWS_MIN = threshold('scan-operators.PACKED_ROWS_MIN', 256, 1);
/** A secondary index is read in packed form from fewer entries on, because only their values are needed. */
const PACKED_ENTRIES_MIN = threshold('scan-operators.PACKED_ENTRIES_MIN', 64, 1);
const ENTRIES_AT_ONCE = threshold('scan-operators.ENTRIES_AT_ONCE', 500, 1);
const GATHERED_BYTES_MAX = threshold('scan-operators.GATHERED_BYTES_MAX', 16 << 10, 16);

/** Fewer fetched rows are not charged, because most scans have so few. */
const CHARGED_ROWS_MIN = threshold('scan-operators.CHARGED_ROWS_MIN', 32, 1);

const NO_PARTS: readonly PackedPart[] = [];

export class ScanOperator implements Operator {
  readonly #spec: ScanSpec;
  readonly #input: ScanInput;
  readonly #yielder: Yielder;
  readonly #meter: BatchMeter;
  #fetched: FetchedMemory | undefined;
  #access: ScanAccess | undefined;
  #nextSpan = 0;
  #nextEntry = 0;
  /** The keys of the rows that entries of a secondary index point to, and that are still to be fetched. */
  #unfetched: readonly Key[] | undefined;
  /** The snapshot at which those entries were read. */
  #entriesTs: KvTxn['snapshotTs'];
  #cursor: KvCursor | undefined;
  /** Whether to read the rest of the current span in packed form, because it may have many rows. */
  #isLong = false;
  /** Whether to read the rest of the current span of a secondary index in packed form. */
  #hasManyEntries = false;
  /** Packed rows that have been read. Those from `#nextPart` on are still to be processed. */
  #parts: readonly PackedPart[] = NO_PARTS;
  #nextPart = 0;
  #selecting: { readonly selection: Selection; readonly conditions: readonly Narrow[] } | undefined;
  /** The number of rows read so far from the current span. */
  #spanRows = 0;
  /** Position of the next row to test among the rows being visited. The scan resumes here after an offloaded call. */
  #nextToVisit = 0;
  #isDone = false;
  readonly #tally: ScanTally | undefined;
  /** Rows that have passed the predicate since the last `#count`. */
  #passed = 0;
  /** The unpacked rows that have failed the predicate, minus those that have passed it. */
  #excessFailures = 0;
  #isCounted = false;
  /** The entries that `skip` has still to leave out. A scan with a limit and no predicate reads none in packed form. */
  #unskipped = 0;
  readonly #ports: ExecPorts;
  readonly #fence: TableFence;
  /** The rows that have passed the predicate, and wait for their large values. */
  #late: LateRows | undefined;
  /** The rows of the last read by key that have not been returned, because their large values are fetched in pieces. */
  #deferred: UnfetchedRows | undefined;
  /** Set if there are several spans. They are in the order of the scan. */
  #ahead:
    | {
        readonly runahead: Runahead<Span>;
        readonly spans: readonly Span[];
        readonly gathersKeys: boolean;
      }
    | undefined;

  constructor(spec: ScanSpec, input: ScanInput, ports: ExecPorts) {
    this.#spec = spec;
    this.#input = input;
    this.#yielder = new Yielder(ports);
    this.#meter = new BatchMeter(ports);
    this.#tally = ports.tally;
    this.#ports = ports;
    this.#fence = (spec.late ?? spec).fence;
  }

  next(): Steps<Batch | undefined> {
    this.#meter.reset();
    if (!this.#isAtEnd) return this.#nextBatch();
    this.#fetched?.release();
    return NO_STEPS;
  }

  get #isAtEnd(): boolean {
    const hasRows =
      (this.#unfetched ?? this.#deferred) !== undefined || this.#late?.isEmpty === false;
    return this.#isDone && !hasRows && !this.#mayHavePacked;
  }

  *#nextBatch(): Steps<Batch | undefined> {
    const meter = this.#meter;
    const batch: Batch = [];
    const add = (row: Row): unknown => batch.push(meter.add(row));
    for (;;) {
      if (this.#late?.isEmpty === false)
        return (yield* this.#late.take()).map((row) => meter.add(row));
      const part = this.#mayHavePacked ? yield* this.#nextPacked() : undefined;
      if (part === undefined) {
        const rows = yield* this.#nextRows();
        if (rows === undefined) break;
        if (rows.length >= CHARGED_ROWS_MIN.value) this.#fetchedMemory()?.coverRows(rows);
        yield* this.#visitRows(rows, this.#holding(rows) ?? add, decoderOf(this.#spec));
        this.#count(rows.length);
      } else {
        const hold = this.#holding(part.rows);
        yield* this.#visitInParts(part, hold ?? ((row) => add(row.slice())));
        this.#count(part.to - part.from);
      }
      if (batch.length > 0) return batch;
    }
    this.#fetched?.release();
    return undefined;
  }

  *visit(visit: Visit, first?: Narrow): Steps<void> {
    while (!this.#isAtEnd) {
      if (this.#late?.isEmpty === false) {
        yield* this.#yielder.each(yield* this.#late.take(), (row) => visit(row));
        continue;
      }
      const part = this.#mayHavePacked ? yield* this.#nextPacked() : undefined;
      if (part === undefined) {
        const rows = yield* this.#nextRows();
        if (rows === undefined) break;
        if (rows.length >= CHARGED_ROWS_MIN.value) this.#fetchedMemory()?.coverRows(rows);
        const decode = rows.length > 2 ? reusingDecoderOf(this.#spec) : decoderOf(this.#spec);
        yield* this.#visitRows(rows, this.#holding(rows) ?? visit, decode);
        this.#count(rows.length);
      } else {
        const hold = this.#holding(part.rows);
        yield* this.#visitInParts(part, hold ?? visit, hold ? undefined : first);
        this.#count(part.to - part.from);
      }
    }
    this.#fetched?.release();
  }

  /** Returns where the rows that pass go instead of the consumer, if they may need large values. */
  #holding(rows: readonly KvRow[] | PackedRows): Visit | undefined {
    const { late } = this.#spec;
    if (late === undefined) return undefined;
    if (!(rows instanceof PackedRows ? rows.hasReferences : mayHaveReferences(rows)))
      return undefined;
    return copyingTo((this.#late ??= new LateRows(largeValuesOf(this.#ports), late.slots)));
  }

  /** The skipped index entries are read and validated like any others. Their rows cannot affect the result. */
  skip(count: number): boolean {
    const { predicate, filter, limit } = this.#input;
    if (predicate !== undefined || filter?.rejectsRows === true || limit === Infinity) return false;
    this.#unskipped = count;
    return true;
  }

  close(): void {
    this.#meter.reset();
    this.#fetched?.release();
    this.#isDone = true;
    this.#parts = NO_PARTS;
    this.#unfetched = undefined;
    this.#late = undefined;
    this.#deferred = undefined;
    this.#ahead?.runahead.close();
    this.#cursor?.close();
    this.#cursor = undefined;
  }

  #fetchedMemory(): FetchedMemory | undefined {
    const { memory } = this.#ports;
    return memory && (this.#fetched ??= new FetchedMemory(memory));
  }

  #count(read: number): void {
    const { site, predicate } = this.#input;
    const passed = predicate === undefined ? read : this.#passed;
    if (site === undefined || read === 0) return;
    this.#input.countReads?.(read);
    this.#tally?.add(site, this.#isCounted ? 0 : 1, read, passed);
    this.#passed = 0;
    this.#isCounted = true;
  }

  get #mayHavePacked(): boolean {
    return this.#isLong || this.#nextPart < this.#parts.length;
  }

  /**
   * Returns the next packed rows, or undefined if there are none now. The scan may then continue with unpacked rows.
   */
  *#nextPacked(): Steps<PackedPart | undefined> {
    const part = this.#parts[this.#nextPart++];
    if (part !== undefined || !this.#isLong) return part;
    const decodedOf = this.#mayOmitRows ? this.#spec.columns?.decodedOf : undefined;
    const parts = yield* this.#inSpan(packedOf(this.#cursor, decodedOf));
    // No parts means that the cursor is exhausted. The next span decides again whether to read packed rows.
    this.#isLong = parts !== undefined;
    this.#parts = parts ?? [];
    if (parts !== undefined) this.#fetchedMemory()?.coverParts(parts);
    for (const { from, to } of this.#parts) this.#spanRows += to - from;
    this.#nextPart = 1;
    return this.#parts[0];
  }

  /** Whether the vectors of a page can serve this scan without the page's rows. */
  get #mayOmitRows(): boolean {
    return !this.#spec.withKey && this.#spec.columns?.mayOmitRows === true;
  }

  #nextRows(): Steps<readonly KvRow[] | undefined> {
    if (this.#access === undefined && !this.#isDone) {
      const access = evaluatedNow(this.#input.access, undefined, undefined);
      if (access instanceof Suspended || access.kind === 'pending') return this.#rowsAfter(access);
      this.#access = access;
    }
    if (!this.#spec.isPrimary) return this.#nextFetchedRows();
    if (this.#isDone && this.#deferred === undefined) return NO_STEPS;
    const hasManySpans = this.#access?.kind === 'spans' && this.#access.spans.length > 1;
    return hasManySpans || this.#input.source.noteEntries !== undefined
      ? this.#nextPrimaryRows()
      : this.#entries();
  }

  /** Finishes computing the access, and then reads the first rows. */
  *#rowsAfter(
    begun: Suspended<ScanAccess | PendingAccess> | PendingAccess,
  ): Steps<readonly KvRow[] | undefined> {
    const access = begun instanceof Suspended ? yield* begun.steps : begun;
    this.#access = access.kind === 'pending' ? yield* access.finish(this.#yielder) : access;
    return yield* this.#nextRows();
  }

  *#nextPrimaryRows(): Steps<readonly KvRow[] | undefined> {
    const rows = yield* this.#entries();
    if (rows === undefined) return undefined;
    this.#input.source.noteEntries?.(rows);
    // A scan with keys feeds locks, and rows that are read early are more often outdated when they are locked.
    const gathersRows = this.#ahead?.gathersKeys === true && !this.#spec.withKey;
    return gathersRows ? yield* this.#withLaterRows(rows) : rows;
  }

  /** Returns the rows that the next entries of a secondary index point to. */
  *#nextFetchedRows(): Steps<readonly KvRow[] | undefined> {
    if (this.#deferred !== undefined) return yield* this.#nextDeferred(this.#deferred);
    let keys = this.#unfetched ?? (this.#isDone ? undefined : yield* this.#nextKeys());
    if (keys === undefined) return undefined;
    if (this.#unfetched === undefined) {
      this.#entriesTs = this.#input.txn?.snapshotTs;
      if (this.#ahead?.gathersKeys === true) keys = yield* this.#withLaterKeys(keys);
    }
    const count = keysPerRequest(this.#spec.codec, keys.length);
    this.#unfetched = keys.length > count ? keys.slice(count) : undefined;
    return yield* this.#inSpan(this.#rowsOf(keys.length > count ? keys.slice(0, count) : keys));
  }

  /** Adds the rows of further short spans, so that the operators above handle one batch for all. */
  *#withLaterRows(first: readonly KvRow[]): Steps<readonly KvRow[]> {
    const rows: KvRow[] = [];
    let bytes = 0;
    for (let next = first; ; next = (yield* this.#entries()) ?? []) {
      for (const row of next) {
        rows.push(row);
        bytes += row.key.length + row.value.length;
      }
      const isFull = rows.length >= ENTRIES_AT_ONCE.value || bytes >= GATHERED_BYTES_MAX.value;
      if (isFull || this.#isDone || this.#cursor !== undefined) return rows;
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
    }
  }

  /** Adds the keys of further spans, so that one request fetches the rows of all. */
  *#withLaterKeys(first: readonly Key[]): Steps<readonly Key[]> {
    const keys = [...first];
    while (keys.length < ENTRIES_AT_ONCE.value && !this.#isDone) {
      for (const key of (yield* this.#nextKeys()) ?? []) keys.push(key);
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
    }
    return keys;
  }

  /** Reads the next entries of a secondary index, and returns the keys of their rows. */
  *#nextKeys(): Steps<readonly Key[] | undefined> {
    const { codec } = this.#spec;
    const parts = this.#hasManyEntries ? yield* this.#inSpan(packedOf(this.#cursor)) : undefined;
    if (parts !== undefined) {
      const keys = codec.keysOfEntries(parts);
      this.#spanRows += keys.length;
      return keys;
    }
    this.#hasManyEntries = false;
    const entries = yield* this.#entries();
    if (entries === undefined) return undefined;
    const { source, entryFilter, site } = this.#input;
    source.noteEntries?.(entries);
    if (entryFilter === undefined || source.noteEntries !== undefined)
      return entries.map((entry) => codec.keyOfEntry(entry));
    const keys: Key[] = [];
    yield* this.#yielder.each(entries, (entry) => {
      if (entryFilter(entry)) keys.push(codec.keyOfEntry(entry));
    });
    if (site !== undefined) this.#tally?.add(site, 0, entries.length - keys.length, 0);
    return keys;
  }

  #entries(): Steps<readonly KvRow[] | undefined> {
    return this.#unskipped > 0 ? this.#entriesAfterOffset() : this.#nextEntries();
  }

  *#entriesAfterOffset(): Steps<readonly KvRow[] | undefined> {
    const entries = yield* this.#nextEntries();
    const count = Math.min(this.#unskipped, entries?.length ?? 0);
    this.#unskipped -= count;
    if (this.#spec.isPrimary) this.#count(count);
    else if (this.#tally !== undefined) this.#tally.rows += count;
    yield* this.#yielder.after(count);
    return entries?.slice(count);
  }

  #nextEntries(): Steps<readonly KvRow[] | undefined> {
    const access = must(this.#access);
    if (access.kind === 'spans') return this.#nextOfSpans(access.spans);
    if (access.kind === 'points') return this.#nextPoints(access.keys);
    const from = this.#nextEntry;
    this.#nextEntry += ENTRIES_AT_ONCE.value;
    const entries = access.entries.slice(from, this.#nextEntry);
    return wait(entries.length === 0 ? undefined : entries);
  }

  *#nextPoints(all: readonly Key[]): Steps<readonly KvRow[]> {
    if (this.#deferred !== undefined) return yield* this.#nextDeferred(this.#deferred);
    const from = this.#nextEntry;
    const count = keysPerRequest(this.#spec.codec, all.length);
    const to = (this.#nextEntry = Math.min(from + count, all.length));
    this.#isDone = to === all.length;
    if (from > 0) yield* this.#yielder.after(to - from);
    const keys = this.#spec.isReverse
      ? all.slice(all.length - to, all.length - from).reverse()
      : all.slice(from, to);
    const { source, filter } = this.#input;
    const fence = this.#fence;
    const only = keys[0];
    if (only !== undefined && keys.length === 1) {
      const value = yield* wait(source.get(only, fence, filter));
      return value === undefined ? [] : [{ key: only, value }];
    }
    if (keys.length === 0) return [];
    const rows = presentRows(keys, yield* wait(source.getMany(keys, deferring(fence), filter)));
    if (!this.#spec.isPrimary) return rows;
    noteFetchedRows(this.#spec.codec, rows);
    const deferred = UnfetchedRows.ofDeferred(rows, fence);
    return deferred === undefined ? rows : yield* this.#nextDeferred(deferred);
  }

  *#nextDeferred(deferred: UnfetchedRows): Steps<readonly KvRow[]> {
    const rows = yield* wait(deferred.nextRows(largeValuesOf(this.#ports)));
    this.#deferred = deferred.isDone ? undefined : deferred;
    return rows;
  }

  *#nextOfSpans(spans: readonly Span[]): Steps<readonly KvRow[] | undefined> {
    for (;;) {
      if (this.#cursor === undefined) {
        this.#cursor = this.#openNextSpan(spans);
        if (this.#cursor === undefined) return undefined;
        if (this.#isLong || this.#hasManyEntries) return [];
      }
      let rows =
        this.#ahead === undefined
          ? this.#cursor.next()
          : yield* this.#inSpan(batchOf(this.#cursor));
      if (rows instanceof Promise) rows = yield* wait(rows);
      this.#noteSpanRows(this.#cursor, rows, spans);
      if (rows !== undefined) return rows;
    }
  }

  /** True if the consumer's limit also limits the rows to read. */
  get #isBounded(): boolean {
    return this.#input.predicate === undefined && this.#input.limit < Infinity;
  }

  /** Whether to read the rest of the span in packed form, given that it has at least `rows` rows. */
  #mayPack(rows: number): boolean {
    const { isPrimary, isReverse } = this.#spec;
    const { expectedRows = Infinity } = this.#input;
    const isShort = expectedRows < PACKED_ROWS_MIN.value && rows < PACKED_ROWS_MIN.value;
    return isPrimary && !isReverse && !isShort && !this.#isBounded;
  }

  /** Returns undefined after the last span. */
  #openNextSpan(spans: readonly Span[]): KvCursor | undefined {
    const { isPrimary, isReverse } = this.#spec;
    const { source, limit, length, filter, expectedRows, entryFilter } = this.#input;
    const span = spans[isReverse ? spans.length - 1 - this.#nextSpan : this.#nextSpan];
    if (span === undefined) {
      this.#isDone = true;
      return undefined;
    }
    this.#nextSpan++;
    const options = this.#isBounded
      ? { reverse: isReverse, limit, filter }
      : { reverse: isReverse, expectedRows, filter };
    if (spans.length > 1 && this.#ahead === undefined) this.#planRunahead(spans, options);
    const cursor = source.scan(span, this.#fence, options);
    const readsAll = limit === Infinity && expectedRows === undefined;
    const mayPackEntries =
      !isPrimary && !isReverse && readsAll && (source.noteEntries ?? entryFilter) === undefined;
    this.#spanRows = 0;
    this.#isLong = (length?.rows ?? 0) >= PACKED_ROWS_MIN.value && this.#mayPack(0);
    this.#hasManyEntries = mayPackEntries && (length?.rows ?? 0) >= PACKED_ENTRIES_MIN.value;
    return cursor;
  }

  /** Counts a batch of the current span, and closes the cursor after the last one. */
  #noteSpanRows(
    cursor: KvCursor,
    rows: readonly KvRow[] | undefined,
    spans: readonly Span[],
  ): void {
    this.#spanRows += rows?.length ?? 0;
    const hasMore = rows !== undefined && cursor.isExhausted !== true;
    this.#isLong = hasMore && this.#mayPack(this.#spanRows);
    if (hasMore) return;
    const { length } = this.#input;
    if (length !== undefined) length.rows = this.#spanRows;
    cursor.close();
    this.#cursor = undefined;
    this.#isDone ||= this.#nextSpan === spans.length;
  }

  #planRunahead(spans: readonly Span[], options: ScanOptions): void {
    const { codec, isPrimary, isReverse } = this.#spec;
    const { source, limit, expectedRows = limit } = this.#input;
    const readsAll = expectedRows === Infinity && source.noteEntries === undefined;
    const gathersKeys = readsAll && isRewriteOn('gathered row fetches');
    const read = { codec, fence: this.#fence, options, fetchesRows: !isPrimary && !gathersKeys };
    const task: Task<Span> = (span, { prefetch }) => prefetchSpan(prefetch.reads, span, read);
    this.#ahead = {
      runahead: new Runahead(source, this.#ports, task, expectedRows),
      gathersKeys,
      spans: isReverse ? spans.toReversed() : spans,
    };
  }

  /** Runs a read for the current span. */
  #inSpan<T>(read: Steps<T>): Steps<T> {
    return this.#ahead?.runahead.during(read, this.#ahead.spans, this.#nextSpan - 1) ?? read;
  }

  /** Fetches the table rows that secondary index entries point to. */
  *#rowsOf(keys: readonly Key[]): Steps<readonly KvRow[]> {
    const { codec } = this.#spec;
    if (keys.length === 0) return [];
    const values = this.#input.source.getMany(keys, deferring(this.#fence), this.#input.filter);
    const rows = presentRows(keys, values instanceof Promise ? yield* wait(values) : values);
    // A queue claim advances the snapshot without validating its scan, so a candidate may be gone by now.
    const isSameSnapshot = this.#entriesTs === this.#input.txn?.snapshotTs;
    if (rows.length < keys.length && isSameSnapshot)
      throw internalError('an index entry has no row');
    noteFetchedRows(codec, rows);
    const deferred = UnfetchedRows.ofDeferred(rows, this.#fence);
    return deferred === undefined ? rows : yield* this.#nextDeferred(deferred);
  }

  /** Begins at once, and returns the remaining steps. */
  #visitRows(rows: readonly KvRow[], visit: Visit, decode: Decode): Steps<void> {
    const { predicate } = this.#input;
    if (predicate !== undefined) return this.#visitPassing(rows, predicate, visit, decode);
    return this.#yielder.startEach(rows, (kvRow) => visit(decode(kvRow)));
  }

  #visitPassing(
    rows: readonly KvRow[],
    predicate: Predicate,
    visit: Visit,
    decode: Decode,
  ): Steps<void> {
    const readTested = rows.length > 1 ? this.#spec.readTested?.() : undefined;
    const show = (at: number): void => {
      const kvRow = rows[at] as KvRow;
      // A row that passes is decoded twice, which pays only while most rows fail.
      const isPartial = readTested !== undefined && this.#excessFailures > 0;
      const row = isPartial ? readTested(kvRow) : decode(kvRow);
      if (predicate(row)) {
        this.#passed++;
        this.#excessFailures--;
        visit(isPartial ? decode(kvRow) : row);
      } else this.#excessFailures++;
      this.#nextToVisit = at + 1;
    };
    this.#nextToVisit = 0;
    const all = this.#yielder.each(rows, (_, at) => show(at));
    return this.#orRowByRow(all, rows.length, show);
  }

  /**
   * Runs the bulk loop `all`. If a condition needs an offloaded call, the remaining rows up to `to` are visited one by
   * one.
   */
  *#orRowByRow(all: Steps<void>, to: number, show: (at: number) => void): Steps<void> {
    try {
      yield* all;
    } catch (error) {
      if (!(error instanceof OffloadWait)) throw error;
      yield* evaluatingWhile(() => {
        show(this.#nextToVisit);
        return this.#nextToVisit < to;
      }, this.#yielder);
    }
  }

  /** Calls `show` on subranges of a packed part, yielding in between. `show` must set `#nextToVisit`. */
  #visitInSubranges(
    { from, to }: PackedPart,
    show: (from: number, to: number) => void,
  ): Steps<void> {
    this.#nextToVisit = from;
    const all = this.#yielder.inParts(from, to, (start, end) => {
      show(start, end);
      return this.#nextToVisit;
    });
    return this.#orRowByRow(all, to, (at) => show(at, at + 1));
  }

  /**
   * `late` is derived from the scan's own conditions, so only they may see a row that waits for its large values. The
   * consumer's filter is optional, and skips such rows if it reads one of the columns that are fetched late.
   */
  #sieve(): Narrow | undefined {
    const { sieve } = this.#input;
    if (sieve === undefined) return undefined;
    const narrow = adaptiveFilter(sieve);
    if (this.#spec.late?.slots.some(({ slot }) => sieve.slots.includes(slot)) !== true)
      return narrow;
    return (selection) => {
      if (!selection.mayHaveReferences) narrow(selection);
    };
  }

  /** Visits the packed rows that pass the filter. All rows are decoded into the same array. */
  #visitInParts(part: PackedPart, visit: Visit, first?: Narrow): Steps<void> {
    const { columns, read, withKey } = this.#spec;
    const { conditions, predicate } = this.#input;
    const isTested = predicate === undefined || (columns !== undefined && conditions !== undefined);
    const show = isTested ? visit : this.#onlyWhere(predicate, visit);
    if (columns === undefined) {
      const row = new Array<Datum>(read.width).fill(null);
      return this.#visitInSubranges(part, (from, to) => {
        const endSteps = stepsDone() + NOTABLE_STEPS.value;
        for (let place = from; place < to && stepsDone() < endSteps; place++) {
          read.readPacked(part.rows, place, row);
          show(row);
          this.#nextToVisit = place + 1;
        }
      });
    }
    this.#selecting ??= {
      selection: new Selection(columns, withKey),
      conditions: conditions?.(this.#sieve()) ?? [],
    };
    const { selection, conditions: own } = this.#selecting;
    columns.enter(part, this.#mayOmitRows);
    let isPartlyVisited = false;
    return this.#visitInSubranges(part, (from, to) => {
      if (!isPartlyVisited) {
        selection.select(part, from, Math.min(to, from + SELECTION_ROWS.value));
        for (const narrow of own) if (selection.count > 0) narrow(selection);
        if (isTested) this.#passed += selection.count;
        if (isTested && selection.count > 0) first?.(selection);
      }
      // If the predicate has to wait, the remaining rows are selected again.
      isPartlyVisited = false;
      selection.visit(show);
      isPartlyVisited = selection.count > 0;
      if (isPartlyVisited) return;
      this.#nextToVisit = selection.end;
      if (selection.end === part.to && this.#mayOmitRows) columns.leave(part);
    });
  }

  /**
   * Wraps `visit` with the predicate and counts each row. If the predicate has to wait in the middle of a selection,
   * the earlier rows must not be visited again.
   */
  #onlyWhere(predicate: Predicate, visit: Visit): Visit {
    return (row) => {
      if (predicate(row)) {
        this.#passed++;
        visit(row);
      }
      this.#nextToVisit++;
    };
  }
}

function* packedOf(
  cursor: KvCursor | undefined,
  decodedOf?: DecodedColumns,
): Steps<readonly PackedPart[] | undefined> {
  return yield* wait(cursor?.nextPacked?.(decodedOf));
}

export function decodeRow(spec: ScanSpec, kvRow: KvRow): Datum[] {
  return decoderOf(spec)(kvRow);
}

type Decode = (kvRow: KvRow) => Datum[];

/** Returns the function that decodes a stored row into a row of the scan. */
export function decoderOf({ read, withKey }: ScanSpec): Decode {
  if (!withKey) return read;
  return read.readWithKey ?? withKeyAppended.bind(undefined, read);
}

/** Like `decoderOf`, for a `Visit`: it may decode all rows into the same array. */
function reusingDecoderOf(spec: ScanSpec): Decode {
  const { readInto, width } = spec.read;
  if (spec.withKey || readInto === undefined) return decoderOf(spec);
  const row = new Array<Datum>(width).fill(null);
  return (kvRow) => readInto(kvRow, row);
}

function copyingTo(held: LateRows): Visit {
  return (row) => held.add(row.slice());
}

function withKeyAppended(read: RowReader, kvRow: KvRow): Datum[] {
  return appended(read(kvRow), kvRow.key);
}

export function presentRows(
  keys: readonly Key[],
  values: readonly (Uint8Array | undefined)[],
): readonly KvRow[] {
  const rows = new Array<KvRow>(keys.length);
  let count = 0;
  for (let i = 0; i < keys.length; i++) {
    const value = values[i];
    if (value !== undefined) rows[count++] = { key: keys[i] as Key, value };
  }
  rows.length = count;
  return rows;
}
