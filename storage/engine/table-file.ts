/**
 * Verifies one LevelDB table file (SSTable). LevelDB stores a checksum for each block, but does not check it with the
 * options that classic-level uses. A damaged file then yields wrong or missing values.
 *
 *   data blocks | filter block | metaindex block | index block | footer
 *
 * Each block is followed by its compression type (1 byte) and its checksum (4 bytes). The two index blocks give the
 * position of every other block. Blocks must be contiguous, so that no byte of the file goes unchecked.
 */
import { assert } from '../../base/assert.ts';
import { ByteDecodeError, ByteReader } from '../../base/bytes.ts';
import { crc32c, unmaskCrc } from '../../base/crc32c.ts';
import { decompressSnappy } from './snappy.ts';

const TRAILER_BYTES = 5;
const FOOTER_BYTES = 48;
const MAGIC = Buffer.from([0x57, 0xfb, 0x80, 0x8b, 0x24, 0x75, 0x47, 0xdb]);
const SNAPPY_COMPRESSED = 1;
/** Bytes to verify between two yields. This takes less than a millisecond. */
const BYTES_AT_ONCE = 512 << 10;

interface BlockHandle {
  readonly offset: number;
  readonly size: number;
}

/**
 * Returns the offset of the first damage found, or undefined if the file is intact. `rest` is awaited periodically to
 * yield to the event loop.
 */
export async function findDamage(
  file: Buffer,
  rest: () => Promise<void> = () => Promise.resolve(),
): Promise<number | undefined> {
  const footer = file.length - FOOTER_BYTES;
  if (footer < 0 || !file.subarray(-MAGIC.length).equals(MAGIC)) return Math.max(0, footer);
  const places = indexesIn(file.subarray(footer, -MAGIC.length));
  if (places === undefined) return footer;
  const { filterIndex, index } = places;
  if (endOf(index) !== footer || endOf(filterIndex) !== index.offset) return footer;
  if (!isIntact(file, filterIndex)) return filterIndex.offset;
  if (!isIntact(file, index)) return index.offset;
  let at = 0;
  let restAt = BYTES_AT_ONCE;
  for (const place of allHandles(file, [index, filterIndex])) {
    if (place.offset !== at || !isIntact(file, place)) return at;
    at = endOf(place);
    if (at < restAt) continue;
    await rest();
    restAt = at + BYTES_AT_ONCE;
  }
  return at === filterIndex.offset ? undefined : at;
}

/** Parses the positions of the two index blocks from the footer. Returns undefined if the footer is damaged. */
function indexesIn(footer: Buffer): { filterIndex: BlockHandle; index: BlockHandle } | undefined {
  try {
    const reader = new ByteReader(footer);
    const filterIndex = readHandle(reader);
    const index = readHandle(reader);
    const isPadded = reader.raw(reader.remaining).every((byte) => byte === 0);
    return isPadded ? { filterIndex, index } : undefined;
  } catch (error) {
    if (error instanceof ByteDecodeError) return undefined;
    throw error;
  }
}

function endOf({ offset, size }: BlockHandle): number {
  return offset + size + TRAILER_BYTES;
}

function isIntact(file: Buffer, { offset, size }: BlockHandle): boolean {
  const end = offset + size + 1;
  if (end + 4 > file.length) return false;
  return crc32c(file, offset, end) === unmaskCrc(file.readUInt32LE(end));
}

function readHandle(reader: ByteReader): BlockHandle {
  return { offset: reader.varint(), size: reader.varint() };
}

function* allHandles(file: Buffer, indexes: readonly BlockHandle[]): Generator<BlockHandle, void> {
  for (const index of indexes) yield* handlesIn(file, index);
}

/**
 * Yields the block positions stored in a verified index block. This is a generator because there can be 100,000 of
 * them.
 */
function* handlesIn(file: Buffer, { offset, size }: BlockHandle): Generator<BlockHandle, void> {
  const stored = file.subarray(offset, offset + size);
  const block = file[offset + size] === SNAPPY_COMPRESSED ? decompressSnappy(stored) : stored;
  const restarts = block.readUInt32LE(block.length - 4);
  const reader = new ByteReader(block, 0, block.length - 4 * (restarts + 1));
  while (reader.remaining > 0) {
    reader.varint();
    const keyBytes = reader.varint();
    const valueBytes = reader.varint();
    reader.skip(keyBytes);
    const before = reader.remaining;
    const place = readHandle(reader);
    assert(before - reader.remaining === valueBytes, 'block index entry has the wrong length');
    yield place;
  }
}
