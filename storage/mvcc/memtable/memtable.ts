/**
 * A memtable: the MVCC versions that were applied since one checkpoint began. The store keeps up to two in front of the
 * engine, an active one and a frozen one.
 *
 * A hash map serves point reads, and a list of sorted blocks (entry-blocks.ts) serves scans. Each key has a chain of
 * versions, newest first, which nearly always has length one. Values are copied into the memtable's own memory
 * (version-rows.ts), so that a row does not keep a network frame alive. Parts of large transactions are kept in their
 * encoded form where possible (bulk-levels.ts).
 *
 * All methods are synchronous. A change invalidates every `TableCursor`, so a cursor must not be kept across an await.
 */
import { retained } from '../../../base/bytes.ts';
import type { Key, Span } from '../../../base/span.ts';
import { isPoint } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { ChunkWrites, chunkSpan } from '../../codec/write-chunk.ts';
import type { BulkPart } from './bulk-rows.ts';
import { BulkLevels } from './bulk-levels.ts';
import type { TableCursor } from './entry-blocks.ts';
import { EntryBlocks } from './entry-blocks.ts';
import { MemEntries } from './mem-entries.ts';
import { MergedCursor } from './merged-cursor.ts';
import type { Unflushed } from '../mvcc-types.ts';
import type { MemVersion, VersionId } from './version-rows.ts';
import { NO_ROW, RowVersion } from './version-rows.ts';

/** Estimated memory overhead of an entry in the map, the arrays and its block, excluding the key's characters. */
const ENTRY_BYTES = 110;

export class Memtable {
  /** The highest timestamp that had been applied to the store when this memtable was created. */
  readonly floorTs: Timestamp;
  /**
   * `staged` holds the parts that were staged in this memtable. `unstaged` holds the names of the parts that the last
   * batch of its checkpoint will delete.
   */
  readonly staged = new Map<Key, Buffer>();
  readonly unstaged = new Set<Key>();
  /** Entry number by key. */
  readonly #numbers = new Map<Key, number>();
  #entries = new MemEntries();
  #blocks = new EntryBlocks(this.#entries);
  /** Bulk-loaded rows. If a key also has an ordinary entry, the entry takes precedence. */
  readonly #bulk = new BulkLevels();
  /** True once a part has been added. Most memtables never get one. */
  #hasBulk = false;
  /** Staged parts that are also in `#bulk`. They are tracked so that their bytes are counted only once. */
  readonly #taken = new Set<Buffer>();
  /** Estimated memory of keys, entry overhead and staged parts. */
  #keyBytes = 0;
  /** Memory still occupied by versions that were removed. */
  #deadBytes = 0;
  #deletions: { first: Timestamp; last: Timestamp } | undefined;

  constructor(floorTs: Timestamp) {
    this.floorTs = floorTs;
  }

  /** Estimated memory use. Removed versions still count until the memtable is empty. */
  get bytes(): number {
    return this.#keyBytes + this.#entries.versions.bytes + this.#bulk.bytes;
  }

  /** Estimated number of bytes that a checkpoint of this memtable writes. */
  get storedBytes(): number {
    return this.bytes - this.#numbers.size * ENTRY_BYTES;
  }

  /** The lowest and highest timestamps of the memtable's tombstones, or undefined if it has none. */
  get deletions(): Unflushed['deletions'] {
    return this.#deletions;
  }

  /** Number of keys. A bulk-loaded key that was written again counts twice. */
  get size(): number {
    return this.#numbers.size + this.#bulk.count;
  }

  get bulk(): Pick<BulkLevels, 'parts' | 'firstIn' | 'canAdd'> {
    return this.#bulk;
  }

