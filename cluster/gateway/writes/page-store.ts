/**
 * Stores the pages of one transaction's write buffer. The first `memoryBytes` stay in memory while the node has room,
 * and the rest spill to a scratch file, with a small cache of recently read pages. No space is freed until the
 * transaction ends. File reads are synchronous, like point reads of the storage engine.
 */
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { ScratchFile, ScratchFiles } from '../../../base/scratch.ts';
import { WritePage } from './write-page.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface SpillOptions {
  /** How many bytes of pages each transaction keeps in memory before it spills. */
  readonly memoryBytes: number;
  /** The bytes of pages that all transactions of the node may still keep in memory. If undefined, there is no limit. */
  readonly shared?: { freeBytes: number } | undefined;
  /** The part of `shared` that pages leave free for other uses, such as rows that are fetched or locked ahead. */
  readonly reservedBytes?: number;
  /** Where pages spill to. If undefined, all pages stay in memory. */
  readonly scratch: ScratchFiles | undefined;
}

const CACHED_PAGES = threshold('page-store.CACHED_PAGES', 16, 1);

export class PageStore {
  readonly #spill: SpillOptions;
  #keptBytes = 0;
  #isClosed = false;
  #file: ScratchFile | undefined;
  #fileBytes = 0;
  /** Recently read pages, by file offset. */
  readonly #cached = new Map<number, WritePage>();

  constructor(room: SpillOptions) {
    this.#spill = room;
  }

  /**
   * Stores a copy of the page, and returns a function that reads it back. Throws `ScratchError` if the scratch file
   * fails.
   */
  keep(page: WritePage): () => WritePage {
    const { memoryBytes, shared, reservedBytes = 0, scratch } = this.#spill;
    const bytes = page.encode();
    const fits = this.#keptBytes < memoryBytes && (shared?.freeBytes ?? Infinity) > reservedBytes;
    // Nothing would close a file that was opened after the transaction's end.
    if (scratch === undefined || fits || this.#isClosed) {
      this.#keptBytes += bytes.length;
      if (shared !== undefined && !this.#isClosed) shared.freeBytes -= bytes.length;
      const copy = WritePage.decode(bytes, page.count);
      return () => copy;
    }
    reached('bulk: writes were spilled to a scratch file');
    this.#file ??= scratch.open();
    this.#file.append(bytes);
    const place = { offset: this.#fileBytes, length: bytes.length, count: page.count };
    this.#fileBytes += bytes.length;
    return this.#read.bind(this, this.#file, place);
  }

  close(): void {
    const { shared } = this.#spill;
    if (shared !== undefined && !this.#isClosed) shared.freeBytes += this.#keptBytes;
    this.#isClosed = true;
    this.#file?.close();
  }

  #read(
    file: ScratchFile,
    place: { readonly offset: number; readonly length: number; readonly count: number },
  ): WritePage {
    let page = this.#cached.get(place.offset);
    if (page === undefined) {
      if (this.#cached.size === CACHED_PAGES.value) this.#cached.clear();
      page = WritePage.decode(file.readSync(place.offset, place.length), place.count);
      this.#cached.set(place.offset, page);
    }
    return page;
  }
}
