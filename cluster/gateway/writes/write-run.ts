/**
 * A sorted run of a transaction's writes. It is stored in pages (write-page.ts), which may spill to disk
 * (page-store.ts). All versions of a key are in the same page. A run is append-only until it is closed.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { ScratchError } from '../../../base/scratch.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { ChunkBuilder } from '../../../storage/codec/write-chunk.ts';
import { encodeRows } from '../../../storage/codec/write-chunk.ts';
import type { KeyFilter } from './key-filter.ts';
import type { PageStore } from './page-store.ts';
import type { WritePage } from './write-page.ts';
import { PageBuilder } from './write-page.ts';

/** The metadata of a page, which stays in memory even if the page spills. */
interface PageInfo {
  readonly first: Key;
  readonly last: Key;
  readonly seqMin: number;
  readonly seqMax: number;
  readonly sizeBytes: number;
  readonly read: () => WritePage;
}

export class WriteRun {
  readonly #store: PageStore;
  readonly #pages: PageInfo[] = [];
  #pageBytes = 0;
  /** The page being filled, which follows those in `#pages`. */
  #open: PageBuilder | undefined;
  #first: Key | undefined;
  #last: Key | undefined;
  #seqMax = 0;
  /** A Bloom filter over the run's keys. Set for runs whose keys interleave with those of other runs. */
  readonly filter: KeyFilter | undefined;
  /** True if no key has more than one version in this run. */
  isDistinct = true;

  constructor(store: PageStore, filter?: KeyFilter) {
    this.#store = store;
    this.filter = filter;
  }

  get isEmpty(): boolean {
    return this.#last === undefined;
  }

  get sizeBytes(): number {
    return this.#pageBytes + (this.#open?.sizeBytes ?? 0);
  }

  endsBefore(key: Key): boolean {
    return this.#last === undefined || this.#last < key;
  }

