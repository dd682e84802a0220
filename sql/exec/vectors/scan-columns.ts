/**
 * Column access for scans over packed rows, with a cache of decoded column vectors. A vectorized loop that needs many
 * values of a column has it decoded at once. A column that is only read row by row is decoded after earlier scans have
 * read a good part of its values.
 *
 * Vectors are attached to their page through its `CacheAllowance`, so they count toward the memory limit for pages and
 * are freed with the page. If they cover all columns of a scan, the cache may keep them without the page's rows.
 */
import { must } from '../../../base/assert.ts';
import type { CacheAllowance, PackedPart, PackedRows } from '../../../base/packed-rows.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { ValueColumn } from '../../rowcodec/row-value.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { RowReader } from '../tables/table-codec.ts';
import { codecOf } from '../tables/table-codec.ts';
import { formOf } from '../../functions/math/exact-floats.ts';
import { isPlainText } from './texts.ts';
import { Vector } from './vector.ts';
import { hasUnfetched } from '../../types/unfetched-value.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A column is decoded once scans need as many of its values as this fraction of the page's rows. */
const WORTH_DECODING = 1 / 4;
/** If a vector did not fit in memory, this many scans of the column go by before the next try. */
const SCANS_BEFORE_RETRY = threshold('scan-columns.SCANS_BEFORE_RETRY', 16, 1);
/** When the cache is full, a vector is dropped if this many scans of its page have not used it. */
const SCANS_BEFORE_STALE = threshold('scan-columns.SCANS_BEFORE_STALE', 3, 1);
/** The vectors of a scan may replace the rows of a page if they take at most this fraction of their memory. */
const REPLACING_SHARE = 2 / 3;
const READERS_MAX = threshold('scan-columns.READERS_MAX', 256, 1);

/** The cached vectors of one page, indexed by column ordinal. They are discarded when the table descriptor changes. */
class PageVectors {
  readonly table: TableDescriptor;
  /** The array is replaced instead of mutated, because a scan without rows relies on the vectors that it has seen. */
  vectors: readonly (Vector | undefined)[] = [];
  /** For each column, the number of values read without a vector. A negative count postpones decoding. */
  readonly asked: number[] = [];
  /** For each column, the value of `scans` when a scan last included it. */
  readonly usedAt: number[] = [];
  scans = 0;
  /** The value of `scans` from which to try again to replace the rows, after the vectors turned out too large. */
  replaceAt = 0;

  constructor(table: TableDescriptor) {
    this.table = table;
  }

  /** Caches a vector. Returns false if there is no memory for it. */
  tryAdd(annex: CacheAllowance, ordinal: number, vector: Vector): boolean {
    const vectors = [...this.vectors];
    vectors[ordinal] = vector;
    if (!annex.resize(bytesOf(vectors))) return false;
    this.vectors = vectors;
    return true;
  }

  dropStale(annex: CacheAllowance): void {
    const isStale = (ordinal: number): boolean =>
      this.scans - (this.usedAt[ordinal] ?? 0) >= SCANS_BEFORE_STALE.value;
    this.vectors = this.vectors.map((vector, ordinal) => (isStale(ordinal) ? undefined : vector));
    annex.resize(bytesOf(this.vectors));
  }
}

const kept = new WeakMap<CacheAllowance, PageVectors>();

export class ScanColumns {
  readonly #table: TableDescriptor;
  readonly #ordinals: readonly number[];
  readonly #readerOf: (ordinals: readonly number[]) => RowReader;
  readonly #areIndexEntries: boolean;
  /** Cached readers, keyed by the list of slots that they decode. */
  readonly #readers = new Map<string, RowReader['readPacked']>();
  readonly slots: readonly number[];
  /** Whether the types of all columns usually have vectors, so that the scan may do without rows. */
  readonly mayOmitRows: boolean;

