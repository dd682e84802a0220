/**
 * The read set of a transaction: the key spans that it has read, including keys without a row, so that validation
 * detects phantoms. Spans are kept in the order of reading, so that a restarted statement can drop its own reads.
 * Existence checks (TXN-18) are stored among them as empty spans.
 *
 * Beyond `SPANS_MAX` spans, neighbors within one index are merged into covering spans. This can cause false conflicts
 * in that index, but never hides a real one. Catalog keys are never merged, so a read set covers no table, index or
 * sequence that the transaction has not read. Only a large query that is a whole transaction covers whole tables.
 *
 * A read may have a filter (TXN-20). Removing a filter is always safe, and a merge does so if there are too many. The
 * reads of a scan through a secondary index can be replaced by the scan's predicate read.
 *
 * The reads that find candidates for SKIP LOCKED are kept apart, and count as one read for each scan (TXN-23).
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { commonLength, encodeKeyList } from '../../../base/kv/key-list-filter.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  coveringSpan,
  hasPrefix,
  isExistenceCheck,
  isPoint,
  keyAfter,
  pointSpan,
  existenceCheckOf,
  spanContains,
  spanCovers,
} from '../../../base/span.ts';
import type { CandidateReads } from '../../../base/kv/candidate-reads.ts';
import { ANY_TABLE } from '../../../base/kv/kv-txn.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { coversOf } from '../../../base/kv/candidate-reads.ts';
import { indexPrefixOf, tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import type { AttributedRead } from '../../../base/kv/selected-reads.ts';
import { ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { FilteredRead, PredicateRead, ReadFilter } from '../../../base/kv/read-filter.ts';
import { filteredWithin } from '../../../base/kv/read-filter.ts';
import { appended } from '../../../base/short-list.ts';
import type { SpillOptions } from '../writes/page-store.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * The number of spans above which neighbors are merged. It is large enough that inserting a few thousand rows does not
 * conflict with writes between their keys.
 */
export const SPANS_MAX = threshold('read-set.SPANS_MAX', 5000, 2);
/**
 * The number of existence checks above which they become ordinary reads of their rows, and are merged with the other
 * spans.
 */
const EXISTENCE_CHECKS_MAX = threshold('read-set.EXISTENCE_CHECKS_MAX', 50_000, 1);
/** A buffered key takes a fraction of the memory of a span. */
const BUFFERED_KEYS_MAX = threshold('read-set.BUFFERED_KEYS_MAX', 25_000, 4);
const KEY_OVERHEAD_BYTES = 32;
/** A merge keeps this many reads with filters. */
const MERGED_FILTERS_MAX = threshold('read-set.MERGED_FILTERS_MAX', 1000, 1);
/** The size of all key lists of a transaction. Further keys are point reads, and are merged. */
const KEY_LIST_BYTES_MAX = threshold('read-set.KEY_LIST_BYTES_MAX', 512 << 10, 50);
const LISTED_KEYS_MIN = threshold('read-set.LISTED_KEYS_MIN', 4, 1);
/** Up to this many spans, duplicate point reads are found by a linear search. Beyond that, a set is used. */
const FEW_SPANS = threshold('read-set.FEW_SPANS', 16, 1);
/** Once the SKIP LOCKED scans of a transaction have this many reads together, further scans are ordinary reads. */
const CANDIDATE_READS_MAX = threshold('read-set.CANDIDATE_READS_MAX', 50_000, 2);

/** A span or an existence check, with the statement that read it first (`SessionTxn.beginStatement`). */
interface Read extends Span {
  readonly statement: object | undefined;
  filter: ReadFilter | undefined;
  /** Set for a point read that a lock by key or a failed existence check has made, or that another statement has repeated. */
  by?: 'lock' | 'check' | 'several statements' | undefined;
}

type BufferedRead = { readonly filter: ReadFilter | undefined } & (
  | { readonly keys: readonly Key[]; readonly span: undefined }
  | { readonly keys: undefined; readonly span: Span }
);

