/**
 * Many writes in ascending key order, packed into one byte string: a part of a large transaction, which is logged, staged
 * and kept in the memory table as it is. A megabyte of rows never exists as objects at once.
 *
 *   count, last key, then per write: key, and 0 for a deletion or the value's length plus one and the value
 */
import { must } from '../../src/base/assert.ts';
import { ByteDecodeError, ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import type { PackedPart } from '../../src/base/packed-rows.ts';
import { sizeOfPart } from '../../src/base/packed-rows.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { keyAfter } from '../../src/base/span.ts';
import { copyWords, viewOf } from '../../src/base/words.ts';
import type { MvccWrite } from '../mvcc/mvcc-types.ts';

const INITIAL_BYTES = 64 << 10;
const LENGTH_BYTES_MAX = 5;

export class ChunkBuilder {
  readonly #writes = new ByteWriter(INITIAL_BYTES);
  #last: Key | undefined;
  count = 0;

  get sizeBytes(): number {
    return this.#writes.length;
  }

  add(key: Key, value: Uint8Array | null): void {
    encodeWrite(this.#writes, key, value);
    this.#last = key;
    this.count++;
  }

  /** As many writes as `encodeWrite` has written them; `last` is the key of the last. */
  addPacked(writes: Uint8Array, count: number, last: Key): void {
    this.#writes.raw(writes);
    this.#last = last;
    this.count += count;
  }

  finish(): Buffer {
    const head = new ByteWriter();
    head.varint(this.count);
    head.key(must(this.#last, 'an empty part'));
    return Buffer.concat([head.view(), this.#writes.view()]);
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
  /** Where each begins, and behind them where the last ends. */
  readonly offsets: Uint32Array;
}

/** As `encodeWrite` of each. */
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

/** As `ByteWriter.varint`. Returns where it ends. */
function putLength(out: DataView, at: number, length: number): number {
  let next = at;
  let rest = length;
  for (; rest >= 128; rest >>>= 7) out.setUint8(next++, rest | 128);
  out.setUint8(next, rest);
  return next + 1;
}

/** Of the write that begins at `offset`. */
export function keyAt(bytes: Buffer, offset: number): Key {
  return new ByteReader(bytes, offset).key();
}

/** A view; null for a deletion. */
export function valueAt(bytes: Buffer, offset: number): Buffer | null {
  const reader = new ByteReader(bytes, offset);
  reader.skip(reader.varint());
  const size = reader.varint();
  return size === 0 ? null : reader.raw(size - 1);
}

/**
 * Of the writes that begin at `offsets`, the first from `from` on, and before `to`, whose key is at or above `key`; `to` if
 * there is none. Keys are compared in place: a search looks at a dozen, and wants none of them.
 */
export function firstAtOrAbove(
  bytes: Buffer,
  offsets: Uint32Array,
  key: Key,
  { from, to }: { readonly from: number; readonly to: number },
): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBelow(bytes, must(offsets[middle]), key)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Whether the key of the write that begins at `offset` is. */
export function isBelow(bytes: Buffer, offset: number, key: Key): boolean {
  let start = offset + 1;
  let length = bytes[offset] ?? 0;
  if (length >= 128) {
    const reader = new ByteReader(bytes, offset);
    length = reader.varint();
    start = reader.offset;
  }
  const common = Math.min(length, key.length);
  for (let i = 0; i < common; i++) {
    const difference = (bytes[start + i] ?? 0) - key.charCodeAt(i);
    if (difference !== 0) return difference < 0;
  }
  return length < key.length;
}

/** From the first key to just after the last. Throws `ByteDecodeError` for what is no chunk, like all that reads one. */
export function chunkSpan(chunk: Uint8Array): Span {
  const reader = new ByteReader(chunk);
  reader.varint();
  const last = reader.key();
  return { start: reader.key(), end: keyAfter(last) };
}

/** The writes of a chunk by their number, and where a key is among them. */
export class ChunkWrites {
  readonly #bytes: Buffer;
  /** Where each write begins. */
  readonly #offsets: Uint32Array;
  readonly hasDeletions: boolean = false;

  /** The bytes must never change. */
  constructor(chunk: Buffer) {
    const reader = new ByteReader(chunk);
    const count = reader.varint();
    reader.skip(reader.varint());
    // A write has two bytes at least: damage does not ask for memory.
    if (count > chunk.length / 2) throw new ByteDecodeError('more writes than bytes');
    this.#bytes = chunk;
    this.#offsets = new Uint32Array(count);
    for (let i = 0; i < count; i++) {
      this.#offsets[i] = reader.offset;
      reader.skip(reader.varint());
      const size = reader.varint();
      if (size > 0) reader.skip(size - 1);
      else this.hasDeletions = true;
    }
  }

  get count(): number {
    return this.#offsets.length;
  }

  /** Of the chunk, and of what is kept beside it. */
  get sizeBytes(): number {
    return this.#bytes.length + this.#offsets.length * 4;
  }

  keyOf(index: number): Key {
    return keyAt(this.#bytes, must(this.#offsets[index]));
  }

  valueOf(index: number): Buffer | null {
    return valueAt(this.#bytes, must(this.#offsets[index]));
  }

  /** The writes from `from` on, and before `to`. */
  slice(from: number, to: number): MvccWrite[] {
    const writes: MvccWrite[] = [];
    for (let i = from; i < Math.min(to, this.count); i++) {
      writes.push({ key: this.keyOf(i), value: this.valueOf(i) });
    }
    return writes;
  }

  /** The writes of those keys that it has. */
  among(keys: readonly Key[]): MvccWrite[] {
    return keys.flatMap((key) => {
      const at = this.lowerBound(key);
      return at < this.count && this.keyOf(at) === key ? [{ key, value: this.valueOf(at) }] : [];
    });
  }

  /** The writes from `from` on, and before `to`, as they lie there. */
  packed(from: number, to: number): Buffer {
    return this.#bytes.subarray(this.#offsets[from], this.#offsets[to]);
  }

  /** Where the writes from `from` on have that many bytes, or `to`. */
  endOfBytes(from: number, to: number, bytes: number): number {
    const limit = must(this.#offsets[from]) + bytes;
    let end = from + 1;
    while (end < to && (this.#offsets[end] ?? limit) < limit) end++;
    return end;
  }

  /** As `firstAtOrAbove`. */
  lowerBound(key: Key, from = 0, to = this.count): number {
    return firstAtOrAbove(this.#bytes, this.#offsets, key, { from, to });
  }
}
