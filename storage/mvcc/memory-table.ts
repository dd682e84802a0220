/**
 * The versions applied since a moment: one of the two tables in front of the engine. A map answers point reads, a
 * list of sorted blocks (`entry-blocks.ts`) answers spans; a key has a chain of versions, newest first, nearly always of
 * one. Versions and values are copied into memory of the table's own (`version-rows.ts`), so that no network frame is kept
 * alive by a row of it. Parts of large transactions are kept as they are where that can be (`bulk-rows.ts`).
 *
 * Synchronous; positions (`TableCursor`) hold until the next change of the table, so they are never kept across an await.
 */
import type { Key, Span } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { ChunkWrites, chunkSpan } from '../codec/write-chunk.ts';
import type { BulkPart } from './bulk-rows.ts';
import { BulkRows } from './bulk-rows.ts';
import type { TableCursor } from './entry-blocks.ts';
import { EntryBlocks } from './entry-blocks.ts';
import { MemEntries } from './mem-entries.ts';
import { MergedCursor } from './merged-cursor.ts';
import type { Unflushed } from './mvcc-types.ts';
import type { MemVersion, VersionId } from './version-rows.ts';
import { NO_ROW, RowVersion } from './version-rows.ts';

/** Estimated bytes of a key with its places in map, columns and block, without its characters. */
const ENTRY_BYTES = 110;

export class MemoryTable {
  /** The highest timestamp applied to the store before this table began. */
  readonly floorTs: Timestamp;
  /** Staged parts put since the table began, and the names to remove with the next checkpoint's last batch. */
  readonly staged = new Map<Key, Buffer>();
  readonly unstaged = new Set<Key>();
  /** The numbers of the entries. */
  readonly #numbers = new Map<Key, number>();
  #entries = new MemEntries();
  #blocks = new EntryBlocks(this.#entries);
  /** Rows that are in no entry; what is in both counts as the entry has it. */
  readonly #bulk = new BulkRows();
  /** Staged parts whose rows are among these: their bytes count once. */
  readonly #taken = new Set<Buffer>();
  /** Of all but versions and values. */
  #keyBytes = 0;
  /** Of versions that were removed. */
  #deadBytes = 0;
  #deletions: { first: Timestamp; last: Timestamp } | undefined;

  constructor(floorTs: Timestamp) {
    this.floorTs = floorTs;
  }

  /** Estimated bytes of memory. Versions that were removed count until the table is empty, or gone. */
  get bytes(): number {
    return this.#keyBytes + this.#entries.versions.bytes + this.#bulk.bytes;
  }

  /** The estimated bytes that a checkpoint of this memtable writes. */
  get storedBytes(): number {
    return this.bytes - this.#numbers.size * ENTRY_BYTES;
  }

  /** The lowest and the highest timestamp of its tombstones; undefined if it has none. */
  get deletions(): Unflushed['deletions'] {
    return this.#deletions;
  }

  /** Keys. One that was written again after it had come in bulk counts twice. */
  get size(): number {
    return this.#numbers.size + this.#bulk.count;
  }

  get bulk(): Pick<BulkRows, 'parts' | 'firstIn'> {
    return this.#bulk;
  }

  newest(key: Key): MemVersion | undefined {
    const row = this.#newestRow(key);
    return row === NO_ROW ? this.#bulk.find(key) : RowVersion.at(this.#entries.versions, row);
  }

  /** The newest version of `key` at or below `ts`. */
  at(key: Key, ts: Timestamp): MemVersion | undefined {
    const row = this.#newestRow(key);
    if (row === NO_ROW) {
      const found = this.#bulk.find(key);
      return found === undefined || found.ts > ts ? undefined : found;
    }
    const { versions } = this.#entries;
    return RowVersion.at(versions, versions.visible(row, ts));
  }