interface SkippingScan {
  /** The value of `ReadSet.count` before the scan's first read. */
  at: number;
  /** Whether a later statement has continued the scan, as `FETCH` does. */
  isResumed: boolean;
  readonly statement: object | undefined;
  /** True until the scan's reads change after a seal. */
  isSealed: boolean;
}

const NO_TABLES: readonly number[] = [];

export class ReadSet {
  #statement: object | undefined;
  #spans: Read[] = [];
  /**
   * The latest reads, which are not in `#spans` yet. A query that is a whole transaction seldom uses its read set, and
   * then never pays for adding them. Everything else that adds, counts or returns reads must call `#addBuffered` first.
   */
  #buffered: BufferedRead[] = [];
  /** The number of their keys and spans. */
  #bufferedCount = 0;
  /** The node's memory for transactions. It pays for the buffered keys beyond the first `SPANS_MAX`. */
  #room: SpillOptions['shared'];
  #chargedBytes = 0;
  #keyListBytes = 0;
  /** The number of spans that triggers the next merge. It exceeds `SPANS_MAX` if many spans cannot be merged. */
  #mergeAbove = SPANS_MAX.value;
  /** The latest point read of each key that has one. Created once there are more than `FEW_SPANS` spans. */
  #points: Map<Key, Read> | undefined;
  #existenceChecks: Set<Key> | undefined;
  /** The keys whose existence checks `dropSince` must not drop. */
  #keptChecks: Set<Key> | undefined;
  /**
   * `#count` counts the recorded reads, and `#mergedAt` is its value at the last merge. Dropping back to a mark from
   * before that merge has no effect.
   */
  #count = 0;
  #mergedAt = 0;
  tables: number[] = [];
  /** The tables whose whole rows were read (TXN-61). It may contain `ANY_TABLE`. */
  wholeRowTables: readonly number[] = NO_TABLES;
  /** True during a copy that reads the past (TXN-48). */
  isReadingPast = false;
  /** The tables that only such copies have used. */
  pastTables: Set<number> | undefined;
  /** The last read before the latest mark. It must not grow, or later reads would count as older than the mark. */
  #marked: Read | undefined;
  #skipping: Map<CandidateReads, SkippingScan> | undefined;
  /** The number of reads that the scans in `#skipping` have together. */
  #candidateReads = 0;
  /** True once a predicate read has taken the places of several reads in `#spans`, so that marks stay valid. */
  #hasRepeats = false;
  /** False if `predicateReadsAt` cannot find any. */
  hasPredicateReads = false;
  /** The number of reads at the start of `#spans` that a seal protects (TXN-63), apart from those in `#widened`. */
  #sealedCount = 0;
  #widened: Read[] | undefined;
  /** True if reads have been replaced since the last seal. The next one then covers them all again. */
  isReplaced = false;

  readonly #isQuery: boolean;

  /** See `BeginOptions.isQuery`. */
  constructor(isQuery = false, room?: SpillOptions['shared']) {
    this.#isQuery = isQuery;
    this.#room = room;
  }

  /** Returns the memory. A reply that arrives after the transaction has ended charges nothing. */
  close(): void {
    this.#refund();
    this.#room = undefined;
  }

