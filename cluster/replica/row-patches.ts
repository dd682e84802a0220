/**
 * A log entry describes the update of a wide row as a *patch*: the bytes that are new, and the places in the row's
 * previous version, its *base*, from which the others are copied. Replicas store the whole row.
 *
 *   patch   CRC-32 of the result (4 bytes), then pairs of new bytes and a copy (its offset and length in the base)
 *
 * RANGE-10: the base is the version that the write directly replaces. A replica can lack it only while it replays
 * entries that its store already includes, and the write can then be left out.
 */
import { assert } from '../../base/assert.ts';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { ByteReader, ByteWriter, asBuffer } from '../../base/bytes.ts';
import { crc32 } from '../../base/checksum.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import { isLargeRow, visitParts } from '../../base/kv/value-references.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key } from '../../base/span.ts';
import { spanContains } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { DamagedEntry, ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { VersionInfo } from '../../storage/mvcc/mvcc-types.ts';
import type { PendingWrites } from '../leader/commit/pending-writes.ts';
import type { Write } from '../protocol/requests.ts';
import type { Command, CommitCommand, PrepareCommand, RowPatch } from './command.ts';
import { threshold } from '../../base/thresholds.ts';

type Writing = CommitCommand | PrepareCommand;
type Store = Pick<Mvcc, 'newest' | 'versionAt'>;

interface Base {
  readonly ts: Timestamp;
  readonly value: Uint8Array;
}

/** A shorter run of equal bytes costs less than its copy. */
const COPY_BYTES_MIN = threshold('row-patches.COPY_BYTES_MIN', 6, 1);

/** Returns the command to log. It must be proposed in the same synchronous step, and `pending` must not include it. */
export function withPatches(
  command: Writing,
  store: Store,
  pending: Pick<PendingWrites, 'inFlight'>,
): Writing {
  let patches: RowPatch[] | undefined;
  for (const { key, value } of command.writes) {
    if (value === null || value.length < bulkSizes.patchedBytesMin.value) continue;
    const base = spanContains(TABLES_SPAN, key) ? baseOf(key, store, pending) : undefined;
    const bytes = base && difference(asBuffer(base.value), asBuffer(value));
    if (base && bytes) (patches ??= []).push({ key, baseTs: base.ts, bytes });
  }
  return patches === undefined ? command : patchedCommand(command, patches);
}

function patchedCommand(command: Writing, patches: readonly RowPatch[]): Writing {
  const patched = new Set(patches.map(({ key }) => key));
  return { ...command, writes: command.writes.filter(({ key }) => !patched.has(key)), patches };
}

function baseOf(
  key: Key,
  store: Store,
  pending: Pick<PendingWrites, 'inFlight'>,
): Base | undefined {
  const inFlight = isBroken('RANGE-10') ? undefined : pending.inFlight(key);
  if (inFlight !== undefined) {
    if ('holder' in inFlight || inFlight.value === null) return undefined;
    const { ts, value } = inFlight;
    // A large row is stored in another form than it is written.
    return isLargeRow(value, 0, value.length, bulkSizes.rowBytesMax.value)
      ? undefined
      : { ts, value };
  }
  try {
    const newest = store.newest(key);
    return newest?.value && { ts: newest.ts, value: newest.value };
  } catch (error) {
    ignoreDamagedEntry(error);
    return undefined;
  }
}

/** Returns a patch that copies the unchanged columns, or undefined if there are none. */
function difference(base: Buffer, row: Buffer): Uint8Array | undefined {
  /** The id, the start and the end of each part. */
  const inBase: number[] = [];
  visitParts(base, (id, from, to) => inBase.push(id, from, to));
  const copies: { from: number; to: number; shift: number }[] = [];
  let next = 0;
  visitParts(row, (id, from, to) => {
    // Both rows have their parts in the order of the ids.
    while ((inBase[next] ?? id) < id) next += 3;
    const start = inBase[next + 1] ?? 0;
    if (inBase[next] !== id || base.compare(row, from, to, start, inBase[next + 2]) !== 0) return;
    const last = copies.at(-1);
    const shift = start - from;
    if (last?.to === from && last.shift === shift) last.to = to;
    else copies.push({ from, to, shift });
  });
  const useful = copies.filter(({ from, to }) => to - from >= COPY_BYTES_MIN.value);
  if (useful.length === 0) return undefined;
  const out = new ByteWriter(256);
  out.u32(crc32(row, 0, row.length));
  let at = 0;
  for (const { from, to, shift } of [...useful, { from: row.length, to: row.length, shift: 0 }]) {
    out.bytes(row.subarray(at, from));
    out.varint(from + shift);
    out.varint(to - from);
    at = to;
  }
  return out.copy();
}

export function hasPatches(command: Command): command is Writing & { readonly patches: object } {
  return (command.kind === 'commit' || command.kind === 'prepare') && command.patches !== undefined;
}

/**
 * Returns the command with whole rows. `threshold` is the range's GC threshold. Damage causes a rejection, because
 * `olderBases` reads the rows again.
 */
export function withoutPatches(
  command: Writing,
  store: Store,
  threshold: Timestamp,
): MaybePromise<Writing> {
  const { patches = [] } = command;
  let bases: (VersionInfo | undefined)[] = [];
  try {
    bases = patches.map(({ key }) => store.newest(key));
  } catch (error) {
    ignoreDamagedEntry(error);
  }
  return patches.every(({ baseTs }, i) => bases[i]?.ts === baseTs)
    ? restored(command, bases)
    : olderBases(patches, store, threshold).then((older) => restored(command, older));
}

async function olderBases(
  patches: readonly RowPatch[],
  store: Store,
  threshold: Timestamp,
): Promise<(VersionInfo | undefined)[]> {
  const bases: (VersionInfo | undefined)[] = [];
  for (const { key, baseTs } of patches) {
    const newestTs = store.newest(key)?.ts;
    // Only a durable threshold lets a store forget a key, so this replica needs a Raft snapshot.
    if (newestTs === undefined && threshold < baseTs) throw new DamagedEntry(key);
    assert((newestTs ?? baseTs) >= baseTs, 'a row is older than the base of its patch');
    const version = await store.versionAt(key, baseTs);
    bases.push(version?.ts === baseTs ? version : undefined);
  }
  return bases;
}

function restored(command: Writing, bases: readonly (VersionInfo | undefined)[]): Writing {
  const { writes: whole, patches = [] } = command;
  const writes: Write[] = [];
  let next = 0;
  // Both lists are in key order.
  patches.forEach(({ key, bytes }, i) => {
    while (next < whole.length && (whole[next] as Write).key < key)
      writes.push(whole[next++] as Write);
    const base = bases[i]?.value;
    if (base !== undefined) writes.push({ key, value: patchedRow(base, bytes) });
  });
  while (next < whole.length) writes.push(whole[next++] as Write);
  return { ...command, writes, patches: undefined };
}

function patchedRow(base: Uint8Array, patch: Uint8Array): Uint8Array {
  const reader = new ByteReader(patch);
  const checksum = reader.u32();
  const parts: Uint8Array[] = [];
  while (reader.remaining > 0) {
    parts.push(reader.bytes());
    const from = reader.varint();
    parts.push(base.subarray(from, from + reader.varint()));
  }
  const row = Buffer.concat(parts);
  assert(crc32(row, 0, row.length) === checksum, 'a patch does not fit the stored row');
  return row;
}
