/**
 * The encoding of a row's stored value. Columns are tagged with their column ids, so they can be added and dropped
 * without rewriting rows.
 *
 *   row     = 0x01 (format version), entries in ascending order of column id
 *   entry   = tag, payload
 *   tag     = (id - previous id) << 3 | kind, as an unsigned LEB128 integer (usually one byte)
 *   kind    = 0 null, 1 one byte, 2 two bytes, 3 four bytes, 4 eight bytes,
 *             5 one-byte length and bytes, 6 four-byte length and bytes, 7 sixteen bytes
 *
 * The kind determines the payload's length, so a decoder can skip a column without knowing its type. The column's type
 * determines the payload's meaning:
 *
 * - Integers of all widths use the smallest kind that fits, so a value has the same bytes as an int4 and as an int8.
 * - NULL is omitted, unless an absent column stands for another value (`missing`).
 * - Trailing spaces of character(n) are not stored.
 * - An enum value is stored as the rank of its label, which is a string (see types/enumeration.ts).
 * - An array has kind 6. It contains entries with id 0 for the number of dimensions, their lengths, their lower bounds
 *   and each element.
 *
 * A row whose large values are stored outside it has a header before it (base/kv/value-references.ts). Their columns decode
 * to `UnfetchedValue`s.
 *
 * A malformed row throws `ByteDecodeError`. Unknown column ids are skipped. All encoders share one scratch buffer, so
 * they are synchronous and return copies.
 */
import { ByteDecodeError, asBuffer } from '../../base/bytes.ts';
import type { PackedValues } from '../../base/packed-rows.ts';
import { assert, must } from '../../base/assert.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { FIXED_PAYLOAD_BYTES, payloadEnd, payloadReaderFor } from './row-value-read.ts';
import type { PayloadReader } from './row-value-read.ts';
import { RowScratch, payloadWriterFor } from './row-value-write.ts';
import {
  type LargeValue,
  WITH_REFERENCES,
  hasReferenceFor,
  innerRowAt,
  referencesAt,
} from '../../base/kv/value-references.ts';
import { type Key, KEY_MIN } from '../../base/span.ts';
import { unfetchedDatum } from '../types/datum.ts';
import { UnfetchedValue } from '../types/unfetched-value.ts';

export interface ValueColumn {
  /** Column id, starting at 1. Ids are never reused within a table. */
  readonly id: number;
  readonly type: SqlType;
  /** The column's value in rows written before the column was added (ADD COLUMN ... DEFAULT). Defaults to NULL. */
  readonly missing?: Datum;
}

/** Encodes `row[ordinals[i]]` for each column. The result is owned by the caller. */
export interface RowEncoder {
  (row: readonly Datum[]): Buffer;
  readonly all: (rows: readonly (readonly Datum[])[]) => PackedValues;
}
/**
 * Decodes a row value into `out[slots[i]]` for each column with a non-negative slot. Other columns are skipped without
 * decoding. The row occupies `bytes[start, end)`, by default all of `bytes`. Its `UnfetchedValue`s get `key`.
 */
export type RowDecoder = (
  bytes: Uint8Array,
  out: Datum[],
  start?: number,
  end?: number,
  key?: Key,
) => void;

const FORMAT = 1;
const scratch = new RowScratch();

export function compileRowEncoder(
  columns: readonly ValueColumn[],
  ordinals: readonly number[],
): RowEncoder {
  const steps = columns
    .map((column, i) => ({
      id: column.id,
      ordinal: ordinals[i] ?? 0,
      isNullWritten: column.missing !== undefined && column.missing !== null,
      write: payloadWriterFor(column.type),
    }))
    .sort((a, b) => a.id - b.id);
  assertAscendingIds(steps);
  const one = (row: readonly Datum[]): Buffer => {
    scratch.length = 0;
    scratch.row(FORMAT, steps, row);
    return scratch.finish();
  };
  const all: RowEncoder['all'] = (rows) => {
    const valueStarts = new Uint32Array(rows.length + 1);
    scratch.length = 0;
    for (let i = 0; i < rows.length; i++) {
      scratch.row(FORMAT, steps, rows[i] ?? []);
      valueStarts[i + 1] = scratch.length;
    }
    return { values: scratch.finish(), valueStarts };
  };
  return Object.assign(one, { all });
}

export function compileRowDecoder(
  columns: readonly ValueColumn[],
  slots: readonly number[],
): RowDecoder {
  const steps = columns
    .map((column, i) => ({
      id: column.id,
      slot: slots[i] ?? 0,
      missing: column.missing ?? null,
      read: payloadReaderFor(column.type),
    }))
    .filter(({ slot }) => slot >= 0)
    .sort((a, b) => a.id - b.id);
  assertAscendingIds(steps);
  return decoderOf(steps);
}

function decodeWithReferences(
  bytes: Buffer,
  { start, end, key }: { readonly start: number; readonly end: number; readonly key: Key },
  steps: readonly DecodeStep[],
  decode: RowDecoder,
  out: Datum[],
): void {
  const inner = innerRowAt(bytes, start);
  if (bytes[start] !== WITH_REFERENCES || inner >= end || bytes[inner] !== FORMAT)
    throw new ByteDecodeError('unknown row format');
  decode(bytes, out, inner, end);
  let references: readonly LargeValue[] | undefined;
  for (const { id, slot } of steps) {
    if (!hasReferenceFor(bytes, start, id)) continue;
    references ??= referencesAt(key, bytes, start);
    out[slot] = unfetchedDatum(must(references.find(({ columnId }) => columnId === id)));
  }
}

/**
 * Returns a function that extracts the stored bytes of the columns `ids`, which must be ascending. It needs no types.
 * If two rows give the same result for a column, they have the same value in it.
 */
