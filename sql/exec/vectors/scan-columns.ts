/**
 * The columns of a scan in packed rows, and the vectors that are kept of them. A column of a page is decoded once earlier
 * scans have asked for a good part of its values: what is read once, or changes between any two scans, is not worth it. Vectors lie in the
 * annex of their page, within the bound of all pages, and go with it.
 */
import { must } from '../../../src/base/assert.ts';
import type { Annex, PackedRows } from '../../../src/base/packed-rows.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Datum } from '../../types/datum.ts';
import type { RowReader } from '../table-codec.ts';
import { Vector } from './vector.ts';

/** Of the rows of a page. */
const WORTH_DECODING = 1 / 4;
/** Where there was no room for a vector, so many scans go by before it is tried again. */
const SCANS_WITHOUT_ROOM = 16;
const READERS_MAX = 256;

/** What is kept of one page, by the ordinals of a table: another version of its schema begins anew. */
class PageVectors {
  readonly table: TableDescriptor;
  readonly vectors: (Vector | undefined)[] = [];
  /** Values that were read from the rows. */
  readonly asked: number[] = [];
  bytes = 0;

  constructor(table: TableDescriptor) {
    this.table = table;
  }
}

const kept = new WeakMap<Annex, PageVectors>();

export class ScanColumns {
  readonly #table: TableDescriptor;
  readonly #ordinals: readonly number[];
  readonly #readerOf: (ordinals: readonly number[]) => RowReader;
  /** By their slots. */
  readonly #readers = new Map<string, RowReader['readPacked']>();
  readonly slots: readonly number[];

  /** `ordinals`: by slot. `readerOf`: of some of them, with -1 in the place of the others. */
  constructor(
    table: TableDescriptor,
    ordinals: readonly number[],
    readerOf: (ordinals: readonly number[]) => RowReader,
  ) {
    this.#table = table;
    this.#ordinals = ordinals;
    this.#readerOf = readerOf;
    this.slots = [...ordinals.keys()];
  }

  /** Sets these slots of a row, from its bytes. */
  reader(slots: readonly number[]): RowReader['readPacked'] {
    const id = slots.join();
    let read = this.#readers.get(id);
    if (read === undefined) {
      const some = this.#ordinals.map((ordinal, slot) => (slots.includes(slot) ? ordinal : -1));
      read = this.#readerOf(some).readPacked;
      if (this.#readers.size === READERS_MAX) this.#readers.clear();
      this.#readers.set(id, read);
    }
    return read;
  }

  /** For a scan that comes to a page and wants the column: to be asked once. */
  vector(rows: PackedRows, annex: Annex, slot: number): Vector | undefined {
    const page = this.#keptIn(annex);
    const ordinal = must(this.#ordinals[slot]);
    const known = page.vectors[ordinal];
    if (known !== undefined || (page.asked[ordinal] ?? 0) < rows.count * WORTH_DECODING) {
      return known;
    }
    const vector = Vector.of(must(this.#table.columns[ordinal]).type, this.#decode(rows, slot));
    if (vector === undefined) page.asked[ordinal] = -Infinity;
    else if (!annex.resize(page.bytes + vector.bytes)) {
      page.asked[ordinal] = -rows.count * SCANS_WITHOUT_ROOM;
    } else {
      page.bytes += vector.bytes;
      page.vectors[ordinal] = vector;
    }
    return vector;
  }

  /** So many values of a column are read from the rows of a page. */
  noteAsked(annex: Annex, slot: number, count: number): void {
    const { asked } = this.#keptIn(annex);
    const ordinal = must(this.#ordinals[slot]);
    asked[ordinal] = (asked[ordinal] ?? 0) + count;
  }

  #keptIn(annex: Annex): PageVectors {
    let page = kept.get(annex);
    if (page?.table !== this.#table) {
      page = new PageVectors(this.#table);
      annex.resize(0);
      kept.set(annex, page);
    }
    return page;
  }

  #decode(rows: PackedRows, slot: number): Datum[] {
    const read = this.reader([slot]);
    const row = this.slots.map((): Datum => null);
    const datums: Datum[] = [];
    for (let at = 0; at < rows.count; at++) {
      read(rows, at, row);
      datums.push(row[slot] ?? null);
    }
    return datums;
  }
}
