/**
 * Encoding and decoding of compact binary records, such as Raft commands, log records and row values. Varints are
 * unsigned LEB128 of up to 53 bits. The reader throws `ByteDecodeError` instead of reading past its end, and never
 * allocates memory based on an unchecked length.
 */
import { InvariantViolation } from './assert.ts';
import type { Key } from './span.ts';
import { threshold } from './thresholds.ts';

declare global {
  /** Node's undocumented encoding-specific forms of `write` and `toString`, which skip the lookup of the encoding. */
  interface Buffer {
    latin1Write(text: string, offset?: number): number;
    utf8Write(text: string, offset?: number): number;
    latin1Slice(start?: number, end?: number): string;
    utf8Slice(start?: number, end?: number): string;
  }
}

export class ByteDecodeError extends Error {
  override readonly name = 'ByteDecodeError';
}

/** Up to this many bytes or code units, a JavaScript loop is faster than the native encoders and decoders. */
const SHORT_TEXT = threshold('bytes.SHORT_TEXT', 16, 1);

/** Up to this many bytes, a loop is faster than the native copy, which first has to create a view. */
const SHORT_COPY = threshold('bytes.SHORT_COPY', 128, 2);
const LARGE_BYTES = threshold('bytes.LARGE_BYTES', 64 << 10, 32);
const NO_BYTES = Buffer.alloc(0);

/** Views the bytes as a `Buffer`, without copying them. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Node's constructor of a `Buffer` over existing memory. It skips the argument handling of `subarray`. */
export const BufferView = Reflect.get(Buffer, Symbol.species) as new (
  memory: ArrayBufferLike,
  offset: number,
  length: number,
) => Buffer;

/** Returns a copy of the bytes. A small copy comes from Node's shared buffer pool. */
export function copyOf(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafe(bytes.length);
  copy.set(bytes);
  return copy;
}

/**
 * Returns bytes that can be kept without keeping a much larger buffer alive. They are not copied if they are large and
 * nearly fill their buffer, so nothing may write to that buffer again.
 */
export function retained(bytes: Uint8Array): Buffer {
  const isWhole =
    bytes.length >= LARGE_BYTES.value && bytes.length >= bytes.buffer.byteLength * 0.9;
  return isWhole ? asBuffer(bytes) : copyOf(bytes);
}

const FLOAT_BYTES = new Uint8Array(8);
const FLOAT = new DataView(FLOAT_BYTES.buffer);

/** Reads a big-endian double. The caller must have checked the bounds. */
export function float64At(bytes: Uint8Array, at: number): number {
  for (let i = 0; i < 8; i++) FLOAT_BYTES[i] = bytes[at + i] ?? 0;
  return FLOAT.getFloat64(0);
}

/** Like `writeUInt32BE`, whose checks take six calls. Returns the offset after the number. */
export function putUint32(bytes: Buffer, at: number, value: number): number {
  if (value >>> 0 !== value || at < 0 || at + 4 > bytes.length)
    return bytes.writeUInt32BE(value, at);
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
  return at + 4;
}

/** Copies `source[from, to)` into `target` at offset `at`. Returns the offset after the copied bytes. */
export function copyBytes(
  source: Buffer,
  from: number,
  to: number,
  target: Buffer,
  at: number,
): number {
  if (to - from > SHORT_COPY.value) return at + source.copy(target, at, from, to);
  let next = at;
  for (let i = from; i < to; i++) target[next++] = source[i] ?? 0;
  return next;
}

function copyOfPart(source: Buffer, from: number, to: number): Buffer {
  const copy = Buffer.allocUnsafe(to - from);
  copyBytes(source, from, to, copy, 0);
  return copy;
}

/** A reusable argument list for each length. One call creates a flat string, whereas `+=` would create one per byte. */
const CODE_LISTS = Array.from({ length: SHORT_TEXT.usual + 1 }, (_, length) =>
  Array.from({ length }, () => 0),
);

