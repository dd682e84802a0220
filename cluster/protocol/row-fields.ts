/** Encodes the rows of a scan's reply. */
import { type ByteReader, type ByteWriter, ByteDecodeError } from '../../base/bytes.ts';
import { type PackedPart, PackedRows, allOf } from '../../base/packed-rows.ts';
import type { Key } from '../../base/span.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import { readList } from '../../base/kv/field-codec.ts';
import type { Field } from './fields.ts';

export const ROWS: Field<readonly KvRow[]> = { write: writeRows, read: readRows };
export const PACKED_PART: Field<PackedPart> = { write: writePart, read: readPart };

/** Writes all keys as one string. The reader then decodes once and slices that string, instead of decoding each key. */
function writeRows(out: ByteWriter, rows: readonly KvRow[]): void {
  let keys = '';
  for (const { key } of rows) keys += key;
  out.key(keys);
  out.varint(rows.length);
  for (const { key, value } of rows) {
    out.varint(key.length);
    out.bytes(value);
  }
}

function readRows(reader: ByteReader): KvRow[] {
  const keys: string = reader.key();
  let at = 0;
  return readList(reader, (from): KvRow => {
    const start = at;
    at += from.varint();
    if (at > keys.length) throw new ByteDecodeError('row key extends past the end of the keys');
    return { key: keys.slice(start, at) as Key, value: from.bytes() };
  });
}

/** Writes the keys and values in their in-memory layout, followed by their lengths. */
function writePart(out: ByteWriter, { rows, from, to }: PackedPart): void {
  const { keyStarts, valueStarts } = rows;
  out.key(rows.keys.slice(keyStarts[from], keyStarts[to]));
  out.bytes(rows.values.subarray(valueStarts[from], valueStarts[to]));
  out.varint(to - from);
  for (const starts of [keyStarts, valueStarts]) {
    for (let row = from; row < to; row++) out.varint((starts[row + 1] ?? 0) - (starts[row] ?? 0));
  }
}

function readPart(reader: ByteReader): PackedPart {
  const keys = reader.key();
  const values = reader.bytes();
  const count = reader.count();
  const keyStarts = readStarts(reader, count, keys.length);
  const valueStarts = readStarts(reader, count, values.length);
  return allOf(new PackedRows({ count, keys, values, keyStarts, valueStarts }));
}

function readStarts(reader: ByteReader, count: number, total: number): Uint32Array {
  const starts = new Uint32Array(count + 1);
  let at = 0;
  for (let row = 1; row <= count; row++) starts[row] = at += reader.varint();
  if (at !== total)
    throw new ByteDecodeError('lengths of packed rows do not add up to their total size');
  return starts;
}
