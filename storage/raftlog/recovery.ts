/**
 * Reads the log back at start. Sync batches are numbered without gaps, and every record says how many the batch before
 * had. So a bad record is a torn tail, and cut, when every valid record behind it belongs to the batch that was being
 * written: none of that was acknowledged. Anything else that is missing was acknowledged: the node refuses to start.
 * Zeros say that a segment ends; at the end of the last one they are believed only if nothing later stands behind
 * them (elsewhere the segment that follows shows what is missing).
 *
 * The cut is made durable (a zero length where the bad record was, later segments removed), and so is what was read,
 * before anything it says is answered for. The tail is not written on: the next append begins a segment.
 *
 * The last batch is written anew for that. The process before may have ended because a sync failed: then the kernel
 * shows what it could not write, takes it for clean, and has nothing to do when it is asked to sync it. Of all before
 * it the next batch, or the next segment, proves that its sync succeeded.
 */
import type { RangeId } from '../../src/base/ids.ts';
import { QuorateError } from '../../src/base/errors.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../src/base/timestamp.ts';
import type { Disk } from '../../src/env/disk.ts';
import { ChecksumIndex } from '../codec/checksum-index.ts';
import type { EntryPlace, LogIndex } from './log-index.ts';
import { RangeBuilder } from './range-builder.ts';
import type { RecoveredEntry, RecoveredRange } from './range-builder.ts';
import type { EntryRecord, LogRecord } from './record.ts';
import { RECORD_HEAD_BYTES, isIntact, mayBeRecord, readRecord } from './record.ts';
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
      `the raft log is corrupt: ${file}, offset ${offset}: what was acknowledged does not verify`,
    );
  }
}

export interface RecoveredLog {
  readonly segments: readonly Segment[];
  readonly ranges: Map<RangeId, RecoveredRange>;
  readonly indexes: Map<RangeId, LogIndex>;
  readonly clockCeiling: Timestamp;
  readonly ceilingIn: number;
  /** The highest sync-batch number in force, and how many of its records are. */
  readonly syncBatch: number;
  readonly lastCount: number;
}

interface Found {
  readonly checkpointed: Checkpointed;
  readonly ranges: Map<RangeId, RangeBuilder>;
  clockCeiling: Timestamp;
  ceilingIn: number;
  syncBatch: number;
  lastCount: number;
}

/** How far ahead of the last batch a valid record is looked for behind a bad one. */
const BATCHES_AHEAD_MAX = 1_000_000;

/** By range: entries up to this index are in its checkpoint. */
export type Checkpointed = ReadonlyMap<RangeId, number>;

/** What a checkpoint holds is verified, and can be read again later, but is not kept in memory. */
export async function recoverLog(
  disk: Disk,
  checkpointed: Checkpointed = new Map(),
): Promise<RecoveredLog> {
  const numbers = (await disk.list())
    .flatMap((name) => segmentNumber(name) ?? [])
    .sort((a, b) => a - b);
  const found: Found = {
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
    // It begins behind a record that is not there: fine if that was never acknowledged.
    else if (!follows(start, found)) torn ??= { file: name, offset: 0 };
    if (torn !== undefined) {
      const rest = { from: SEGMENT_HEADER_BYTES, to: dataEnd };
      if (!isOfTornBatch(start, found) || holdsLater(bytes, rest, number, found)) {
        throw new LogCorruption(torn.file, torn.offset);
      }
      await file.close();
      await disk.remove(name);
      continue;
    }
    const segment = new Segment(number, file, size, size);
    const { offset, batchOffset, isBad } = readSegment(bytes, segment, found);
    const rest = { from: offset, to: dataEnd };
    if ((isBad || number === last) && holdsLater(bytes, rest, number, found)) {
      throw new LogCorruption(name, offset);
    }
    if (isBad) torn = { file: name, offset };
    if (isBad || number === last) {
      const mark = Buffer.alloc(Math.min(RECORD_HEAD_BYTES, size - offset));
      const tail = Buffer.concat([bytes.subarray(batchOffset, offset), mark]);
      await file.writeDurably(batchOffset, tail);
      // From now on data of this program may be stored, which an older one must not take for its own.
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
  /** Where what the segment has of the last batch begins. */
  readonly batchOffset: number;
  /** By a bad record. */
  readonly isBad: boolean;
}

/** Takes a segment's records in; how they end. */
function readSegment(bytes: Buffer, segment: Segment, found: Found): SegmentEnd {
  let batchOffset = SEGMENT_HEADER_BYTES;
  for (let offset = SEGMENT_HEADER_BYTES; ;) {
    const read = readRecord(bytes, offset, segment.number);
    if (read === 'end') return { offset, batchOffset, isBad: false };
    if (read === 'bad' || !follows(read.record, found)) return { offset, batchOffset, isBad: true };
    if (read.record.place === 0) batchOffset = offset;
    found.syncBatch = read.record.syncBatch;
    found.lastCount = read.record.place + 1;
    takeRecord(read.record, { segment, offset }, found);
    offset = read.end;
  }
}

/** What stood before the oldest segment has been let go. */
function beginAt({ syncBatch, place, previousCount }: LogPosition, found: Found): void {
  found.syncBatch = place > 0 ? syncBatch : syncBatch - 1;
  found.lastCount = place > 0 ? place : previousCount;
}

/** Is it the place behind the last record taken? */
function follows({ syncBatch, place, previousCount }: LogPosition, found: Found): boolean {
  if (syncBatch === found.syncBatch) return place === found.lastCount;
  if (place !== 0) return false;
  // Earlier versions have now and then numbered a batch without records.
  if (syncBatch === found.syncBatch + 2) return previousCount === 0;
  return syncBatch === found.syncBatch + 1 && previousCount === found.lastCount;
}

/**
 * Does a segment behind a tear begin in the batch that was being written? A segment is begun only when all batches
 * before that one are durable, so any other beginning shows that something acknowledged is missing.
 */
function isOfTornBatch({ syncBatch, place, previousCount }: LogPosition, found: Found): boolean {
  if (syncBatch === found.syncBatch) return place >= found.lastCount;
  return syncBatch === found.syncBatch + 1 && previousCount === found.lastCount;
}

/** Is there, in this part, a valid record that proves an acknowledged one to be missing? */
function holdsLater(
  bytes: Buffer,
  { from, to }: { readonly from: number; readonly to: number },
  segment: number,
  found: Found,
): boolean {
  const { syncBatch, lastCount } = found;
  const highest = syncBatch + BATCHES_AHEAD_MAX;
  const end = to - RECORD_HEAD_BYTES;
  // The first byte of a record is that of its length: in most places it is too large, or all is zero.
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
    // Of the batch after the last one seen: that one must be whole, else the bad record was one of it.
    if (read.record.previousCount !== lastCount) return true;
  }
  return false;
}

function takeRecord(record: LogRecord, place: EntryPlace, found: Found): void {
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
      range.append(kept(record, found), place);
      return;
    case 'copy':
      range.copy(kept(record, found), place);
  }
}

const NO_DATA = Buffer.alloc(0);

/** Its own copy of the data: the bytes of the segment go. */
function kept(record: EntryRecord & { readonly range: RangeId }, found: Found): RecoveredEntry {
  const { range, index, term } = record;
  const isKept = index > (found.checkpointed.get(range) ?? 0);
  return { index, term, data: isKept ? Buffer.from(record.data) : NO_DATA };
}
