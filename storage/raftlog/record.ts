/**
 * The record format of the Raft log.
 *
 *   header  length of the body (4 bytes), checksum of the body (4 bytes)
 *   body    kind, sync batch number, position in the batch, number of records in the previous batch, fields
 *
 * A sync batch is the set of records that one flush writes. The three counters let recovery detect any missing record
 * and determine its batch. The checksum is seeded with the segment number, so that old records in a recycled file do
 * not verify. A length of zero marks the end of a segment.
 */
import { ByteDecodeError, ByteReader, ByteWriter, putUint32 } from '../../base/bytes.ts';
import type { RangeId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { crc32 } from '../../base/checksum.ts';
import type { ChecksumIndex } from '../codec/checksum-index.ts';
import type { LogPosition } from './segment-header.ts';

export interface HardStateRecord {
  readonly term: number;
  readonly vote: number;
}

export interface EntryRecord {
  readonly index: number;
  readonly term: number;
  readonly data: Uint8Array;
}

export type LogRecord = LogPosition &
  (
    | {
        /**
         * A `copy` repeats an earlier entry at a new location. Unlike an `entry`, it does not truncate the entries
         * after it.
         */
        readonly kind: 'entry' | 'copy';
        readonly range: RangeId;
        readonly index: number;
        readonly term: number;
        readonly data: Buffer;
      }
    | { readonly kind: 'truncate'; readonly range: RangeId; readonly from: number }
    | { readonly kind: 'hardState'; readonly range: RangeId; readonly hardState: HardStateRecord }
    | { readonly kind: 'ceiling'; readonly ts: Timestamp }
  );

const ENTRY = 1;
const TRUNCATE = 2;
const HARD_STATE = 3;
const CEILING = 4;
const COPY = 5;

export const RECORD_HEADER_BYTES = 8;
/** Upper bound on the size of a record without its entry data: the header, the kind and all integer fields. */
const SMALL_BYTES = RECORD_HEADER_BYTES + 1 + 6 * 8 + 8;
export const RECORD_BYTES_MAX = 1 << 30;

/** Encodes and buffers the records that one flush writes to one segment. */
export class RecordWriter {
  readonly #out = new ByteWriter(1 << 16);
  #segment = 0;
  #syncBatch = 0;
  #previousCount = 0;
  /** Number of records in the current batch, across all segments. */
  count = 0;

  readonly smallBytes = SMALL_BYTES;

  get length(): number {
    return this.#out.length;
  }

  /** The position of the next record. */
  get position(): LogPosition {
    return {
      syncBatch: this.#syncBatch,
      place: this.count,
      previousCount: this.#previousCount,
    };
  }

  beginBatch(syncBatch: number): void {
    this.#previousCount = this.count;
    this.count = 0;
    this.#syncBatch = syncBatch;
  }

  /** Abandons a batch that has no records, so that the next batch can reuse its number. */
  dropBatch(): void {
    this.count = this.#previousCount;
  }

  beginSegment(segment: number): void {
    this.#out.reset();
    this.#segment = segment;
  }

  entryBytes(entry: { readonly data: Uint8Array }): number {
    return SMALL_BYTES + entry.data.length;
  }

  entry(range: RangeId, entry: EntryRecord): void {
    this.#entry(ENTRY, range, entry);
  }

  copy(range: RangeId, entry: EntryRecord): void {
    this.#entry(COPY, range, entry);
  }

  #entry(kind: number, range: RangeId, entry: EntryRecord): void {
    const start = this.#beginRecord(kind);
    this.#out.varint(range);
    this.#out.varint(entry.index);
    this.#out.varint(entry.term);
    this.#out.raw(entry.data);
    this.#endRecord(start);
  }

  truncate(range: RangeId, from: number): void {
    const start = this.#beginRecord(TRUNCATE);
    this.#out.varint(range);
    this.#out.varint(from);
    this.#endRecord(start);
  }

  hardState(range: RangeId, { term, vote }: HardStateRecord): void {
    const start = this.#beginRecord(HARD_STATE);
    this.#out.varint(range);
    this.#out.varint(term);
    this.#out.varint(vote);
    this.#endRecord(start);
  }

  ceiling(ts: Timestamp): void {
    const start = this.#beginRecord(CEILING);
    this.#out.f64(ts);
    this.#endRecord(start);
  }

  /** Returns a view of the buffered records, which is valid until the next `beginSegment`. */
  take(): Buffer {
    return this.#out.view();
  }

  #beginRecord(kind: number): number {
    const start = this.#out.skip(RECORD_HEADER_BYTES) - RECORD_HEADER_BYTES;
    this.#out.u8(kind);
    this.#out.varint(this.#syncBatch);
    this.#out.varint(this.count++);
    this.#out.varint(this.#previousCount);
    return start;
  }

  #endRecord(start: number): void {
    const { buffer, length } = this.#out;
    const body = start + RECORD_HEADER_BYTES;
    putUint32(buffer, start, length - body);
    putUint32(buffer, start + 4, crc32(buffer, body, length, this.#segment));
  }
}

