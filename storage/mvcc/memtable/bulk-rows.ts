/**
 * The rows of large transactions in a memtable. Each part of a transaction is kept as the bytes that were logged,
 * together with the commit timestamp. This avoids decoding the rows and allocating an object for each.
 *
 * `BulkRows` is one level of parts, which do not overlap (bulk-levels.ts). A row that a small transaction writes again
 * becomes an ordinary memtable entry, which hides the row here.
 */
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { ChunkWrites } from '../../codec/write-chunk.ts';
import type { TableCursor } from './entry-blocks.ts';
import type { VersionInfo } from '../mvcc-types.ts';
import type { MemVersion, VersionId } from './version-rows.ts';

/** A non-empty slice `[from, to)` of a chunk's writes. `first` is the key at `from`, and `end` follows the last. */
export interface BulkPart {
  readonly writes: ChunkWrites;
  readonly id: VersionId;
  readonly from: number;
  readonly to: number;
  readonly first: Key;
  readonly end: Key;
}

export function spanOfPart({ first, end }: BulkPart): Span {
  return { start: first, end };
}

export function partOfChunk(chunk: Buffer, id: VersionId): BulkPart {
  const writes = new ChunkWrites(chunk);
  return sliceOfPart({ writes, id }, 0, writes.count);
}

/** Returns the part's rows with an index in `[from, to)`. There must be at least one. */
export function sliceOfPart(
  { writes, id }: Pick<BulkPart, 'writes' | 'id'>,
  from: number,
  to: number,
): BulkPart {
  return { writes, id, from, to, first: writes.keyOf(from), end: keyAfter(writes.keyOf(to - 1)) };
}

/** Returns the newest bulk row of the key at or below `ts`, in any level. */
export type BulkLookup = (key: Key, ts: Timestamp) => MemVersion | undefined;

export class BulkRows {
  /** The parts, in key order. */
  #parts: BulkPart[];
  #count = 0;
  #bytes = 0;
  /** Finds the older versions of these rows. Undefined if they have none. */
  readonly #lookUp: BulkLookup | undefined;

  constructor(parts: BulkPart[], lookUp: BulkLookup | undefined) {
    this.#lookUp = lookUp;
    this.#parts = parts;
  }

  /** Number of rows, including those hidden by ordinary entries. */
  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get parts(): readonly BulkPart[] {
    return this.#parts;
  }

  firstIn(span: Span): BulkPart | undefined {
    const at = this.#partFor(span.start);
    return this.#parts.slice(at, at + 2).find((part) => overlaps(part, span));
  }

