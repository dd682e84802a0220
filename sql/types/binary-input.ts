/** A sequential reader for the binary form of one value. Missing bytes throw 08P01, and leftover bytes throw 22P03. */
import { asBuffer } from '../../base/bytes.ts';
import { SqlError, trailingBytes } from '../errors/sql-error.ts';
import type { TextEncoding } from './text/encoding.ts';

export class BinaryInput {
  /** The client's encoding of strings. */
  readonly encoding: TextEncoding;
  readonly #bytes: Buffer;
  #offset = 0;

  constructor(bytes: Uint8Array, encoding: TextEncoding) {
    this.encoding = encoding;
    this.#bytes = asBuffer(bytes);
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  /** Returns a view of the connection's buffer, which is reused. The caller must copy the bytes to keep them. */
  bytes(length = this.remaining): Buffer {
    return this.#bytes.subarray(this.#take(length), this.#offset);
  }

  u8(): number {
    return this.#bytes.readUInt8(this.#take(1));
  }

  u16(): number {
    return this.#bytes.readUInt16BE(this.#take(2));
  }

  i16(): number {
    return this.#bytes.readInt16BE(this.#take(2));
  }

  i32(): number {
    return this.#bytes.readInt32BE(this.#take(4));
  }

  i64(): bigint {
    return this.#bytes.readBigInt64BE(this.#take(8));
  }

  f32(): number {
    return this.#bytes.readFloatBE(this.#take(4));
  }

  f64(): number {
    return this.#bytes.readDoubleBE(this.#take(8));
  }

  text(length = this.remaining): string {
    return this.encoding.decode(this.#bytes, this.#take(length), this.#offset);
  }

  cstring(): string {
    const end = this.#bytes.indexOf(0, this.#offset);
    if (end < 0) throw new SqlError('08P01', 'invalid string in message');
    const text = this.text(end - this.#offset);
    this.#offset++;
    return text;
  }

  end(): void {
    if (this.remaining > 0) throw trailingBytes();
  }

  /** Consumes `length` bytes, and returns the offset of the first. */
  #take(length: number): number {
    if (length < 0 || length > this.remaining) {
      throw new SqlError('08P01', 'insufficient data left in message');
    }
    this.#offset += length;
    return this.#offset - length;
  }
}
