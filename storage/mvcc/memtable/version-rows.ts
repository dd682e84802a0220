/**
 * An off-heap arena for the versions of a memtable. Each version is a fixed-size row in a typed array and is identified
 * by its row number. It links to the next older version of its key. Values are appended to large byte chunks.
 *
 * A memtable holds hundreds of thousands of versions for about a minute. As JavaScript objects they would be promoted
 * to V8's old space and traversed by every full garbage collection. Rows are only appended, and are all freed together
 * with the memtable.
 *
 *   row   float64     timestamp
 *         3 x int32   chunk, offset and length of the value (length -1 for a tombstone)
 *         int32       row number of the next older version
 *         4 x int32   attempt id (13 bytes), and the `HISTORICAL` flag above its last byte
 */
import { assert } from '../../../base/assert.ts';
import type { AttemptId } from '../../../base/ids.ts';
import { ATTEMPT_ID_LENGTH } from '../../../base/ids.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { isNewer } from '../mvcc-key.ts';
import type { VersionInfo } from '../mvcc-types.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The null row number, which also ends a version chain. */
export const NO_ROW = -1;

export interface VersionId {
  readonly ts: Timestamp;
  readonly attemptId: AttemptId;
}

const CHUNK_BYTES = threshold('version-rows.CHUNK_BYTES', 256 << 10, 256);
/** A value above this size gets its own buffer instead of sharing a chunk. */
const CHUNKED_VALUE_MAX = threshold('version-rows.CHUNKED_VALUE_MAX', 16 << 10, 16);

/** A power of two. */
const PAGE_ROWS = threshold('version-rows.PAGE_ROWS', 4096, 2);
const FLOATS = 5;
const INTS = FLOATS * 2;
const ROW_BYTES = FLOATS * 8;
/** Positions of a row's int32 fields. Positions 0 and 1 hold the timestamp. */
const CHUNK = 2;
const OFFSET = 3;
const LENGTH = 4;
const OLDER = 5;
const ID = 6;
const ID_WORDS = 4;
const TOMBSTONE = -1;
const HISTORICAL = 256;
const NO_BYTES = Buffer.alloc(0);

/** Storage for `PAGE_ROWS` rows, as two views of the same bytes. */
interface Page {
  readonly floats: Float64Array;
  readonly ints: Int32Array;
}

export class VersionRows {
  readonly #chunkBytes = CHUNK_BYTES.value;
  readonly #pageBits = 31 - Math.clz32(PAGE_ROWS.value);
  readonly #pageMask = (1 << this.#pageBits) - 1;
  readonly #pages: Page[] = [];
  readonly #chunks: Buffer[] = [];
  /** Index of the chunk that is being filled, and the number of bytes used in it. */
  #filling = -1;
  #used = 0;
  #count = 0;
  /** Total size of all rows and their values. */
  bytes = 0;
  /** The attempt id of the last version, and its encoding. All writes of a transaction share it. */
  #attemptId: AttemptId | undefined;
  readonly #idWords = new Int32Array(ID_WORDS);

