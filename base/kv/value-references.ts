/**
 * Rows whose large values are stored outside them (ADR 0054). A replica moves such values out when it applies a write
 * (storage/mvcc/large), and leaves a *reference* for each:
 *
 *   row with references  0xfe, their number (2 bytes), the references, then the row without their columns
 *   reference            column id (4 bytes), the entry's kind (1), size (4), commit timestamp (7)
 *
 * No other value of a table begins with 0xfe. The inner row has the format of sql/rowcodec/row-value.ts, whose entries
 * can be told apart without their types.
 *
 * A value never changes, and belongs to one key. A write may keep the references of the version that it replaces, and
 * must have no others.
 */
import { InvariantViolation } from '../assert.ts';
import { bulkSizes } from '../bulk-sizes.ts';
import { asBuffer } from '../bytes.ts';
import { WITH_REFERENCES } from '../packed-rows.ts';
import type { Key } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';
import { TABLES_SPAN } from './keyspace.ts';

export { WITH_REFERENCES };

const PLAIN = 0x01;
const HEADER_BYTES = 3;
const REFERENCE_BYTES = 16;
const TABLES = TABLES_SPAN.start.charCodeAt(0);

/** The kinds of entries whose content follows its length, which takes one byte or four. */
const SHORT_KIND = 5;
const LONG_KIND = 6;
const FIXED_BYTES: readonly number[] = [0, 1, 2, 4, 8, 0, 0, 16];

/** A reference to a large value. */
export class LargeValue {
  readonly key: Key;
  readonly columnId: number;
  readonly kind: number;
  /** The length of the content in bytes. */
  readonly size: number;
  /** The commit timestamp of the write that stored the value. */
  readonly ts: Timestamp;

  constructor(key: Key, columnId: number, kind: number, size: number, ts: Timestamp) {
    this.key = key;
    this.columnId = columnId;
    this.kind = kind;
    this.size = size;
    this.ts = ts;
  }

  isSame(other: LargeValue): boolean {
    return this.ts === other.ts && this.columnId === other.columnId && this.key === other.key;
  }
}

/** One column of a row. `content` excludes the length that precedes it. */
interface Entry {
  readonly id: number;
  readonly kind: number;
  readonly content: Uint8Array;
}

/** A quick test that `hasReferences` confirms. */
export function beginsWithReferences(value: Uint8Array | undefined): boolean {
  return value?.[0] === WITH_REFERENCES;
}

export function hasReferences(key: Key, value: Uint8Array): boolean {
  return (
    value[0] === WITH_REFERENCES &&
    key.charCodeAt(0) === TABLES &&
    value[innerRowAt(value, 0)] === PLAIN
  );
}

/** Returns the offset of the inner row, for a row with references that begins at `start`. */
export function innerRowAt(bytes: Uint8Array, start: number): number {
  return start + HEADER_BYTES + referenceCountAt(bytes, start) * REFERENCE_BYTES;
}

function referenceCountAt(bytes: Uint8Array, start: number): number {
  return ((bytes[start + 1] ?? 0) << 8) | (bytes[start + 2] ?? 0);
}

/** Returns the references of the row with references that begins at `start`, in order of column id. */
export function referencesAt(key: Key, bytes: Buffer, start: number): LargeValue[] {
  const references: LargeValue[] = [];
  const end = innerRowAt(bytes, start);
  for (let at = start + HEADER_BYTES; at < end; at += REFERENCE_BYTES) {
    const [id, kind, size] = [bytes.readUInt32BE(at), bytes[at + 4], bytes.readUInt32BE(at + 5)];
    const ts = bytes.readUIntBE(at + 9, 3) * 2 ** 32 + bytes.readUInt32BE(at + 12);
    references.push(new LargeValue(key, id, kind ?? 0, size, ts as Timestamp));
  }
  return references;
}

/** Checks whether the row with references that begins at `start` has one for the column. */
export function hasReferenceFor(bytes: Buffer, start: number, columnId: number): boolean {
  const end = innerRowAt(bytes, start);
  for (let at = start + HEADER_BYTES; at < end; at += REFERENCE_BYTES)
    if (bytes.readUInt32BE(at) === columnId) return true;
  return false;
}

const NONE: readonly LargeValue[] = [];

export function referencesOf(
  key: Key,
  value: Uint8Array | null | undefined,
): readonly LargeValue[] {
  return value && hasReferences(key, value) ? referencesAt(key, asBuffer(value), 0) : NONE;
}

export function totalSize(references: readonly LargeValue[]): number {
  let bytes = 0;
  for (const { size } of references) bytes += size;
  return bytes;
}

/** Returns the size of a stored value together with the large values that it references. */
export function wholeSize(key: Key, value: Uint8Array): number {
  return value.length + totalSize(referencesOf(key, value));
}