  overlaps({ start, end }: Span): boolean {
    return !this.endsBefore(start) && must(this.#first) < end;
  }

  /** Appends a write. Its key must be greater than all keys in the run. */
  append(key: Key, value: Uint8Array | null, seq: number): void {
    this.#pageWithRoom().append(key, value, seq);
    this.#first ??= key;
    this.#last = key;
    if (seq > this.#seqMax) this.#seqMax = seq;
  }

  /**
   * Appends one or more packed rows whose keys are greater than all keys in the run. Their sequence numbers count up
   * from `seq`, and must be the highest in the run.
   */
  appendAll(part: PackedPart, seq: number): void {
    const { rows, from, to } = part;
    const encoded = encodeRows(part);
    for (let at = 0; at < to - from;)
      at = this.#pageWithRoom().appendEncoded(
        encoded,
        at,
        seq + at,
        bulkSizes.writePageBytes.value,
      );
    this.#first ??= rows.key(from);
    this.#last = rows.key(to - 1);
    this.#seqMax = seq + to - from - 1;
  }

  /** Appends a newer version of the run's last key. */
  appendVersion(value: Uint8Array | null, seq: number): void {
    must(this.#open).append(must(this.#last), value, seq);
    this.isDistinct = false;
    if (seq > this.#seqMax) this.#seqMax = seq;
  }

  close(): void {
    if (this.#open !== undefined) this.#finishPage(this.#open);
    this.#open = undefined;
  }

  /**
   * Returns a run without the writes above sequence number `seq`, or this run if it has none. Reads only the pages that
   * have writes on both sides of `seq`.
   */
  upTo(seq: number): WriteRun {
    if (this.#seqMax <= seq) return this;
    const rest = new WriteRun(this.#store, this.filter);
    rest.isDistinct = this.isDistinct;
    for (const info of this.#pages) {
      if (info.seqMax <= seq) {
        rest.close();
        rest.#addPage(info);
      } else if (info.seqMin <= seq) rest.#cutPage(info, seq);
    }
    if (this.#open !== undefined) rest.#appendUpTo(this.#open.view(), seq);
    return rest;
  }

  /** Returns the newest value of the key: null if it was deleted, and undefined if it is not in this run. */
  get(key: Key): Uint8Array | null | undefined {
    if (this.endsBefore(key) || key < must(this.#first)) return undefined;
    const info = this.#pages[this.pageFor(key)];
    if (info !== undefined) return info.read().get(key);
    // Copy the value, because the open page's memory will be reused.
    const value = this.#open?.view().get(key);
    return value && Buffer.from(value);
  }

  /** Returns the sequence number of the key's newest write, or 0 if it is not in this run. */
  seqOf(key: Key): number {
    if (this.get(key) === undefined) return 0;
    const page = this.#pages[this.pageFor(key)]?.read() ?? must(this.#open).view();
    return page.seqOf(page.lastOf(page.lowerBound(key), key));
  }

  /**
   * Returns the index of the first page that ends at or above the key. The index `#pages.length` stands for the open
   * page.
   */
  pageFor(key: Key): number {
    let low = 0;
    let high = this.#pages.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (must(this.#pages[middle]).last < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  page(at: number): WritePage | undefined {
    return at === this.#pages.length ? this.#open?.view().copy() : this.#pages[at]?.read();
  }

  /** Returns the last key of the page after the one that contains `key`. */
  lastKeyOfNextPage(key: Key): Key | undefined {
    return this.#pages[this.pageFor(key) + 1]?.last;
  }

  /** Returns the first key of the page before the one that contains `key`. */
  firstKeyOfPreviousPage(key: Key): Key | undefined {
    return this.#pages[this.pageFor(key) - 1]?.first;
  }

  /**
   * Appends the page's writes up to `seq`. A rollback must not fail, so an unreadable page is kept as one that throws
   * when it is read. The transaction then cannot commit.
   */
  #cutPage(info: PageInfo, seq: number): void {
    try {
      this.#appendUpTo(info.read(), seq);
    } catch (error) {
      if (!(error instanceof ScratchError)) throw error;
      const read = (): never => {
        throw error;
      };
      this.close();
      this.#addPage({ ...info, read });
    }
  }

  #appendUpTo(page: WritePage, seq: number): void {
    for (let i = 0; i < page.count; i++) {
      if (page.seqOf(i) > seq) continue;
      const key = page.keyOf(i);
      if (key === this.#last) this.appendVersion(page.valueOf(i), page.seqOf(i));
      else this.append(key, page.valueOf(i), page.seqOf(i));
    }
  }

  #pageWithRoom(): PageBuilder {
    const open = (this.#open ??= new PageBuilder());
    if (open.sizeBytes >= bulkSizes.writePageBytes.value) this.#finishPage(open);
    return open;
  }

  #finishPage(open: PageBuilder): void {
    const page = open.view();
    const { seqMin, seqMax, sizeBytes } = open;
    const read = this.#store.keep(page);
    this.#addPage({
      first: page.keyOf(0),
      last: page.keyOf(page.count - 1),
      seqMin,
      seqMax,
      sizeBytes,
      read,
    });
    open.reset();
  }

  #addPage(info: PageInfo): void {
    this.#pages.push(info);
    this.#pageBytes += info.sizeBytes;
    this.#first ??= info.first;
    this.#last = info.last;
    this.#seqMax = Math.max(this.#seqMax, info.seqMax);
  }
}

/** A cursor over a run that stops at the newest version of each key. `key` is undefined at the end of the span. */
export class RunSource {
  readonly #run: WriteRun;
  readonly #end: Key;
  #at: number;
  #page: WritePage | undefined;
  #index: number;
  key: Key | undefined;

  constructor(run: WriteRun, { start, end }: Span) {
    this.#run = run;
    this.#end = end;
    this.#at = run.pageFor(start);
    this.#page = run.page(this.#at);
    this.#index = this.#page?.lowerBound(start) ?? 0;
    this.#settle();
  }

  get isDistinct(): boolean {
    return this.#run.isDistinct;
  }

  value(): Uint8Array | null {
    return must(this.#page).valueOf(this.#index);
  }

  advance(): void {
    this.#index++;
    this.#settle();
  }

  /** Copies the current page's remaining writes below `end` into the chunk, and advances past them. */
  takeBelow(end: Key, chunk: ChunkBuilder): void {
    const page = must(this.#page);
    const to = page.lowerBound(end, this.#index);
    page.copyTo(chunk, this.#index, to);
    this.#index = to;
    this.#settle();
  }

  #settle(): void {
    if (this.#index === this.#page?.count) {
      this.#page = this.#run.page(++this.#at);
      this.#index = 0;
    }
    const key = this.#page?.keyOf(this.#index);
    this.key = key !== undefined && key < this.#end ? key : undefined;
    if (key !== undefined && !this.isDistinct)
      this.#index = must(this.#page).lastOf(this.#index, key);
  }
}
