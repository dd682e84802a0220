/**
 * The commands in a range's Raft log, and their encoding: one byte for the kind, the timestamp, then the fields. The
 * leader evaluates a request and proposes the result as a command. Replicas apply it without checking for conflicts
 * again.
 *
 * The next leader must start above every timestamp that the range has used (RANGE-1). A command's timestamp is
 * therefore at or above all timestamps that its leader had assigned, except in `collect`, which assigns none. The
 * timestamp of a `ceiling` command is the new read ceiling itself. A new leader thus starts above that ceiling even if
 * it has not applied the entry yet.
 */
import type { AttemptId, TxnId } from '../../base/ids.ts';
import { ByteDecodeError, ByteReader, ByteWriter, float64At } from '../../base/bytes.ts';
import { assert } from '../../base/assert.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { type ReplicaSet, readReplicaSet, writeReplicaSet } from '../protocol/range-descriptor.ts';
import type { Write } from '../protocol/requests.ts';
import type { TransferredLocks } from './transferred-locks.ts';
import { decodeTransferredLocks, encodeTransferredLocks } from './transferred-locks.ts';
import { readWrites, writeWrites } from '../protocol/codec-parts.ts';
import { writeKeys, readKeys, writeSpans, readSpans } from '../../base/kv/field-codec.ts';

/**
 * The first entry of a leader's term. Its timestamp is the leader's floor, which is above everything that earlier
 * leaders used.
 */
export interface NoopCommand {
  readonly kind: 'noop';
  readonly ts: Timestamp;
}
/** A write that names the version of its row from which it differs (row-patches.ts). */
export interface RowPatch {
  readonly key: Key;
  readonly baseTs: Timestamp;
  readonly bytes: Uint8Array;
}
/** A one-phase commit (TXN-8). */
export interface CommitCommand {
  readonly kind: 'commit';
  readonly ts: Timestamp;
  readonly attemptId: AttemptId;
  readonly writes: readonly Write[];
  /** Number of parts staged earlier for this attempt. They commit together with `writes`. */
  readonly stagedParts: number;
  /** The spans of all participants, if the others have prepared and this entry decides for them (TXN-12). */
  readonly participants?: readonly Span[] | undefined;
  /** Set if the writes may have large rows. Every replica must move the same values out of them. */
  readonly rowBytesMax?: number | undefined;
  /** Further writes. Only the logged form of a command has them. */
  readonly patches?: readonly RowPatch[] | undefined;
}
/**
 * TXN-7: the prepare record, which is a participant's "yes" vote in two-phase commit. It holds the writes and the read
 * set until the transaction is resolved.
 */
export interface PrepareCommand {
  readonly kind: 'prepare';
  readonly ts: Timestamp;
  readonly attemptId: AttemptId;
  readonly txnId: TxnId;
  readonly writes: readonly Write[];
  readonly stagedParts: number;
  readonly reads: readonly Span[];
  readonly lockedKeys: readonly Key[];
  readonly anchor: Key;
  /** The participant's span. After a split, the prepare record belongs to every range that overlaps it. */
  readonly span: Span;
  /** The spans of all participants. Set only in the anchor range. */
  readonly participants: readonly Span[] | undefined;
  /** See `CommitCommand`. */
  readonly rowBytesMax?: number | undefined;
  readonly patches?: readonly RowPatch[] | undefined;
}
/**
 * The decision of a two-phase commit. A `commitTs` of 0 means abort. If the range has no prepare record, the abort is
 * stored as a marker that rejects a late prepare.
 */
export interface ResolveCommand {
  readonly kind: 'resolve';
  readonly ts: Timestamp;
  readonly attemptId: AttemptId;
  readonly commitTs: Timestamp;
}
/** Raises the range's read ceiling to `ts`. */
export interface CeilingCommand {
  readonly kind: 'ceiling';
  readonly ts: Timestamp;
}
/**
 * Starts a leadership transfer. It sets the read ceiling to `ts`, the leader's HLC, even if that lowers the ceiling.
 */