/** Decodes `bytes[from, to)` as UTF-8, with a fast path for short ASCII text. */
export function utf8Text(bytes: Buffer, from: number, to: number): string {
  if (to - from > SHORT_TEXT.value) return bytes.utf8Slice(from, to);
  const codes = CODE_LISTS[to - from] ?? [];
  for (let i = 0; i < codes.length; i++) {
    const byte = bytes[from + i] ?? 0;
    if (byte >= 128) return bytes.utf8Slice(from, to);
    codes[i] = byte;
  }
  return String.fromCharCode.apply(undefined, codes);
}

/** Returns the first `length` bytes as a flat binary string. */
export function latin1Text(bytes: Buffer, length: number): string {
  if (length > SHORT_TEXT.value) return bytes.latin1Slice(0, length);
  const codes = CODE_LISTS[length] ?? [];
  for (let i = 0; i < length; i++) codes[i] = bytes[i] ?? 0;
  return String.fromCharCode.apply(undefined, codes);
}

/** If it is shrunk, every writer has to grow, whatever size its caller expects. */
const INITIAL_BYTES_MAX = threshold('bytes.INITIAL_BYTES_MAX', Infinity, 1);
/** A writer that is used again does not keep a larger buffer, so that one large row does not occupy memory for good. */
const KEPT_BYTES_MAX = threshold('bytes.KEPT_BYTES_MAX', 8 << 20, 64);
const NO_BUFFER = Buffer.alloc(0);

/** A growable output buffer, which at least doubles its capacity when it is full. */
export class ByteWriter {
  /** The backing buffer. Only its first `length` bytes are valid, and any write may replace it. */
  buffer: Buffer;
  length = 0;

  constructor(initialBytes = 256) {
    this.buffer = Buffer.allocUnsafeSlow(Math.min(initialBytes, INITIAL_BYTES_MAX.value));
  }

  u8(value: number): void {
    if (this.length === this.buffer.length) this.#grow(1);
    this.buffer[this.length++] = value;
  }

  /** Undefined is written as false. */
  bool(value: boolean | undefined): void {
    if (this.length === this.buffer.length) this.#grow(1);
    this.buffer[this.length++] = value ? 1 : 0;
  }

  u16(value: number): void {
    this.reserve(2);
    this.length = this.buffer.writeUInt16BE(value, this.length);
  }

  u32(value: number): void {
    this.reserve(4);
    this.length = putUint32(this.buffer, this.length, value);
  }

  f64(value: number): void {
    if (this.length + 8 > this.buffer.length) this.#grow(8);
    FLOAT.setFloat64(0, value);
    const { buffer, length } = this;
    for (let i = 0; i < 8; i++) buffer[length + i] = FLOAT_BYTES[i] ?? 0;
    this.length = length + 8;
  }

  /** Overwrites a number that `f64` has written at offset `at`. */
  setF64(at: number, value: number): void {
    FLOAT.setFloat64(0, value);
    const { buffer } = this;
    for (let i = 0; i < 8; i++) buffer[at + i] = FLOAT_BYTES[i] ?? 0;
  }

  /** Writes a non-negative safe integer as unsigned LEB128, in 1 to 8 bytes. */
  varint(value: number): void {
    if (this.length + 8 > this.buffer.length) this.#grow(8);
    if ((value & 127) === value) {
      this.buffer[this.length++] = value;
      return;
    }
    if (!Number.isSafeInteger(value) || value < 0)
      throw new InvariantViolation('varint out of range');
    let rest = value;
    while (rest >= 128) {
      this.buffer[this.length++] = (rest % 128) | 128;
      rest = Math.floor(rest / 128);
    }
    this.buffer[this.length++] = rest;
  }

  /** Writes a varint length, followed by the bytes. */
  bytes(value: Uint8Array): void {
    this.varint(value.length);
    this.raw(value);
  }

  /** Writes the length plus one, followed by the bytes. A single 0 encodes a missing value. */
  value(value: Uint8Array | null | undefined): void {
    const length = value?.length ?? -1;
    if (this.length + length + 9 > this.buffer.length) this.#grow(length + 9);
    if (length < 127) this.buffer[this.length++] = length + 1;
    else this.varint(length + 1);
    if (length <= 0) return;
    this.buffer.set(value as Uint8Array, this.length);
    this.length += length;
  }

