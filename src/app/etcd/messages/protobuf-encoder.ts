/**
 * Encodes messages in protobuf's binary format, with gRPC's prefix. It writes backward from the end of its buffer, so
 * that the length of a nested message is known when its turn comes. A large message becomes several pieces, and a
 * large value is a piece of its own.
 */
import type { Field, Message, MessageType } from './message-type.ts';
import { isDefault } from './message-type.ts';
import { WIRE_TYPE, wireTypeOf } from './protobuf-decoder.ts';

/** A gRPC message starts with a compression flag and a 32-bit length. */
export const GRPC_PREFIX_BYTES = 5;
const BUFFER_BYTES = 64 * 1024;
const VARINT_BYTES_MAX = 10;

export class ProtobufEncoder {
  readonly #buffer: Buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  /** The offset of the first byte that is written. */
  #at = 0;
  /** The pieces that follow the buffer, last one first, and their total size. */
  #full: Uint8Array[] = [];
  #fullBytes = 0;
  readonly #varintBytes = new Uint8Array(VARINT_BYTES_MAX);
  readonly #shared = new WeakMap<object, Uint8Array>();
  /** A header that is used twice in a row is cached too. */
  #lastHeader: object | undefined;

  /**
   * `header` replaces the message's own header, and must never change. A single buffer is valid until the next call. A
   * list of pieces stays valid.
   */
  encode(type: MessageType, message: object, header?: object): Buffer | Uint8Array[] {
    this.#at = BUFFER_BYTES;
    try {
      this.#fields(type, message as Message, header);
      this.#lastHeader = header;
      const length = this.#length();
      this.#reserve(GRPC_PREFIX_BYTES);
      const first = this.#buffer.subarray(this.#at);
      first[0] = 0;
      first.writeUInt32BE(length, 1);
      return this.#full.length === 0 ? first : [Buffer.from(first), ...this.#full.reverse()];
    } finally {
      if (this.#full.length > 0) this.#full = [];
      this.#fullBytes = 0;
    }
  }

  #fields({ fields }: MessageType, message: Message, header: object | undefined): void {
    for (let i = fields.length - 1; i >= 0; i--) {
      const field = fields[i] as Field;
      const value = field.isHeader && header !== undefined ? header : message[field.property];
      if (!field.isRepeated) {
        if (!isDefault(field, value)) this.#field(field, value);
      } else if (value !== undefined) {
        const elements = value as readonly unknown[];
        for (let j = elements.length - 1; j >= 0; j--) this.#field(field, elements[j]);
      }
    }
  }

  #field(field: Field, value: unknown): void {
    const before = this.#length();
    switch (field.kind) {
      case 'message':
        this.#nested(field.type, value as Message);
        break;
      case 'bytes':
        this.#bytes(value as Uint8Array);
        break;
      case 'string':
        this.#bytes(Buffer.from(value as string));
        break;
      case 'int':
        this.#varint((value as number) >>> 0, Math.floor((value as number) / 2 ** 32) >>> 0);
        break;
      case 'bigint':
        this.#varint(
          Number((value as bigint) & 0xffffffffn),
          Number((value as bigint) >> 32n) >>> 0,
        );
        break;
      case 'bool':
        this.#varint(Number(value), 0);
        break;
      case 'enum':
        this.#varint(field.type.indexOf(value as string), 0);
    }
    const wireType = wireTypeOf(field);
    if (wireType === WIRE_TYPE.DELIMITED) this.#varint(this.#length() - before, 0);
    this.#varint((field.number << 3) | wireType, 0);
  }

  #nested(type: MessageType, message: Message): void {
    const isRepeatedHeader = message === this.#lastHeader;
    const isShared = type.isShared || isRepeatedHeader;
    const known = isShared ? this.#shared.get(message) : undefined;
    if (known !== undefined) {
      this.#bytes(known);
      return;
    }
    const before = this.#length();
    this.#fields(type, message, undefined);
    const end = this.#at + this.#length() - before;
    if (!isShared || end > BUFFER_BYTES) return;
    this.#shared.set(message, Buffer.from(this.#buffer.subarray(this.#at, end)));
  }

  #bytes(bytes: Uint8Array): void {
    if (bytes.length > BUFFER_BYTES) {
      this.#flush();
      this.#addPiece(bytes);
      return;
    }
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#at);
  }

  /** Takes the halves of the integer as unsigned 32-bit numbers. */
  #varint(low: number, high: number): void {
    const bytes = this.#varintBytes;
    let count = 0;
    for (; high !== 0 || low > 0x7f; high >>>= 7) {
      bytes[count++] = low | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
    }
    this.#reserve(count + 1);
    for (let i = 0; i < count; i++) this.#buffer[this.#at + i] = bytes[i] ?? 0;
    this.#buffer[this.#at + count] = low;
  }

  #length(): number {
    return this.#fullBytes + BUFFER_BYTES - this.#at;
  }

  #reserve(bytes: number): void {
    if (bytes > this.#at) this.#flush();
    this.#at -= bytes;
  }

  #flush(): void {
    if (this.#at < BUFFER_BYTES) this.#addPiece(Buffer.from(this.#buffer.subarray(this.#at)));
    this.#at = BUFFER_BYTES;
  }

  #addPiece(piece: Uint8Array): void {
    this.#full.push(piece);
    this.#fullBytes += piece.length;
  }
}
