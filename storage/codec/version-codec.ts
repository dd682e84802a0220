/**
 * Encodes MVCC versions for the chunks of a Raft snapshot. Consecutive versions of one key share a single copy of the
 * key. The decoder does not trust its input, and throws `ByteDecodeError` if it is malformed.
 *
 *   chunk    count, then the versions
 *   version  flags (bit 0: has a value, bit 1: same key as the previous version), [key], timestamp,
 *            attempt id, [value]
 */
import { ByteDecodeError, ByteReader, ByteWriter, asBuffer } from '../../base/bytes.ts';
import type { AttemptId } from '../../base/ids.ts';
import { ATTEMPT_ID_LENGTH } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { VersionRecord } from '../mvcc/mvcc-types.ts';

const HAS_VALUE = 1;
const SAME_KEY = 2;
/** The bytes of a version besides its key and value. */
const VERSION_OVERHEAD_MAX = 32;

export function encodeVersions(versions: readonly VersionRecord[]): Buffer {
  let bytesMax = VERSION_OVERHEAD_MAX;
  for (const { key, value } of versions)
    bytesMax += VERSION_OVERHEAD_MAX + key.length + (value?.length ?? 0);
  const writer = new ByteWriter(bytesMax);
  writer.varint(versions.length);
  let last: Key | undefined;
  for (const { key, ts, attemptId, value } of versions) {
    writer.u8((value === undefined ? 0 : HAS_VALUE) | (key === last ? SAME_KEY : 0));
    if (key !== last) writer.key(key);
    writer.varint(ts);
    writer.latin1(attemptId);
    if (value !== undefined) writer.bytes(value);
    last = key;
  }
  return writer.view();
}

/** Decodes the output of `encodeVersions`. The returned values are views into `bytes`. */
export function decodeVersions(bytes: Uint8Array): VersionRecord[] {
  const buffer = asBuffer(bytes);
  const reader = new ByteReader(buffer);
  const count = reader.varint();
  const versions: VersionRecord[] = [];
  let key: Key | undefined;
  for (let i = 0; i < count; i++) {
    const flags = reader.u8();
    if ((flags & SAME_KEY) === 0) key = reader.key();
    if (key === undefined || flags > (HAS_VALUE | SAME_KEY)) {
      throw new ByteDecodeError('bad version flags');
    }
    const ts = reader.varint() as Timestamp;
    const start = reader.offset;
    reader.skip(ATTEMPT_ID_LENGTH);
    const attemptId = buffer.latin1Slice(start, reader.offset) as AttemptId;
    const value = (flags & HAS_VALUE) === 0 ? undefined : reader.bytes();
    versions.push({ key, ts, attemptId, value });
  }
  if (reader.remaining !== 0) throw new ByteDecodeError('trailing bytes after the last version');
  return versions;
}
