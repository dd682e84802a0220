/**
 * Pages: the newest rows of stretches of the key space, packed, for scans that read many. A page holds all rows of its
 * span as any snapshot at or above `from` sees them, but for the keys that have changed since, which it lists. So a
 * reader takes it as it is, or with its changes laid over it; the first who needs all of them leaves the page renewed.
 *
 *   page [k, r)    from 100    rows  k1 k4 m2 p9    changed  m2 at 130
 *
 *   a snapshot at  90   reads what the page was made of: versions (mvcc-scan.ts)
 *                 120   reads the page
 *                 150   reads it with the m2 of then, and the page is from 130 on, without changes
 *
 * Whatever is applied tells its keys here, in the step in which it is applied. Where versions lie, in tables or in the
 * engine, does not matter to a page, and so neither do checkpoints.
 *
 * Bounded by bytes, with what readers keep in the annexes of pages. A page that comes when there is no room takes the place of one that was not read for long: while
 * three times as many pages were read as there are. Where the hand of a clock finds none, the new one is not kept. So of
 * a table of up to three times the room a part stays, instead of each scan driving out what the next one reads first.
 * Synchronous.
 */
import type { Annex, PackedRows } from '../../src/base/packed-rows.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { KEY_MIN } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_MAX, maxTimestamp, minTimestamp } from '../../src/base/timestamp.ts';
import type { MvccOptions, MvccWrite } from './mvcc-types.ts';
import { SpanList } from './span-list.ts';

/** A page with more changes than rows is made anew rather than mended; small ones may have some. */
const CHANGES_MIN = 100;
/** Pages the hand looks at for one that comes. */
const HAND_STEPS = 4;
/** Reads for each page that there is, after which one that was not among them may go. */
const PATIENCE = 3;
const PAGE_BYTES = 500;

export interface Page extends Span {
  readonly rows: PackedRows;
  readonly from: Timestamp;
  /** The newest change of each key that has changed, and the oldest of them all. */
  readonly changes: ReadonlyMap<Key, Timestamp>;
  readonly changedFrom: Timestamp;
  /** Of its rows as they are: when they are renewed there is another. */
  readonly annex: Annex | undefined;
}

class KeptPage implements Page {
  readonly start: Key;
  readonly end: Key;
  rows: PackedRows;
  from: Timestamp;
  changes = new Map<Key, Timestamp>();
  changedFrom = TS_MAX;
  annex: Annex | undefined;
  annexBytes = 0;
  /** By the count of reads. */
  readAt: number;

  constructor({ start, end }: Span, rows: PackedRows, from: Timestamp, readAt: number) {
    this.start = start;
    this.end = end;
    this.rows = rows;
    this.from = from;
    this.readAt = readAt;
  }

  get bytes(): number {
    return PAGE_BYTES + this.start.length + this.end.length + this.rows.bytes + this.annexBytes;
  }
}

export class RowPages {
  readonly #bytesMax: number;
  /** Of a page when it is made. */
  readonly rowsMax: number;
  readonly #pages = new SpanList<KeptPage>();
  #bytes = 0;
  #reads = 0;
  #hand: Key = KEY_MIN;
  #generation = 0;