  /**
   * `ordinals` has the table column for each output slot. `readerOf` compiles a reader for such a list, in which -1
   * marks a slot to skip. `areIndexEntries` is true for an index-only scan.
   */
  constructor(
    table: TableDescriptor,
    ordinals: readonly number[],
    readerOf: (ordinals: readonly number[]) => RowReader,
    areIndexEntries = false,
  ) {
    this.#table = table;
    this.#ordinals = ordinals;
    this.#readerOf = readerOf;
    this.#areIndexEntries = areIndexEntries;
    this.slots = [...ordinals.keys()];
    this.mayOmitRows = this.slots.every((slot) => usuallyHasVector(this.#typeOf(slot)));
  }

  /** Returns a function that decodes the given slots of a row from its stored bytes. */
  reader(slots: readonly number[]): RowReader['readPacked'] {
    const id = slots.join();
    let read = this.#readers.get(id);
    if (read === undefined) {
      const some = this.#ordinals.map((ordinal, slot) => (slots.includes(slot) ? ordinal : -1));
      read = this.#readerOf(some).readPacked;
      if (this.#readers.size >= READERS_MAX.value) this.#readers.clear();
      this.#readers.set(id, read);
    }
    return read;
  }

  /** A `DecodedColumns` function: returns the cached vectors of a page if they cover all columns of the scan. */
  readonly decodedOf = (annex: CacheAllowance): object | undefined => {
    const page = kept.get(annex);
    if (page?.table !== this.#table) return undefined;
    const { vectors } = page;
    return this.#ordinals.every((ordinal) => vectors[ordinal] !== undefined) ? vectors : undefined;
  };

  /**
   * Called when a scan reaches a part. If the cache is short of memory and the scan can do without rows, all its columns
   * are decoded, so that they can replace the rows.
   */
  enter(part: PackedPart, mayOmitRows: boolean): void {
    const { rows, annex, decoded } = part;
    if (annex === undefined) return;
    const page = this.#vectorsOf(annex);
    page.scans++;
    for (const ordinal of this.#ordinals) page.usedAt[ordinal] = page.scans;
    const pressure = annex.pressure();
    if (pressure === 'full') page.dropStale(annex);
    if (!mayOmitRows || decoded !== undefined) return;
    const isWhole = part.to - part.from === rows.count;
    if (isWhole && pressure !== 'none' && page.scans >= page.replaceAt)
      this.#replaceRows(rows, annex, page);
  }

  #replaceRows(rows: PackedRows, annex: CacheAllowance, page: PageVectors): void {
    const vectors: Vector[] = [];
    for (const [slot, ordinal] of this.#ordinals.entries()) {
      if (page.asked[ordinal] === -Infinity) return;
      const vector = page.vectors[ordinal] ?? this.#decode(rows, slot, true);
      if (vector === undefined) {
        page.asked[ordinal] = -Infinity;
        return;
      }
      vectors.push(vector);
    }
    // Offer the rows first, because theirs may be the only space that the vectors can get.
    if (bytesOf(vectors) <= rows.bytes * REPLACING_SHARE) annex.offerRows();
    else page.replaceAt = page.scans + SCANS_BEFORE_RETRY.value;
    for (const [slot, vector] of vectors.entries()) {
      const ordinal = must(this.#ordinals[slot]);
      if (page.vectors[ordinal] === undefined && !page.tryAdd(annex, ordinal, vector)) return;
    }
  }

  /** Called after a scan that can do without rows has read a part. */
  leave({ rows, annex, decoded }: PackedPart): void {
    if (annex === undefined || decoded !== undefined || this.decodedOf(annex) === undefined) return;
    const { vectors } = this.#vectorsOf(annex);
    const bytes = bytesOf(this.#ordinals.map((ordinal) => vectors[ordinal]));
    if (bytes <= rows.bytes * REPLACING_SHARE) annex.offerRows();
  }

  /**
   * Returns the vector of a column, decoding it now if that has become worthwhile. Undefined if there is none. `wanted`
   * is the number of values that a vectorized loop expects to read from this part.
   */
  vector({ rows, annex, decoded }: PackedPart, slot: number, wanted: number): Vector | undefined {
    const ordinal = must(this.#ordinals[slot]);
    if (decoded !== undefined) return (decoded as PageVectors['vectors'])[ordinal];
    const page = annex && this.#vectorsOf(annex);
    const known = page?.vectors[ordinal];
    const asked = page?.asked[ordinal] ?? 0;
    if (known !== undefined || asked === -Infinity) return known;
    const enough = rows.count * WORTH_DECODING;
    const isWanted = wanted >= enough && usuallyHasVector(this.#typeOf(slot));
    if (asked < enough && !isWanted) return undefined;
    const vector = this.#decode(rows, slot, page !== undefined);
    if (page === undefined || annex === undefined) return vector;
    if (vector === undefined) page.asked[ordinal] = -Infinity;
    else if (page.tryAdd(annex, ordinal, vector)) page.asked[ordinal] = 0;
    else page.asked[ordinal] = -rows.count * SCANS_BEFORE_RETRY.value;
    return vector;
  }

  /** Records that `count` values of a column were read from a page's rows without a vector. */
  recordReads(annex: CacheAllowance, slot: number, count: number): void {
    const { asked } = this.#vectorsOf(annex);
    const ordinal = must(this.#ordinals[slot]);
    asked[ordinal] = (asked[ordinal] ?? 0) + count;
  }

  #typeOf(slot: number): SqlType {
    return must(this.#table.columns[must(this.#ordinals[slot])]).type;
  }

  #vectorsOf(annex: CacheAllowance): PageVectors {
    let page = kept.get(annex);
    if (page?.table !== this.#table) {
      page = new PageVectors(this.#table);
      annex.resize(0);
      kept.set(annex, page);
    }
    return page;
  }

  /** Decoding through datums costs as much as reading the rows one by one, so it is done only for a cached page. */
  #decode(rows: PackedRows, slot: number, isCached: boolean): Vector | undefined {
    const stored = this.#storedColumn(slot);
    const vector = stored && Vector.ofStored(rows, stored);
    if (vector !== undefined || !isCached) return vector;
    const read = this.reader([slot]);
    const row = this.slots.map((): Datum => null);
    const datums: Datum[] = [];
    for (let at = 0; at < rows.count; at++) {
      read(rows, at, row);
      datums.push(row[slot] ?? null);
    }
    return hasUnfetched(datums) ? undefined : Vector.of(this.#typeOf(slot), datums);
  }

  #storedColumn(slot: number): ValueColumn | undefined {
    if (this.#areIndexEntries) return undefined;
    return codecOf(this.#table).valueColumn(must(this.#ordinals[slot]));
  }
}

function usuallyHasVector(type: SqlType): boolean {
  const isCoded = type.name === 'bool' || type.name === 'enum' || type.name === 'bpchar';
  return isCoded || formOf(type) !== undefined || isPlainText(type);
}

function bytesOf(vectors: readonly (Vector | undefined)[]): number {
  return vectors.reduce((bytes, vector) => bytes + (vector?.bytes ?? 0), 0);
}