  /** Adds a part, which must not overlap another one. */
  add(writes: ChunkWrites, id: VersionId, span: Span): void {
    const at = this.#partFor(span.start);
    const part = { writes, id, from: 0, to: writes.count, first: span.start, end: span.end };
    const isBehind = (this.#parts[at]?.first ?? span.start) < span.start;
    this.#parts.splice(isBehind ? at + 1 : at, 0, part);
    this.#count += writes.count;
    this.#bytes += writes.sizeBytes;
  }

  find(key: Key): MemVersion | undefined {
    if (this.#parts.length === 0) return undefined;
    const part = this.#parts[this.#partFor(key)];
    if (part === undefined || key >= part.end || key < part.first) return undefined;
    const { writes, id, from, to } = part;
    const index = writes.indexOf(key);
    return index >= from && index < to
      ? new BulkVersion(writes, index, id, this.#lookUp)
      : undefined;
  }

  /** Returns the first key in the span whose row is newer than `afterTs`, or the last such key if `step` is -1. */
  findNewer({ start, end }: Span, afterTs: Timestamp, step: 1 | -1): Key | undefined {
    const first = this.#partFor(start);
    const last = this.#partFor(end);
    for (let at = step === 1 ? first : last; at >= first && at <= last; at += step) {
      const part = this.#parts[at];
      if (part === undefined || part.id.ts <= afterTs) continue;
      const low = part.writes.lowerBound(start, part.from, part.to);
      const high = part.writes.lowerBound(end, low, part.to);
      if (low < high) return part.writes.keyOf(step === 1 ? low : high - 1);
    }
    return undefined;
  }

  countIn(span: Span): number {
    let count = 0;
    for (let at = this.#partFor(span.start); at < this.#parts.length; at++) {
      if ((this.#parts[at]?.first ?? span.end) >= span.end) break;
      count += this.#countIn(at, span);
    }
    return count;
  }

  /** Removes the rows in a span. A part's memory is released only when all of its rows are gone. */
  removeSpan({ start, end }: Span): void {
    this.#parts = this.#parts.flatMap((part) => {
      const { writes, from, to } = part;
      const low = writes.lowerBound(start, from, to);
      const high = writes.lowerBound(end, low, to);
      if (low === high) return [part];
      this.#count -= high - low;
      const rest = [
        { ...part, to: low, end: low > from ? keyAfter(writes.keyOf(low - 1)) : part.first },
        { ...part, from: high, first: high < to ? writes.keyOf(high) : part.first },
      ].filter((piece) => piece.from < piece.to);
      return rest;
    });
    const kept = new Set(this.#parts.map(({ writes }) => writes));
    this.#bytes = [...kept].reduce((bytes, writes) => bytes + writes.sizeBytes, 0);
  }

  /** Returns a forward cursor at the first row at or above `start`. */
  cursorFrom(start: Key): TableCursor {
    const at = this.#partFor(start);
    const part = this.#parts[at];
    const index = part === undefined ? 0 : indexIn(part, start);
    return new BulkCursor(this.#parts, { part: at, index, step: 1 }, this.#lookUp);
  }

  /** Returns a reverse cursor at the last row below `end`. */
  cursorBelow(end: Key): TableCursor {
    const at = this.#partFor(end);
    const part = this.#parts[at];
    const index = (part === undefined ? 0 : indexIn(part, end)) - 1;
    return new BulkCursor(this.#parts, { part: at, index, step: -1 }, this.#lookUp);
  }

  #countIn(at: number, { start, end }: Span): number {
    const part = this.#parts[at];
    if (part === undefined) return 0;
    const low = part.writes.lowerBound(start, part.from, part.to);
    return part.writes.lowerBound(end, low, part.to) - low;
  }

  /** Returns the index of the last part whose first key is at or below `key`, or 0 if there is none. */
  #partFor(key: Key): number {
    let low = 0;
    let high = this.#parts.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const part = this.#parts[middle];
      if (part !== undefined && part.first <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

/** Returns the index of the part's first write at or above `key`. */
function indexIn({ writes, from, to, end }: BulkPart, key: Key): number {
  return key >= end ? to : writes.lowerBound(key, from, to);
}

export function overlaps(part: BulkPart, { start, end }: Span): boolean {
  return part.first < end && part.end > start;
}

export class BulkVersion implements MemVersion {
  readonly isHistorical = false;
  readonly #lookUp: BulkLookup | undefined;
  readonly #writes: ChunkWrites;
  readonly #index: number;
  readonly ts: VersionId['ts'];
  readonly attemptId: VersionId['attemptId'];
  #value: Buffer | undefined;

  constructor(writes: ChunkWrites, index: number, id: VersionId, lookUp: BulkLookup | undefined) {
    this.#lookUp = lookUp;
    this.#writes = writes;
    this.#index = index;
    this.ts = id.ts;
    this.attemptId = id.attemptId;
  }

  get value(): Buffer | undefined {
    return (this.#value ??= this.#writes.valueOf(this.#index) ?? undefined);
  }

  get older(): MemVersion | undefined {
    return this.#lookUp?.(this.#writes.keyOf(this.#index), (this.ts - 1) as Timestamp);
  }

  /** A key has at most one version on each of the few levels. */
  skipToOldest(): this {
    return this;
  }

  info(): VersionInfo {
    return { ts: this.ts, attemptId: this.attemptId, value: this.value };
  }
}

class BulkCursor implements TableCursor {
  readonly #parts: readonly BulkPart[];
  readonly #step: 1 | -1;
  readonly #lookUp: BulkLookup | undefined;
  #at: number;
  #index: number;
  key: Key | undefined;

  constructor(
    parts: readonly BulkPart[],
    place: { readonly part: number; readonly index: number; readonly step: 1 | -1 },
    lookUp: BulkLookup | undefined,
  ) {
    this.#lookUp = lookUp;
    this.#parts = parts;
    this.#step = place.step;
    this.#at = place.part;
    this.#index = place.index;
    this.#settle();
  }

  move(): void {
    this.#index += this.#step;
    this.#settle();
  }

  newest(): MemVersion | undefined {
    const part = this.#parts[this.#at];
    return part === undefined
      ? undefined
      : new BulkVersion(part.writes, this.#index, part.id, this.#lookUp);
  }

  at(ts: Timestamp): MemVersion | undefined {
    const part = this.#parts[this.#at];
    if (part === undefined || this.key === undefined) return undefined;
    return part.id.ts > ts ? this.#lookUp?.(this.key, ts) : this.newest();
  }

  #settle(): void {
    let part = this.#parts[this.#at];
    if (part !== undefined && (this.#index < part.from || this.#index >= part.to)) {
      this.#at += this.#step;
      part = this.#parts[this.#at];
      if (part !== undefined) this.#index = this.#step === 1 ? part.from : part.to - 1;
    }
    this.key = part?.writes.keyOf(this.#index);
  }
}