/**
 * Decodes the record at `offset`. Returns `'end'` at the end of the segment, and `'bad'` if the record fails
 * verification. An entry's data is a view into `bytes`.
 */
export function readRecord(
  bytes: Buffer,
  offset: number,
  segment: number,
): { readonly record: LogRecord; readonly end: number } | 'end' | 'bad' {
  if (offset + RECORD_HEADER_BYTES > bytes.length) return 'end';
  const length = bytes.readUInt32BE(offset);
  if (length === 0) return 'end';
  const body = offset + RECORD_HEADER_BYTES;
  const end = body + length;
  if (length > RECORD_BYTES_MAX || end > bytes.length) return 'bad';
  if (bytes.readUInt32BE(offset + 4) !== crc32(bytes, body, end, segment)) return 'bad';
  try {
    const record = decodeBody(new ByteReader(bytes, body, end));
    return record === undefined ? 'bad' : { record, end };
  } catch (error) {
    // When recovery searches damaged bytes for records, a checksum can match by chance.
    if (error instanceof ByteDecodeError) return 'bad';
    throw error;
  }
}

function decodeBody(reader: ByteReader): LogRecord | undefined {
  const kind = reader.u8();
  const syncBatch = reader.varint();
  const place = reader.varint();
  const base = { syncBatch, place, previousCount: reader.varint() };
  switch (kind) {
    case ENTRY:
    case COPY: {
      const range = rangeId(reader.varint());
      const index = reader.varint();
      const term = reader.varint();
      const data = reader.raw(reader.remaining);
      return { kind: kind === COPY ? 'copy' : 'entry', ...base, range, index, term, data };
    }
    case TRUNCATE: {
      const range = rangeId(reader.varint());
      return { kind: 'truncate', ...base, range, from: reader.varint() };
    }
    case HARD_STATE: {
      const range = rangeId(reader.varint());
      const term = reader.varint();
      return { kind: 'hardState', ...base, range, hardState: { term, vote: reader.varint() } };
    }
    case CEILING:
      return { kind: 'ceiling', ...base, ts: reader.f64() as Timestamp };
    default:
      return undefined;
  }
}

/**
 * Returns whether a record with a batch number from `lowest` to `highest` could begin at `offset`. This cheap test
 * rules out most offsets without a checksum.
 */
export function mayBeRecord(
  bytes: Buffer,
  offset: number,
  lowest: number,
  highest: number,
): boolean {
  const length = bytes.readUInt32BE(offset);
  if (length < 4 || offset + RECORD_HEADER_BYTES + length > bytes.length) return false;
  const kind = bytes[offset + RECORD_HEADER_BYTES] ?? 0;
  if (kind < ENTRY || kind > COPY) return false;
  let batch = 0;
  let factor = 1;
  for (let i = offset + RECORD_HEADER_BYTES + 1; i < bytes.length && factor < 2 ** 50; i++) {
    const byte = bytes[i] ?? 0;
    batch += (byte & 127) * factor;
    if (byte < 128) return batch >= lowest && batch <= highest;
    factor *= 128;
  }
  return false;
}

/** Returns whether the checksum of the candidate record at `offset` matches. */
export function isIntact(
  bytes: Buffer,
  offset: number,
  sums: ChecksumIndex,
  segment: number,
): boolean {
  const body = offset + RECORD_HEADER_BYTES;
  const end = body + bytes.readUInt32BE(offset);
  return bytes.readUInt32BE(offset + 4) === sums.of(body, end, segment);
}
