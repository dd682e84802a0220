/** Decodes protobuf's binary format. Unknown fields are skipped, and a value of type `bytes` is a view of the input. */
import { EtcdError } from '../etcd-error.ts';
import type { Field, Message, MessageType, PartCount } from './message-type.ts';
import { NESTING_MAX, malformed, tooManyParts } from './message-type.ts';

export const WIRE_TYPE = {
  VARINT: 0,
  FIXED64: 1,
  DELIMITED: 2,
  GROUP: 3,
  GROUP_END: 4,
  FIXED32: 5,
} as const;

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

  message(type: MessageType, end: number, depth: number, message = type.create()): Message {
    if (depth > NESTING_MAX) throw tooManyParts();
    while (this.#at < end) {
      const number = this.#tag(end);
      const wireType = this.#low & 7;
      const field = type.byNumber[number];
      if (field === undefined) {
        this.#skip(number, wireType, end, depth);
      } else if (wireType === wireTypeOf(field)) {
        this.#field(type, message, field, end, depth);
      } else if (field.isRepeated && wireType === WIRE_TYPE.DELIMITED) {
        const packedEnd = this.#delimitedEnd(end);
        while (this.#at < packedEnd) this.#field(type, message, field, packedEnd, depth);
      } else {
        throw malformed(`field "${field.json}" has the wrong wire type`);
      }
    }
    return message;
  }

  /** Returns the field number, and leaves the wire type in `#low`. */
  #tag(end: number): number {
    this.#varint(end);
    if (this.#low >>> 3 === 0 || this.#high !== 0) throw malformed('a field number is invalid');
    return this.#low >>> 3;
  }

  #field(type: MessageType, message: Message, field: Field, end: number, depth: number): void {
    if (field.isRepeated || field.kind === 'message') this.#parts.add();
    if (field.kind === 'message') {
      // The occurrences of a plain field are merged. As in etcd, the last alternative replaces the others.
      const earlier =
        field.isRepeated || field.isAlternative
          ? undefined
          : (message[field.property] as Message | undefined);
      type.set(
        message,
        field,
        this.message(field.type, this.#delimitedEnd(end), depth + 1, earlier),
      );
      return;
    }
    const value = this.#scalar(field, end);
    if (value !== undefined) type.set(message, field, value);
  }

  /** Returns undefined for an unknown value in a list of enums. */
  #scalar(field: Exclude<Field, { kind: 'message' }>, end: number): unknown {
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
        if (name !== undefined || field.isRepeated) return name;
        throw new EtcdError('INVALID_ARGUMENT', `field "${field.json}" has an unknown value`);
      }
    }
  }

  #skip(number: number, wireType: number, end: number, depth: number): void {
    if (wireType === WIRE_TYPE.VARINT) this.#varint(end);
    else if (wireType === WIRE_TYPE.DELIMITED) this.#at = this.#delimitedEnd(end);
    else if (wireType === WIRE_TYPE.FIXED64) this.#at += 8;
    else if (wireType === WIRE_TYPE.FIXED32) this.#at += 4;
    else if (wireType === WIRE_TYPE.GROUP) this.#skipGroup(number, end, depth + 1);
    else throw malformed(`wire type ${wireType} is invalid here`);
    if (this.#at > end) throw malformed('it is truncated');
  }

  #skipGroup(group: number, end: number, depth: number): void {
    if (depth > NESTING_MAX) throw tooManyParts();
    for (;;) {
      const number = this.#tag(end);
      const wireType = this.#low & 7;
      if (wireType === WIRE_TYPE.GROUP_END && number === group) return;
      this.#skip(number, wireType, end, depth);
    }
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
