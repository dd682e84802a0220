/** Decodes protobuf's binary format. Unknown fields are skipped, and a value of type `bytes` is a view of the input. */
import type { Field, Message, MessageType, PartCount } from './message-type.ts';
import { NESTING_MAX, malformed, tooManyParts } from './message-type.ts';

export const WIRE_TYPE = { VARINT: 0, FIXED64: 1, DELIMITED: 2, FIXED32: 5 } as const;

/** Decodes `bytes` from `start` on. Throws `EtcdError` if they are malformed. */
export function decodeProtobuf(
  type: MessageType,
  bytes: Buffer,
  start: number,
  parts: PartCount,
): Message {
  return new Decoder(bytes, start, parts).message(type, bytes.length, 0);
}

class Decoder {
  readonly #bytes: Buffer;
  readonly #parts: PartCount;
  #at: number;
  /** The halves of the last varint, as signed 32-bit integers. */
  #low = 0;
  #high = 0;

  constructor(bytes: Buffer, start: number, parts: PartCount) {
    this.#bytes = bytes;
    this.#at = start;
    this.#parts = parts;
  }

  message(type: MessageType, end: number, depth: number): Message {
    if (depth > NESTING_MAX) throw tooManyParts();
    const message = type.create();
    while (this.#at < end) {
      this.#varint(end);
      const number = this.#low >>> 3;
      const wireType = this.#low & 7;
      if (number === 0 || this.#high !== 0) throw malformed('a field number is invalid');
      const field = type.byNumber[number];
      if (field === undefined) {
        this.#skip(wireType, end);
      } else if (wireType === wireTypeOf(field)) {
        type.set(message, field, this.#value(field, end, depth));
      } else if (field.isRepeated && wireType === WIRE_TYPE.DELIMITED) {
        const packedEnd = this.#delimitedEnd(end);
        while (this.#at < packedEnd) type.set(message, field, this.#value(field, packedEnd, depth));
      } else {
        throw malformed(`field "${field.json}" has the wrong wire type`);
      }
    }
    return message;
  }

  #value(field: Field, end: number, depth: number): unknown {
    if (field.isRepeated || field.kind === 'message') this.#parts.add();
    if (field.kind === 'message')
      return this.message(field.type, this.#delimitedEnd(end), depth + 1);
    if (field.kind === 'bytes' || field.kind === 'string') {
      const valueEnd = this.#delimitedEnd(end);
      const bytes = this.#bytes.subarray(this.#at, valueEnd);
      this.#at = valueEnd;
      return field.kind === 'bytes' ? bytes : bytes.toString();
    }
    this.#varint(end);
    const low = this.#low >>> 0;
    const high = this.#high;
    switch (field.kind) {
      case 'int':
        return high * 2 ** 32 + low;
      case 'bigint':
        return (BigInt(high) << 32n) | BigInt(low);
      case 'bool':
        return low !== 0 || high !== 0;
      case 'enum': {
        const name = high === 0 ? field.type[low] : undefined;
        if (name === undefined) throw malformed(`field "${field.json}" has an unknown value`);
        return name;
      }
    }
  }

  #skip(wireType: number, end: number): void {
    if (wireType === WIRE_TYPE.VARINT) this.#varint(end);
    else if (wireType === WIRE_TYPE.DELIMITED) this.#at = this.#delimitedEnd(end);
    else if (wireType === WIRE_TYPE.FIXED64) this.#at += 8;
    else if (wireType === WIRE_TYPE.FIXED32) this.#at += 4;
    else throw malformed(`wire type ${wireType} is not supported`);
    if (this.#at > end) throw malformed('it is truncated');
  }

  /** Reads a length, and returns the offset at which the value ends. */
  #delimitedEnd(end: number): number {
    this.#varint(end);
    if (this.#high !== 0 || this.#low >>> 0 > end - this.#at) throw malformed('it is truncated');
    return this.#at + this.#low;
  }

  #varint(end: number): void {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.#at >= end) throw malformed('it is truncated');
      const byte = this.#bytes[this.#at++] ?? 0;
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      if (shift === 28) high = bits >> 4;
      else if (shift > 28) high |= bits << (shift - 32);
      if (byte >= 0x80) continue;
      this.#low = low;
      this.#high = high;
      return;
    }
    throw malformed('an integer is too long');
  }
}

export function wireTypeOf({ kind }: Field): number {
  const isDelimited = kind === 'message' || kind === 'bytes' || kind === 'string';
  return isDelimited ? WIRE_TYPE.DELIMITED : WIRE_TYPE.VARINT;
}
