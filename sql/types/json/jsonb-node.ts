/**
 * The binary format of `jsonb`, used both in memory and on disk. A nested value can be found without decoding the rest
 * of the document, and its bytes are a valid value on their own. A value is decoded from its end, so the reader must
 * know its start and end.
 *
 *   value    content, then the head byte
 *   head     kind (3 bits), width (2 bits), depth (3 bits)
 *   kind     0 null, 1 false, 2 true, 3 number, 4 string, 5 array, 6 object
 *   number   ASCII digits, with an exponent in place of more than 32 zeros (json-number.ts)
 *   string   UTF-8
 *   array    the elements, the end offset of each (from the start of the array), the element count
 *   object   alternating keys (UTF-8) and values, the end offset of each, the pair count
 *
 * Object keys are unique and are sorted by length, then by bytes. Offsets and counts are big-endian integers of 1, 2 or
 * 4 bytes (width 0, 1 or 2), whichever the last offset needs.
 *
 * A scalar has depth 0. A container is one level deeper than its deepest member. A depth of 7 or more is stored in two
 * bytes before the head.
 *
 * Each value has exactly one encoding, except for trailing zeros after a decimal point (1.50).
 */
import { ByteDecodeError, utf8Text, asBuffer, copyBytes, ByteWriter } from '../../../base/bytes.ts';
import type { Datum } from '../datum.ts';
import type { Decimal } from '../numeric/decimal.ts';
import { compareDecimals, parseDecimal } from '../numeric/decimal.ts';
import type { JsonKind, JsonValue } from './json-document.ts';
import { plainNumber } from './json-number.ts';
import { formatJsonb } from './jsonb-text.ts';
import { threshold } from '../../../base/thresholds.ts';

export const JSONB_KINDS: readonly JsonKind[] = [
  'null',
  'false',
  'true',
  'number',
  'string',
  'array',
  'object',
];
/** A depth of this value or more is stored in two separate bytes. */
export const EXTENDED_DEPTH = 7;

/** A value extracted from a document of up to this many bytes shares the document's buffer and is never copied. */
const SHARED_BYTES = threshold('jsonb-node.SHARED_BYTES', 1024, 4);
const EXACT_LENGTH = 15;
/** Up to this length, a key is encoded without allocating, and a text is compared faster by a loop than natively. */
const SHORT_LENGTH = threshold('jsonb-node.SHORT_LENGTH', 64, 1);
const shortKey = new ByteWriter();

/** Floats distinguish all numbers of up to 15 digits. A number with an exponent may overflow or underflow, however. */
function isOrderedAsFloat(number: string): boolean {
  return number.length <= EXACT_LENGTH && !number.includes('e');
}

/** A view of one value in a `jsonb` document. Members are addressed by index. */
export class JsonbNode implements JsonValue {
  readonly kind: JsonKind;
  /** Number of elements of an array, or of pairs of an object. */
  readonly count: number;
  readonly depth: number;
  readonly #bytes: Buffer;
  readonly #start: number;
  readonly #end: number;
  readonly #width: number;
  /** Offset of the table of the members' end offsets. */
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
    const counted = depth === EXTENDED_DEPTH ? end - 3 : end - 1;
    this.depth = depth === EXTENDED_DEPTH ? bytes.readUInt16BE(counted) : depth;
    this.count = this.#integer(counted - this.#width);
    const members = kind === 'object' ? this.count * 2 : this.count;
    this.#ends = counted - this.#width * (members + 1);
    if (this.#ends < start) throw new ByteDecodeError('bad jsonb');
  }

  static of(datum: Datum): JsonbNode {
    const bytes = datum as Uint8Array;
    return new JsonbNode(asBuffer(bytes));
  }

  /** The bytes of the whole document, shared by all its nodes. */
  get document(): Buffer {
    return this.#bytes;
  }

  /**
   * Bytes from this node's end to the document's end. It is 0 for the root and identifies a container within its
   * document.
   */
  get distanceToEnd(): number {
    return this.#bytes.length - this.#end;
  }

  get isContainer(): boolean {
    return this.depth > 0;
  }

  /** The bytes of this node, as a view of the document. */
  get bytes(): Buffer {
    return this.#bytes.subarray(this.#start, this.#end);
  }

  /**
   * This node as a standalone datum. A small part of a large document is copied, so that it does not keep the document
   * in memory.
   */
  get datum(): Buffer {
    const { bytes } = this;
    const isSmall =
      bytes.length < this.#bytes.length / 2 && this.#bytes.length > SHARED_BYTES.value;
    return isSmall ? Buffer.from(bytes) : bytes;
  }

