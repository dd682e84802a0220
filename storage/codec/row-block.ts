/**
 * A row block is a sequence of rows in ascending key order. Rows are encoded like the writes of a chunk
 * (write-chunk.ts), but a block has no header. A slice of a chunk is therefore a valid block.
 * Corrupt input throws `ByteDecodeError`.
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { PackedRows } from '../../base/packed-rows.ts';
import type { Key } from '../../base/span.ts';
import { copyWords, viewOf } from '../../base/words.ts';
import { ChunkBuilder, encodeWrite, isBelow, keyAt } from './write-chunk.ts';
import { threshold } from '../../base/thresholds.ts';

const STRIDE_ROWS = threshold('row-block.STRIDE_ROWS', 8, 1);

interface BlockRow {
  readonly key: Key;
  /** Null for a tombstone. */
  readonly value: Buffer | null;
}

/** Returns the value of `key` as a view into the block, null for a tombstone, or undefined if the key is absent. */
export function findInBlock(block: Buffer, key: Key): Buffer | null | undefined {
  const reader = new ByteReader(block);
  // Skipping a row is much cheaper than comparing its key, so the search first takes long strides.
  for (const ahead = new ByteReader(block); ;) {
    for (let i = 0; i < STRIDE_ROWS.value && ahead.remaining > 0; i++) skipRow(ahead);
    if (ahead.remaining === 0 || !isBelow(block, ahead.offset, key)) break;
    reader.skip(ahead.offset - reader.offset);
  }
  while (reader.remaining > 0 && isBelow(block, reader.offset, key)) skipRow(reader);
  return reader.remaining > 0 && reader.key() === key ? readValue(reader) : undefined;
}

function readValue(reader: ByteReader): Buffer | null {
  const size = reader.varint();
  return size === 0 ? null : reader.raw(size - 1);
}

export function decodeBlock(block: Buffer): BlockRow[] {
  const reader = new ByteReader(block);
  const rows: BlockRow[] = [];
  while (reader.remaining > 0) rows.push({ key: reader.key(), value: readValue(reader) });
  return rows;
}

/** Joins one or more consecutive blocks into a chunk. */
export function chunkOfBlocks(blocks: readonly Buffer[]): Buffer {
  const chunk = new ChunkBuilder();
  for (const block of blocks) {
    let count = 0;
    let last = 0;
    for (const reader = new ByteReader(block); reader.remaining > 0; count++) {
      last = reader.offset;
      skipRow(reader);
    }
    chunk.addPacked(block, count, keyAt(block, last));
  }
  return chunk.finish();
}

function skipRow(reader: ByteReader): void {
  reader.skip(reader.varint());
  reader.skip(Math.max(0, reader.varint() - 1));
}

export function encodeBlock(rows: readonly BlockRow[]): Buffer {
  const out = new ByteWriter();
  for (const { key, value } of rows) encodeWrite(out, key, value);
  return out.view();
}

/** Converts the rows of consecutive blocks to `PackedRows`, without an object for each. Leaves out tombstones. */
export function packBlocks(blocks: readonly Buffer[]): PackedRows {
  const { places, count, keyBytes, valueBytes } = measure(blocks);
  const keys = Buffer.allocUnsafe(keyBytes);
  const values = Buffer.allocUnsafeSlow(valueBytes);
  const keysView = viewOf(keys);
  const valuesView = viewOf(values);
  const keyStarts = new Uint32Array(count + 1);
  const valueStarts = new Uint32Array(count + 1);
  let row = 0;
  blocks.forEach((block, i) => {
    const view = viewOf(block);
    const ends = places[i] ?? [];
    for (let at = 0; at < ends.length; at += 4, row++) {
      const keyTo = keyStarts[row] ?? 0;
      const valueTo = valueStarts[row] ?? 0;
      keyStarts[row + 1] = copyWords(view, ends[at] ?? 0, ends[at + 1] ?? 0, keysView, keyTo);
      valueStarts[row + 1] = copyWords(
        view,
        ends[at + 2] ?? 0,
        ends[at + 3] ?? 0,
        valuesView,
        valueTo,
      );
    }
  });
  return new PackedRows({ count, keys: keys.latin1Slice(), values, keyStarts, valueStarts });
}

interface Layout {
  /** For each block, four offsets for each row: the start and the end of its key, and those of its value. */
  readonly places: number[][];
  count: number;
  keyBytes: number;
  valueBytes: number;
}

function measure(blocks: readonly Buffer[]): Layout {
  const layout: Layout = { places: [], count: 0, keyBytes: 0, valueBytes: 0 };
  for (const block of blocks) {
    const places: number[] = [];
    for (const reader = new ByteReader(block); reader.offset < reader.end;) {
      const keySize = reader.varint();
      reader.skip(keySize);
      const keyEnd = reader.offset;
      const size = reader.varint() - 1;
      if (size < 0) continue;
      reader.skip(size);
      places.push(keyEnd - keySize, keyEnd, reader.offset - size, reader.offset);
      layout.count++;
      layout.keyBytes += keySize;
      layout.valueBytes += size;
    }
    layout.places.push(places);
  }
  return layout;
}
