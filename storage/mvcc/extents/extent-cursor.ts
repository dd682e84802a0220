/**
 * A cursor over heads (newest versions) in a span that contains extents (extent-engine.ts). It merges the individually
 * stored heads with the rows of the extents' blocks. Both are read from one snapshot.
 */
import { must } from '../../../base/assert.ts';
import type { Span } from '../../../base/span.ts';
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
import { blockIndexKey, blockKey, encodeHead, headKey, headSpan } from '../mvcc-key.ts';

/** Estimated number of rows in a block, used to decide how many blocks to read. */
const BLOCK_ROWS = 64;
/** A batch ends at this size even if more entries were requested, because one row can be megabytes wide. */
const BATCH_BYTES = 1 << 20;

export class ExtentSnapshot implements EngineSnapshot {
  readonly loose: EngineSnapshot;
  readonly extents: readonly Extent[];

  constructor(loose: EngineSnapshot, extents: readonly Extent[]) {
    this.loose = loose;
    this.extents = extents;
  }

  close(): Promise<void> {
    return this.loose.close();
  }
}

export class ExtentCursor implements EngineCursor {
  readonly #loose: Lookahead;
  readonly #packed: Lookahead;
  readonly #blocks: BlockRows;
  /** The snapshot that this cursor must close, or undefined if the caller owns the snapshot. */
  readonly #ownSnapshot: EngineSnapshot | undefined;
  readonly #isReverse: boolean;
  #left: number;

  constructor(engine: ExtentEngine, snapshot: ExtentSnapshot, span: Span, options: IterateOptions) {
    const { start, end } = headSpan(span);
    this.#isReverse = options.reverse === true;
    // A property that is added after a spread would give each object a hidden class of its own.
    this.#loose = new Lookahead(
      engine.loose.iterate(start, end, Object.assign({}, options, { snapshot: snapshot.loose })),
    );
    this.#blocks = new BlockRows(engine, snapshot, span, this.#isReverse);
    this.#packed = new Lookahead(this.#blocks);
    this.#ownSnapshot = options.snapshot === undefined ? snapshot : undefined;
    this.#left = options.limit ?? Infinity;
  }

  async nextBatch(count: number): Promise<readonly EngineEntry[]> {
    const wanted = Math.min(count, this.#left);
    const entries: EngineEntry[] = [];
    for (let bytes = 0; entries.length < wanted && bytes < BATCH_BYTES;) {
      const loose = this.#loose.isSpent ? await this.#loose.fill(wanted) : this.#loose.entry;
      const packed = this.#packed.isSpent ? await this.#packed.fill(wanted) : this.#packed.entry;
      const next = loose && packed && this.#isBefore(packed, loose) ? packed : (loose ?? packed);
      if (next === undefined) break;
      if (next === loose) this.#loose.advance();
      if (next[0] === packed?.[0]) this.#packed.advance();
      entries.push(next === loose ? next : this.#blocks.asHead(next));
      bytes += next[1].length;
    }
    this.#left -= entries.length;
    return entries;
  }

  async close(): Promise<void> {
    try {
      await Promise.all([this.#loose.cursor.close(), this.#packed.cursor.close()]);
    } finally {
      await this.#ownSnapshot?.close();
    }
  }

  #isBefore([a]: EngineEntry, [b]: EngineEntry): boolean {
    return this.#isReverse ? a > b : a < b;
  }
}

class Lookahead {
  readonly cursor: EngineCursor;
  #entries: readonly EngineEntry[] = [];
  #at = 0;
  /** True if the buffer is used up, so that `fill` must be called before `entry` is valid. */
  isSpent = true;

  constructor(cursor: EngineCursor) {
    this.cursor = cursor;
  }

  /** The current entry, or undefined at the end of the cursor. */
  get entry(): EngineEntry | undefined {
    return this.#entries[this.#at];
  }

  async fill(count: number): Promise<EngineEntry | undefined> {
    this.#entries = await this.cursor.nextBatch(count);
    this.#at = 0;
    this.isSpent = false;
    return this.entry;
  }

  advance(): void {
    this.isSpent = ++this.#at === this.#entries.length;
  }
}

/**
 * Returns the rows of successive extents under the keys of their heads. A batch consists of whole blocks of one extent,
 * so it may be larger than requested.
 */
class BlockRows implements EngineCursor {
  readonly #engine: ExtentEngine;
  readonly #snapshot: ExtentSnapshot;
  readonly #span: Span;
  readonly #isReverse: boolean;
  #at: number;
  #blocks: EngineCursor | undefined;

  constructor(engine: ExtentEngine, snapshot: ExtentSnapshot, span: Span, isReverse: boolean) {
    this.#engine = engine;
    this.#snapshot = snapshot;
    this.#span = span;
    this.#isReverse = isReverse;
    this.#at = firstEndingAbove(snapshot.extents, isReverse ? span.end : span.start);
    if (isReverse && this.#extent() === undefined) this.#at--;
  }

  async nextBatch(count: number): Promise<readonly EngineEntry[]> {
    for (let extent = this.#extent(); extent !== undefined; extent = this.#extent()) {
      this.#blocks ??= this.#open(extent, count);
      const blocks = await this.#blocks.nextBatch(Math.ceil(count / BLOCK_ROWS));
      const rows = blocks.flatMap(([, block]) => this.#rowsOf(block));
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
  asHead([key, value]: EngineEntry): EngineEntry {
    const { ts, attemptId } = must(this.#snapshot.extents[this.#at]);
    return [key, encodeHead({ ts, attemptId, value })];
  }

  #extent(): Extent | undefined {
    const extent = this.#snapshot.extents[this.#at];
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
      snapshot: this.#snapshot.loose,
    });
  }

  #rowsOf(block: Buffer): EngineEntry[] {
    const rows = decodeBlock(block)
      .filter(({ key }) => spanContains(this.#span, key))
      .map(({ key, value }): EngineEntry => [headKey(key), value]);
    return this.#isReverse ? rows.reverse() : rows;
  }
}