  raw(value: Uint8Array): void {
    if (this.length + value.length > this.buffer.length) this.#grow(value.length);
    this.buffer.set(value, this.length);
    this.length += value.length;
  }

  /**
   * Starts a length-prefixed section by reserving four bytes. Pass the result to `endSized`, which fills in the length.
   */
  beginSized(): number {
    return this.skip(4);
  }

  endSized(start: number): void {
    putUint32(this.buffer, start - 4, this.length - start);
  }

  /** Leaves room for bytes that the caller must fill in later. Returns the offset after them. */
  skip(count: number): number {
    if (this.length + count > this.buffer.length) this.#grow(count);
    return (this.length += count);
  }

  /** Writes a varint length, followed by a binary string with one byte per character. */
  key(value: Key | string): void {
    const { length } = value;
    if (this.length + length + 8 > this.buffer.length) this.#grow(length + 8);
    const { buffer } = this;
    if (length < 128) buffer[this.length++] = length;
    else this.varint(length);
    const at = this.length;
    if (length > SHORT_TEXT.value) buffer.latin1Write(value, at);
    else for (let i = 0; i < length; i++) buffer[at + i] = value.charCodeAt(i);
    this.length = at + length;
  }

  latin1(value: string): void {
    const { length } = value;
    if (this.length + length > this.buffer.length) this.#grow(length);
    const buffer = this.buffer;
    const at = this.length;
    if (length > SHORT_TEXT.value) buffer.latin1Write(value, at);
    else for (let i = 0; i < length; i++) buffer[at + i] = value.charCodeAt(i);
    this.length = at + length;
  }

  /** Writes a varint byte length, followed by the text in UTF-8. */
  text(value: string): void {
    this.varint(Buffer.byteLength(value, 'utf8'));
    this.utf8(value);
  }

  utf8(value: string): void {
    const units = value.length;
    this.reserve(units * 3);
    if (units <= SHORT_TEXT.value) {
      // For short ASCII text, a loop is faster than the native encoder.
      let i = 0;
      for (; i < units; i++) {
        const code = value.charCodeAt(i);
        if (code >= 128) break;
        this.buffer[this.length + i] = code;
      }
      if (i === units) {
        this.length += units;
        return;
      }
    }
    this.length += this.buffer.utf8Write(value, this.length);
  }

  /**
   * Returns a copy of the written bytes. A small copy comes from Node's shared buffer pool, and keeps a few kilobytes
   * alive.
   */
  copy(): Buffer {
    return copyOfPart(this.buffer, 0, this.length);
  }

  /** Returns a view of the written bytes. The next write after `reset` overwrites it. */
  view(): Buffer {
    return this.buffer.subarray(0, this.length);
  }

  /** Returns the written bytes, which the caller owns, and empties the writer. */
  take(): Buffer {
    const { length } = this;
    const buffer = this.buffer;
    this.length = 0;
    if (buffer.length <= KEPT_BYTES_MAX.value) return copyOfPart(buffer, 0, length);
    this.buffer = NO_BUFFER;
    return buffer.subarray(0, length);
  }

  reset(): void {
    this.length = 0;
    if (this.buffer.length > KEPT_BYTES_MAX.value) this.buffer = NO_BUFFER;
  }

  /** Makes room for `count` more bytes. */
  reserve(count: number): void {
    if (this.length + count > this.buffer.length) this.#grow(count);
  }

  #grow(count: number): void {
    const needed = this.length + count;
    // One large value is usually followed by only a few more bytes.
    const size = Math.max(this.buffer.length * 2, needed + (needed >>> 5));
    const grown = Buffer.allocUnsafeSlow(size);
    this.buffer.copy(grown, 0, 0, this.length);
    this.buffer = grown;
  }
}

export class ByteReader {
  readonly #buffer: Buffer;
  offset: number;
  readonly end: number;

  constructor(bytes: Uint8Array, offset = 0, end = bytes.length) {
    this.#buffer = Buffer.isBuffer(bytes) ? bytes : asBuffer(bytes);
    this.offset = offset;
    this.end = end;
  }