  #newestRow(key: Key): number {
    const entry = this.#numbers.get(key);
    return entry === undefined ? NO_ROW : this.#entries.newestOf(entry);
  }

  /** Adds a version in its place; one that is there already is left alone. */
  put(key: Key, value: Uint8Array | null, id: VersionId, isHistorical: boolean): void {
    const entries = this.#entries;
    const { versions } = entries;
    const entry = this.#numbers.get(key) ?? this.#takeFromBulk(key);
    let newer = NO_ROW;
    let older = entry === undefined ? NO_ROW : entries.newestOf(entry);
    while (older !== NO_ROW && !versions.isOlder(older, id)) {
      if (versions.is(older, id)) return;
      newer = older;
      older = versions.olderThan(older);
    }
    const row = versions.add(value, id, isHistorical, older);
    if (value === null) this.#noteDeletion(id.ts);
    if (entry === undefined) this.#addEntry(key, row);
    else if (newer !== NO_ROW) versions.linkOlder(newer, row);
    else {
      entries.setNewest(entry, row);
      this.#blocks.noteNewer(entry, id.ts);
    }
  }

  /**
   * Keeps the rows of a part of a large transaction as they are, in memory that nobody changes; false where the table has
   * another part between them, or entries from `from` on. An entry hides the row of a part: those below `from` have been
   * given its versions.
   */
  tryTake(part: Buffer, id: VersionId, from?: Key): boolean {
    const span = chunkSpan(part);
    if (this.entriesIn({ start: from ?? span.start, end: span.end }) > 0) return false;
    const writes = new ChunkWrites(part);
    if (!this.#bulk.tryAdd(writes, id, span)) return false;
    if (writes.hasDeletions) this.#noteDeletion(id.ts);
    if (this.#isStaged(part)) {
      this.#taken.add(part);
      this.#keyBytes -= part.length;
    }
    return true;
  }

  entriesIn(span: Span): number {
    return this.#blocks.countIn(span);
  }

  /** Of the first entries in the span. */
  keysIn({ start, end }: Span, count: number): Key[] {
    const keys: Key[] = [];
    const cursor = this.#blocks.cursorFrom(start);
    while (cursor.key !== undefined && cursor.key < end && keys.length < count) {
      keys.push(cursor.key);
      cursor.move();
    }
    return keys;
  }

  #noteDeletion(ts: Timestamp): void {
    const deletions = (this.#deletions ??= { first: ts, last: ts });
    if (ts < deletions.first) deletions.first = ts;
    else if (ts > deletions.last) deletions.last = ts;
  }

  #isStaged(part: Buffer): boolean {
    for (const staged of this.staged.values()) if (staged === part) return true;
    return false;
  }

  /** Makes an entry of a row that came in bulk. */
  #takeFromBulk(key: Key): number | undefined {
    const found = this.#bulk.find(key);
    if (found === undefined) return undefined;
    const { value = null, isHistorical } = found;
    return this.#addEntry(key, this.#entries.versions.add(value, found, isHistorical, NO_ROW));
  }

  #addEntry(key: Key, row: number): number {
    const entry = this.#entries.add(key, row);
    this.#numbers.set(key, entry);
    this.#blocks.add(entry);
    this.#keyBytes += ENTRY_BYTES + key.length;
    return entry;
  }

  stage(name: Key, bytes: Uint8Array): void {
    this.unstaged.delete(name);
    this.staged.set(name, Buffer.from(bytes));
    this.#keyBytes += ENTRY_BYTES + name.length + bytes.length;
  }

  unstage(name: Key): void {
    const bytes = this.staged.get(name);
    if (bytes !== undefined) {
      this.staged.delete(name);
      this.#keyBytes -= ENTRY_BYTES + name.length + (this.#taken.delete(bytes) ? 0 : bytes.length);
    }
    this.unstaged.add(name);
  }

  /** Of the parts whose names begin so it knows nothing any more: neither that they came, nor that they went. */
  forgetStaged(prefix: Key): void {
    for (const name of this.staged.keys()) if (name.startsWith(prefix)) this.unstage(name);
    for (const name of this.unstaged) if (name.startsWith(prefix)) this.unstaged.delete(name);
  }

  /** Whether a version in the span is above `afterTs`. */
  hasNewer(span: Span, afterTs: Timestamp): boolean {
    if (!isPoint(span)) return this.firstNewer(span, afterTs) !== undefined;
    const row = this.#newestRow(span.start);
    if (row === NO_ROW) return (this.#bulk.find(span.start)?.ts ?? afterTs) > afterTs;
    return this.#entries.versions.tsOf(row) > afterTs;
  }

  /** The first key in the span that has a version above `afterTs`. */
  firstNewer(span: Span, afterTs: Timestamp): Key | undefined {
    const entry = this.#blocks.findNewer(span, afterTs, 1);
    const row = this.#bulk.findNewer(span, afterTs, 1);
    return entry === undefined || (row !== undefined && row < entry) ? row : entry;
  }

  /** The last key in the span that has a version above `afterTs`. */
  lastNewer(span: Span, afterTs: Timestamp): Key | undefined {
    const entry = this.#blocks.findNewer(span, afterTs, -1);
    const row = this.#bulk.findNewer(span, afterTs, -1);
    return entry === undefined || (row !== undefined && row > entry) ? row : entry;
  }

  /** Estimated bytes of keys and values in a span, each taken for one of the average size. */
  bytesIn(span: Span): number {
    if (this.size === 0) return 0;
    const liveBytes = this.bytes - this.#deadBytes;
    const count = this.#blocks.countIn(span) + this.#bulk.countIn(span);
    return Math.round((count / this.size) * liveBytes);
  }

  /** Forgets every version in a span. */
  removeSpan(span: Span): void {
    const { versions } = this.#entries;
    this.#bulk.removeSpan(span);
    this.#blocks.removeSpan(span, (entry) => {
      const key = this.#entries.keyOf(entry);
      for (let row = this.#entries.newestOf(entry); row !== NO_ROW; row = versions.olderThan(row)) {
        this.#deadBytes += versions.bytesOf(row);
      }
      this.#numbers.delete(key);
      this.#entries.forget(entry);
      this.#keyBytes -= ENTRY_BYTES + key.length;
    });
    if (this.size > 0) return;
    this.#deadBytes = 0;
    this.#entries = new MemEntries();
    this.#blocks = new EntryBlocks(this.#entries);
  }

  /** At the first entry at or above `start`, moving up. */
  cursorFrom(start: Key): TableCursor {
    const entries = this.#blocks.cursorFrom(start);
    if (this.#bulk.count === 0) return entries;
    return new MergedCursor(entries, this.#bulk.cursorFrom(start), false);
  }

  /** The same, with only some of the parts that came in bulk. */
  cursorOver(start: Key, isWanted: (part: BulkPart) => boolean): TableCursor {
    return new MergedCursor(
      this.#blocks.cursorFrom(start),
      this.#bulk.cursorOver(start, isWanted),
      false,
    );
  }

  /** At the last entry below `end`, moving down. */
  cursorBelow(end: Key): TableCursor {
    const entries = this.#blocks.cursorBelow(end);
    if (this.#bulk.count === 0) return entries;
    return new MergedCursor(entries, this.#bulk.cursorBelow(end), true);
  }
}

/** Whether a span holds exactly its start. */
export function isPoint(span: Span): boolean {
  const { start, end } = span;
  return end.length === start.length + 1 && end.endsWith('\0') && end.startsWith(start);
}
