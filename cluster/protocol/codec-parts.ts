/**
 * Binary encoders and decoders for the fields of range requests and replies. Decoders throw `ByteDecodeError` on
 * malformed input.
 */
import { type ByteReader, type ByteWriter, ByteDecodeError } from '../../base/bytes.ts';
import { type NodeId, NODE_ID_MAX, nodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { NewFence } from '../../base/kv/kv-client.ts';
import type { LockGrant, LogPosition, RangeRequest, Write } from './requests.ts';
import {
  readList,
  writeFences,
  readFences,
  writeValue,
  readValue,
} from '../../base/kv/field-codec.ts';

export function writeRoute(out: ByteWriter, request: RangeRequest): void {
  out.varint(request.rangeId);
  out.varint(request.generation);
}

/** Log indexes start at 1, so index 0 encodes an undefined position. */
export function writePosition(out: ByteWriter, position: LogPosition | undefined): void {
  out.varint(position?.index ?? 0);
  if (position !== undefined) out.varint(position.term);
}

export function readPosition(reader: ByteReader): LogPosition | undefined {
  const index = reader.varint();
  return index === 0 ? undefined : { index, term: reader.varint() };
}

export function readTs(reader: ByteReader): Timestamp {
  const ts = reader.f64();
  if (!Number.isSafeInteger(ts) || ts < 0) throw new ByteDecodeError('invalid timestamp');
  return ts as Timestamp;
}

export function readNodeId(reader: ByteReader): NodeId {
  const id = reader.varint();
  if (id < 1 || id > NODE_ID_MAX) throw new ByteDecodeError('node id out of range');
  return nodeId(id);
}

export function writeNewFences(out: ByteWriter, fences: readonly NewFence[]): void {
  writeFences(out, fences);
  for (const { keepsReads } of fences) out.u8(keepsReads ? 1 : 0);
}

export function readNewFences(reader: ByteReader): NewFence[] {
  return readFences(reader).map((fence) => ({ ...fence, keepsReads: reader.u8() === 1 }));
}

export function writeGrant(out: ByteWriter, grant: LockGrant): void {
  out.varint(grant.rangeId);
  out.varint(grant.generation);
  out.varint(grant.term);
  out.varint(grant.epoch);
}

export function readGrant(reader: ByteReader): LockGrant {
  return {
    rangeId: reader.varint(),
    generation: reader.varint(),
    term: reader.varint(),
    epoch: reader.varint(),
  };
}

export function writeWrites(out: ByteWriter, writes: readonly Write[]): void {
  out.varint(writes.length);
  for (const { key, value } of writes) {
    out.key(key);
    writeValue(out, value ?? undefined);
  }
}

export const readWrites = (reader: ByteReader): Write[] => readList(reader, readWrite);

export function readWrite(reader: ByteReader): Write {
  const key = reader.key();
  return { key, value: readValue(reader) ?? null };
}

export function oneOf<T>(all: readonly T[], index: number): T {
  const value = all[index];
  if (value === undefined) throw new ByteDecodeError('enum index out of range');
  return value;
}
