/**
 * Parses LevelDB's manifest to find the live table files. The `CURRENT` file names the manifest, whose records add and
 * remove files. Any other table file in the directory is left over from a crash.
 *
 * The manifest uses LevelDB's log format: blocks of 32 KiB that contain record fragments, each with a checksum, a
 * length and a fragment type. A truncated record at the very end is an interrupted write and is ignored.
 */
import { ByteReader } from '../../base/bytes.ts';
import { crc32c, unmaskCrc } from '../../base/crc32c/crc32c.ts';

const BLOCK_BYTES = 32 << 10;
const HEADER_BYTES = 7;
/** Fragment types of LevelDB's log format. */
const WHOLE = 1;
const FIRST = 2;
const LAST = 4;

/** Field tags of a manifest record (LevelDB's `VersionEdit`). */
const COMPARATOR = 1;
const NEXT_FILE = 3;
const COMPACT_POINTER = 5;
const DELETED_FILE = 6;
const NEW_FILE = 7;

/** Returns the manifest's file name, or undefined if `CURRENT` is damaged. */
export function manifestName(current: Buffer): string | undefined {
  return /^(MANIFEST-\d+)\n$/.exec(current.toString('latin1'))?.[1];
}

/** Returns the numbers of the live table files, or undefined if the manifest is damaged. */
export function tablesIn(manifest: Buffer): Set<number> | undefined {
  const tables = new Set<number>();
  const records = recordsIn(manifest);
  // LevelDB installs a manifest only after it has written the next file number, and cannot open one without it.
  const isComplete = records?.map((record) => applyRecord(new ByteReader(record), tables));
  return isComplete?.includes(true) === true ? tables : undefined;
}

function recordsIn(bytes: Buffer): Buffer[] | undefined {
  const records: Buffer[] = [];
  let pieces: Buffer[] = [];
  for (let at = 0; ;) {
    const blockEnd = at - (at % BLOCK_BYTES) + BLOCK_BYTES;
    if (blockEnd - at < HEADER_BYTES) at = blockEnd;
    const data = at + HEADER_BYTES;
    if (data > bytes.length) return records;
    const end = data + bytes.readUInt16LE(at + 4);
    if (end > bytes.length) return records;
    if (crc32c(bytes, at + 6, end) !== unmaskCrc(bytes.readUInt32LE(at))) return undefined;
    const piece = bytes[at + 6];
    if (piece === WHOLE || piece === FIRST) pieces = [];
    pieces.push(bytes.subarray(data, end));
    if (piece === WHOLE || piece === LAST) records.push(Buffer.concat(pieces));
    at = end;
  }
}

/** Returns whether the record has the next file number. */
function applyRecord(record: ByteReader, tables: Set<number>): boolean {
  let hasNextFile = false;
  while (record.remaining > 0) {
    const tag = record.varint();
    switch (tag) {
      case COMPARATOR:
        record.bytes();
        break;
      case COMPACT_POINTER:
        record.varint();
        record.bytes();
        break;
      case DELETED_FILE:
        record.varint();
        tables.delete(record.varint());
        break;
      case NEW_FILE:
        record.varint();
        tables.add(record.varint());
        record.varint();
        record.bytes();
        record.bytes();
        break;
      default:
        // The remaining tags each carry one number: a log number, the next file number or the last sequence number.
        record.varint();
        hasNextFile ||= tag === NEXT_FILE;
    }
  }
  return hasNextFile;
}
