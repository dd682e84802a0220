/**
 * Row locks that one leader passes to the next, in the log entry of a leadership transfer or a split (TXN-6). Held
 * locks keep the epoch names under which they were granted, and waiters keep their positions in the lock queues.
 *
 * The first part of the encoding lists the holders, each with one epoch name. Transactions with span locks appear only
 * in a later part. Reservations and seals come last.
 */
import { must } from '../../base/assert.ts';
import { ByteDecodeError, type ByteReader, type ByteWriter } from '../../base/bytes.ts';
import type { TxnId } from '../../base/ids.ts';
import type { Key, Span } from '../../base/span.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import { readList, readSpan, writeSpans, readSpans, writeSpan } from '../../base/kv/field-codec.ts';
import { HELD_CLAIMS, type HeldClaim } from '../protocol/reservations.ts';
import { HELD_SEALS, type HeldSeal } from '../protocol/seals.ts';

/**
 * Identifies a lock epoch, the period for which a transaction has held locks in a range without interruption. Grants
 * refer to it (see `epoch-names.ts`).
 */
export interface EpochName {
  /** The Raft term in which the epoch began. `epoch` is its number within that term. */
  readonly term: number;
  readonly epoch: number;
  /** After a split, the span whose ranges all received this name. Undefined if only one range has it. */
  readonly reach: Span | undefined;
}

/** A lock on all keys of a span (span-locks.ts). */
export interface SpanLock extends Span {
  readonly strength: LockStrength;
}

export interface HeldLocks {
  readonly txnId: TxnId;
  /** The names of the transaction's lock epoch. Never empty. */
  readonly names: readonly EpochName[];
  readonly keys: readonly (readonly [Key, LockStrength])[];
  /** Absent if the transaction has no span locks. */
  readonly spans?: readonly SpanLock[];
}

/** A waiting transaction's position in the lock queue of a key. */
export interface QueuePosition {
  readonly key: Key;
  readonly txnId: TxnId;
  readonly strength: LockStrength;
}

export interface TransferredLocks {
  readonly held: readonly HeldLocks[];
  /** The waiters, in queue order for each key. */
  readonly places: readonly QueuePosition[];
  /** The reservations (TXN-43). */
  readonly claims?: readonly HeldClaim[];
  /** The seals (TXN-63). */
  readonly seals?: readonly HeldSeal[];
}

/** Lock strengths, indexed by their code in the log encoding. */
const STRENGTHS = [
  'share',
  'update',
  'key share',
  'no key update',
] as const satisfies readonly LockStrength[];

export const NO_LOCKS: TransferredLocks = { held: [], places: [] };

export function encodeTransferredLocks(
  out: ByteWriter,
  { held, places, claims = [], seals = [] }: TransferredLocks,
): void {
  const hasClaims = claims.length + seals.length > 0;
  const plain = held.filter(({ spans }) => spans === undefined);
  out.varint(plain.length);
  for (const each of plain) writeHeld(out, each);
  if (held.length + places.length === 0 && !hasClaims) return;
  for (const { names } of plain) writeNames(out, names);
  out.varint(places.length);
  for (const { key, txnId, strength } of places) {
    out.key(key);
    out.key(txnId);
    out.u8(STRENGTHS.indexOf(strength));
  }
  if (plain.length === held.length && !hasClaims) return;
  out.varint(held.length - plain.length);
  for (const each of held) {
    if (each.spans === undefined) continue;
    writeHeld(out, each);
    writeNames(out, each.names);
    out.varint(each.spans.length);
    for (const span of each.spans) {
      writeSpan(out, span);
      out.u8(STRENGTHS.indexOf(span.strength));
    }
  }
  if (hasClaims) HELD_CLAIMS.write(out, claims);
  if (seals.length > 0) HELD_SEALS.write(out, seals);
}

function writeHeld(out: ByteWriter, { txnId, names, keys }: HeldLocks): void {
  const { term, epoch } = must(names[0]);
  out.key(txnId);
  out.varint(term);
  out.varint(epoch);
  out.varint(keys.length);
  for (const [key, strength] of keys) {
    out.key(key);
    out.u8(STRENGTHS.indexOf(strength));
  }
}

function writeNames(out: ByteWriter, names: readonly EpochName[]): void {
  out.varint(names.length);
  for (const { term, epoch, reach } of names) {
    out.varint(term);
    out.varint(epoch);
    writeSpans(out, reach === undefined ? [] : [reach]);
  }
}

/** Decodes transferred locks. An entry written by an older release can end before the later parts. */
export function decodeTransferredLocks(reader: ByteReader): TransferredLocks {
  const first = hasMore(reader) ? readList(reader, readHeld) : [];
  if (!hasMore(reader)) return { held: first, places: [] };
  const held: HeldLocks[] = first.map((each) => ({ ...each, names: readList(reader, readName) }));
  const places = readList(reader, readQueuePosition);
  if (hasMore(reader)) held.push(...readList(reader, readHeldWithSpans));
  if (held.some(({ names }) => names.length === 0))
    throw new ByteDecodeError('transferred locks have no name');
  if (!hasMore(reader)) return { held, places };
  const claims = HELD_CLAIMS.read(reader);
  if (!hasMore(reader)) return { held, places, claims };
  return { held, places, claims, seals: HELD_SEALS.read(reader) };
}

function hasMore(reader: ByteReader): boolean {
  return reader.remaining > 0;
}

function readHeld(reader: ByteReader): HeldLocks {
  const txnId = reader.key() as string as TxnId;
  const name = { term: reader.varint(), epoch: reader.varint(), reach: undefined };
  const keys = readList(reader, () => [reader.key(), readStrength(reader)] as const);
  return { txnId, names: [name], keys };
}

function readHeldWithSpans(reader: ByteReader): HeldLocks {
  const { txnId, keys } = readHeld(reader);
  const names = readList(reader, readName);
  const spans = readList(reader, () => ({ ...readSpan(reader), strength: readStrength(reader) }));
  return { txnId, names, keys, spans };
}

function readName(reader: ByteReader): EpochName {
  return { term: reader.varint(), epoch: reader.varint(), reach: readSpans(reader)[0] };
}

function readQueuePosition(reader: ByteReader): QueuePosition {
  const key = reader.key();
  return { key, txnId: reader.key() as string as TxnId, strength: readStrength(reader) };
}

function readStrength(reader: ByteReader): LockStrength {
  const strength = STRENGTHS[reader.u8()];
  if (strength === undefined) throw new ByteDecodeError('unknown lock strength');
  return strength;
}