  newest(key: Key): MemVersion | undefined {
    const entry = this.#numbers.get(key);
    if (entry === undefined) return this.#hasBulk ? this.#bulk.at(key, TS_MAX) : undefined;
    return new RowVersion(this.#entries.versions, this.#entries.newestOf(entry));
  }

  /** Returns the newest version of `key` at or below `ts`. */
  at(key: Key, ts: Timestamp): MemVersion | undefined {
    const entry = this.#numbers.get(key);
    if (entry === undefined) return this.#hasBulk ? this.#bulk.at(key, ts) : undefined;
    const { versions } = this.#entries;
    return RowVersion.at(versions, versions.visible(this.#entries.newestOf(entry), ts));
  }

  /** Inserts a version into the key's chain, in timestamp order. Does nothing if the version is already there. */
  put(key: Key, value: Uint8Array | null, id: VersionId, isHistorical: boolean): void {
    const entries = this.#entries;
    const { versions } = entries;
    const entry = this.#numbers.get(key) ?? (this.#hasBulk ? this.#promoteBulkRow(key) : undefined);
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
   * Adds a part of a large transaction without decoding or copying it, so the buffer must never change. Returns false
   * if no level can take it, or if its span contains ordinary entries at or above `from`.
   *
   * An entry hides the part's row for the same key. The caller must therefore have added the part's versions to all
   * entries below `from`.
   */
  tryAddPart(part: Buffer, id: VersionId, from?: Key): boolean {
    const span = chunkSpan(part);
    if (this.entriesIn({ start: from ?? span.start, end: span.end }) > 0) return false;
    if (!this.#bulk.canAdd(span, id)) return false;
    const writes = new ChunkWrites(part);
    this.#bulk.add(writes, id, span);
    this.#hasBulk = true;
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

  /** Returns the keys of the first `count` ordinary entries in the span. */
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

  /**
   * Converts a bulk-loaded row into an ordinary entry and returns its number. Returns undefined if the key has no such
   * row.
   */
  #promoteBulkRow(key: Key): number | undefined {
    const version = this.#bulk.at(key, TS_MAX);
    return version && this.#addEntry(key, this.#copyChain(version));
  }

  #copyChain(version: MemVersion | undefined): number {
    if (version === undefined) return NO_ROW;
    const { value = null, isHistorical, older } = version;
    return this.#entries.versions.add(value, version, isHistorical, this.#copyChain(older));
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
    this.staged.set(name, retained(bytes));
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

  /** Drops all record of the staged parts whose names begin with `prefix`, including their pending deletions. */
  forgetStaged(prefix: Key): void {
    for (const name of this.staged.keys()) if (name.startsWith(prefix)) this.unstage(name);
    for (const name of this.unstaged) if (name.startsWith(prefix)) this.unstaged.delete(name);
  }

  hasNewer(span: Span, afterTs: Timestamp): boolean {
    if (!isPoint(span)) return this.firstNewer(span, afterTs) !== undefined;
    const entry = this.#numbers.get(span.start);
    if (entry !== undefined) return this.#entries.newestTs(entry) > afterTs;
    return this.#hasBulk && (this.#bulk.at(span.start, TS_MAX)?.ts ?? afterTs) > afterTs;
  }

  /** Returns the first key in the span that has a version above `afterTs`. */
  firstNewer(span: Span, afterTs: Timestamp): Key | undefined {
    const entry = this.#blocks.findNewer(span, afterTs, 1);
    const row = this.#hasBulk ? this.#bulk.findNewer(span, afterTs, 1) : undefined;
    return entry === undefined || (row !== undefined && row < entry) ? row : entry;
  }

  /**
   * Returns a forward cursor over the keys in the span that have a version above `afterTs`. It is valid for the first
   * `count` keys, and may go on past the end of the span.
   */
  cursorOverNewer(span: Span, afterTs: Timestamp, count: number): TableCursor {
    return new MergedCursor(
      this.#blocks.cursorOverNewer(span, afterTs, count),
      this.#bulk.cursorOver(
        span.start,
        this.#bulk.parts.filter(({ id }) => id.ts > afterTs),
      ),
      false,
    );
  }

  /** Returns the last key in the span that has a version above `afterTs`. */
  lastNewer(span: Span, afterTs: Timestamp): Key | undefined {
    const entry = this.#blocks.findNewer(span, afterTs, -1);
    const row = this.#bulk.findNewer(span, afterTs, -1);
    return entry === undefined || (row !== undefined && row > entry) ? row : entry;
  }

  /** Estimates the size of a span's keys and values, assuming that every key has the average size. */
  bytesIn(span: Span): number {
    if (this.size === 0) return 0;
    const liveBytes = this.bytes - this.#deadBytes;
    const count = this.#blocks.countIn(span) + this.#bulk.countIn(span);
    return Math.round((count / this.size) * liveBytes);
  }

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

  /** Returns a forward cursor at the first key at or above `start`. */
  cursorFrom(start: Key): TableCursor {
    const entries = this.#blocks.cursorFrom(start);
    if (this.#bulk.count === 0) return entries;
    return new MergedCursor(entries, this.#bulk.cursorFrom(start), false);
  }

  /** Returns a forward cursor from `start` over all ordinary entries, and over the given slices of the bulk parts. */
  cursorWith(start: Key, parts: BulkPart[]): TableCursor {
    return new MergedCursor(
      this.#blocks.cursorFrom(start),
      this.#bulk.cursorOver(start, parts),
      false,
    );
  }

  /** Returns a reverse cursor at the last key below `end`. */
  cursorBelow(end: Key): TableCursor {
    const entries = this.#blocks.cursorBelow(end);
    if (this.#bulk.count === 0) return entries;
    return new MergedCursor(entries, this.#bulk.cursorBelow(end), true);
  }
}
