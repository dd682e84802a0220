/**
 * The layout of MVCC versions and local state in the engine. The newest version of a key, its *head*, has a fixed
 * engine key, so it can be read with a point lookup. Older versions are kept apart, in the *history*. The first byte of
 * an engine key gives the kind of entry:
 *
 *   0x00 name                            range-local state, named by `localKey`
 *   0x01 user key                        a head
 *        value: flag, timestamp (7 bytes), attempt id (13 bytes), data
 *   0x02 escaped user key, 0x00 0x01,    an older version
 *        inverted timestamp (7 bytes),
 *        attempt id (13 bytes)
 *        value: flag, data
 *   0x03 name                            a staged part of a large transaction (staged-parts.ts)
 *   0x04                                 the highest timestamp ever applied (7 bytes)
 *   0x05 number (7 bytes)                a garbage list (garbage-list.ts)
 *   0x06 number (7 bytes)                the metadata of an extent of heads or older versions (extent.ts)
 *   0x07 number (7 bytes)                the extent's block index: the last key of each block
 *   0x07 number, position (7 bytes each) one block of the extent
 *
 * The flag is 0 for a tombstone and 1 for a value. Timestamps are inverted so that newer versions sort first. Versions
 * of one key with equal timestamps sort by ascending attempt id, although conflicting transactions never share a
 * timestamp.
 *
 * Escaping replaces 0x00 with 0x00 0xff. Together with the terminator, this makes the encoding prefix-free and
 * preserves key order.
 */
import { assert } from '../../base/assert.ts';
import type { ByteWriter } from '../../base/bytes.ts';
import { ATTEMPT_ID_LENGTH } from '../../base/ids.ts';
import type { AttemptId, RangeId } from '../../base/ids.ts';
import type { Key, Span } from '../../base/span.ts';
import { prefixSpan } from '../../base/span.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { VersionInfo } from './mvcc-types.ts';

const HEAD = '\x01';
const HISTORY = '\x02';
const STAGED = '\x03';
const LIST = '\x05';
const EXTENT = '\x06';
const BLOCK = '\x07';
export const TERMINATOR = '\x00\x01';
const TS_BYTES = 7;
const HEAD_PREFIX_BYTES = 1 + TS_BYTES + ATTEMPT_ID_LENGTH;
const VERSION_SUFFIX_BYTES = TS_BYTES + ATTEMPT_ID_LENGTH;
/** List numbers use the same seven-byte encoding as timestamps. */
const LIST_KEY_BYTES = 1 + TS_BYTES;

/** Sorts after every user key, including the pieces of large values (piece-keys.ts). */
export const STORED_END = '\xff\xff' as Key;
export const LOCAL_SPAN: Span = { start: '\x00' as Key, end: '\x01' as Key };
export const STAGED_SPAN: Span = prefixSpan(STAGED as Key);
export const HIGHEST_TS_KEY = '\x04';
/** The span of all garbage lists, which sort oldest first. */
export const LISTS_SPAN: Span = { start: LIST as Key, end: '\x06' as Key };
export const EXTENTS_SPAN: Span = { start: EXTENT as Key, end: BLOCK as Key };

/** Returns the name of an item of range-local state. */
export function localKey(range: RangeId, name: string): Key {
  return `local/${range}/${name}` as Key;
}

/** Returns the name of part `index` of a large transaction that is staged in a range. */
export function stagedKey(range: RangeId, attemptId: AttemptId, index: number): Key {
  return `${stagedPrefix(range)}${attemptId}${index}` as Key;
}

/** Returns the common prefix of the names of all parts that are staged in a range. */
export function stagedPrefix(range: RangeId): Key {
  return `${range}/` as Key;
}

/** Returns the span of engine keys of all parts that are staged in a range. */
export function stagedSpan(range: RangeId): Span {
  return prefixSpan(stagedToEngine(stagedPrefix(range)) as Key);
}

export function localToEngine(name: Key): string {
  return '\x00' + name;
}

export function localFromEngine(engineKey: string): Key {
  return engineKey.slice(1) as Key;
}

export function stagedToEngine(name: Key): string {
  return STAGED + name;
}

/** Returns the name of the part that an entry or one of its pieces belongs to (staged-parts.ts). */
export function stagedFromEngine(engineKey: string): Key {
  const pieceAt = engineKey.indexOf('/', engineKey.indexOf('/') + 1 + ATTEMPT_ID_LENGTH);
  return engineKey.slice(STAGED.length, pieceAt < 0 ? undefined : pieceAt) as Key;
}