/** Returns the total size of the values that a row has inside it, and that are long enough to be stored outside. */
export function longValueBytes(value: Uint8Array): number {
  let bytes = 0;
  visitEntries(asBuffer(value), 0, value.length, (_id, _kind, from, to) => {
    if (mayBeLargeValue(to - from, bulkSizes.rowBytesMax.value)) bytes += to - from;
  });
  return bytes;
}

/** Returns the row with the contents of some of its references in their place. */
export function withContents(
  value: Uint8Array,
  references: readonly LargeValue[],
  contents: readonly Uint8Array[],
): Uint8Array {
  const [first] = references;
  if (first === undefined) return value;
  const entries = entriesOf(asBuffer(value)) ?? malformed();
  for (const [i, { columnId, kind, size }] of references.entries()) {
    const content = contents[i];
    entries.push({ id: columnId, kind, content: content?.length === size ? content : malformed() });
  }
  const others = referencesOf(first.key, value).filter(
    ({ columnId }) => !references.some((each) => each.columnId === columnId),
  );
  return encodeRow(others, entries);
}

/** Returns the row with these references in place of whatever it has in their columns. */
export function withReferences(value: Uint8Array, references: readonly LargeValue[]): Uint8Array {
  const [first] = references;
  if (first === undefined) return value;
  const isKept = (id: number): boolean => !references.some(({ columnId }) => columnId === id);
  const entries = (entriesOf(asBuffer(value)) ?? malformed()).filter(({ id }) => isKept(id));
  const others = referencesOf(first.key, value).filter(({ columnId }) => isKept(columnId));
  return encodeRow([...others, ...references], entries);
}

/** Returns what a row has inside it in the columns of the references, if that has their size. */
export function contentsIn(
  value: Uint8Array,
  references: readonly LargeValue[],
): (Uint8Array | undefined)[] {
  const entries = entriesOf(asBuffer(value)) ?? [];
  return references.map(
    ({ columnId, size }) =>
      entries.find(({ id, content }) => id === columnId && content.length === size)?.content,
  );
}

/** Returns whether a row has a value or a reference in a column that `isKnown` rejects. */
export function hasOtherColumn(
  key: Key,
  value: Uint8Array,
  isKnown: (columnId: number) => boolean,
): boolean {
  let isFound = referencesOf(key, value).some(({ columnId }) => !isKnown(columnId));
  visitEntries(asBuffer(value), 0, value.length, (id) => (isFound ||= !isKnown(id)));
  return isFound;
}

/** A column that `withoutLongValues` has taken out. It returns a version of the row with that column. */
export type TakenColumn = (value: Uint8Array) => Uint8Array;

/** Takes the values of at least `bytesMin` out of a row that has no references. They stay views of `value`. */
export function withoutLongValues(
  key: Key,
  value: Uint8Array,
  bytesMin: number,
): { readonly row: Uint8Array; readonly columns: readonly TakenColumn[] } {
  const entries = entriesOf(asBuffer(value)) ?? malformed();
  const isLong = ({ content }: Entry): boolean => content.length >= bytesMin;
  const columns = entries.filter(isLong).map(
    (entry): TakenColumn =>
      (row) =>
        encodeRow(
          referencesOf(key, row).filter(({ columnId }) => columnId !== entry.id),
          [...(entriesOf(asBuffer(row)) ?? malformed()).filter(({ id }) => id !== entry.id), entry],
        ),
  );
  return {
    row: encodeRow(
      [],
      entries.filter((entry) => !isLong(entry)),
    ),
    columns,
  };
}

/** The size down to which values leave a row. */
function targetBytes(rowBytesMax: number): number {
  return (rowBytesMax * 3) >>> 3;
}

/** A shorter value always stays in its row. */
export function mayBeLargeValue(bytes: number, rowBytesMax: number): boolean {
  return bytes > rowBytesMax >>> 4;
}

/** Returns false if `separated` leaves the value at `bytes[start, end)` as it is. */
export function isLargeRow(
  bytes: Uint8Array,
  start: number,
  end: number,
  rowBytesMax: number,
): boolean {
  const bytesMax = bytes[start] === WITH_REFERENCES ? targetBytes(rowBytesMax) : rowBytesMax;
  return end - start > bytesMax && hasLargeValue(bytes, start, end, rowBytesMax);
}

function hasLargeValue(
  bytes: Uint8Array,
  start: number,
  end: number,
  rowBytesMax: number,
): boolean {
  let isLarge = false;
  const isRow = visitEntries(asBuffer(bytes), start, end, (_id, kind, from, to) => {
    isLarge ||= hasLength(kind) && mayBeLargeValue(to - from, rowBytesMax);
  });
  return isRow && isLarge;
}

export interface Separated {
  readonly row: Uint8Array;
  readonly values: readonly { readonly reference: LargeValue; readonly content: Uint8Array }[];
}

/**
 * Moves the largest values out of a large row that commits at `ts`. Returns undefined if it has none to move. Every
 * replica must get the same result, in any release, so these rules are part of the stored format.
 */
