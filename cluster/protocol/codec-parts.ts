/**
 * Binary encoders and decoders for the fields of range requests and replies. Decoders throw `ByteDecodeError` on
 * malformed input.
 */
import { type ByteReader, type ByteWriter, ByteDecodeError } from '../../base/bytes.ts';
import { type NodeId, NODE_ID_MAX } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { NewFence } from '../../base/kv/kv-txn.ts';
import type { Write } from './requests.ts';
import type { LogPosition } from './replies.ts';
import { readList, writeFences, readFences } from '../../base/kv/field-codec.ts';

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
  return id as NodeId;
}

/** Takes the place of `keepsReads`, from `SAFE_DEFAULTS_VERSION` on. */
const ADDS_COLUMNS = 2;

export function writeNewFences(out: ByteWriter, fences: readonly NewFence[]): void {
  writeFences(out, fences);
  for (let i = 0; i < fences.length; i++) {
    const { keepsReads, addsColumns } = fences[i] as NewFence;
    out.u8(!keepsReads ? 0 : addsColumns === true ? ADDS_COLUMNS : 1);
  }
}

export function readNewFences(reader: ByteReader): NewFence[] {
  return readFences(reader).map((fence) => {
    const effect = reader.u8();
    if (effect > ADDS_COLUMNS) throw new ByteDecodeError('invalid effect of a schema change');
    return effect === ADDS_COLUMNS
      ? { ...fence, keepsReads: true, addsColumns: true }
      : { ...fence, keepsReads: effect === 1 };
  });
}

export function writeWrites(out: ByteWriter, writes: readonly Write[]): void {
  out.varint(writes.length);
  for (const { key, value } of writes) {
    out.key(key);
    out.value(value);
  }
}

export const readWrites = (reader: ByteReader): Write[] => readList(reader, readWrite);

export function readWrite(reader: ByteReader): Write {
  const key = reader.key();
  return { key, value: reader.value() ?? null };
}
