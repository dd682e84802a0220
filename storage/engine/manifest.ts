/**
 * Parses LevelDB's manifest to find the live table files. The `CURRENT` file names the manifest, whose records add and
 * remove files. Any other table file in the directory is left over from a crash.
 *
 * The manifest uses LevelDB's log format: blocks of 32 KiB that contain record fragments, each with a checksum, a
 * length and a fragment type. A truncated record at the very end is an interrupted write and is ignored.
 *
 * LevelDB starts a new manifest only when it opens, and then appends to it for as long as the node runs. So the parser
 * takes the bytes in parts, and keeps only the live files.
 */
import { ByteReader } from '../../base/bytes.ts';
import { crc32c, unmaskCrc } from '../../base/crc32c.ts';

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

export class ManifestParser {
  /** The numbers of the live table files. */
  readonly tables = new Set<number>();
  /** The end of the last complete fragment. */
  offset = 0;
  /** LevelDB installs a manifest only after it has written the next file number, and cannot open one without it. */
  isComplete = false;
  #pieces: Buffer[] = [];

  /** Parses the bytes that follow `offset`, as far as their fragments are complete. Returns false if one is damaged. */
  add(bytes: Buffer): boolean {
    const start = this.offset;
    for (let at = 0; ; this.offset = start + at) {
      const leftInBlock = BLOCK_BYTES - ((start + at) % BLOCK_BYTES);
      if (leftInBlock < HEADER_BYTES) at += leftInBlock;
      const data = at + HEADER_BYTES;
      if (data > bytes.length) return true;
      const end = data + bytes.readUInt16LE(at + 4);
      if (end > bytes.length) return true;
      if (crc32c(bytes, at + 6, end) !== unmaskCrc(bytes.readUInt32LE(at))) return false;
      this.#addFragment(bytes[at + 6], bytes.subarray(data, end));
      at = end;
    }
  }

  #addFragment(type: number | undefined, piece: Buffer): void {
    if (type === WHOLE || type === FIRST) this.#pieces = [];
    this.#pieces.push(piece);
    if (type !== WHOLE && type !== LAST) return;
    const record = new ByteReader(Buffer.concat(this.#pieces.splice(0)));
    if (applyRecord(record, this.tables)) this.isComplete = true;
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
