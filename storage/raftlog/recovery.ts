/**
 * Crash recovery of the Raft log. Its main task is to distinguish a torn write, which is safe to discard, from
 * corruption of acknowledged data.
 *
 * Sync batches are numbered without gaps, and every record stores the record count of the previous batch. A bad record
 * is a torn tail if every valid record after it belongs to the batch that was being written. That batch was never
 * acknowledged, so the log is truncated there. Any other missing record was acknowledged, and the node refuses to
 * start.
 *
 * Zeros mark the end of a segment. In the last segment they are trusted only if no later batch follows them. In other
 * segments, the next segment's header reveals missing records.
 *
 * The truncation (a zero length at the bad record, and removal of later segments) and all recovered records are made
 * durable before the node acts on them. The next append starts a new segment instead of continuing the tail.
 *
 * The last batch is rewritten, not just synced. The previous process may have exited after a failed sync. The kernel
 * then still serves the unwritten pages from its cache but considers them clean, so another sync would not write them.
 * For every earlier batch, the existence of a later batch or segment proves that its sync succeeded.
 */
import type { RangeId } from '../../base/ids.ts';
import { QuorateError } from '../../base/errors.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../base/timestamp.ts';
import type { Disk } from '../../base/env/disk.ts';
import { ChecksumIndex } from '../codec/checksum-index.ts';
import type { EntryPlace, LogIndex } from './log-index.ts';
import { RangeBuilder } from './range-builder.ts';
import type { RecoveredEntry, RecoveredRange } from './range-builder.ts';
import type { EntryRecord, LogRecord } from './record.ts';
import { RECORD_HEADER_BYTES, isIntact, mayBeRecord, readRecord } from './record.ts';
import {
  SEGMENT_HEADER_BYTES,
  decodeSegmentHeader,
  encodeSegmentHeader,
  isOlderVersion,
} from './segment-header.ts';
import type { LogPosition } from './segment-header.ts';
import { SegmentReader } from './segment-input.ts';
import { Segment, segmentName, segmentNumber } from './segment.ts';

export class LogCorruption extends QuorateError<'log_corrupt'> {
  override readonly name = 'LogCorruption';

  constructor(file: string, offset: number) {
    super(
      'log_corrupt',
      `the raft log is corrupt: ${file}, offset ${offset}: an acknowledged record is missing or has a checksum mismatch`,
    );
  }
}

export interface RecoveredLog {
  readonly segments: readonly Segment[];
  readonly ranges: Map<RangeId, RecoveredRange>;
  readonly indexes: Map<RangeId, LogIndex>;
  readonly clockCeiling: Timestamp;
  readonly ceilingIn: number;
  /** The number of the last recovered sync batch, and how many of its records were recovered. */
  readonly syncBatch: number;
  readonly lastCount: number;
}

interface RecoveryState {
  readonly checkpointed: Checkpointed;
  readonly ranges: Map<RangeId, RangeBuilder>;
  clockCeiling: Timestamp;
  ceilingIn: number;
  syncBatch: number;
  lastCount: number;
}

/** When searching past a bad record, batch numbers more than this far ahead are dismissed as noise. */
const BATCHES_AHEAD_MAX = 1_000_000;

/** For each range, the index of the last entry that its checkpoint covers. */
export type Checkpointed = ReadonlyMap<RangeId, number>;

/**
 * Reads and verifies all segments, and truncates a torn tail. The data of checkpointed entries is not kept in memory,
 * but can be read from disk later. Rejects with `LogCorruption` if acknowledged records are missing.
 */
export async function recoverLog(
  disk: Disk,
  checkpointed: Checkpointed = new Map(),
): Promise<RecoveredLog> {
  const numbers = (await disk.list())
    .flatMap((name) => segmentNumber(name) ?? [])
    .sort((a, b) => a - b);
  const found: RecoveryState = {
    ranges: new Map(),
    checkpointed,
    clockCeiling: TS_ZERO,
    ceilingIn: 0,
    syncBatch: 0,
    lastCount: 0,
  };
  const segments: Segment[] = [];
  const reader = new SegmentReader();
  let torn: { readonly file: string; readonly offset: number } | undefined;
  const last = numbers.at(-1);
  for (const number of numbers) {
    const name = segmentName(number);
    const file = await disk.open(name);
    const size = await file.size();
    const { bytes, dataEnd } = await reader.read(file, size);
    const start = decodeSegmentHeader(bytes, name, number);
    if (start === undefined) throw new LogCorruption(name, 0);
    if (number === numbers[0]) beginAt(start, found);
    // Records before this segment are missing. That is acceptable only if they were never acknowledged, which is
    // checked below.
    else if (!follows(start, found)) torn ??= { file: name, offset: 0 };
    if (torn !== undefined) {
      const rest = { from: SEGMENT_HEADER_BYTES, to: dataEnd };
      if (!startsInTornBatch(start, found) || provesLoss(bytes, rest, number, found)) {
        throw new LogCorruption(torn.file, torn.offset);
      }
      await file.close();
      await disk.remove(name);
      continue;
    }
    const segment = new Segment(number, file, size, size);
    const { offset, batchOffset, isBad } = readSegment(bytes, segment, found);
    const rest = { from: offset, to: dataEnd };
    if ((isBad || number === last) && provesLoss(bytes, rest, number, found)) {
      throw new LogCorruption(name, offset);
    }
    if (isBad) torn = { file: name, offset };
    if (isBad || number === last) {
      const mark = Buffer.alloc(Math.min(RECORD_HEADER_BYTES, size - offset));
      const tail = Buffer.concat([bytes.subarray(batchOffset, offset), mark]);
      await file.writeDurably(batchOffset, tail);
      // Upgrade the header, so that an older release refuses the data that this release may write from now on.
      if (isOlderVersion(bytes)) await file.writeDurably(0, encodeSegmentHeader(number, start));
    } else {
      await file.sync();
    }
    segments.push(segment);
  }
  const ranges = new Map<RangeId, RecoveredRange>();
  const indexes = new Map<RangeId, LogIndex>();
  for (const [range, builder] of found.ranges) {
    const { recovered, index } = builder.finish();
    ranges.set(range, recovered);
    indexes.set(range, index);
  }
  return { ...found, segments, ranges, indexes };
}

