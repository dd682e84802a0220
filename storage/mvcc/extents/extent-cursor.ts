/**
 * Cursors over heads or older versions in a span that contains extents (extent-engine.ts). They merge the individually
 * stored versions with the rows of the extents' blocks. Both are read from one snapshot.
 */
import { must } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanContains, spansOverlap } from '../../../base/span.ts';
import { decodeBlock } from '../../codec/row-block.ts';
import type {
  EngineCursor,
  EngineEntry,
  EngineSnapshot,
  IterateOptions,
} from '../../engine/engine.ts';
import type { ExtentEngine } from './extent-engine.ts';
import type { Extent } from './extent.ts';
import { firstEndingAbove } from './extent.ts';
import type { HistoryExtents } from './history-extents.ts';
import {
  blockIndexKey,
  blockKey,
  encodeHead,
  encodeHistoryValue,
  headKey,
  historyKey,
} from '../mvcc-key.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Estimated number of rows in a block, used to decide how many blocks to read. */
const BLOCK_ROWS = threshold('extent-cursor.BLOCK_ROWS', 64, 1);
/** A batch ends at this size even if more entries were requested, because one row can be megabytes wide. */
const BATCH_BYTES = threshold('extent-cursor.BATCH_BYTES', 1 << 20, 100);

/** Stands for a tombstone until its entry is encoded. */
const TOMBSTONE = Buffer.alloc(0);

export class ExtentSnapshot implements EngineSnapshot {
  readonly loose: EngineSnapshot;
  readonly extents: readonly Extent[];
  readonly history: HistoryExtents;

  constructor(loose: EngineSnapshot, extents: readonly Extent[], history: HistoryExtents) {
    this.history = history;
    this.loose = loose;
    this.extents = extents;
  }

  close(): Promise<void> {
    return this.loose.close();
  }
}

/** A cursor whose entries may need a last step, which is skipped for those that another source hides. */
interface Source extends EngineCursor {
  finish?(entry: EngineEntry): EngineEntry;
}

/** Merges sorted sources. If several have the same key, the first one wins. */
export class ExtentCursor implements EngineCursor {
  readonly #sources: readonly Lookahead[];
  /** The snapshot that this cursor must close, or undefined if the caller owns the snapshot. */
  readonly #ownSnapshot: EngineSnapshot | undefined;
  readonly #isReverse: boolean;
  #left: number;

  constructor(sources: readonly Source[], options: IterateOptions, ownSnapshot?: EngineSnapshot) {
    this.#sources = sources.map((source) => new Lookahead(source));
    this.#isReverse = options.reverse === true;
    this.#ownSnapshot = ownSnapshot;
    this.#left = options.limit ?? Infinity;
  }