  get remaining(): number {
    return this.end - this.offset;
  }

  u8(): number {
    if (this.offset >= this.end) throw truncated();
    return this.#buffer[this.offset++] ?? 0;
  }

  bool(): boolean {
    if (this.offset >= this.end) throw truncated();
    return this.#buffer[this.offset++] === 1;
  }

  u32(): number {
    if (this.offset + 4 > this.end) throw truncated();
    const value = this.#buffer.readUInt32BE(this.offset);
    this.offset += 4;
    return value;
  }

  f64(): number {
    if (this.offset + 8 > this.end) throw truncated();
    for (let i = 0; i < 8; i++) FLOAT_BYTES[i] = this.#buffer[this.offset++] ?? 0;
    return FLOAT.getFloat64(0);
  }

  varint(): number {
    const first = this.#buffer[this.offset] ?? 128;
    if (first < 128 && this.offset < this.end) {
      this.offset++;
      return first;
    }
    let value = 0;
    let factor = 1;
    for (let i = 0; i < 8; i++) {
      if (this.offset >= this.end) throw truncated();
      const byte = this.#buffer[this.offset++] ?? 0;
      value += (byte & 127) * factor;
      if (byte < 128) {
        if (!Number.isSafeInteger(value)) break;
        return value;
      }
      factor *= 128;
    }
    throw new ByteDecodeError('varint too long');
  }

  /**
   * Reads the length of a list. Every item takes at least one byte, so a count above the remaining bytes is rejected
   * before anything is allocated.
   */
  count(): number {
    let count = this.#buffer[this.offset] ?? 128;
    if (count < 128) this.offset++;
    else count = this.varint();
    if (this.offset + count > this.end) throw truncated();
    return count;
  }

  /** Returns a separate reader for a section written with `beginSized` and `endSized`, and moves past that section. */
  sized(): ByteReader {
    const length = this.u32();
    if (this.offset + length > this.end) throw truncated();
    const start = this.offset;
    this.offset += length;
    return new ByteReader(this.#buffer, start, this.offset);
  }

  skip(length: number): void {
    if (this.offset + length > this.end) throw truncated();
    this.offset += length;
  }

  /** Reads length-prefixed bytes. The result is a view into the input, not a copy. */
  bytes(): Buffer {
    return this.raw(this.varint());
  }

  /** Reads what `ByteWriter.value` has written. The result is a view into the input. */
  value(): Buffer | undefined {
    let length = this.#buffer[this.offset] ?? 128;
    if (length < 128 && this.offset < this.end) this.offset++;
    else length = this.varint();
    if (length <= 1) return length === 0 ? undefined : NO_BYTES;
    return this.raw(length - 1);
  }

  /** Like `bytes`, for a result that is kept (see `retained`). */
  retainedBytes(): Buffer {
    const length = this.count();
    if (length >= LARGE_BYTES.value) return retained(this.raw(length));
    this.offset += length;
    return copyOfPart(this.#buffer, this.offset - length, this.offset);
  }

  raw(length: number): Buffer {
    // Most index entries have no value, and a view takes about a hundred bytes.
    if (length === 0) return NO_BYTES;
    if (this.offset + length > this.end) throw truncated();
    const start = this.#buffer.byteOffset + this.offset;
    this.offset += length;
    return new BufferView(this.#buffer.buffer, start, length);
  }

  key(): Key {
    let length = this.#buffer[this.offset] ?? 128;
    if (length < 128) this.offset++;
    else length = this.varint();
    const end = this.offset + length;
    if (end > this.end) throw truncated();
    const value = this.#buffer.latin1Slice(this.offset, end);
    this.offset = end;
    return value as Key;
  }

  text(): string {
    const length = this.varint();
    if (this.offset + length > this.end) throw truncated();
    const value = this.#buffer.utf8Slice(this.offset, this.offset + length);
    this.offset += length;
    return value;
  }
}

function truncated(): ByteDecodeError {
  return new ByteDecodeError('unexpected end of record');
}