export function headKey(key: Key): string {
  return HEAD + key;
}

export function isHeadKey(engineKey: string): boolean {
  return engineKey.startsWith(HEAD);
}

export function isHistoryKey(engineKey: string): boolean {
  return engineKey.startsWith(HISTORY);
}

/** Returns whether the engine key belongs to a head or to an older version. */
export function isVersionKey(engineKey: string): boolean {
  return isHeadKey(engineKey) || engineKey.startsWith(HISTORY);
}

export function keyOfHead(engineKey: string): Key {
  return engineKey.slice(1) as Key;
}

export function headSpan(span: Span): { start: string; end: string } {
  return { start: HEAD + span.start, end: HEAD + span.end };
}

export function historyKey(key: Key, ts: Timestamp, attemptId: AttemptId): string {
  return historyPrefix(key) + timestampBytes(TS_MAX - ts) + attemptId;
}

/** Writes the engine key for a user key that is given as `bytes[start, end)`. */
export type EngineKeyWriter = (out: ByteWriter, bytes: Buffer, start: number, end: number) => void;

/** Like `headKey`, without creating a string. */
export const writeHeadKey: EngineKeyWriter = (out, bytes, start, end) => {
  out.latin1(HEAD);
  for (let at = start; at < end; at++) out.u8(bytes[at] ?? 0);
};

/** Like `historyKey` for many keys of one commit, without creating strings. */
export function historyKeyWriter(ts: Timestamp, attemptId: AttemptId): EngineKeyWriter {
  const suffix = Buffer.from(TERMINATOR + timestampBytes(TS_MAX - ts) + attemptId, 'latin1');
  return (out, bytes, start, end) => {
    out.latin1(HISTORY);
    for (let at = start; at < end; at++) {
      const byte = bytes[at] ?? 0;
      out.u8(byte);
      if (byte === 0) out.u8(0xff);
    }
    out.raw(suffix);
  };
}

/** Returns the engine span of the history of `key` at or below `ts`. It sorts newest first. */
export function historyAtOrBelow(key: Key, ts: Timestamp): { start: string; end: string } {
  const prefix = historyPrefix(key);
  return { start: prefix + timestampBytes(TS_MAX - ts), end: prefixSpan(prefix as Key).end };
}

/** Returns the engine span of the history of all keys in a span. */
export function historySpan(span: Span): { start: string; end: string } {
  return { start: HISTORY + escape(span.start), end: HISTORY + escape(span.end) };
}

export function historyPrefix(key: Key): string {
  return HISTORY + escape(key) + TERMINATOR;
}

/**
 * Returns the user key at a bound of a span in the history. The versions of all lower keys sort before the bound, and
 * those of all higher keys after it. The keys of large values begin in the same way.
 */
export function keyOfEscaped(bound: string): Key {
  let end = bound.indexOf('\0');
  while (end >= 0 && bound[end + 1] === '\xff') end = bound.indexOf('\0', end + 2);
  return bound.slice(1, end < 0 ? undefined : end).replaceAll('\0\xff', '\0') as Key;
}

export interface HistoryKeyParts {
  readonly key: Key;
  readonly ts: Timestamp;
  readonly attemptId: AttemptId;
}

export function decodeHistoryKey(engineKey: string): HistoryKeyParts {
  const suffix = engineKey.length - VERSION_SUFFIX_BYTES;
  const escaped = engineKey.slice(1, suffix - TERMINATOR.length);
  const key = escaped.includes('\0') ? escaped.replaceAll('\0\xff', '\0') : escaped;
  return {
    key: key as Key,
    ts: (TS_MAX - readTimestamp(engineKey, suffix)) as Timestamp,
    attemptId: engineKey.slice(suffix + TS_BYTES) as AttemptId,
  };
}

/** Returns the engine key of a garbage list. Lists sort by number. */
export function listKey(number: number): string {
  return LIST + timestampBytes(number);
}

export function listNumber(engineKey: string): number {
  assert(engineKey.length === LIST_KEY_BYTES, 'garbage list key has the wrong length');
  return readTimestamp(engineKey, 1);
}

export function extentKey(number: number): string {
  return EXTENT + timestampBytes(number);
}

export function blockIndexKey(extent: number): string {
  return BLOCK + timestampBytes(extent);
}

