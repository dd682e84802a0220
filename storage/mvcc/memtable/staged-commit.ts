/**
 * Applies the staged parts of a large transaction to the memtable. A part stays in encoded form where possible. The
 * work yields between parts, so a checkpoint may replace the active memtable meanwhile.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Scheduler } from '../../../base/env/env.ts';
import { ChunkWrites, chunkSpan, encodeChunk, hasLargeRow } from '../../codec/write-chunk.ts';
import { yieldToEventLoop } from '../maintenance/batch-writer.ts';
import type { Memtable } from './memtable.ts';
import type { Mvcc } from '../mvcc.ts';
import type { VersionId } from './version-rows.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { ignoreDamagedEntry } from '../../engine/engine.ts';
import type { LargeWrites } from '../large/large-writes.ts';
import { pieceSpanOf } from '../large/piece-keys.ts';
import type { MvccScanResult, MvccWrite } from '../mvcc-types.ts';

/**
 * A cost ratio for the staged parts of a large transaction. Looking up this many memtable entries in a part costs as
 * much as inserting one of the part's rows into the memtable.
 */
const ENTRIES_PER_ROW = 2;

export interface CommitTarget {
  readonly store: Pick<Mvcc, 'staged' | 'hasCheckpointBacklog' | 'scan'>;
  readonly largeWrites: LargeWrites;
  readonly rowBytesMax: number | undefined;
  /** Applies some writes of the commit, with their large values. */
  apply(writes: readonly MvccWrite[]): void;
  readonly scheduler: Scheduler;
  active(): Memtable;
  /** A large commit waits before the memtable is full, so that small commits of other ranges can continue. */
  whenNoBacklog(): Promise<void>;
  /** Adds a part to the active memtable in encoded form. Returns false if the memtable cannot keep it so. */
  tryAddPart(part: Buffer, id: VersionId, from?: Key): boolean;
}

export async function applyStagedParts(
  target: CommitTarget,
  names: readonly Key[],
  id: VersionId,
): Promise<void> {
  for (const name of names) {
    if (target.store.hasCheckpointBacklog()) await target.whenNoBacklog();
    const part = must(target.store.staged(name), 'a staged part is missing');
    const span = chunkSpan(part);
    const { largeWrites, rowBytesMax } = target;
    if (largeWrites.mayExistIn(span) && (await mayHavePieces(target, span)))
      await applyRows(target, new ChunkWrites(part));
    else if (rowBytesMax !== undefined && hasLargeRow(part, rowBytesMax))
      await addLargeRows(target, new ChunkWrites(part), id);
    else if (target.tryAddPart(part, id)) await yieldToEventLoop(target.scheduler);
    // RANGE-9: a checkpoint would write the part before the tombstones of the entries' large values.
    else if (!largeWrites.mayExistIn(span) && fitsAmongEntries(target, part, id))
      await addPartAmongEntries(target, part, id);
    else await applyRows(target, new ChunkWrites(part));
  }
}

/** A part that may replace rows with large values is applied row by row, which drops those values. */
async function mayHavePieces({ store }: CommitTarget, span: Span): Promise<boolean> {
  const scan = async (): Promise<MvccScanResult> =>
    store.scan(must(pieceSpanOf(span)), TS_MAX, { limitRows: 1 });
  const found = await scan().catch(ignoreDamagedEntry);
  return found === undefined || found.rows.length > 0 || found.resume !== undefined;
}

/** Adds the rows and their large values as two parts, so that a load stores both in extents. */
async function addLargeRows(
  target: CommitTarget,
  writes: ChunkWrites,
  id: VersionId,
): Promise<void> {
  const { largeWrites, rowBytesMax } = target;
  const all = writes.slice(0, writes.count);
  const { pieces, rows } = largeWrites.split(all, id.ts, rowBytesMax, undefined);
  for (const some of pieces.length === 0 ? [rows] : [pieces, rows]) {
    const part = encodeChunk(some);
    if (target.tryAddPart(part, id)) await yieldToEventLoop(target.scheduler);
    else await applyRows(target, new ChunkWrites(part));
  }
}

/**
 * Returns whether the memtable can keep a staged part of a large transaction in encoded form. A level must be free
 * for it, and its span must contain few enough ordinary memtable entries.
 */
function fitsAmongEntries(target: CommitTarget, part: Buffer, id: VersionId): boolean {
  const span = chunkSpan(part);
  if (!target.active().bulk.canAdd(span, id)) return false;
  return target.active().entriesIn(span) <= new ChunkWrites(part).count * ENTRIES_PER_ROW;
}

/**
 * Adds a staged part whose span already contains ordinary memtable entries. Such an entry hides the part's row with
 * the same key, so those rows are first applied as ordinary versions. No new entry can appear in the span meanwhile,
 * because a range applies one commit at a time.
 */
async function addPartAmongEntries(
  target: CommitTarget,
  part: Buffer,
  id: VersionId,
): Promise<void> {
  reached('bulk: a staged part was kept whole among memtable entries');
  const table = target.active();
  const rows = new ChunkWrites(part);
  const span = chunkSpan(part);
  let { start } = span;
  while (table === target.active()) {
    const keys = table.keysIn({ start, end: span.end }, bulkSizes.turnWrites.value);
    const last = keys.at(-1);
    if (last === undefined) break;
    target.apply(rows.among(keys));
    start = keyAfter(last);
    if (keys.length < bulkSizes.turnWrites.value) break;
    if (target.store.hasCheckpointBacklog()) await target.whenNoBacklog();
    await yieldToEventLoop(target.scheduler);
  }
  const from = table === target.active() ? start : undefined;
  if (target.tryAddPart(part, id, from)) await yieldToEventLoop(target.scheduler);
  else await applyRows(target, rows);
}

async function applyRows(target: CommitTarget, rows: ChunkWrites): Promise<void> {
  reached('bulk: a staged part was applied row by row');
  for (let from = 0; from < rows.count; from += bulkSizes.turnWrites.value) {
    if (target.store.hasCheckpointBacklog()) await target.whenNoBacklog();
    target.apply(rows.slice(from, from + bulkSizes.turnWrites.value));
    await yieldToEventLoop(target.scheduler);
  }
}