  /** Attributes further reads to this statement. */
  beginStatement(statement: object): void {
    if (this.#bufferedCount > 0) this.#addBuffered();
    this.#statement = statement;
  }

  /** The number of recorded reads, which serves as a mark for `dropSince`. */
  get count(): number {
    if (this.#bufferedCount > 0) this.#addBuffered();
    return this.#count;
  }

  /** Returns `count`, and keeps later reads apart from the earlier ones. */
  mark(): number {
    if (this.#bufferedCount > 0) this.#addBuffered();
    this.#marked = this.#spans.at(-1);
    return this.#count;
  }

  get skippingScans(): readonly CandidateReads[] | undefined {
    return this.#skipping && [...this.#skipping.keys()];
  }

  addWholeRows(tableIds: readonly number[]): void {
    const known = this.wholeRowTables;
    if (known.length === 0) this.wholeRowTables = tableIds;
    else if (!tableIds.every((id) => known.includes(id)))
      this.wholeRowTables = [...new Set([...known, ...tableIds])];
  }

  /** Returns the tables in which a new column invalidates the reads, or undefined if there are none. */
  wholeRows(): readonly number[] | undefined {
    const ids = this.wholeRowTables;
    if (ids.length === 0 || isBroken('TXN-61')) return undefined;
    return ids.includes(ANY_TABLE) ? this.tables.slice() : ids;
  }

  addTable(tableId: number): void {
    const isNew = !this.tables.includes(tableId);
    if (isNew) this.tables = appended(this.tables, tableId);
    if (this.isReadingPast && isNew) (this.pastTables ??= new Set()).add(tableId);
    if (!this.isReadingPast && this.pastTables?.delete(tableId) === true) this.forgetSeals();
  }

  /** Adds a point read. A key that is read with several filters has a read for each. */
  addPoint(key: Key, filter?: ReadFilter, by?: 'lock' | 'check'): void {
    if (this.#bufferedCount > 0) this.#addBuffered();
    if (filter?.candidates !== undefined && this.#addCandidates(pointSpan(key), filter)) return;
    const known = this.#points?.get(key);
    if (known !== undefined) {
      if (filter === undefined) this.#widen(known);
      if (known.filter === undefined || known.filter === filter) {
        this.#repeat(known, by);
        return;
      }
    }
    if (this.#points === undefined) {
      for (const read of this.#spans) {
        if (read.start !== key || read.end.length !== key.length + 1) continue;
        if (read.filter !== undefined && read.filter !== filter) continue;
        this.#repeat(read, by);
        return;
      }
    }
    const read: Read = { start: key, end: keyAfter(key), statement: this.#statement, filter, by };
    this.#points?.set(key, read);
    this.#add(read);
  }

  #widen(read: Read): void {
    if (read.filter !== undefined && this.#sealedCount > 0) (this.#widened ??= []).push(read);
    read.filter = undefined;
  }

  #repeat(read: Read, by: Read['by']): void {
    if (read.by === 'check' && by !== 'check') read.by = undefined;
    if (read.statement !== this.#statement) read.by ??= 'several statements';
  }

  addPoints(keys: readonly Key[], filter?: ReadFilter): void {
    if (this.#mayBuffer(keys.length, filter))
      this.#buffer({ keys: keys.slice(), span: undefined, filter }, keys.length);
    else {
      this.#addBuffered();
      this.#addPoints(keys, filter);
    }
  }

  #mayBuffer(count: number, filter: ReadFilter | undefined): boolean {
    return (
      this.#count + this.#bufferedCount + count > FEW_SPANS.value &&
      count > 0 &&
      filter?.candidates === undefined
    );
  }

  #buffer(read: BufferedRead, count: number): void {
    if (read.filter?.predicateRead !== undefined) this.hasPredicateReads = true;
    this.#buffered.push(read);
    this.#bufferedCount += count;
    if (this.#bufferedCount <= SPANS_MAX.value) return;
    const isFew =
      this.#buffered.length <= SPANS_MAX.value && this.#bufferedCount <= BUFFERED_KEYS_MAX.value;
    if (isFew && this.#tryCharge(read)) return;
    if (this.#isQuery) this.#buffered = widenedToTables(this.#buffered);
    this.#addBuffered();
  }

  #tryCharge({ keys, span }: BufferedRead): boolean {
    if (this.#room === undefined) return true;
    let bytes = 0;
    for (const key of keys ?? [span.start, span.end]) bytes += key.length + KEY_OVERHEAD_BYTES;
    if (bytes > this.#room.freeBytes) return false;
    this.#room.freeBytes -= bytes;
    this.#chargedBytes += bytes;
    return true;
  }

  #refund(): void {
    if (this.#room !== undefined) this.#room.freeBytes += this.#chargedBytes;
    this.#chargedBytes = 0;
  }

  /**
   * Adds rows of one table as a key list, if the read set is getting so large that their point reads would be merged.
   * Returns false if the caller must add them.
   */
  tryAddList(keys: readonly Key[]): boolean {
    if (keys.length < LISTED_KEYS_MIN.value || this.#keyListBytes > KEY_LIST_BYTES_MAX.value)
      return false;
    if (this.#count + this.#bufferedCount < bulkSizes.unlistedReads.value) return false;
    const bytes = encodeKeyList(keys);
    this.#keyListBytes += bytes.length;
    if (this.#keyListBytes > KEY_LIST_BYTES_MAX.value) return false;
    this.addSpan(coveringSpan(keys), { encode: () => bytes, forReservation: () => undefined });
    return true;
  }

  #addBuffered(): void {
    if (this.#bufferedCount === 0) return;
    const batches = this.#buffered;
    this.#buffered = [];
    this.#bufferedCount = 0;
    this.#refund();
    for (let i = 0; i < batches.length; i++) {
      const { keys, span, filter } = batches[i] as BufferedRead;
      if (span === undefined) this.#addPoints(keys, filter);
      else this.#addSpan(span, filter);
    }
  }

  /** If the read set is so large that the points would be merged anyway, adds one covering span per index instead. */
  #addPoints(keys: readonly Key[], filter: ReadFilter | undefined): void {
    const isSmall =
      this.#count < 2 * SPANS_MAX.value || this.#mergedAt === 0 || keys.length <= FEW_SPANS.value;
    if (isSmall || filter?.candidates !== undefined) {
      for (let i = 0; i < keys.length; i++) {
        const key = keys[i] as Key;
        this.addPoint(key, filter);
      }
      return;
    }
    const covers: { readonly prefix: Key; low: Key; high: Key }[] = [];
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      const cover = covers.find(({ prefix }) => hasPrefix(key, prefix));
      if (cover === undefined) {
        const prefix = indexPrefixOf(key);
        if (prefix === undefined) this.addPoint(key);
        else covers.push({ prefix, low: key, high: key });
      } else if (key > cover.high) cover.high = key;
      else if (key < cover.low) cover.low = key;
    }
    for (const { low, high } of covers) this.#addSpan({ start: low, end: keyAfter(high) }, filter);
  }

  /**
   * Adds an existence check for each key that has a row, and a point read for each key that has none. Returns `rows`
   * unchanged.
   */
  addExistenceChecks<T>(keys: readonly Key[], rows: readonly (T | undefined)[]): typeof rows {
    this.#addBuffered();
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (rows[i] === undefined) this.addPoint(key, undefined, 'check');
      else if (this.#existenceChecks?.has(key) !== true) {
        (this.#existenceChecks ??= new Set()).add(key);
        const { start, end } = existenceCheckOf(key);
        this.#add({ start, end, statement: this.#statement, filter: undefined });
      }
    }
    return rows;
  }

  get hasKeptChecks(): boolean {
    return this.#keptChecks !== undefined;
  }

  keepExistenceCheck(key: Key): void {
    (this.#keptChecks ??= new Set()).add(key);
  }

  addSpan(span: Span, filter?: ReadFilter): void {
    if (this.#mayBuffer(1, filter)) this.#buffer({ keys: undefined, span, filter }, 1);
    else {
      this.#addBuffered();
      this.#addSpan(span, filter);
    }
  }

  #addSpan(span: Span, filter: ReadFilter | undefined): void {
    if (span.start >= span.end) return;
    if (filter?.candidates !== undefined && this.#addCandidates(span, filter)) return;
    const last = this.#spans.at(-1);
    // A scan's next batch starts where the previous one ended, so extend that span.
    const statement = this.#statement;
    const isNext =
      last?.end === span.start && last.statement === statement && last !== this.#marked;
    if (isNext && last.filter === filter && isRange(last)) {
      this.#sealedCount = Math.min(this.#sealedCount, this.#spans.length - 1);
      this.#spans[this.#spans.length - 1] = { start: last.start, end: span.end, statement, filter };
      return;
    }
    this.#add({ start: span.start, end: span.end, statement, filter });
  }

  /** Returns false if there is no room for the scan. */
  #addCandidates(span: Span, filter: ReadFilter): boolean {
    const candidates = must(filter.candidates);
    const known = this.#skipping?.get(candidates);
    if (known !== undefined) {
      known.isResumed ||= known.statement !== this.#statement;
      known.isSealed = false;
    } else {
      if (this.#candidateReads >= CANDIDATE_READS_MAX.value) return false;
      const scan = {
        at: this.#count++,
        isResumed: false,
        statement: this.#statement,
        isSealed: false,
      };
      (this.#skipping ??= new Map()).set(candidates, scan);
    }
    const { size } = candidates;
    candidates.add(span, filter);
    this.#candidateReads += candidates.size - size;
    return true;
  }

  #skippingSince(count: number): (readonly [CandidateReads, SkippingScan])[] {
    return this.#skipping === undefined
      ? []
      : [...this.#skipping].filter(([, { at }]) => at >= count);
  }

  /** Makes the reads after the mark `count` depend on their whole spans. */
  dropFiltersSince(count: number): void {
    this.#addBuffered();
    const scans = this.#skippingSince(count);
    for (const [candidates, scan] of this.#skipping ?? []) {
      if (scan.at < count && !scan.isResumed) continue;
      candidates.dropFilters();
      scan.isSealed = false;
    }
    const later = this.#count - count - scans.length;
    // A merge changes the order of the reads.
    const from = count < this.#mergedAt ? 0 : Math.max(0, this.#spans.length - later);
    for (const read of this.#spans.slice(from)) this.#widen(read);
  }

  /**
   * Drops the reads recorded after the mark `count`, or only those inside `within`. Does nothing if spans were merged
   * after the mark. That is safe, because extra reads can only cause false conflicts.
   */
  dropSince(count: number, within?: Span): void {
    this.#addBuffered();
    if (count < this.#mergedAt) return;
    const scans = this.#skippingSince(count);
    const keep = this.#spans.length - (this.#count - count - scans.length);
    this.#count = count;
    const sealedLater = this.#sealedCount - Math.max(0, keep);
    this.#sealedCount = Math.min(this.#sealedCount, Math.max(0, keep));
    for (const [candidates, scan] of scans) {
      if (within !== undefined) scan.at = this.#count++;
      else if (this.#skipping?.delete(candidates)) this.#candidateReads -= candidates.size;
    }
    const later = this.#spans.splice(Math.max(0, keep));
    for (let i = 0; i < later.length; i++) {
      const span = later[i] as Read;
      const isKept = this.#keptChecks?.has(span.start) === true && isExistenceCheck(span);
      if (!isKept && (within === undefined || spanCovers(within, span))) {
        (isExistenceCheck(span) ? this.#existenceChecks : this.#points)?.delete(span.start);
        // A leader releases the claim only when a new seal replaces all of them.
        if (i < sealedLater) this.forgetSeals();
      } else {
        this.#spans.push(span);
        this.#count++;
      }
    }
  }

  /**
   * Drops the reads of these tables, apart from existence checks. Like a merge, it makes the marks before the last of
   * them ineffective.
   */
  dropTables(tableIds: ReadonlySet<number>): void {
    if (tableIds.size === 0) return;
    this.#addBuffered();
    const isDropped = (read: Read): boolean => {
      const id = tableIdOf(read.start) ?? 0;
      return tableIds.has(id) && !isExistenceCheck(read) && spanCovers(tableSpan(id), read);
    };
    const laterCount = this.#spans.length - 1 - this.#spans.findLastIndex(isDropped);
    this.#mergedAt = Math.max(this.#mergedAt, this.#count - laterCount);
    this.#spans = this.#spans.filter((read) => !isDropped(read));
    this.tables = this.tables.filter((id) => !tableIds.has(id));
    this.forgetSeals();
    this.#points?.clear();
  }

  /** Returns the predicate reads that may avoid a conflict at `key`. */
  predicateReadsAt(key: Key | undefined): PredicateRead[] {
    this.#addBuffered();
    if (key === undefined || !this.hasPredicateReads) return [];
    const found = new Set<PredicateRead>();
    for (const read of this.#spans) {
      if (!spanContains(read, key)) continue;
      if (read.filter === undefined) return [];
      const { predicateRead } = read.filter;
      if (predicateRead?.isScanOpen === false) found.add(predicateRead);
    }
    return [...found];
  }

  /** Replaces all reads of these scans by their predicate reads. */
  usePredicateReads(predicateReads: readonly PredicateRead[]): void {
    this.#addBuffered();
    const replacements = new Map<PredicateRead, Read | undefined>(
      predicateReads.map((each) => [each, undefined]),
    );
    this.#spans = this.#spans.map((read) => {
      const wanted = read.filter?.predicateRead;
      if (wanted === undefined || !replacements.has(wanted)) return read;
      if (this.#points?.get(read.start) === read) this.#points.delete(read.start);
      const { start, end, filter } = wanted;
      const replacement = replacements.get(wanted) ?? {
        start,
        end,
        statement: read.statement,
        filter,
      };
      replacements.set(wanted, replacement);
      return replacement;
    });
    this.#hasRepeats = true;
    this.forgetSeals();
  }

  /**
   * Returns the reads that the next seal must protect (TXN-63). That excludes the sources of a copy that reads the past,
   * and fencing checks, which must not keep a lease from ending (COORD-3).
   */
  unsealed(): FilteredRead[] {
    if (this.#bufferedCount > 0) this.#addBuffered();
    let reads: FilteredRead[] = this.#spans.slice(this.#sealedCount);
    if (this.#widened !== undefined) reads = reads.concat(this.#widened);
    if (this.#hasRepeats) reads = [...new Set(reads)];
    if (this.#skipping !== undefined)
      for (const [candidates, { isSealed }] of this.#skipping)
        if (!isSealed) reads = reads.concat(candidates.toValidate());
    if (this.pastTables === undefined && this.#keptChecks === undefined) return reads;
    return reads.filter((read) =>
      isExistenceCheck(read)
        ? this.#keptChecks?.has(read.start) !== true
        : this.pastTables?.has(tableIdOf(read.start) ?? 0) !== true,
    );
  }

  noteSealed(): void {
    this.#sealedCount = this.#spans.length;
    this.#widened = undefined;
    this.isReplaced = false;
    // A queue claim has no reads to seal until it loses its exemption.
    if (this.#skipping !== undefined)
      for (const [{ isClaim }, scan] of this.#skipping) scan.isSealed = !isClaim;
  }

  /** Makes the next seal cover all reads. */
  forgetSeals(): void {
    this.#sealedCount = 0;
    this.#widened = undefined;
    this.isReplaced = true;
    if (this.#skipping !== undefined)
      for (const scan of this.#skipping.values()) scan.isSealed = false;
  }

  has(key: Key): boolean {
    return this.spans().some((span) => spanContains(span, key));
  }

  /** Returns the error for a conflict at `key`, which names the first statement that read it. */
  conflictAt(key: Key | undefined): ReadConflict {
    const spans = this.spans();
    if (key === undefined) {
      const tableIds = new Set(spans.flatMap(({ start }) => tableIdOf(start) ?? []));
      return new ReadConflict(undefined, undefined, undefined, [...tableIds]);
    }
    // A read with a filter may be unaffected by the change, so one without a filter is the more likely cause.
    const read =
      spans.find((span) => span.filter === undefined && spanContains(span, key)) ??
      spans.find((span) => spanContains(span, key)) ??
      spans.find(({ start }) => start === key);
    return new ReadConflict(key, read?.statement, read);
  }

  spans(): readonly (FilteredRead & Pick<Read, 'statement' | 'by'>)[] {
    if (this.#bufferedCount > 0) this.#addBuffered();
    const spans = this.#hasRepeats ? [...new Set(this.#spans)] : this.#spans;
    if (this.#skipping === undefined) return spans;
    const more = [...this.#skipping].flatMap(([candidates, { statement }]) =>
      candidates.toValidate().map(({ start, end, filter }) => ({ start, end, statement, filter })),
    );
    return more.length === 0 ? spans : [...spans, ...more];
  }

  attributed(): AttributedRead[] {
    return this.spans().map(({ start, end, filter, statement, by }) => {
      // A merged span can cover the reads of several statements.
      const isKnown = this.#mergedAt === 0 && by !== 'several statements';
      return {
        start,
        end,
        filter,
        statement: isKnown ? statement : undefined,
        isByLock: by === 'lock',
        isFailedCheck: isKnown && by === 'check',
      };
    });
  }

  within(span: Span): FilteredRead[] {
    const found: FilteredRead[] = this.spans().slice();
    let count = 0;
    for (let i = 0; i < found.length; i++) {
      const each = found[i] as FilteredRead;
      const isInside = span.start <= each.start && each.start < span.end && each.end <= span.end;
      const part = isInside ? each : filteredWithin(each, span);
      if (part !== undefined) found[count++] = part;
    }
    if (count < found.length) found.length = count;
    return found;
  }

  #add(read: Read): void {
    this.#spans = appended(this.#spans, read);
    this.#count++;
    if (read.filter?.predicateRead !== undefined) this.hasPredicateReads = true;
    if (this.#spans.length > FEW_SPANS.value && this.#points === undefined) {
      this.#points = new Map();
      for (const span of this.#spans) if (isPoint(span)) this.#points.set(span.start, span);
    }
    const checks = this.#existenceChecks?.size ?? 0;
    if (this.#spans.length - checks > this.#mergeAbove || checks > EXISTENCE_CHECKS_MAX.value)
      this.#merge();
  }

  #merge(): void {
    const filtered = keptWithFilters(this.#spans);
    this.#spans = this.#spans.filter(({ filter }) => filter === undefined);
    const keepsChecks = (this.#existenceChecks?.size ?? 0) <= EXISTENCE_CHECKS_MAX.value;
    const checks = keepsChecks ? this.#spans.filter(isExistenceCheck) : [];
    const spans = keepsChecks
      ? this.#spans.filter((span) => !isExistenceCheck(span))
      : this.#spans.map((span) =>
          isExistenceCheck(span) ? { ...span, end: keyAfter(span.start) } : span,
        );
    const merged = coarsened(spans, SPANS_MAX.value / 2);
    this.#spans = [...merged, ...filtered, ...checks];
    this.#mergeAbove = Math.max(SPANS_MAX.value, 2 * merged.length);
    this.#points?.clear();
    if (!keepsChecks) this.#existenceChecks = undefined;
    this.#mergedAt = this.#count;
    this.forgetSeals();
  }
}

/** Replaces the reads within a table by one read of the whole table, which is much faster than a merge. */
function widenedToTables(reads: readonly BufferedRead[]): BufferedRead[] {
  const tables: Span[] = [];
  const others: BufferedRead[] = [];
  for (const read of reads) {
    const span = read.span ?? coveringSpan(read.keys);
    if (tables.some((table) => spanCovers(table, span))) continue;
    const id = tables.length < FEW_SPANS.value ? tableIdOf(span.start) : undefined;
    if (id !== undefined && spanCovers(tableSpan(id), span)) tables.push(tableSpan(id));
    else others.push(read);
  }
  return [...others, ...tables.map((span) => ({ keys: undefined, span, filter: undefined }))];
}

/** Returns whether a read is a scanned span, and neither a point read nor an existence check. */
function isRange(read: Span): boolean {
  return !isExistenceCheck(read) && !isPoint(read);
}

/**
 * Returns the reads that keep their filters in a merge, and removes the filters of the others. The many rows that an
 * index scan has fetched become one span. Its predicate read resolves conflicts with the rows in between.
 */
function keptWithFilters(reads: readonly Read[]): Read[] {
  const kept: Read[] = [];
  for (const [filter, group] of Map.groupBy(new Set(reads), (read) => read.filter)) {
    if (filter === undefined) continue;
    const { statement } = must(group[0]);
    const fewer =
      filter.predicateRead !== undefined && group.length > FEW_SPANS.value
        ? coversOf(group).map(({ start, end }) => ({ start, end, statement, filter }))
        : group;
    if (kept.length + fewer.length <= MERGED_FILTERS_MAX.value) kept.push(...fewer);
    else for (const read of group) read.filter = undefined;
  }
  return kept;
}

/**
 * Reduces the reads to about `target` spans. Overlapping spans are joined first, which loses no precision. Then the
 * index with the most spans has its closest neighbors joined, until the target is reached or no index has two spans.
 */
function coarsened(reads: Read[], target: number): Read[] {
  const exact: Read[] = [];
  const byIndex = new Map<Key, Read[]>();
  for (const read of reads.sort((a, b) => (a.start < b.start ? -1 : 1))) {
    // A read of a whole table starts before its first index, and has no index prefix.
    const index = indexPrefixOf(read.start) || undefined;
    const list = index === undefined ? exact : (byIndex.get(index) ?? []);
    if (index !== undefined) byIndex.set(index, list);
    const last = list.at(-1);
    if (last !== undefined && read.start <= last.end) list[list.length - 1] = joined(last, read);
    else list.push(read);
  }
  const indexes = [...byIndex.values()];
  // The spans that cannot be merged do not count, or many catalog reads would make every index as coarse as possible.
  let count = indexes.reduce((sum, list) => sum + list.length, 0);
  while (count > target) {
    const most = indexes.reduce((length, list) => Math.max(length, list.length), 0);
    if (most < 2) break;
    for (const [i, list] of indexes.entries()) {
      if (2 * list.length <= most || count <= target) continue;
      const fewer = closestJoined(list);
      count -= list.length - fewer.length;
      indexes[i] = fewer;
    }
  }
  return [...exact, ...indexes.flat()];
}

/**
 * Closes at least a quarter of the gaps between sorted reads. Keys with a longer common prefix count as closer. A load
 * that has also read one distant key thus does not conflict with the rows in between.
 */
function closestJoined(reads: readonly Read[]): Read[] {
  const closeness = reads.slice(1).map(({ start }, i) => commonLength(must(reads[i]).end, start));
  const median = must(Uint32Array.from(closeness).sort()[closeness.length >>> 1]);
  const fewer = reads.slice(0, 1);
  let ties = 0;
  for (const [i, length] of closeness.entries()) {
    const read = must(reads[i + 1]);
    const isJoined = length > median || (length === median && ties++ % 2 === 0);
    fewer.push(isJoined ? joined(must(fewer.pop()), read) : read);
  }
  return fewer;
}

/** Returns a span that covers both reads. `second` must not start before `first`. */
function joined(first: Read, second: Read): Read {
  if (second.end <= first.end) return first;
  return { start: first.start, end: second.end, statement: first.statement, filter: undefined };
}
