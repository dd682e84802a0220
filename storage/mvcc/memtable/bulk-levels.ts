/**
 * The parts of large transactions in a memtable, in levels (bulk-rows.ts). A large UPDATE of rows that were just loaded
 * thus stays in encoded form too. Applying it row by row would stop the other commits of its range for much longer.
 *
 * Invariant: if two parts overlap, the one in the higher level has the higher timestamp.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { ChunkWrites } from '../../codec/write-chunk.ts';
import type { BulkLookup, BulkPart } from './bulk-rows.ts';
import { BulkRows, overlaps } from './bulk-rows.ts';
import type { TableCursor } from './entry-blocks.ts';
import { MergedCursor } from './merged-cursor.ts';
import type { VersionId } from './version-rows.ts';

export class BulkLevels {
  /** The lowest level comes first. */
  readonly #levels = [new BulkRows([], undefined)];
  #count = 0;
  bytes = 0;

  /** Number of rows, including those hidden by newer ones. */
  get count(): number {
    return this.#count;
  }

  /** All parts by level and key, so each follows the older ones that it overlaps. */
  get parts(): readonly BulkPart[] {
    return this.#levels.flatMap(({ parts }) => parts);
  }

  /** Returns the oldest of the parts that cover the lowest key in the span. */
  firstIn({ start, end }: Span): BulkPart | undefined {
    let found: BulkPart | undefined;
    for (const level of this.#levels) {
      if (found !== undefined && found.first <= start) break;
      found = level.firstIn({ start, end: found?.first ?? end }) ?? found;
    }
    return found;
  }

  /** Returns whether a level is free for the part, and all parts that it overlaps are older. */
  canAdd(span: Span, { ts }: VersionId): boolean {
    const level = this.#levelFor(span);
    if (level >= bulkSizes.partLevels.value) return false;
    return level === 0 || this.parts.every((part) => part.id.ts < ts || !overlaps(part, span));
  }

  /** The caller has checked `canAdd`. */
  add(writes: ChunkWrites, id: VersionId, span: Span): void {
    (this.#levels[this.#levelFor(span)] ??= new BulkRows([], this.at)).add(writes, id, span);
    this.#measure();
  }

  readonly at: BulkLookup = (key, ts) => {
    for (let level = this.#levels.length - 1; level >= 0; level--) {
      const found = this.#levels[level]?.find(key);
      if (found !== undefined && found.ts <= ts) return found;
    }
    return undefined;
  };

  /** Returns the first key in the span that has a row above `afterTs`, or the last such key if `step` is -1. */
  findNewer(span: Span, afterTs: Timestamp, step: 1 | -1): Key | undefined {
    let found: Key | undefined;
    for (const level of this.#levels) {
      const key = level.findNewer(span, afterTs, step);
      if (key === undefined) continue;
      if (found === undefined || (step === 1 ? key < found : key > found)) found = key;
    }
    return found;
  }

  countIn(span: Span): number {
    return this.#levels.reduce((count, level) => count + level.countIn(span), 0);
  }

  removeSpan(span: Span): void {
    for (const level of this.#levels) level.removeSpan(span);
    this.#measure();
  }

  cursorFrom(start: Key): TableCursor {
    return merged(
      this.#levels.map((level) => level.cursorFrom(start)),
      false,
    );
  }

  cursorBelow(end: Key): TableCursor {
    return merged(
      this.#levels.map((level) => level.cursorBelow(end)),
      true,
    );
  }

  /**
   * Returns a forward cursor over slices that are in the order of `parts`. Its rows lead to all their older versions, also
   * to those in other parts.
   */
  cursorOver(start: Key, slices: readonly BulkPart[]): TableCursor {
    let run: BulkPart[] = [];
    const runs = [run];
    for (const slice of slices) {
      if (slice.first < (run.at(-1)?.end ?? slice.first)) runs.push((run = []));
      run.push(slice);
    }
    const lookUp = this.#levels.length > 1 ? this.at : undefined;
    return merged(
      runs.map((parts) => new BulkRows(parts, lookUp).cursorFrom(start)),
      false,
    );
  }

  #levelFor(span: Span): number {
    return this.#levels.findLastIndex((level) => level.firstIn(span) !== undefined) + 1;
  }

  #measure(): void {
    this.#count = this.#levels.reduce((sum, { count }) => sum + count, 0);
    this.bytes = this.#levels.reduce((sum, { bytes }) => sum + bytes, 0);
  }
}

function merged(lowestFirst: readonly TableCursor[], isReverse: boolean): TableCursor {
  return lowestFirst.reduce((lower, higher) => new MergedCursor(higher, lower, isReverse));
}