  async nextBatch(count: number): Promise<readonly EngineEntry[]> {
    const wanted = Math.min(count, this.#left);
    const entries: EngineEntry[] = [];
    for (let bytes = 0; entries.length < wanted && bytes < BATCH_BYTES.value;) {
      for (const source of this.#sources) if (source.isSpent) await source.fill(wanted);
      const next = this.#take();
      if (next === undefined) break;
      entries.push(next);
      bytes += next[1].length;
    }
    this.#left -= entries.length;
    return entries;
  }

  #take(): EngineEntry | undefined {
    let next: EngineEntry | undefined;
    let from: Source | undefined;
    for (const { entry, cursor } of this.#sources) {
      if (entry === undefined || (next !== undefined && !this.#isBefore(entry, next))) continue;
      next = entry;
      from = cursor;
    }
    if (next === undefined) return undefined;
    for (const source of this.#sources) if (source.entry?.[0] === next[0]) source.advance();
    return from?.finish?.(next) ?? next;
  }

  async close(): Promise<void> {
    try {
      await Promise.all(this.#sources.map(({ cursor }) => cursor.close()));
    } finally {
      await this.#ownSnapshot?.close();
    }
  }

  #isBefore([a]: EngineEntry, [b]: EngineEntry): boolean {
    return this.#isReverse ? a > b : a < b;
  }
}

/** Returns a source that has just one entry. */
export function sourceOf(entry: EngineEntry): Source {
  const left = [entry];
  return { nextBatch: () => Promise.resolve(left.splice(0)), close: () => Promise.resolve() };
}

class Lookahead {
  readonly cursor: Source;
  #entries: readonly EngineEntry[] = [];
  #at = 0;
  /** True if the buffer is used up, so that `fill` must be called before `entry` is valid. */
  isSpent = true;

  constructor(cursor: Source) {
    this.cursor = cursor;
  }

  /** The current entry, or undefined at the end of the cursor. */
  get entry(): EngineEntry | undefined {
    return this.#entries[this.#at];
  }

  async fill(count: number): Promise<void> {
    this.#entries = await this.cursor.nextBatch(count);
    this.#at = 0;
    this.isSpent = false;
  }

  advance(): void {
    this.isSpent = ++this.#at === this.#entries.length;
  }
}

/** What a cursor reads: the engine keys from `start` up to `end`, whose user keys all lie in `span`. */
export interface BlockQuery {
  readonly start: string;
  readonly end: string;
  readonly span: Span;
  readonly isReverse: boolean;
  readonly snapshot: EngineSnapshot;
}

/**
 * Returns the rows of successive extents under their engine keys. A batch consists of whole blocks of one extent, so it
 * may be larger than requested.
 */
export class BlockRows implements Source {
  readonly #engine: Pick<ExtentEngine, 'indexOf' | 'loose'>;
  readonly #extents: readonly Extent[];
  readonly #query: BlockQuery;
  readonly #span: Span;
  readonly #isReverse: boolean;
  #at: number;
  #blocks: EngineCursor | undefined;

  /** The extents must be in key order. */
  constructor(engine: ExtentEngine, extents: readonly Extent[], query: BlockQuery) {
    const { span, isReverse } = query;
    this.#engine = engine;
    this.#extents = extents;
    this.#query = query;
    this.#span = span;
    this.#isReverse = isReverse;
    this.#at = firstEndingAbove(extents, isReverse ? span.end : span.start);
    if (isReverse && this.#extent() === undefined) this.#at--;
  }

  async nextBatch(count: number): Promise<readonly EngineEntry[]> {
    for (let extent = this.#extent(); extent !== undefined; extent = this.#extent()) {
      this.#blocks ??= this.#open(extent, count);
      const blocks = await this.#blocks.nextBatch(Math.ceil(count / BLOCK_ROWS.value));
      const rows = blocks.flatMap(([, block]) => this.#rowsOf(extent, block));
      if (rows.length > 0) return rows;
      if (blocks.length > 0) continue;
      await this.close();
      this.#at += this.#isReverse ? -1 : 1;
    }
    return [];
  }

  async close(): Promise<void> {
    const blocks = this.#blocks;
    this.#blocks = undefined;
    await blocks?.close();
  }

  /** Encodes a row of the last batch. This is left to the caller, because a newer head may hide the row. */
  finish([key, stored]: EngineEntry): EngineEntry {
    const value = stored === TOMBSTONE ? null : stored;
    return [key, engineValueOf(must(this.#extents[this.#at]), value)];
  }

  #extent(): Extent | undefined {
    const extent = this.#extents[this.#at];
    return extent !== undefined && spansOverlap(extent, this.#span) ? extent : undefined;
  }

  /**
   * Opens a cursor over the extent's blocks that overlap the span. If the extent was dropped after the snapshot, its
   * index is gone and all its blocks are read.
   */
  #open(extent: Extent, expected: number): EngineCursor {
    const { number } = extent;
    const index = this.#engine.indexOf(extent);
    const start = blockKey(number, index?.lowerBound(this.#span.start) ?? 0);
    const end =
      index === undefined
        ? blockIndexKey(number + 1)
        : blockKey(number, index.lowerBound(this.#span.end) + 1);
    return this.#engine.loose.iterate(start, end, {
      reverse: this.#isReverse,
      expected,
      snapshot: this.#query.snapshot,
    });
  }

  #rowsOf(extent: Extent, block: Buffer): EngineEntry[] {
    const { start, end } = this.#query;
    const rows: EngineEntry[] = [];
    for (const { key, value } of decodeBlock(block)) {
      if (!spanContains(this.#span, key)) continue;
      const engineKey = engineKeyOf(extent, key);
      const isOutside = extent.kind === 'history' && (engineKey < start || engineKey >= end);
      if (!isOutside) rows.push([engineKey, value ?? TOMBSTONE]);
    }
    return this.#isReverse ? rows.reverse() : rows;
  }
}

/** Returns the key under which a row of the extent would be stored individually. */
export function engineKeyOf({ kind, ts, attemptId }: Extent, key: Key): string {
  return kind === 'history' ? historyKey(key, ts, attemptId) : headKey(key);
}

export function engineValueOf({ kind, ts, attemptId }: Extent, stored: Buffer | null): Buffer {
  const value = stored ?? undefined;
  return kind === 'history' ? encodeHistoryValue(value) : encodeHead({ ts, attemptId, value });
}
