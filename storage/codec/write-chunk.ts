/**
 * A chunk is a sequence of writes in ascending key order, packed into one byte string. Each part of a large transaction
 * is one chunk. It is logged, staged and kept in the memtable in this form, which avoids an object for each row.
 *
 *   chunk  count, last key, then the writes
 *   write  key, then 0 for a deletion, or the value's length plus one and the value
 */
import {
  ABBREVIATION_BYTES,
  AbbreviatedKeys,
  isWorthAbbreviating,
} from '../../base/abbreviated-keys.ts';
import { must } from '../../base/assert.ts';
import { ByteDecodeError, ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import { sizeOfPart } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import { keyAfter } from '../../base/span.ts';
import { copyWords, viewOf } from '../../base/words.ts';
import type { MvccWrite } from '../mvcc/mvcc-types.ts';
import { isLargeRow } from '../../base/kv/value-references.ts';
import { threshold } from '../../base/thresholds.ts';

const INITIAL_BYTES = threshold('write-chunk.INITIAL_BYTES', 4 << 10, 16);
/** Encoded writes of at least this size are copied only once, when their chunk is finished. */
const PIECE_BYTES_MIN = threshold('write-chunk.PIECE_BYTES_MIN', 2 << 10, 16);
const LENGTH_BYTES_MAX = 5;

export class ChunkBuilder {
  /** The writes before those in `#writes`. */
  readonly #pieces: Uint8Array[] = [];
  #pieceBytes = 0;
  readonly #writes = new ByteWriter(INITIAL_BYTES.value);
  #last: Key | undefined;
  count = 0;

  get sizeBytes(): number {
    return this.#pieceBytes + this.#writes.length;
  }

  add(key: Key, value: Uint8Array | null): void {
    encodeWrite(this.#writes, key, value);
    this.#last = key;
    this.count++;
  }

  /**
   * Appends `count` writes that are already encoded by `encodeWrite`. `last` is the key of the last one. The bytes must
   * not change before `finish`.
   */
  addPacked(writes: Uint8Array, count: number, last: Key): void {
    if (writes.length < PIECE_BYTES_MIN.value) this.#writes.raw(writes);
    else {
      this.#pieces.push(this.#writes.copy(), writes);
      this.#pieceBytes += this.#writes.length + writes.length;
      this.#writes.reset();
    }
    this.#last = last;
    this.count += count;
  }

  finish(): Buffer {
    const head = new ByteWriter();
    head.varint(this.count);
    head.key(must(this.#last, 'a staged part has no writes'));
    return Buffer.concat([head.view(), ...this.#pieces, this.#writes.view()]);
  }
}

export function encodeChunk(writes: readonly MvccWrite[]): Buffer {
  const chunk = new ChunkBuilder();
  for (const { key, value } of writes) chunk.add(key, value);
  return chunk.finish();
}

export function encodeWrite(out: ByteWriter, key: Key, value: Uint8Array | null): void {
  out.key(key);
  if (value === null) out.varint(0);
  else {
    out.varint(value.length + 1);
    out.raw(value);
  }
}

export interface EncodedRows {
  readonly bytes: Buffer;
  /** Start offset of each row, followed by the end offset of the last row. */
  readonly offsets: Uint32Array;
}

/** Encodes packed rows in the format of `encodeWrite`. */
export function encodeRows(part: PackedPart): EncodedRows {
  const { from, to } = part;
  const { keyStarts, valueStarts } = part.rows;
  const keyBase = keyStarts[from] ?? 0;
  const keys = viewOf(Buffer.from(part.rows.keys.slice(keyBase, keyStarts[to]), 'latin1'));
  const values = viewOf(part.rows.values);
  const bytes = Buffer.allocUnsafe(sizeOfPart(part) + (to - from) * 2 * LENGTH_BYTES_MAX);
  const out = viewOf(bytes);
  const offsets = new Uint32Array(to - from + 1);
  let at = 0;
  for (let row = from; row < to; row++) {
    const keyStart = (keyStarts[row] ?? 0) - keyBase;
    const keyEnd = (keyStarts[row + 1] ?? 0) - keyBase;
    const start = valueStarts[row] ?? 0;
    const end = valueStarts[row + 1] ?? 0;
    at = copyWords(keys, keyStart, keyEnd, out, putLength(out, at, keyEnd - keyStart));
    at = copyWords(values, start, end, out, putLength(out, at, end - start + 1));
    offsets[row - from + 1] = at;
  }
  return { bytes: bytes.subarray(0, at), offsets };
}

/** Writes a length in the format of `ByteWriter.varint` and returns the offset after it. */
function putLength(out: DataView, at: number, length: number): number {
  let next = at;
  let rest = length;
  for (; rest >= 128; rest >>>= 7) out.setUint8(next++, rest | 128);
  out.setUint8(next, rest);
  return next + 1;
}

/** Returns the length of the key of the write that begins at `offset`. */
function keyLengthAt(bytes: Buffer, offset: number): number {
  const first = bytes[offset] ?? 0;
  return first < 128 ? first : new ByteReader(bytes, offset).varint();
}

function keyStartAt(bytes: Buffer, offset: number): number {
  let lengthEnd = offset;
  while ((bytes[lengthEnd] ?? 0) >= 128) lengthEnd++;
  return lengthEnd + 1;
}

/** Returns the key of the write that begins at `offset`. */
export function keyAt(bytes: Buffer, offset: number): Key {
  const length = bytes[offset] ?? 0;
  if (length >= 128) return new ByteReader(bytes, offset).key();
  return bytes.latin1Slice(offset + 1, offset + 1 + length) as Key;
}

/** Returns the value of the write that begins at `offset` as a view, or null for a deletion. */
export function valueAt(bytes: Buffer, offset: number): Buffer | null {
  const keyLength = bytes[offset] ?? 128;
  const start = offset + keyLength + 2;
  const tag = bytes[start - 1] ?? 128;
  // Both lengths usually take one byte.
  if (keyLength < 128 && tag > 1 && tag < 128 && start + tag - 1 <= bytes.length)
    return bytes.subarray(start, start + tag - 1);
  const reader = new ByteReader(bytes, offset);
  reader.skip(reader.varint());
  const size = reader.varint();
  return size === 0 ? null : reader.raw(size - 1);
}

/**
 * Binary search over the writes at `offsets[from, to)`. Returns the index of the first one whose key is at or above
 * `key`, or `to` if there is none. Keys are compared in place, so the search allocates no strings.
 */
export function firstAtOrAbove(
  bytes: Buffer,
  offsets: Uint32Array,
  key: Key,
  { from, to }: { readonly from: number; readonly to: number },
): number {
  let low = from;
  let high = to;
  // The lengths of the prefixes that the key shares with the bounds. All keys between them share the shorter one.
  let lowShared = 0;
  let highShared = 0;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const shared = compareFrom(
      bytes,
      offsets[middle] as number,
      key,
      Math.min(lowShared, highShared),
    );
    if (shared < 0) {
      low = middle + 1;
      lowShared = ~shared;
    } else {
      high = middle;
      highShared = shared;
    }
  }
  return low;
}

/** Returns whether the key of the write that begins at `offset` sorts before `key`. */
export function isBelow(bytes: Buffer, offset: number, key: Key): boolean {
  return compareFrom(bytes, offset, key, 0) < 0;
}

/**
 * Compares `key` with the key of the write at `offset`, whose first `known` bytes are equal. Returns the length of
 * their common prefix, or its bitwise complement if the write's key sorts first.
 */
function compareFrom(bytes: Buffer, offset: number, key: Key, known: number): number {
  let start = offset + 1;
  let length = bytes[offset] ?? 0;
  if (length >= 128) {
    const reader = new ByteReader(bytes, offset);
    length = reader.varint();
    start = reader.offset;
  }
  const common = Math.min(length, key.length);
  for (let i = known; i < common; i++) {
    const difference = (bytes[start + i] ?? 0) - key.charCodeAt(i);
    if (difference !== 0) return difference < 0 ? ~i : i;
  }
  return length < key.length ? ~common : common;
}

/**
 * Returns the span from the chunk's first key to just after its last key. Throws `ByteDecodeError` if the chunk is
 * malformed.
 */
export function chunkSpan(chunk: Uint8Array): Span {
  const reader = new ByteReader(chunk);
  reader.varint();
  const last = reader.key();
  return { start: reader.key(), end: keyAfter(last) };
}

export function hasLargeRow(chunk: Buffer, rowBytesMax: number): boolean {
  const reader = new ByteReader(chunk);
  const count = reader.varint();
  reader.skip(reader.varint());
  for (let i = 0; i < count; i++) {
    reader.skip(reader.varint());
    const size = Math.max(0, reader.varint() - 1);
    if (isLargeRow(chunk, reader.offset, reader.offset + size, rowBytesMax)) return true;
    reader.skip(size);
  }
  return false;
}

/** Gives random access to the writes of a chunk, by index or by key. */
export class ChunkWrites {
  readonly #bytes: Buffer;
  /** Byte offset of each write. */
  readonly #offsets: Uint32Array;
  readonly count: number;
  readonly hasDeletions: boolean = false;
  #searches = 0;
  #abbreviated: AbbreviatedKeys | undefined;

  /** The chunk is not copied, so the caller must never modify it. */
  constructor(chunk: Buffer) {
    const reader = new ByteReader(chunk);
    const count = reader.varint();
    reader.skip(reader.varint());
    // A write takes at least two bytes. The check keeps a corrupt count from causing a huge allocation.
    if (count > chunk.length / 2)
      throw new ByteDecodeError('write count exceeds the size of the chunk');
    this.#bytes = chunk;
    this.count = count;
    this.#offsets = new Uint32Array(count);
    for (let i = 0; i < count; i++) {
      this.#offsets[i] = reader.offset;
      reader.skip(reader.varint());
      const size = reader.varint();
      if (size > 0) reader.skip(size - 1);
      else this.hasDeletions = true;
    }
  }

  /** Memory used by the chunk and its indexes. */
  get sizeBytes(): number {
    return this.#bytes.length + this.#offsets.length * (4 + ABBREVIATION_BYTES);
  }

  keyOf(index: number): Key {
    return keyAt(this.#bytes, must(this.#offsets[index]));
  }

  valueOf(index: number): Buffer | null {
    return valueAt(this.#bytes, must(this.#offsets[index]));
  }

  /** Decodes the writes with an index in `[from, to)`. */
  slice(from: number, to: number): MvccWrite[] {
    const writes: MvccWrite[] = [];
    for (let i = from; i < Math.min(to, this.count); i++) {
      writes.push({ key: this.keyOf(i), value: this.valueOf(i) });
    }
    return writes;
  }

  /** Returns the chunk's writes to the given keys, skipping keys that it does not contain. */
  among(keys: readonly Key[]): MvccWrite[] {
    return keys.flatMap((key) => {
      const at = this.indexOf(key);
      return at < 0 ? [] : [{ key, value: this.valueOf(at) }];
    });
  }

  /** Returns the encoded bytes of the writes with an index in `[from, to)`, as a view. */
  packed(from: number, to: number): Buffer {
    return this.#bytes.subarray(this.#offsets[from], this.#offsets[to]);
  }

  /**
   * Returns the end index of the shortest run of writes that starts at `from` and has at least `bytes` bytes. Returns
   * `to` if the writes before that index have fewer bytes.
   */
  endOfBytes(from: number, to: number, bytes: number): number {
    const limit = must(this.#offsets[from]) + bytes;
    let end = from + 1;
    while (end < to && (this.#offsets[end] ?? limit) < limit) end++;
    return end;
  }

  /** Returns the index of the first write in `[from, to)` whose key is at or above `key`, or `to` if there is none. */
  lowerBound(key: Key, from = 0, to = this.count): number {
    const abbreviated = this.#abbreviated ?? this.#abbreviateIfDue();
    if (abbreviated === undefined)
      return firstAtOrAbove(this.#bytes, this.#offsets, key, { from, to });
    abbreviated.narrow(key);
    const { low, high } = abbreviated;
    const first = firstAtOrAbove(this.#bytes, this.#offsets, key, { from: low, to: high });
    return Math.max(from, Math.min(first, to));
  }

  /** Returns the index of the write to `key`, or -1 if there is none. */
  indexOf(key: Key): number {
    const abbreviated = this.#abbreviated;
    abbreviated?.narrow(key);
    // Usually at most one write has the key's abbreviation, so one comparison decides.
    const isNarrow = abbreviated !== undefined && abbreviated.high - abbreviated.low <= 1;
    const at = isNarrow ? abbreviated.low : this.lowerBound(key);
    return at < this.count && this.hasKeyAt(at, key) ? at : -1;
  }

  hasKeyAt(index: number, key: Key): boolean {
    const offset = must(this.#offsets[index]);
    return (
      compareFrom(this.#bytes, offset, key, 0) === key.length &&
      keyLengthAt(this.#bytes, offset) === key.length
    );
  }

  /** Compares the key of a write with that of a write in another chunk, without decoding them. */
  compareKeys(index: number, other: ChunkWrites, otherIndex: number): number {
    const a = this.#bytes;
    const b = other.#bytes;
    const aOffset = must(this.#offsets[index]);
    const bOffset = must(other.#offsets[otherIndex]);
    const aLength = keyLengthAt(a, aOffset);
    const bLength = keyLengthAt(b, bOffset);
    const aStart = keyStartAt(a, aOffset);
    const bStart = keyStartAt(b, bOffset);
    for (let i = 0; i < aLength && i < bLength; i++) {
      const difference = (a[aStart + i] ?? 0) - (b[bStart + i] ?? 0);
      if (difference !== 0) return difference;
    }
    return aLength - bLength;
  }

  /** Passes the key of each write in `[from, to)` to `visit`, as a range of bytes. */
  eachKey(
    from: number,
    to: number,
    visit: (bytes: Buffer, start: number, end: number, isDeletion: boolean) => void,
  ): void {
    const bytes = this.#bytes;
    for (let index = from; index < to; index++) {
      const offset = must(this.#offsets[index]);
      const start = keyStartAt(bytes, offset);
      const end = start + keyLengthAt(bytes, offset);
      visit(bytes, start, end, bytes[end] === 0);
    }
  }

  #abbreviateIfDue(): AbbreviatedKeys | undefined {
    if (!isWorthAbbreviating(this.count, ++this.#searches)) return undefined;
    return (this.#abbreviated = this.#abbreviate());
  }

  #abbreviate(): AbbreviatedKeys {
    const bytes = this.#bytes;
    const wordAt = (index: number, from: number): number => {
      const offset = this.#offsets[index] as number;
      const start = keyStartAt(bytes, offset);
      const length = keyLengthAt(bytes, offset);
      let word = 0;
      for (let at = from; at < from + ABBREVIATION_BYTES; at++)
        word = (word << 8) | (at < length ? (bytes[start + at] ?? 0) : 0);
      return word;
    };
    return new AbbreviatedKeys(this.count, (i) => this.keyOf(i), wordAt);
  }
}