  /** Appends a version and returns its row number. The value is copied. A `null` value is a tombstone. */
  add(value: Uint8Array | null, id: VersionId, isHistorical: boolean, older: number): number {
    const row = this.#count++;
    const at = row & this.#pageMask;
    if (at === 0) this.#pages.push(newPage(this.#pageMask + 1));
    const { floats, ints } = this.#pages[row >>> this.#pageBits] ?? missingRow();
    floats[at * FLOATS] = id.ts;
    const start = at * INTS;
    ints[start + OLDER] = older;
    if (id.attemptId !== this.#attemptId) {
      writeAttemptId(this.#idWords, id.attemptId);
      this.#attemptId = id.attemptId;
    }
    for (let word = 0; word < ID_WORDS; word++) ints[start + ID + word] = this.#idWords[word] ?? 0;
    if (isHistorical) ints[start + ID + 3] = (this.#idWords[3] ?? 0) | HISTORICAL;
    ints[start + LENGTH] = value?.length ?? TOMBSTONE;
    // Most index entries have an empty value.
    if (value !== null && value.length > 0) this.#store(value, ints, start);
    this.bytes += ROW_BYTES + (value?.length ?? 0);
    return row;
  }

  #store(value: Uint8Array, ints: Int32Array, start: number): void {
    const { length } = value;
    if (length > CHUNKED_VALUE_MAX.value || length > this.#chunkBytes) {
      ints[start + CHUNK] = this.#chunks.push(Buffer.from(value)) - 1;
      ints[start + OFFSET] = 0;
      return;
    }
    if (this.#filling < 0 || this.#used + length > this.#chunkBytes) {
      this.#filling = this.#chunks.push(Buffer.allocUnsafeSlow(this.#chunkBytes)) - 1;
      this.#used = 0;
    }
    this.#chunks[this.#filling]?.set(value, this.#used);
    ints[start + CHUNK] = this.#filling;
    ints[start + OFFSET] = this.#used;
    this.#used += length;
  }

  tsOf(row: number): Timestamp {
    const { floats } = this.#pages[row >>> this.#pageBits] ?? missingRow();
    return floats[(row & this.#pageMask) * FLOATS] as Timestamp;
  }

  olderThan(row: number): number {
    return this.#int(row, OLDER);
  }

  linkOlder(row: number, older: number): void {
    const { ints } = this.#pages[row >>> this.#pageBits] ?? missingRow();
    ints[(row & this.#pageMask) * INTS + OLDER] = older;
  }

  attemptIdOf(row: number): AttemptId {
    const { ints } = this.#pages[row >>> this.#pageBits] ?? missingRow();
    return readAttemptId(ints, (row & this.#pageMask) * INTS + ID);
  }

  isHistorical(row: number): boolean {
    return (this.#int(row, ID + 3) & HISTORICAL) !== 0;
  }

  /** Returns a view of the version's value, or undefined for a tombstone. */
  valueOf(row: number): Buffer | undefined {
    const { ints } = this.#pages[row >>> this.#pageBits] ?? missingRow();
    const start = (row & this.#pageMask) * INTS;
    const length = ints[start + LENGTH] ?? TOMBSTONE;
    if (length <= 0) return length === TOMBSTONE ? undefined : NO_BYTES;
    const offset = ints[start + OFFSET] ?? 0;
    return this.#chunks[ints[start + CHUNK] ?? -1]?.subarray(offset, offset + length);
  }

  infoOf(row: number): VersionInfo {
    const { floats, ints } = this.#pages[row >>> this.#pageBits] ?? missingRow();
    const at = row & this.#pageMask;
    const ts = floats[at * FLOATS] as Timestamp;
    return { ts, attemptId: readAttemptId(ints, at * INTS + ID), value: this.valueOf(row) };
  }

  /** Returns the size of one row and its value. */
  bytesOf(row: number): number {
    return ROW_BYTES + Math.max(0, this.#int(row, LENGTH));
  }

  /** Returns whether the version in `row` is older than the given version. */
  isOlder(row: number, { ts, attemptId }: VersionId): boolean {
    const rowTs = this.tsOf(row);
    return rowTs === ts ? isNewer(ts, attemptId, rowTs, this.attemptIdOf(row)) : rowTs < ts;
  }

  is(row: number, { ts, attemptId }: VersionId): boolean {
    return this.tsOf(row) === ts && this.attemptIdOf(row) === attemptId;
  }

  /** Follows the version chain from `row` and returns the first version at or below `ts`, or `NO_ROW`. */
  visible(row: number, ts: Timestamp): number {
    let at = row;
    while (at !== NO_ROW && this.tsOf(at) > ts) at = this.olderThan(at);
    return at;
  }

  /** Follows the chain from `row`, and returns the newest of its `count` oldest versions above `ts`. */
  oldestAbove(row: number, ts: Timestamp, count: number): number {
    let found = row;
    for (let at = row, seen = 0; at !== NO_ROW && this.tsOf(at) > ts; at = this.olderThan(at))
      if (++seen > count) found = this.olderThan(found);
    return found;
  }

  #int(row: number, place: number): number {
    const { ints } = this.#pages[row >>> this.#pageBits] ?? missingRow();
    return ints[(row & this.#pageMask) * INTS + place] ?? 0;
  }
}

/** A read-only view of one version in a memtable. */
export interface MemVersion extends VersionId {
  /** True if the version may have been applied out of order, so that the engine may hold a newer version of the key. */
  readonly isHistorical: boolean;
  /** A view of the value, or undefined for a tombstone. */
  readonly value: Buffer | undefined;
  /** The next older version of the key in the same memtable. */
  readonly older: MemVersion | undefined;
  /** Returns this or an older version, whose chain still has the `count` oldest versions above `ts`. */
  skipToOldest(ts: Timestamp, count: number): MemVersion;
  info(): VersionInfo;
}

export class RowVersion implements MemVersion {
  readonly row: number;
  readonly #rows: VersionRows;
  #value: Buffer | undefined;

  constructor(rows: VersionRows, row: number) {
    this.#rows = rows;
    this.row = row;
  }

  static at(rows: VersionRows, row: number): RowVersion | undefined {
    return row === NO_ROW ? undefined : new RowVersion(rows, row);
  }

  get ts(): Timestamp {
    return this.#rows.tsOf(this.row);
  }

  get attemptId(): AttemptId {
    return this.#rows.attemptIdOf(this.row);
  }

  get isHistorical(): boolean {
    return this.#rows.isHistorical(this.row);
  }

  get value(): Buffer | undefined {
    return (this.#value ??= this.#rows.valueOf(this.row));
  }

  get older(): RowVersion | undefined {
    return RowVersion.at(this.#rows, this.#rows.olderThan(this.row));
  }

  skipToOldest(ts: Timestamp, count: number): RowVersion {
    const row = this.#rows.oldestAbove(this.row, ts, count);
    return row === this.row ? this : new RowVersion(this.#rows, row);
  }

  info(): VersionInfo {
    return this.#rows.infoOf(this.row);
  }
}

function missingRow(): never {
  assert(false, 'version row does not exist');
}

function newPage(rows: number): Page {
  const floats = new Float64Array(rows * FLOATS);
  return { floats, ints: new Int32Array(floats.buffer) };
}

function writeAttemptId(words: Int32Array, attemptId: AttemptId): void {
  assert(attemptId.length === ATTEMPT_ID_LENGTH, 'attempt id has the wrong length');
  for (let i = 0; i < 12; i++)
    words[i >> 2] = ((words[i >> 2] ?? 0) << 8) | attemptId.charCodeAt(i);
  words[3] = attemptId.charCodeAt(12);
}

function readAttemptId(ints: Int32Array, at: number): AttemptId {
  const a = ints[at] ?? 0;
  const b = ints[at + 1] ?? 0;
  const c = ints[at + 2] ?? 0;
  // A single call creates a flat string. Concatenation could create a slower rope.
  return String.fromCharCode(
    a >>> 24,
    (a >>> 16) & 255,
    (a >>> 8) & 255,
    a & 255,
    b >>> 24,
    (b >>> 16) & 255,
    (b >>> 8) & 255,
    b & 255,
    c >>> 24,
    (c >>> 16) & 255,
    (c >>> 8) & 255,
    c & 255,
    (ints[at + 3] ?? 0) & 255,
  ) as AttemptId;
}
