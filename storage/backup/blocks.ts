/**
 * The contents of blocks before compression.
 *
 * A block of a full backup is columnar, like `PackedRows`, so that neither direction needs an object per row: the
 * number of rows, the length of each key, the length of each value, all keys, and all values. The numbers are 32-bit
 * big-endian.
 *
 * A block of a segment is a sequence of versions in the order of key and timestamp: the key with its length, the
 * timestamp, and the value's length plus one followed by the value. The numbers are varints, and 0 marks a deletion.
 * From format 2 on, a value may have references (newest-versions.ts).
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ByteDecodeError } from '../../base/bytes.ts';
import type { SpoolFormat } from '../../base/collections/sorted-spool.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import { PackedRows, sizeOfPart } from '../../base/packed-rows.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';

export interface Version {
  readonly key: Key;
  readonly ts: Timestamp;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
}

export function encodeRows(parts: readonly PackedPart[]): Buffer {
  let [count, bytes] = [0, 0];
  for (const part of parts) {
    count += part.to - part.from;
    bytes += sizeOfPart(part);
  }
  const block = Buffer.allocUnsafeSlow(4 + 8 * count + bytes);
  const view = new DataView(block.buffer, block.byteOffset, block.length);
  view.setUint32(0, count);
  let at = 4;
  for (const { rows, from, to } of parts) at = writeLengths(view, at, rows.keyStarts, from, to);
  for (const { rows, from, to } of parts) at = writeLengths(view, at, rows.valueStarts, from, to);
  for (const { rows, from, to } of parts)
    at += block.latin1Write(rows.keys.slice(rows.keyStarts[from], rows.keyStarts[to]), at);
  for (const { rows, from, to } of parts)
    at += rows.values.copy(block, at, rows.valueStarts[from], rows.valueStarts[to]);
  return block;
}

function writeLengths(
  view: DataView,
  start: number,
  starts: Uint32Array,
  from: number,
  to: number,
): number {
  let at = start;
  for (let row = from; row < to; row++, at += 4)
    view.setUint32(at, (starts[row + 1] ?? 0) - (starts[row] ?? 0));
  return at;
}

/** The values of the result are a view of the block. */
export function decodeRows(block: Buffer): PackedRows {
  const view = new DataView(block.buffer, block.byteOffset, block.length);
  const count = block.length < 4 ? 0 : view.getUint32(0);
  const keysAt = 4 + 8 * count;
  if (count === 0 || keysAt > block.length) throw new ByteDecodeError('invalid number of rows');
  const keyStarts = readStarts(view, 4, count);
  const valueStarts = readStarts(view, 4 + 4 * count, count);
  const valuesAt = keysAt + (keyStarts[count] ?? 0);
  if (valuesAt + (valueStarts[count] ?? 0) !== block.length)
    throw new ByteDecodeError('invalid lengths of rows');
  const keys = block.latin1Slice(keysAt, valuesAt);
  return new PackedRows({ count, keys, values: block.subarray(valuesAt), keyStarts, valueStarts });
}

function readStarts(view: DataView, at: number, count: number): Uint32Array {
  const starts = new Uint32Array(count + 1);
  for (let row = 0; row < count; row++)
    starts[row + 1] = (starts[row] ?? 0) + view.getUint32(at + 4 * row);
  return starts;
}

export const VERSIONS: SpoolFormat<Version> = {
  keyOf: ({ key }) => key,
  sizeOf: ({ key, value }) => key.length + (value?.length ?? 0),
  write(out: ByteWriter, { key, ts, value }: Version): void {
    out.key(key);
    out.varint(ts);
    out.varint(value === undefined ? 0 : value.length + 1);
    if (value !== undefined) out.raw(value);
  },
  read(reader: ByteReader): Version {
    const key = reader.key();
    const ts = reader.varint() as Timestamp;
    const length = reader.varint();
    return { key, ts, value: length === 0 ? undefined : reader.raw(length - 1) };
  },
};
