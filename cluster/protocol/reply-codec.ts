/**
 * Binary encoding of range replies. Replies on the hot path of transactions have a hand-written encoding, and the rest
 * use MessagePack.
 */
import { type ByteReader, type ByteWriter, ByteDecodeError } from '../../base/bytes.ts';
import { type PackedPart, PackedRows, allOf } from '../../base/packed-rows.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { KvRow } from '../../base/kv/kv-client.ts';
import { msgpack } from '../transport/body-codec.ts';
import {
  readGrant,
  readNodeId,
  readPosition,
  readTs,
  writeGrant,
  writePosition,
} from './codec-parts.ts';
import type {
  EarlyReply,
  LockedReply,
  PackedReply,
  RangeReply,
  RowsReply,
  ValuesReply,
} from './requests.ts';
import { readList, writeValue, readValue } from '../../base/kv/field-codec.ts';

const OTHER_CODEC = msgpack<RangeReply>();

const OTHER = 0;
const VALUES = 1;
const LOCKED = 2;
const PREPARED = 3;
const COMMITTED = 4;
const DONE = 5;
const ROWS = 6;
const REVALIDATED = 7;
const PACKED = 8;
const EARLY = 22;

export function writeReply(out: ByteWriter, reply: RangeReply): void {
  switch (reply.kind) {
    case 'values':
      out.u8(VALUES);
      writePosition(out, reply.closedBehind);
      out.varint(reply.values.length);
      for (const value of reply.values) writeValue(out, value);
      writeOpenedAt(out, reply);
      return;
    case 'locked':
      out.u8(LOCKED);
      writeLocked(out, reply);
      return;
    case 'prepared':
      out.u8(PREPARED);
      out.f64(reply.ts);
      out.u8(reply.isPublished ? 1 : 0);
      return;
    case 'committed':
      out.u8(COMMITTED);
      out.f64(reply.ts);
      if (reply.result !== undefined) out.bytes(reply.result);
      return;
    case 'early':
      out.u8(EARLY);
      out.varint(reply.leader);
      out.varint(reply.index);
      out.varint(reply.term);
      writeReply(out, reply.reply);
      return;
    case 'done':
      out.u8(DONE);
      return;
    case 'rows':
      out.u8(ROWS);
      writeRows(out, reply);
      return;
    case 'packed':
      out.u8(PACKED);
      writePacked(out, reply);
      return;
    case 'revalidated':
      out.u8(REVALIDATED);
      out.u8(reply.isUnchanged ? 1 : 0);
      writeChangedKey(out, reply);
      return;
    default:
      out.u8(OTHER);
      OTHER_CODEC.write(out, reply);
  }
}

export function readReply(reader: ByteReader): RangeReply {
  const tag = reader.u8();
  switch (tag) {
    case OTHER:
      return OTHER_CODEC.read(reader);
    case VALUES: {
      const closedBehind = readPosition(reader);
      const values = readList(reader, readValue);
      return {
        kind: 'values',
        values,
        closedBehind,
        openedAt: readOpenedAt(reader),
        waitedMs: readWaitedMs(reader),
        hasWriters: readHasWriters(reader),
      };
    }
    case LOCKED:
      return readLocked(reader);
    case PREPARED: {
      const ts = readTs(reader);
      return { kind: 'prepared', ts, isPublished: reader.u8() === 1 };
    }
    case COMMITTED: {
      const ts = readTs(reader);
      if (reader.remaining === 0) return { kind: 'committed', ts };
      return { kind: 'committed', ts, result: reader.bytes() };
    }
    case EARLY:
      return readEarly(reader);
    case DONE:
      return { kind: 'done' };
    case ROWS:
      return readRows(reader);
    case PACKED:
      return readPacked(reader);
    case REVALIDATED:
      return {
        kind: 'revalidated',
        isUnchanged: reader.u8() === 1,
        changedKey: readChangedKey(reader),
      };
    default:
      throw new ByteDecodeError(`unknown reply tag ${tag}`);
  }
}

function readEarly(reader: ByteReader): EarlyReply {
  const leader = readNodeId(reader);
  const index = reader.varint();
  const term = reader.varint();
  const reply = readReply(reader);
  if (reply.kind !== 'prepared' && reply.kind !== 'committed')
    throw new ByteDecodeError('an early reply must contain a vote or a commit');
  return { kind: 'early', leader, index, term, reply };
}

const REVALIDATED_FLAG = 1;
const GATHER = 2;
const WAITED = 4;
const COLLIDED = 8;
const OVERLAP = 16;
const NO_LATER_COMMIT = 32;

const ROW_GRANTED = 1;
const ROW_CHANGED = 2;

function writeLocked(out: ByteWriter, reply: LockedReply): void {
  out.varint(reply.rows.length);
  for (const { value, isGranted, isChanged } of reply.rows) {
    out.u8(isGranted ? ROW_GRANTED : isChanged === true ? ROW_CHANGED : 0);
    writeValue(out, value);
  }
  writeGrant(out, reply.grant);
  out.f64(reply.newestTs);
  out.f64(reply.hlc);
  out.u8(
    (reply.isRevalidated ? REVALIDATED_FLAG : 0) |
      (reply.isGather ? GATHER : 0) |
      (reply.hasWaited ? WAITED : 0) |
      (reply.hasCollided === true ? COLLIDED : 0) |
      (reply.hasOverlap === true ? OVERLAP : 0) |
      (reply.hasNoLaterCommit === true ? NO_LATER_COMMIT : 0),
  );
  writeChangedKey(out, reply);
}

