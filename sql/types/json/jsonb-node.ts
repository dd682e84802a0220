/**
 * `jsonb` as it is held and stored, in one piece, so that a value within is found without reading the rest and is a part of
 * the bytes itself. It is read from its end; whoever has it knows where it begins and ends.
 *
 *   value    = content, head
 *   head     = kind (three bits), width (two), depth (three)
 *   kind     0 null, 1 false, 2 true, 3 number, 4 string, 5 array, 6 object
 *   number   its digits in ASCII; an exponent says where more than 32 zeros are (json-number.ts)
 *   string   UTF-8
 *   array    its elements; the end of each, counted from the start of the array; how many there are
 *   object   keys (UTF-8) and values in turn, by length and then bytes of the keys, which differ; the ends; how many pairs
 *
 * Ends and counts are big-endian integers of one byte (width 0), two (1) or four (2), as the last end needs. The depth of an
 * array or object is one more than that of its deepest member, scalars having none; from 7 on it stands in two bytes before
 * the head. So one value has one form, but for the digits behind a point (1.50).
 */
import { ByteDecodeError, utf8Text } from '../../../src/base/bytes.ts';
import type { Datum } from '../datum.ts';
import type { Decimal } from '../decimal.ts';
import { compareDecimals, parseDecimal } from '../decimal.ts';
import type { JsonKind } from './json-document.ts';
import { plainNumber } from './json-number.ts';
import type { JsonValue } from './json-value.ts';
import { formatJsonb } from './jsonb-text.ts';

export const JSONB_KINDS: readonly JsonKind[] = [
  'null',
  'false',
  'true',
  'number',
  'string',
  'array',
  'object',
];
/** From here on the depth has two bytes of its own. */
export const FAR_DEPTH = 7;

/** Documents up to this size may be kept for a part of them. */
const SHARED_BYTES = 1024;
const EXACT_LENGTH = 15;

/** A value within a document. Members are known by their place. */
export class JsonbNode implements JsonValue {
  readonly kind: JsonKind;
  /** Elements of an array, pairs of an object. */
  readonly count: number;
  readonly depth: number;
  readonly #bytes: Buffer;
  readonly #start: number;
  readonly #end: number;
  readonly #width: number;
  /** Where the ends of the members stand. */
  readonly #ends: number;
  #content: string | undefined;

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    const head = bytes[end - 1] ?? 7;
    const kind = JSONB_KINDS[head & 7];
    if (kind === undefined || end <= start) throw new ByteDecodeError('bad jsonb');
    this.kind = kind;
    this.#bytes = bytes;
    this.#start = start;
    this.#end = end;
    this.#width = 1 << ((head >> 3) & 3);
    this.count = 0;
    this.depth = 0;
    this.#ends = end - 1;
    if (kind !== 'array' && kind !== 'object') return;
    const depth = head >> 5;
    const counted = depth === FAR_DEPTH ? end - 3 : end - 1;
    this.depth = depth === FAR_DEPTH ? bytes.readUInt16BE(counted) : depth;
    this.count = this.#integer(counted - this.#width);
    const members = kind === 'object' ? this.count * 2 : this.count;
    this.#ends = counted - this.#width * (members + 1);
    if (this.#ends < start) throw new ByteDecodeError('bad jsonb');
  }