export function blockKey(extent: number, place: number): string {
  return blockIndexKey(extent) + timestampBytes(place);
}

/** Decodes the engine key of an extent's block. Returns undefined for any other key. */
export function decodeBlockKey(engineKey: string): { extent: number; place: number } | undefined {
  if (!engineKey.startsWith(BLOCK) || engineKey.length !== 1 + 2 * TS_BYTES) return undefined;
  return { extent: readTimestamp(engineKey, 1), place: readTimestamp(engineKey, 1 + TS_BYTES) };
}

/** Returns the user key of a head or an older version, or undefined for any other entry. */
export function keyOfVersion(engineKey: string): Key | undefined {
  if (isHeadKey(engineKey)) return keyOfHead(engineKey);
  return engineKey.startsWith(HISTORY) ? decodeHistoryKey(engineKey).key : undefined;
}

/** Returns whether the entry stores row data: a version, or a block of an extent. */
export function isRowDataKey(engineKey: string): boolean {
  return keyOfVersion(engineKey) !== undefined || decodeBlockKey(engineKey) !== undefined;
}

export function encodeHead(version: VersionInfo): Buffer {
  const data = version.value;
  const out = Buffer.allocUnsafe(HEAD_PREFIX_BYTES + (data?.length ?? 0));
  out[0] = data === undefined ? 0 : 1;
  writeTimestamp(out, 1, version.ts);
  assert(version.attemptId.length === ATTEMPT_ID_LENGTH, 'attempt id has the wrong length');
  for (let i = 0; i < ATTEMPT_ID_LENGTH; i++)
    out[1 + TS_BYTES + i] = version.attemptId.charCodeAt(i);
  if (data !== undefined) out.set(data, HEAD_PREFIX_BYTES);
  return out;
}

export function decodeHead(value: Buffer): VersionInfo {
  return {
    ts: headTimestamp(value),
    attemptId: value.latin1Slice(1 + TS_BYTES, HEAD_PREFIX_BYTES) as AttemptId,
    value: headValue(value),
  };
}

/** Reads only the timestamp of an encoded head, which is cheaper than `decodeHead`. */
export function headTimestamp(value: Buffer): Timestamp {
  return (value.readUIntBE(1, 3) * 0x100000000 + value.readUInt32BE(4)) as Timestamp;
}

export function headValue(value: Buffer): Buffer | undefined {
  return value[0] === 1 ? value.subarray(HEAD_PREFIX_BYTES) : undefined;
}

export function encodeHistoryValue(data: Uint8Array | undefined): Buffer {
  const out = Buffer.allocUnsafe(1 + (data?.length ?? 0));
  out[0] = data === undefined ? 0 : 1;
  if (data !== undefined) out.set(data, 1);
  return out;
}

export function decodeHistoryValue(value: Buffer): Buffer | undefined {
  return value[0] === 1 ? value.subarray(1) : undefined;
}

export function encodeTimestamp(ts: Timestamp): Buffer {
  const out = Buffer.allocUnsafe(TS_BYTES);
  writeTimestamp(out, 0, ts);
  return out;
}

export function decodeTimestamp(bytes: Buffer): Timestamp {
  return (bytes.readUIntBE(0, 3) * 0x100000000 + bytes.readUInt32BE(3)) as Timestamp;
}

/** Returns whether version a sorts before version b: by descending timestamp, then by ascending attempt id. */
export function isNewer(aTs: Timestamp, aId: AttemptId, bTs: Timestamp, bId: AttemptId): boolean {
  return aTs > bTs || (aTs === bTs && aId < bId);
}

export function escape(key: string): string {
  return key.includes('\0') ? key.replaceAll('\0', '\0\xff') : key;
}

export function timestampBytes(value: number): string {
  const high = Math.floor(value / 0x100000000);
  const low = value % 0x100000000;
  return String.fromCharCode(
    (high >>> 16) & 255,
    (high >>> 8) & 255,
    high & 255,
    (low >>> 24) & 255,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255,
  );
}

export function readTimestamp(text: string, offset: number): number {
  let value = 0;
  for (let i = offset; i < offset + TS_BYTES; i++) value = value * 256 + text.charCodeAt(i);
  return value;
}

function writeTimestamp(out: Buffer, offset: number, ts: Timestamp): void {
  out.writeUIntBE(Math.floor(ts / 0x100000000), offset, 3);
  out.writeUInt32BE(ts % 0x100000000, offset + 3);
}