export function separated(
  key: Key,
  value: Uint8Array,
  ts: Timestamp,
  rowBytesMax: number,
): Separated | undefined {
  if (key.charCodeAt(0) !== TABLES || !isLargeRow(value, 0, value.length, rowBytesMax))
    return undefined;
  const entries = entriesOf(asBuffer(value)) ?? [];
  const candidates = entries
    .filter(({ kind, content }) => hasLength(kind) && mayBeLargeValue(content.length, rowBytesMax))
    .sort((a, b) => b.content.length - a.content.length || a.id - b.id);
  const moved = new Set<Entry>();
  let bytes = value.length;
  for (const entry of candidates) {
    if (bytes <= targetBytes(rowBytesMax)) break;
    moved.add(entry);
    bytes -= entry.content.length - REFERENCE_BYTES;
  }
  const values = Array.from(moved, ({ id, kind, content }) => ({
    reference: new LargeValue(key, id, kind, content.length, ts),
    content,
  }));
  const references = [...referencesOf(key, value), ...values.map(({ reference }) => reference)];
  const inner = entries.filter((entry) => !moved.has(entry));
  return { row: encodeRow(references, inner), values };
}

function hasLength(kind: number): boolean {
  return kind === SHORT_KIND || kind === LONG_KIND;
}

function lengthBytes(kind: number): number {
  return kind === LONG_KIND ? 4 : kind === SHORT_KIND ? 1 : 0;
}

/** Returns the entries of a row or of its inner row, or undefined if the bytes are not a row. */
function entriesOf(bytes: Buffer): Entry[] | undefined {
  const entries: Entry[] = [];
  const isRow = visitEntries(bytes, 0, bytes.length, (id, kind, from, to) => {
    entries.push({ id, kind, content: bytes.subarray(from, to) });
  });
  return isRow ? entries : undefined;
}

/**
 * Passes the bounds of the adjacent parts of a row to `visit`: those of its header and references with id 0, and then
 * those of each column's whole entry. Other values than rows may be visited in part.
 */
export function visitParts(
  row: Buffer,
  visit: (id: number, from: number, to: number) => void,
): void {
  let at = (row[0] === WITH_REFERENCES ? innerRowAt(row, 0) : 0) + 1;
  if (at > row.length) return;
  visit(0, 0, at);
  visitEntries(row, 0, row.length, (id, _kind, _from, to) => {
    visit(id, at, to);
    at = to;
  });
}

/** Passes the bounds of each entry's content to `visit`. Returns false if `bytes[start, end)` is not a row. */
function visitEntries(
  bytes: Buffer,
  start: number,
  end: number,
  visit: (id: number, kind: number, from: number, to: number) => void,
): boolean {
  let at = bytes[start] === WITH_REFERENCES ? innerRowAt(bytes, start) : start;
  if (at >= end || bytes[at++] !== PLAIN) return false;
  for (let id = 0; at < end;) {
    let tag = 0;
    for (let shift = 0, byte = 128; byte >= 128; shift += 7) {
      if (shift > 21 || at === end) return false;
      byte = bytes[at++] ?? 0;
      tag |= (byte & 127) << shift;
    }
    const kind = tag & 7;
    const from = at + lengthBytes(kind);
    if (tag < 8 || from > end) return false;
    at = from + (hasLength(kind) ? bytes.readUIntBE(at, from - at) : (FIXED_BYTES[kind] ?? 0));
    if (at > end) return false;
    id += tag >>> 3;
    visit(id, kind, from, at);
  }
  return true;
}

/** The longest tag and length of an entry. */
const ENTRY_HEADER_BYTES_MAX = 8;

function encodeRow(references: LargeValue[], entries: Entry[]): Uint8Array {
  let size = HEADER_BYTES + references.length * REFERENCE_BYTES + 1;
  for (const { content } of entries) size += ENTRY_HEADER_BYTES_MAX + content.length;
  const out = Buffer.allocUnsafe(size);
  let at = 0;
  if (references.length > 0)
    at = out.writeUInt16BE(references.length, out.writeUInt8(WITH_REFERENCES));
  for (const each of references.sort((a, b) => a.columnId - b.columnId)) {
    at = out.writeUInt8(each.kind, out.writeUInt32BE(each.columnId, at));
    at = out.writeUIntBE(Math.floor(each.ts / 2 ** 32), out.writeUInt32BE(each.size, at), 3);
    at = out.writeUInt32BE(each.ts % 2 ** 32, at);
  }
  out[at++] = PLAIN;
  let previous = 0;
  for (const { id, kind, content } of entries.sort((a, b) => a.id - b.id)) {
    let tag = ((id - previous) << 3) | kind;
    for (; tag >= 128; tag >>>= 7) out[at++] = tag | 128;
    out[at++] = tag;
    if (hasLength(kind)) at = out.writeUIntBE(content.length, at, lengthBytes(kind));
    out.set(content, at);
    at += content.length;
    previous = id;
  }
  return out.subarray(0, at);
}

function malformed(): never {
  throw new InvariantViolation('a row does not match its large values');
}
