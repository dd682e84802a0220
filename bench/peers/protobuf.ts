/**
 * The subset of the protobuf wire format that the etcd client needs: varints and length-delimited fields. Malformed
 * input throws a `RangeError`.
 */
const VARINT = 0;
const FIXED64 = 1;
const DELIMITED = 2;
const FIXED32 = 5;
const EMPTY = Buffer.alloc(0);

export type ProtoValue = number | Buffer;

/**
 * Encodes a message. A `number` must be unsigned and below 2^53, and is omitted if it has the default value 0. A
 * `bigint` is an exact 64-bit integer, and is always written.
 */
export function encodeProto(
  fields: readonly (readonly [number: number, value: ProtoValue | bigint])[],
): Buffer {
  const parts: Buffer[] = [];
  for (const [number, value] of fields) {
    if (typeof value === 'number') {
      if (value !== 0) parts.push(varint(number * 8 + VARINT), varint(value));
    } else if (typeof value === 'bigint') {
      parts.push(varint(number * 8 + VARINT), varint64(value));
    } else {
      parts.push(varint(number * 8 + DELIMITED), varint(value.length), value);
    }
  }
  return Buffer.concat(parts);
}

function varint(value: number): Buffer {
  const bytes: number[] = [];
  let rest = value;
  while (rest > 127) {
    bytes.push((rest % 128) + 128);
    rest = Math.floor(rest / 128);
  }
  bytes.push(rest);
  return Buffer.from(bytes);
}

function varint64(value: bigint): Buffer {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, value);
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) + 128);
  bytes.push(Number(rest));
  return Buffer.from(bytes);
}

/** A cursor over the fields of a message. It does not allocate, so it can decode a stream of small messages cheaply. */
export class ProtoReader {
  bytes: Buffer = EMPTY;
  /** The number of the current field. */
  field = 0;
  /** The bounds of the current field's content in `bytes`. */
  start = 0;
  end = 0;
  /** The value of the current field if it is a varint. It is exact below 2^53. */
  number = 0;
  type = VARINT;
  #limit = 0;

  /** Moves before the first field of the message between `start` and `limit`. */
  open(bytes: Buffer, start = 0, limit = bytes.length): this {
    this.bytes = bytes;
    this.end = start;
    this.#limit = limit;
    return this;
  }

  /** Moves before the first field of the message that is the current field of `outer`. */
  openNested(outer: ProtoReader): this {
    return this.open(outer.bytes, outer.start, outer.end);
  }

  /** Moves to the next field. Returns false at the end of the message. */
  next(): boolean {
    if (this.end >= this.#limit) return false;
    const tag = this.#varint();
    const type = (this.type = tag & 7);
    this.field = tag >>> 3;
    if (type === VARINT) {
      this.start = this.end;
      this.number = this.#varint();
      return true;
    }
    const length =
      type === DELIMITED ? this.#varint() : type === FIXED64 ? 8 : type === FIXED32 ? 4 : -1;
    if (length < 0 || this.end + length > this.#limit)
      throw new RangeError('not a protobuf message');
    this.start = this.end;
    this.end += length;
    return true;
  }

  /** Moves to the next field with this number. Returns false if there is none. */
  find(field: number): boolean {
    while (this.next()) if (this.field === field) return true;
    return false;
  }

  content(): Buffer {
    return this.bytes.subarray(this.start, this.end);
  }

  #varint(): number {
    let value = 0;
    for (let scale = 1; this.end < this.#limit; scale *= 128) {
      const byte = this.bytes[this.end++] ?? 0;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
    throw new RangeError('truncated protobuf message');
  }
}

/** Returns all values of one field in order, skipping the other fields. */
export function fieldsOf(message: Buffer, wanted: number): ProtoValue[] {
  const found: ProtoValue[] = [];
  for (const reader = new ProtoReader().open(message); reader.find(wanted);) {
    if (reader.type === VARINT) found.push(reader.number);
    else if (reader.type === DELIMITED) found.push(reader.content());
  }
  return found;
}

/** Returns a length-delimited field, or undefined if the message lacks it. */
export function bytesOf(message: Buffer | undefined, field: number): Buffer | undefined {
  const reader = new ProtoReader().open(message ?? EMPTY);
  return reader.find(field) ? reader.content() : undefined;
}

export function numberOf(message: Buffer | undefined, field: number): number {
  const reader = new ProtoReader().open(message ?? EMPTY);
  return reader.find(field) ? reader.number : 0;
}

/** Returns a varint field exactly, as an unsigned 64-bit integer. */
export function idOf(message: Buffer | undefined, field: number): bigint {
  const bytes = bytesOf(message, field) ?? EMPTY;
  return bytes.reduceRight((value, byte) => (value << 7n) | BigInt(byte & 127), 0n);
}
