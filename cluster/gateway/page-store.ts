/**
 * Where the pages of one transaction's writes are: the first `memoryBytes` in memory, all others in a scratch file, of
 * which the few that were read last are at hand. Nothing is given back before the transaction ends. Synchronous: a read of
 * the file blocks as a point read of the engine does.
 */
import { reached } from '../../src/base/probe.ts';
import type { ScratchFile, ScratchFiles } from '../../src/base/scratch.ts';
import { WritePage } from './write-page.ts';

export interface WriteRoom {
  /** Of each transaction. */
  readonly memoryBytes: number;
  /** Undefined: all stays in memory. */
  readonly scratch: ScratchFiles | undefined;
}

const CACHED_PAGES = 16;

export class PageStore {
  readonly #room: WriteRoom;
  #keptBytes = 0;
  #file: ScratchFile | undefined;
  #fileBytes = 0;
  /** By their offsets. */
  readonly #cached = new Map<number, WritePage>();

  constructor(room: WriteRoom) {
    this.#room = room;
  }

  /** Keeps a copy. Returns what reads it, or throws `ScratchError`. */
  keep(page: WritePage): () => WritePage {
    const { memoryBytes, scratch } = this.#room;
    const bytes = page.encode();
    if (scratch === undefined || this.#keptBytes < memoryBytes) {
      this.#keptBytes += bytes.length;
      const copy = WritePage.decode(bytes, page.count);
      return () => copy;
    }
    reached('bulk: writes went to a scratch file');
    this.#file ??= scratch.open();
    this.#file.append(bytes);
    const place = { offset: this.#fileBytes, length: bytes.length, count: page.count };
    this.#fileBytes += bytes.length;
    return this.#read.bind(this, this.#file, place);
  }

  close(): void {
    this.#file?.close();
  }

  #read(
    file: ScratchFile,
    place: { readonly offset: number; readonly length: number; readonly count: number },
  ): WritePage {
    let page = this.#cached.get(place.offset);
    if (page === undefined) {
      if (this.#cached.size === CACHED_PAGES) this.#cached.clear();
      page = WritePage.decode(file.readSync(place.offset, place.length), place.count);
      this.#cached.set(place.offset, page);
    }
    return page;
  }
}