export function compileRawDecoder(ids: readonly number[]): (value: Uint8Array) => Datum[] {
  const read: PayloadReader = (bytes, start, kind, end) =>
    `${kind}${bytes.latin1Slice(start, end)}`;
  // An absent column may stand for a value other than NULL, so it gets a result of its own.
  const steps = ids.map((id, slot) => ({ id, slot, missing: false, read }));
  assertAscendingIds(steps);
  const decode = decoderOf(steps);
  return (value) => {
    const out: Datum[] = [];
    decode(value, out);
    if (value[0] === FORMAT) return out;
    // Within one row and column, the timestamp identifies a large value.
    return out.map((datum) => (datum instanceof UnfetchedValue ? datum.reference.ts : datum));
  };
}

/** Locates the payload of one column in packed rows, for callers that decode a whole column at once. */
export class ColumnFinder {
  /** The bounds of the payload that `find` found last. */
  start = 0;
  end = 0;
  readonly #bytes: Buffer;
  readonly #starts: Uint32Array;
  readonly #id: number;
  readonly #absentKind: number;

  constructor({ values, valueStarts }: PackedValues, { id, missing }: ValueColumn) {
    this.#bytes = values;
    this.#starts = valueStarts;
    this.#id = id;
    this.#absentKind = (missing ?? null) === null ? 0 : -1;
  }

  /** Returns the kind of the row's entry, 0 for NULL, or -1 for a malformed row, a large or the `missing` value. */
  find(row: number): number {
    const bytes = this.#bytes;
    const end = this.#starts[row + 1] ?? 0;
    let offset = this.#starts[row] ?? 0;
    if (bytes[offset] === WITH_REFERENCES) {
      if (hasReferenceFor(bytes, offset, this.#id)) return -1;
      offset = innerRowAt(bytes, offset);
    }
    if (offset >= end || bytes[offset++] !== FORMAT) return -1;
    for (let left = this.#id; offset < end;) {
      let tag = bytes[offset] ?? 0;
      let payload = offset + 1;
      if (tag >= 128) {
        tag = longTag(bytes, offset);
        payload = offset + longTagSize(bytes, offset);
      }
      left -= tag >>> 3;
      if (left < 0) break;
      offset = payloadEnd(bytes, payload, tag & 7);
      if (tag < 8 || offset > end) return -1;
      if (left > 0) continue;
      this.start = payload;
      this.end = offset;
      return tag & 7;
    }
    return this.#absentKind;
  }
}

/** Returns the offset at which the entries with ids below `id` end, and the last of those ids. */
export function entriesBelow(
  bytes: Buffer,
  id: number,
): { readonly end: number; readonly lastId: number } {
  let [end, lastId] = [(bytes[0] === WITH_REFERENCES ? innerRowAt(bytes, 0) : 0) + 1, 0];
  while (end < bytes.length) {
    const tag = longTag(bytes, end);
    if (lastId + (tag >>> 3) >= id) break;
    lastId += tag >>> 3;
    end = payloadEnd(bytes, end + longTagSize(bytes, end), tag & 7);
  }
  return { end, lastId };
}

interface DecodeStep {
  readonly id: number;
  readonly slot: number;
  readonly missing: Datum;
  readonly read: PayloadReader;
}

/** The decoder merges the wanted columns with the row's entries. Both are sorted by column id. */
function decoderOf(steps: readonly DecodeStep[]): RowDecoder {
  return function decode(value, out, start = 0, end = value.length, key = KEY_MIN): void {
    const bytes = Buffer.isBuffer(value) ? value : asBuffer(value);
    if (start >= end || bytes[start] !== FORMAT) {
      decodeWithReferences(bytes, { start, end, key }, steps, decode, out);
      return;
    }
    let offset = start + 1;
    let id = 0;
    for (let i = 0; i < steps.length; i++) {
      const step = steps[i] as DecodeStep;
      let datum = step.missing;
      while (offset < end) {
        let tag = bytes[offset] ?? 0;
        let payload = offset + 1;
        if (tag >= 128) {
          tag = longTag(bytes, offset);
          payload = offset + longTagSize(bytes, offset);
        }
        const entry = id + (tag >>> 3);
        if (entry > step.id) break;
        if (tag < 8) throw new ByteDecodeError('columns of a row out of order');
        const kind = tag & 7;
        const size = kind === 5 ? 1 + (bytes[payload] ?? end) : (FIXED_PAYLOAD_BYTES[kind] ?? 0);
        const next = kind === 6 ? payloadEnd(bytes, payload, kind) : payload + size;
        if (next > end) throw new ByteDecodeError('row is truncated');
        offset = next;
        id = entry;
        if (entry < step.id) continue;
        datum = kind === 0 ? null : step.read(bytes, payload, kind, next);
        break;
      }
      out[step.slot] = datum;
    }
  };
}

/** Decodes a multi-byte tag. A tag has at most four bytes, which leaves 25 bits for the column id delta. */
function longTag(bytes: Buffer, offset: number): number {
  const size = longTagSize(bytes, offset);
  let tag = 0;
  for (let i = size - 1; i >= 0; i--) tag = tag * 128 + ((bytes[offset + i] ?? 0) & 127);
  return tag;
}

function longTagSize(bytes: Buffer, offset: number): number {
  for (let size = 1; size <= 4; size++) {
    const byte = bytes[offset + size - 1];
    if (byte === undefined) break;
    if (byte < 128) return size;
  }
  throw new ByteDecodeError('bad column tag in row');
}

function assertAscendingIds(steps: readonly { readonly id: number }[]): void {
  let previous = 0;
  for (const { id } of steps) {
    assert(id > previous, 'column ids of a row must be positive and distinct');
    previous = id;
  }
}