export interface HandoverCommand {
  readonly kind: 'handover';
  readonly ts: Timestamp;
  /** Row locks for the next leader. They are used only if its term starts directly after this entry (TXN-6). */
  readonly locks: TransferredLocks;
}
export interface SplitCommand {
  readonly kind: 'split';
  readonly ts: Timestamp;
  readonly at: Key;
  readonly rightId: number;
  /** Row locks for the first leader of the right half (TXN-6). */
  readonly locks: TransferredLocks;
}
export interface StageCommand {
  readonly kind: 'stage';
  readonly ts: Timestamp;
  readonly attemptId: AttemptId;
  readonly part: number;
  readonly chunk: Uint8Array;
}
/** TXN-12: allows the outcomes of attempts to be forgotten once they are below the outcome horizon. */
export interface ForgetCommand {
  readonly kind: 'forget';
  readonly ts: Timestamp;
  /** At least one. They fill the rest of the entry. */
  readonly attemptIds: readonly AttemptId[];
}
/** Raises the GC threshold. Versions that no read at or above `threshold` can see may then be garbage collected. */
export interface CollectCommand {
  readonly kind: 'collect';
  readonly ts: Timestamp;
  readonly threshold: Timestamp;
}

/** Changes the range's Raft configuration to `set` (RAFT-6). */
export interface ReplicasCommand {
  readonly kind: 'replicas';
  readonly ts: Timestamp;
  readonly set: ReplicaSet;
}
/**
 * A preparatory or cleanup step of a merge (RANGE-3). The left range logs `begin` and `end`, and the right range logs
 * `freeze` and `thaw`.
 */
export interface MergeStepCommand {
  readonly kind: 'mergeStep';
  readonly ts: Timestamp;
  readonly step: (typeof MERGE_STEPS)[number];
  /** Identifies the merge by the timestamp at which it began. */
  readonly merge: Timestamp;
}
/** Merges the right neighbor into this range. */
export interface MergeCommand {
  readonly kind: 'merge';
  readonly ts: Timestamp;
  /** The encoded state of the right range as of its freeze. */
  readonly right: Uint8Array;
}

export type Command =
  | NoopCommand
  | CommitCommand
  | PrepareCommand
  | ResolveCommand
  | CeilingCommand
  | HandoverCommand
  | SplitCommand
  | StageCommand
  | ForgetCommand
  | CollectCommand
  | ReplicasCommand
  | MergeStepCommand
  | MergeCommand;

const KINDS = [
  'noop',
  'commit',
  'prepare',
  'resolve',
  'ceiling',
  'handover',
  'split',
  'stage',
  'forget',
  'collect',
  'replicas',
  'mergeStep',
  'merge',
] as const satisfies readonly Command['kind'][];
const CEILING = KINDS.indexOf('ceiling');
const SPLIT = KINDS.indexOf('split');
const REPLICAS = KINDS.indexOf('replicas');
const MERGE = KINDS.indexOf('merge');
const MERGE_STEPS = ['begin', 'freeze', 'thaw', 'end'] as const;
/** The flags of a prepare record's optional fields. */
const HAS_PARTICIPANTS = 1;
const HAS_ROW_BYTES = 2;
const HAS_PATCHES = 4;

const writer = new ByteWriter(4096);

/** Encodes a command into a new buffer that the caller owns. */
export function encodeCommand(command: Command): Buffer {
  writer.reset();
  writer.u8(KINDS.indexOf(command.kind));
  writer.f64(command.ts);
  encodeFields(writer, command);
  return writer.take();
}

/** Reads the kind of an encoded command without decoding the rest. */
export function commandKind(data: Uint8Array): Command['kind'] | undefined {
  return KINDS[data[0] ?? KINDS.length];
}

/** Reads the timestamp of an encoded command without decoding the rest. */
export function commandTimestamp(data: Uint8Array): Timestamp {
  if (data.length < 9) return 0 as Timestamp;
  return float64At(data, 1) as Timestamp;
}