  /** Of a value of type jsonb. */
  static of(datum: Datum): JsonbNode {
    const bytes = datum as Uint8Array;
    return new JsonbNode(
      Buffer.isBuffer(bytes)
        ? bytes
        : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength),
    );
  }

  /** The same for all values of a document. */
  get document(): Buffer {
    return this.#bytes;
  }

  /** 0 for the document itself, different for different arrays and objects within. */
  get distanceToEnd(): number {
    return this.#bytes.length - this.#end;
  }

  get isContainer(): boolean {
    return this.depth > 0;
  }

  /** Its part of the document. */
  get bytes(): Buffer {
    return this.#bytes.subarray(this.#start, this.#end);
  }

  /** As a value of its own. A small part of a large document is copied, so as not to keep all of it. */
  get datum(): Buffer {
    const { bytes } = this;
    const isSmall = bytes.length < this.#bytes.length / 2 && this.#bytes.length > SHARED_BYTES;
    return isSmall ? Buffer.from(bytes) : bytes;
  }

  /** Of a string or number, as it is kept. */
  get content(): string {
    this.#content ??= utf8Text(this.#bytes, this.#start, this.#end - 1);
    return this.#content;
  }

  /** What a string says, or the digits of a number. */
  get text(): string {
    return this.kind === 'number' ? plainNumber(this.content) : this.content;
  }

  get decimal(): Decimal {
    return parseDecimal(this.content);
  }

  /** Of two numbers. Fifteen digits and less are exact in a float. */
  compareNumber(other: JsonbNode): number {
    if (this.content === other.content) return 0;
    const isShort = this.content.length <= EXACT_LENGTH && other.content.length <= EXACT_LENGTH;
    return isShort
      ? Number(this.content) - Number(other.content)
      : compareDecimals(this.decimal, other.decimal);
  }

  get shown(): string | null {
    return this.kind === 'null' ? null : this.kind === 'string' ? this.text : formatJsonb(this);
  }

  elementAt(i: number): JsonbNode {
    return this.#member(i);
  }

  /** Negative places count from the end. */
  findElement(i: number): JsonbNode | undefined {
    const at = i < 0 ? i + this.count : i;
    return this.kind === 'array' && at >= 0 && at < this.count ? this.#member(at) : undefined;
  }

  keyAt(i: number): string {
    return utf8Text(this.#bytes, this.#startOf(i * 2), this.#endOf(i * 2));
  }

  valueAt(i: number): JsonbNode {
    return this.#member(i * 2 + 1);
  }

  find(key: string): JsonbNode | undefined {
    const at = this.placeOf(key);
    return at < 0 ? undefined : this.valueAt(at);
  }

  /** Of a key in an object, or -1. */
  placeOf(key: string): number {
    if (this.kind !== 'object') return -1;
    const wanted = Buffer.from(key, 'utf8');
    return this.#placeOf(wanted, 0, wanted.length);
  }

  /** Of two objects: as `find` with a key of the other. */
  findKeyOf(other: JsonbNode, i: number): JsonbNode | undefined {
    const at = this.#placeOf(other.#bytes, other.#startOf(i * 2), other.#endOf(i * 2));
    return at < 0 ? undefined : this.valueAt(at);
  }

  #placeOf(wanted: Buffer, from: number, to: number): number {
    let low = 0;
    let high = this.count - 1;
    while (low <= high) {
      const middle = (low + high) >> 1;
      const start = this.#startOf(middle * 2);
      const end = this.#endOf(middle * 2);
      let order = end - start - (to - from);
      for (let i = 0; order === 0 && start + i < end; i++) {
        order = (this.#bytes[start + i] ?? 0) - (wanted[from + i] ?? 0);
      }
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle - 1;
    }
    return -1;
  }

  /** By the bytes of two strings, which is by code point. */
  compareText(other: JsonbNode): number {
    return this.#compare(this.#start, this.#end - 1, other, other.#start, other.#end - 1);
  }

  /** The same for keys in the same place. */
  compareKeys(other: JsonbNode, i: number): number {
    const [from, to] = [this.#startOf(i * 2), this.#endOf(i * 2)];
    return this.#compare(from, to, other, other.#startOf(i * 2), other.#endOf(i * 2));
  }

  *elements(): Iterable<JsonbNode> {
    for (let i = 0; i < this.count; i++) yield this.#member(i);
  }

  *entries(): Iterable<readonly [string, JsonbNode]> {
    for (let i = 0; i < this.count; i++) yield [this.keyAt(i), this.valueAt(i)];
  }

  #compare(from: number, to: number, other: JsonbNode, start: number, end: number): number {
    return this.#bytes.compare(other.#bytes, start, end, from, to);
  }

  #member(i: number): JsonbNode {
    return new JsonbNode(this.#bytes, this.#startOf(i), this.#endOf(i));
  }

  #startOf(i: number): number {
    return i === 0 ? this.#start : this.#endOf(i - 1);
  }

  #endOf(i: number): number {
    return this.#start + this.#integer(this.#ends + i * this.#width);
  }

  #integer(at: number): number {
    if (this.#width === 1) return this.#bytes[at] ?? 0;
    return this.#width === 2 ? this.#bytes.readUInt16BE(at) : this.#bytes.readUInt32BE(at);
  }
}