  /** The stored text of a string or number. */
  get content(): string {
    this.#content ??= utf8Text(this.#bytes, this.#start, this.#end - 1);
    return this.#content;
  }

  /** The content of a string, or the digits of a number without an exponent. */
  get text(): string {
    return this.kind === 'number' ? plainNumber(this.content) : this.content;
  }

  get decimal(): Decimal {
    return parseDecimal(this.content);
  }

  compareNumber(other: JsonbNode): number {
    if (this.content === other.content) return 0;
    return isOrderedAsFloat(this.content) && isOrderedAsFloat(other.content)
      ? Number(this.content) - Number(other.content)
      : compareDecimals(this.decimal, other.decimal);
  }

  get shown(): string | null {
    return this.kind === 'null' ? null : this.kind === 'string' ? this.text : formatJsonb(this);
  }

  elementAt(i: number): JsonbNode {
    return this.#member(i);
  }

  /** Returns the array element at index `i`. A negative index counts from the end. */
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
    const at = this.indexOfKey(key);
    return at < 0 ? undefined : this.valueAt(at);
  }

  /** Returns the index of a key in an object, or -1 if the key is missing. */
  indexOfKey(key: string): number {
    if (this.kind !== 'object') return -1;
    if (key.length <= SHORT_LENGTH.value) {
      shortKey.length = 0;
      shortKey.utf8(key);
      return this.#searchKey(shortKey.buffer, 0, shortKey.length);
    }
    const wanted = Buffer.from(key, 'utf8');
    return this.#searchKey(wanted, 0, wanted.length);
  }

  /** Looks up key number `i` of the object `other` in this object, without decoding the key. */
  findKeyOf(other: JsonbNode, i: number): JsonbNode | undefined {
    const at = this.#searchKey(other.#bytes, other.#startOf(i * 2), other.#endOf(i * 2));
    return at < 0 ? undefined : this.valueAt(at);
  }

  #searchKey(wanted: Buffer, from: number, to: number): number {
    let low = 0;
    let high = this.count - 1;
    while (low <= high) {
      const middle = (low + high) >> 1;
      const order = this.#compareKey(middle, wanted, from, to);
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle - 1;
    }
    return -1;
  }

  #compareKey(index: number, other: Buffer, from: number, to: number): number {
    const start = this.#startOf(index * 2);
    const end = this.#endOf(index * 2);
    let order = end - start - (to - from);
    for (let i = 0; order === 0 && start + i < end; i++) {
      order = (this.#bytes[start + i] ?? 0) - (other[from + i] ?? 0);
    }
    return order;
  }

  /** Compares two string nodes by their UTF-8 bytes, which gives code point order. */
  compareText(other: JsonbNode): number {
    return this.#compare(this.#start, this.#end - 1, other, other.#start, other.#end - 1);
  }

  /** Compares the keys at index `i` of two objects by their UTF-8 bytes. */
  compareKeys(other: JsonbNode, i: number): number {
    const [from, to] = [this.#startOf(i * 2), this.#endOf(i * 2)];
    return this.#compare(from, to, other, other.#startOf(i * 2), other.#endOf(i * 2));
  }

  /** Compares key number `i` with key number `j` of another object, in the order in which keys are stored. */
  compareStoredKeys(i: number, other: JsonbNode, j: number): number {
    return this.#compareKey(i, other.#bytes, other.#startOf(j * 2), other.#endOf(j * 2));
  }

  copyTo(out: ByteWriter): void {
    this.#copyPart(this.#start, this.#end, out);
  }

  copyKeyTo(i: number, out: ByteWriter): void {
    this.#copyPart(this.#startOf(i * 2), this.#endOf(i * 2), out);
  }

  #copyPart(from: number, to: number, out: ByteWriter): void {
    const at = out.skip(to - from) - (to - from);
    copyBytes(this.#bytes, from, to, out.buffer, at);
  }

  *elements(): Iterable<JsonbNode> {
    for (let i = 0; i < this.count; i++) yield this.#member(i);
  }

  *entries(): Iterable<readonly [string, JsonbNode]> {
    for (let i = 0; i < this.count; i++) yield [this.keyAt(i), this.valueAt(i)];
  }

  #compare(from: number, to: number, other: JsonbNode, start: number, end: number): number {
    const length = Math.min(to - from, end - start);
    if (length > SHORT_LENGTH.value) return this.#bytes.compare(other.#bytes, start, end, from, to);
    let order = 0;
    for (let i = 0; order === 0 && i < length; i++) {
      order = (this.#bytes[from + i] ?? 0) - (other.#bytes[start + i] ?? 0);
    }
    return Math.sign(order || to - from - (end - start));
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