/**
 * Returns the timestamp to which a replica advances its clock when it appends this entry. Returns 0 for a read ceiling,
 * which is deliberately ahead of all clocks. If clocks followed the ceiling, it would have to be raised again
 * immediately, and both would run away.
 */
export function clockTimestamp(data: Uint8Array): Timestamp {
  return data[0] === CEILING ? (0 as Timestamp) : commandTimestamp(data);
}

/** Decodes a split command. Returns undefined for any other command. */
export function splitIn(data: Uint8Array): SplitCommand | undefined {
  if (data[0] !== SPLIT) return undefined;
  const command = decodeCommand(data);
  return command.kind === 'split' ? command : undefined;
}

/** Returns the replica set of a `replicas` command, or undefined for any other command. */
export function replicaSetIn(data: Uint8Array): ReplicaSet | undefined {
  if (data[0] !== REPLICAS) return undefined;
  const command = decodeCommand(data);
  return command.kind === 'replicas' ? command.set : undefined;
}

/** Returns the encoded state of the right range in a merge command, or undefined for any other command. */
export function stateMergedBy(data: Uint8Array): Uint8Array | undefined {
  if (data[0] !== MERGE) return undefined;
  const command = decodeCommand(data);
  return command.kind === 'merge' ? command.right : undefined;
}

/**
 * Decodes a command. Throws `ByteDecodeError` on malformed input, because a replica cannot continue past a committed
 * entry that it cannot read.
 */
export function decodeCommand(data: Uint8Array): Command {
  const reader = new ByteReader(data);
  const kind = KINDS[reader.u8()];
  if (kind === undefined) throw new ByteDecodeError('unknown command');
  const ts = reader.f64() as Timestamp;
  return decodeFields(reader, kind, ts);
}

function encodeFields(out: ByteWriter, command: Command): void {
  switch (command.kind) {
    case 'noop':
    case 'ceiling':
      return;
    case 'handover':
      encodeTransferredLocks(out, command.locks);
      return;
    case 'commit':
      out.key(command.attemptId);
      writeWrites(out, command.writes);
      out.varint(command.stagedParts);
      // An optional field is written if it or a later one is set.
      if ((command.participants ?? command.rowBytesMax ?? command.patches) !== undefined)
        writeSpans(out, command.participants ?? []);
      if ((command.rowBytesMax ?? command.patches) !== undefined)
        out.varint(command.rowBytesMax ?? 0);
      if (command.patches !== undefined) writePatches(out, command.patches);
      return;
    case 'prepare':
      encodePrepare(out, command);
      return;
    case 'resolve':
      out.key(command.attemptId);
      out.f64(command.commitTs);
      return;
    case 'split':
      out.key(command.at);
      out.varint(command.rightId);
      encodeTransferredLocks(out, command.locks);
      return;
    case 'stage':
      out.key(command.attemptId);
      out.varint(command.part);
      out.bytes(command.chunk);
      return;
    case 'forget':
      for (const attemptId of command.attemptIds) out.key(attemptId);
      return;
    case 'collect':
      out.f64(command.threshold);
      return;
    case 'replicas':
      writeReplicaSet(out, command.set);
      return;
    case 'mergeStep':
      out.u8(MERGE_STEPS.indexOf(command.step));
      out.f64(command.merge);
      return;
    case 'merge':
      out.bytes(command.right);
  }
}