function readLocked(reader: ByteReader): LockedReply {
  const rows = readList(reader, (from) => {
    const state = from.u8();
    const value = readValue(from);
    if (state === ROW_CHANGED) return { value, isGranted: false, isChanged: true };
    return { value, isGranted: state === ROW_GRANTED };
  });
  const grant = readGrant(reader);
  const newestTs = readTs(reader);
  const hlc = readTs(reader);
  const flags = reader.u8();
  const isRevalidated = (flags & REVALIDATED_FLAG) !== 0;
  return {
    kind: 'locked',
    rows,
    grant,
    newestTs,
    hlc,
    isRevalidated,
    isGather: (flags & GATHER) !== 0,
    hasWaited: (flags & WAITED) !== 0,
    hasCollided: (flags & COLLIDED) !== 0 || undefined,
    hasOverlap: (flags & OVERLAP) !== 0 || undefined,
    hasNoLaterCommit: (flags & NO_LATER_COMMIT) !== 0 || undefined,
    changedKey: readChangedKey(reader),
  };
}

/** This optional field comes last. */
function writeChangedKey(out: ByteWriter, { changedKey }: Pick<LockedReply, 'changedKey'>): void {
  if (changedKey !== undefined) out.key(changedKey);
}

function readChangedKey(reader: ByteReader): Key | undefined {
  return reader.remaining > 0 ? reader.key() : undefined;
}

/** Writes all keys as one string. The reader then decodes once and slices that string, instead of decoding each key. */
function writeRows(out: ByteWriter, reply: RowsReply): void {
  const { rows } = reply;
  writeBatchEnd(out, reply);
  let keys = '';
  for (const { key } of rows) keys += key;
  out.key(keys);
  out.varint(rows.length);
  for (const { key, value } of rows) {
    out.varint(key.length);
    out.bytes(value);
  }
  writeOpenedAt(out, reply);
}

function readRows(reader: ByteReader): RowsReply {
  const { resume, closedBehind } = readBatchEnd(reader);
  const keys: string = reader.key();
  let at = 0;
  const rows = readList(reader, (from): KvRow => {
    const start = at;
    at += from.varint();
    if (at > keys.length) throw new ByteDecodeError('row key extends past the end of the keys');
    return { key: keys.slice(start, at) as Key, value: from.bytes() };
  });
  return {
    kind: 'rows',
    rows,
    resume,
    closedBehind,
    openedAt: readOpenedAt(reader),
    waitedMs: readWaitedMs(reader),
    hasWriters: readHasWriters(reader),
  };
}

/** Writes the keys and values in their in-memory layout, followed by their lengths. */
function writePacked(out: ByteWriter, reply: PackedReply): void {
  writeBatchEnd(out, reply);
  out.varint(reply.parts.length);
  for (const { rows, from, to } of reply.parts) {
    const { keyStarts, valueStarts } = rows;
    out.key(rows.keys.slice(keyStarts[from], keyStarts[to]));
    out.bytes(rows.values.subarray(valueStarts[from], valueStarts[to]));
    out.varint(to - from);
    for (const starts of [keyStarts, valueStarts]) {
      for (let row = from; row < to; row++) out.varint((starts[row + 1] ?? 0) - (starts[row] ?? 0));
    }
  }
  writeOpenedAt(out, reply);
}

function readPacked(reader: ByteReader): PackedReply {
  const { resume, closedBehind } = readBatchEnd(reader);
  const parts = readList(reader, readPart);
  return {
    kind: 'packed',
    parts,
    resume,
    closedBehind,
    openedAt: readOpenedAt(reader),
    waitedMs: readWaitedMs(reader),
    hasWriters: readHasWriters(reader),
  };
}

function readPart(reader: ByteReader): PackedPart {
  const keys = reader.key();
  const values = reader.bytes();
  const count = reader.varint();
  if (count > reader.remaining) throw new ByteDecodeError('row count exceeds the remaining bytes');
  const keyStarts = readStarts(reader, count, keys.length);
  const valueStarts = readStarts(reader, count, values.length);
  return allOf(new PackedRows({ count, keys, values, keyStarts, valueStarts }));
}

function readStarts(reader: ByteReader, count: number, total: number): Uint32Array {
  const starts = new Uint32Array(count + 1);
  let at = 0;
  for (let row = 1; row <= count; row++) starts[row] = at += reader.varint();
  if (at !== total)
    throw new ByteDecodeError('lengths of packed rows do not add up to their total size');
  return starts;
}

type BatchEnd = Pick<RowsReply, 'resume' | 'closedBehind'>;

function writeBatchEnd(out: ByteWriter, { resume, closedBehind }: BatchEnd): void {
  writePosition(out, closedBehind);
  out.u8(resume === undefined ? 0 : 1);
  if (resume !== undefined) out.key(resume);
}

function readBatchEnd(reader: ByteReader): BatchEnd {
  const closedBehind = readPosition(reader);
  return { closedBehind, resume: reader.u8() === 1 ? reader.key() : undefined };
}

/** These optional fields come last, and are only sent in reply to a request with `openedBy` or `isEarly`. */
function writeOpenedAt(
  out: ByteWriter,
  { openedAt, waitedMs, hasWriters }: Pick<ValuesReply, 'openedAt' | 'waitedMs' | 'hasWriters'>,
): void {
  if (openedAt === undefined) return;
  out.f64(openedAt);
  if (waitedMs !== undefined || hasWriters === true) out.varint(waitedMs ?? 0);
  if (hasWriters === true) out.u8(1);
}

function readHasWriters(reader: ByteReader): true | undefined {
  return (reader.remaining > 0 && reader.u8() === 1) || undefined;
}

function readWaitedMs(reader: ByteReader): number | undefined {
  return reader.remaining > 0 ? reader.varint() : undefined;
}

function readOpenedAt(reader: ByteReader): Timestamp | undefined {
  return reader.remaining > 0 ? readTs(reader) : undefined;
}
