/**
 * How versions and local state are laid out in the engine. The first byte says what an entry is:
 *
 *   0x00 name                                            range-local state, names made by `localKey`
 *   0x01 user key                                        head: the newest version of a key
 *        value: flag, 7 bytes timestamp, 13 bytes attempt id, data
 *   0x02 escaped user key, 0x00 0x01, 7 bytes inverted timestamp, 13 bytes attempt id      an older version
 *        value: flag, data
 *   0x03 name                                            a staged part of a large transaction
 *   0x04                                                 the highest timestamp ever applied (7 bytes)
 *   0x05 7 bytes number                                  a list of what will be garbage (garbage-list.ts)
 *   0x06 7 bytes number                                  an extent: heads that came in bulk (extent.ts)
 *   0x07 7 bytes number                                  the last key of each of its blocks
 *   0x07 7 bytes number, 7 bytes place                   one of its blocks
 *
 * flag: 0 tombstone, 1 value. Escaping turns 0x00 into 0x00 0xff, so that with the terminator no escaped key is a
 * prefix of another, and escaped keys order like keys, those that are prefixes of others included. Versions of one
 * key with the same timestamp (which conflicting transactions never have) order by attempt id, ascending.
 */
import { assert } from '../../src/base/assert.ts';
import { ATTEMPT_ID_LENGTH } from '../../src/base/ids.ts';
import type { AttemptId, RangeId } from '../../src/base/ids.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { prefixSpan } from '../../src/base/span.ts';
import { TS_MAX } from '../../src/base/timestamp.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import type { VersionInfo } from './mvcc-types.ts';

const HEAD = '\x01';
const HISTORY = '\x02';
const STAGED = '\x03';
const LIST = '\x05';
const EXTENT = '\x06';
const BLOCK = '\x07';
const TERMINATOR = '\x00\x01';
const TS_BYTES = 7;
const HEAD_PREFIX_BYTES = 1 + TS_BYTES + ATTEMPT_ID_LENGTH;
const VERSION_SUFFIX_BYTES = TS_BYTES + ATTEMPT_ID_LENGTH;
/** Numbers of lists are written as timestamps are. */
const LIST_KEY_BYTES = 1 + TS_BYTES;

export const LOCAL_SPAN: Span = { start: '\x00' as Key, end: '\x01' as Key };
export const STAGED_SPAN: Span = prefixSpan(STAGED as Key);
export const HIGHEST_TS_KEY = '\x04';
/** All lists of garbage, oldest first. */
export const LISTS_SPAN: Span = { start: LIST as Key, end: '\x06' as Key };
export const EXTENTS_SPAN: Span = { start: EXTENT as Key, end: BLOCK as Key };

/** The name of a piece of range-local state. */
export function localKey(range: RangeId, name: string): Key {
  return `local/${range}/${name}` as Key;
}

/** The name of part `index` of a large transaction staged in a range. */
export function stagedKey(range: RangeId, attemptId: AttemptId, index: number): Key {
  return `${stagedPrefix(range)}${attemptId}${index}` as Key;
}

/** With which the names of all parts begin that are staged in a range. */
export function stagedPrefix(range: RangeId): Key {
  return `${range}/` as Key;
}

/** In the engine: all parts that are staged in a range. */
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

export function stagedFromEngine(engineKey: string): Key {
  return engineKey.slice(STAGED.length) as Key;
}

export function headKey(key: Key): string {
  return HEAD + key;
}

export function isHeadKey(engineKey: string): boolean {
  return engineKey.startsWith(HEAD);
}

/** A head or an older version. */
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

/** All older versions of `key` at or below `ts`, newest first. */
export function historyAtOrBelow(key: Key, ts: Timestamp): { start: string; end: string } {
  const prefix = historyPrefix(key);
  return { start: prefix + timestampBytes(TS_MAX - ts), end: prefixSpan(prefix as Key).end };
}

/** All older versions of the keys of a span. */
export function historySpan(span: Span): { start: string; end: string } {
  return { start: HISTORY + escape(span.start), end: HISTORY + escape(span.end) };
}

export function historyPrefix(key: Key): string {
  return HISTORY + escape(key) + TERMINATOR;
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

/** A list of garbage: they order by number. */
export function listKey(number: number): string {
  return LIST + timestampBytes(number);
}

export function listNumber(engineKey: string): number {
  assert(engineKey.length === LIST_KEY_BYTES, 'the key of a list has another length');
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

/** Undefined: it is no block's key. */
export function decodeBlockKey(engineKey: string): { extent: number; place: number } | undefined {
  if (!engineKey.startsWith(BLOCK) || engineKey.length !== 1 + 2 * TS_BYTES) return undefined;
  return { extent: readTimestamp(engineKey, 1), place: readTimestamp(engineKey, 1 + TS_BYTES) };
}

/** Of a head or an older version; undefined: the entry is neither. */
export function keyOfVersion(engineKey: string): Key | undefined {
  if (isHeadKey(engineKey)) return keyOfHead(engineKey);
  return engineKey.startsWith(HISTORY) ? decodeHistoryKey(engineKey).key : undefined;
}

/** It is a version of a row, or a block of them. */
export function isOfRows(engineKey: string): boolean {
  return keyOfVersion(engineKey) !== undefined || decodeBlockKey(engineKey) !== undefined;
}

export function encodeHead(version: VersionInfo): Buffer {
  const data = version.value;
  const out = Buffer.allocUnsafe(HEAD_PREFIX_BYTES + (data?.length ?? 0));
  out[0] = data === undefined ? 0 : 1;
  writeTimestamp(out, 1, version.ts);
  assert(version.attemptId.length === ATTEMPT_ID_LENGTH, 'attempt id has another length');
  for (let i = 0; i < ATTEMPT_ID_LENGTH; i++)
    out[1 + TS_BYTES + i] = version.attemptId.charCodeAt(i);
  if (data !== undefined) out.set(data, HEAD_PREFIX_BYTES);
  return out;
}

export function decodeHead(value: Buffer): VersionInfo {
  return {
    ts: headTimestamp(value),
    attemptId: value.toString('latin1', 1 + TS_BYTES, HEAD_PREFIX_BYTES) as AttemptId,
    value: headValue(value),
  };
}

/** The parts of a head, for those who need only one. */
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

/** Whether version (aTs, aId) comes before (bTs, bId): newer first, then by attempt id. */
export function isNewer(aTs: Timestamp, aId: AttemptId, bTs: Timestamp, bId: AttemptId): boolean {
  return aTs > bTs || (aTs === bTs && aId < bId);
}

function escape(key: string): string {
  return key.includes('\0') ? key.replaceAll('\0', '\0\xff') : key;
}

function timestampBytes(value: number): string {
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

function readTimestamp(text: string, offset: number): number {
  let value = 0;
  for (let i = offset; i < offset + TS_BYTES; i++) value = value * 256 + text.charCodeAt(i);
  return value;
}

function writeTimestamp(out: Buffer, offset: number, ts: Timestamp): void {
  out.writeUIntBE(Math.floor(ts / 0x100000000), offset, 3);
  out.writeUInt32BE(ts % 0x100000000, offset + 3);
}
