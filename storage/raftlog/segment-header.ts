/**
 * The header of a log segment: a magic number, the format version, the segment number, the position of its first
 * record, and a checksum.
 *
 * The header is durable before the file is renamed to a segment. A segment without a valid header is therefore damaged
 * or foreign, and never just new. The start position lets recovery check that all earlier records are present, even if
 * this segment has no valid record.
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { QuorateError } from '../../base/errors.ts';
import { crc32 } from '../../base/checksum.ts';

/**
 * The position of a record in the log: its sync batch, its index within that batch, and the record count of the
 * previous batch.
 */
export interface LogPosition {
  readonly syncBatch: number;
  readonly place: number;
  readonly previousCount: number;
}

export class LogVersionError extends QuorateError<'log_version'> {
  override readonly name = 'LogVersionError';

  constructor(file: string, version: number) {
    super(
      'log_version',
      `the data was written by a newer version: ${file} has format version ${version}, but this program supports only ` +
        `up to ${VERSION}: run the version that wrote the data, or a newer one`,
    );
  }
}

const MAGIC = 0x51524c47;
/**
 * Versions 1 and 2 have the same record format. Version 2 only stops older releases from opening a data directory whose
 * engine state they would misread.
 */
const VERSION = 2;
const FIELDS_BYTES = 4 + 4 + 8 + 8 + 4 + 4;

export const SEGMENT_HEADER_BYTES = FIELDS_BYTES + 4;

export function encodeSegmentHeader(segment: number, start: LogPosition): Buffer {
  const out = new ByteWriter(SEGMENT_HEADER_BYTES);
  out.u32(MAGIC);
  out.u32(VERSION);
  out.f64(segment);
  out.f64(start.syncBatch);
  out.u32(start.place);
  out.u32(start.previousCount);
  out.u32(crc32(out.view(), 0, FIELDS_BYTES));
  return out.copy();
}

/** Returns whether an older release created the segment. The header must already be verified. */
export function isOlderVersion(bytes: Buffer): boolean {
  return bytes.readUInt32BE(4) < VERSION;
}

/**
 * Returns the segment's start position, or undefined if the header is damaged or belongs to another segment. Throws if
 * its format version is too new.
 */
export function decodeSegmentHeader(
  bytes: Buffer,
  file: string,
  segment: number,
): LogPosition | undefined {
  if (bytes.length < SEGMENT_HEADER_BYTES) return undefined;
  const reader = new ByteReader(bytes, 0, SEGMENT_HEADER_BYTES);
  const magic = reader.u32();
  const version = reader.u32();
  const number = reader.f64();
  const start = { syncBatch: reader.f64(), place: reader.u32(), previousCount: reader.u32() };
  if (magic !== MAGIC || reader.u32() !== crc32(bytes, 0, FIELDS_BYTES)) return undefined;
  if (version > VERSION) throw new LogVersionError(file, version);
  return number === segment ? start : undefined;
}