function decodeFields(reader: ByteReader, kind: Command['kind'], ts: Timestamp): Command {
  switch (kind) {
    case 'noop':
    case 'ceiling':
      return { kind, ts };
    case 'handover':
      return { kind, ts, locks: decodeTransferredLocks(reader) };
    case 'commit': {
      const attemptId = reader.key() as string as AttemptId;
      const writes = readWrites(reader);
      const stagedParts = reader.varint();
      const { end } = reader;
      const spans = reader.offset < end ? readSpans(reader) : undefined;
      const participants = spans?.length === 0 ? undefined : spans;
      const bytesMax = reader.offset < end ? reader.varint() : 0;
      const rowBytesMax = bytesMax === 0 ? undefined : bytesMax;
      const patches = reader.offset < end ? readPatches(reader) : undefined;
      return { kind, ts, attemptId, writes, stagedParts, participants, rowBytesMax, patches };
    }
    case 'prepare':
      return decodePrepare(reader, ts);
    case 'resolve': {
      const attemptId = reader.key() as string as AttemptId;
      return { kind, ts, attemptId, commitTs: reader.f64() as Timestamp };
    }
    case 'split': {
      const [at, rightId] = [reader.key(), reader.varint()];
      return { kind, ts, at, rightId, locks: decodeTransferredLocks(reader) };
    }
    case 'stage': {
      const attemptId = reader.key() as string as AttemptId;
      const part = reader.varint();
      return { kind, ts, attemptId, part, chunk: reader.bytes() };
    }
    case 'forget': {
      const attemptIds: AttemptId[] = [];
      do attemptIds.push(reader.key() as string as AttemptId);
      while (reader.remaining > 0);
      return { kind, ts, attemptIds };
    }
    case 'collect':
      return { kind, ts, threshold: reader.f64() as Timestamp };
    case 'replicas':
      return { kind, ts, set: readReplicaSet(reader) };
    case 'mergeStep': {
      const step = MERGE_STEPS[reader.u8()];
      if (step === undefined) throw new ByteDecodeError('unknown merge step');
      return { kind, ts, step, merge: reader.f64() as Timestamp };
    }
    case 'merge':
      return { kind, ts, right: reader.bytes() };
  }
}

export function encodePrepare(out: ByteWriter, command: Omit<PrepareCommand, 'kind'>): void {
  out.key(command.attemptId);
  out.key(command.txnId);
  writeWrites(out, command.writes);
  out.varint(command.stagedParts);
  writeSpans(out, command.reads);
  writeKeys(out, command.lockedKeys);
  out.key(command.anchor);
  writeSpans(out, [command.span]);
  const { participants, rowBytesMax, patches } = command;
  out.u8(
    (participants ? HAS_PARTICIPANTS : 0) |
      (rowBytesMax === undefined ? 0 : HAS_ROW_BYTES) |
      (patches ? HAS_PATCHES : 0),
  );
  if (participants !== undefined) writeSpans(out, participants);
  if (rowBytesMax !== undefined) out.varint(rowBytesMax);
  if (patches !== undefined) writePatches(out, patches);
}

export function decodePrepare(reader: ByteReader, ts: Timestamp): PrepareCommand {
  const attemptId = reader.key() as string as AttemptId;
  const txnId = reader.key() as string as TxnId;
  const writes = readWrites(reader);
  const stagedParts = reader.varint();
  const reads = readSpans(reader);
  const lockedKeys = readKeys(reader);
  const anchor = reader.key();
  const span = readSpans(reader)[0];
  assert(span !== undefined, 'prepare record has no span');
  const flags = reader.u8();
  const participants = flags & HAS_PARTICIPANTS ? readSpans(reader) : undefined;
  const rowBytesMax = flags & HAS_ROW_BYTES ? reader.varint() : undefined;
  const patches = flags & HAS_PATCHES ? readPatches(reader) : undefined;
  return {
    kind: 'prepare',
    ts,
    attemptId,
    txnId,
    writes,
    stagedParts,
    reads,
    lockedKeys,
    anchor,
    span,
    participants,
    rowBytesMax,
    patches,
  };
}

function writePatches(out: ByteWriter, patches: readonly RowPatch[]): void {
  out.varint(patches.length);
  for (const { key, baseTs, bytes } of patches) {
    out.key(key);
    out.f64(baseTs);
    out.bytes(bytes);
  }
}

function readPatches(reader: ByteReader): RowPatch[] {
  const patches: RowPatch[] = [];
  for (let left = reader.varint(); left > 0; left--)
    patches.push({ key: reader.key(), baseTs: reader.f64() as Timestamp, bytes: reader.bytes() });
  return patches;
}