interface SegmentEnd {
  readonly offset: number;
  /** Offset at which this segment's part of the last batch begins. */
  readonly batchOffset: number;
  /** True if the records end at a bad or out-of-sequence record, and not at an end marker. */
  readonly isBad: boolean;
}

/** Replays a segment's records into `found`, and returns where and how they end. */
function readSegment(bytes: Buffer, segment: Segment, found: RecoveryState): SegmentEnd {
  let batchOffset = SEGMENT_HEADER_BYTES;
  for (let offset = SEGMENT_HEADER_BYTES; ;) {
    const read = readRecord(bytes, offset, segment.number);
    if (read === 'end') return { offset, batchOffset, isBad: false };
    if (read === 'bad' || !follows(read.record, found)) return { offset, batchOffset, isBad: true };
    if (read.record.place === 0) batchOffset = offset;
    found.syncBatch = read.record.syncBatch;
    found.lastCount = read.record.place + 1;
    replayRecord(read.record, { segment, offset }, found);
    offset = read.end;
  }
}

/** Starts the record sequence at the oldest segment's header. All earlier segments have been freed. */
function beginAt({ syncBatch, place, previousCount }: LogPosition, found: RecoveryState): void {
  found.syncBatch = place > 0 ? syncBatch : syncBatch - 1;
  found.lastCount = place > 0 ? place : previousCount;
}

/** Returns whether the position directly follows the last recovered record. */
function follows({ syncBatch, place, previousCount }: LogPosition, found: RecoveryState): boolean {
  if (syncBatch === found.syncBatch) return place === found.lastCount;
  if (place !== 0) return false;
  // Earlier releases sometimes used a batch number for a batch without records.
  if (syncBatch === found.syncBatch + 2) return previousCount === 0;
  return syncBatch === found.syncBatch + 1 && previousCount === found.lastCount;
}

/**
 * Returns whether a segment after a torn write begins within the batch that was being written. A segment is started
 * only when all earlier batches are durable, so any other start proves that acknowledged records are missing.
 */
function startsInTornBatch(
  { syncBatch, place, previousCount }: LogPosition,
  found: RecoveryState,
): boolean {
  if (syncBatch === found.syncBatch) return place >= found.lastCount;
  return syncBatch === found.syncBatch + 1 && previousCount === found.lastCount;
}

/** Searches every offset in `[from, to)` for a valid record that proves that an acknowledged record is missing. */
function provesLoss(
  bytes: Buffer,
  { from, to }: { readonly from: number; readonly to: number },
  segment: number,
  found: RecoveryState,
): boolean {
  const { syncBatch, lastCount } = found;
  const highest = syncBatch + BATCHES_AHEAD_MAX;
  const end = to - RECORD_HEADER_BYTES;
  // A record starts with the high byte of its length, which cannot exceed this. The test rules out most offsets
  // cheaply.
  const lengthByteMax = bytes.length >>> 24;
  let sums: ChecksumIndex | undefined;
  for (let offset = from; offset < end; offset++) {
    if ((bytes[offset] ?? 0) > lengthByteMax) continue;
    if (!mayBeRecord(bytes, offset, syncBatch + 1, highest)) continue;
    sums ??= new ChecksumIndex(bytes.subarray(0, to));
    if (!isIntact(bytes, offset, sums, segment)) continue;
    const read = readRecord(bytes, offset, segment);
    if (read === 'end' || read === 'bad') continue;
    if (read.record.syncBatch > syncBatch + 1) return true;
    // The record is from the next batch, so the last recovered batch was acknowledged and must be complete.
    if (read.record.previousCount !== lastCount) return true;
  }
  return false;
}

function replayRecord(record: LogRecord, place: EntryPlace, found: RecoveryState): void {
  if (record.kind === 'ceiling') {
    found.clockCeiling = maxTimestamp(found.clockCeiling, record.ts);
    found.ceilingIn = place.segment.number;
    return;
  }
  let range = found.ranges.get(record.range);
  if (range === undefined) {
    range = new RangeBuilder();
    found.ranges.set(record.range, range);
  }
  switch (record.kind) {
    case 'hardState':
      range.setHardState(record.hardState, place.segment.number);
      return;
    case 'truncate':
      range.truncate(record.from);
      return;
    case 'entry':
      range.append(recoveredEntryOf(record, found), place);
      return;
    case 'copy':
      range.copy(recoveredEntryOf(record, found), place);
  }
}

const NO_DATA = Buffer.alloc(0);

/**
 * Returns the entry with a copy of its data, because the segment buffer is reused. Checkpointed entries get no data.
 */
function recoveredEntryOf(
  record: EntryRecord & { readonly range: RangeId },
  found: RecoveryState,
): RecoveredEntry {
  const { range, index, term } = record;
  const isKept = index > (found.checkpointed.get(range) ?? 0);
  return { index, term, data: isKept ? Buffer.from(record.data) : NO_DATA };
}