  constructor({ pageBytes, pageRows }: Pick<MvccOptions, 'pageBytes' | 'pageRows'>) {
    this.#bytesMax = pageBytes;
    this.rowsMax = pageRows;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get count(): number {
    return this.#pages.size;
  }

  /** Another one: spans have been taken out since, with their versions. */
  get generation(): number {
    return this.#generation;
  }

  /** The page that `key` lies in, or the first one behind it. */
  from(key: Key): Page | undefined {
    this.#reads++;
    const page = this.#pages.endingAbove(key);
    if (page !== undefined && page.start <= key) page.readAt = this.#reads;
    return page;
  }

  /** The page that has a key as it is at `ts`. This does not count as a read of it. */
  showing(key: Key, ts: Timestamp): Page | undefined {
    const page = this.#pages.size === 0 ? undefined : this.#pages.endingAbove(key);
    if (page === undefined || page.start > key || page.from > ts) return undefined;
    return page.changes.has(key) ? undefined : page;
  }

  /** All rows of a span, as every snapshot at or above `from` sees them up to now. */
  add(span: Span, rows: PackedRows, from: Timestamp): void {
    // Somebody else may have read the same meanwhile.
    const next = this.#pages.endingAbove(span.start);
    if (next !== undefined && next.start < span.end) return;
    const page = new KeptPage(span, rows, from, this.#reads);
    if (!this.#makeRoom(page.bytes)) return;
    this.#newAnnex(page);
    this.#pages.insert(page);
    this.#bytes += page.bytes;
    this.#absorbEmptyBefore(page);
  }

  /** The rows of a page with all its changes. */
  renew(page: Page, rows: PackedRows): void {
    const kept = this.#pages.endingAbove(page.start);
    if (kept !== page) return;
    this.#bytes -= kept.bytes;
    for (const ts of kept.changes.values()) kept.from = maxTimestamp(kept.from, ts);
    kept.rows = rows;
    kept.changes = new Map();
    kept.changedFrom = TS_MAX;
    this.#newAnnex(kept);
    this.#bytes += kept.bytes;
    // What has grown is cut anew by the next who reads it.
    if (rows.count > 2 * this.rowsMax) this.#remove(kept);
    else this.#absorbEmptyBefore(kept);
  }

  /** Joins two empty neighbours: a queue table would otherwise leave ever more empty pages for each scan to pass. */
  #absorbEmptyBefore(page: KeptPage): void {
    const before = page.rows.count === 0 ? this.#pages.endingFrom(page.start) : undefined;
    if (before?.end !== page.start || before.rows.count + before.changes.size > 0) return;
    this.#remove(before);
    this.#remove(page);
    const from = maxTimestamp(before.from, page.from);
    this.add({ start: before.start, end: page.end }, page.rows, from);
  }

  /** The writes have just been applied. */
  note(writes: readonly MvccWrite[], ts: Timestamp): void {
    if (this.#pages.size === 0) return;
    let page: KeptPage | undefined;
    for (const { key } of writes) {
      // Writes come in the order of their keys, as a rule.
      if (page === undefined || key < page.start || key >= page.end) {
        page = this.#pages.endingAbove(key);
        if (page === undefined || page.start > key) continue;
      }
      const { changes } = page;
      changes.set(key, maxTimestamp(changes.get(key) ?? ts, ts));
      page.changedFrom = minTimestamp(page.changedFrom, ts);
      if (changes.size <= Math.max(CHANGES_MIN, page.rows.count)) continue;
      this.#remove(page);
      page = undefined;
    }
  }

  /** Its versions are taken out, or replaced. */
  removeSpan({ start, end }: Span): void {
    this.#generation++;
    for (;;) {
      const page = this.#pages.endingAbove(start);
      if (page === undefined || page.start >= end) return;
      this.#remove(page);
    }
  }

  #newAnnex(page: KeptPage): void {
    const annex: Annex = {
      resize: (bytes) => {
        if (page.annex !== annex || !this.#makeRoom(bytes - page.annexBytes)) return false;
        // The room may have been this page's.
        if (page.annex !== annex) return false;
        this.#bytes += bytes - page.annexBytes;
        page.annexBytes = bytes;
        return true;
      },
    };
    page.annex = annex;
    page.annexBytes = 0;
  }

  #makeRoom(bytes: number): boolean {
    for (let step = 0; this.#bytes + bytes > this.#bytesMax; step++) {
      const page = this.#pages.endingAbove(this.#hand) ?? this.#pages.first;
      if (step === HAND_STEPS || page === undefined) return false;
      this.#hand = page.end;
      if (this.#reads - page.readAt > PATIENCE * this.#pages.size) this.#remove(page);
    }
    return true;
  }

  #remove(page: KeptPage): void {
    this.#pages.remove(page);
    this.#bytes -= page.bytes;
    page.annex = undefined;
  }
}
