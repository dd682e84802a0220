/**
 * Reads Raft entries back from the log segments, for followers that need entries that are no longer in memory.
 *
 * While a read waits for the disk, the entry may be replaced, or its segment may be freed and reused. The bytes read
 * are then stale, which is not corruption. A record counts as corrupt only if it fails verification in a fresh read and
 * the index still points to the same location. A window that was read for an earlier entry may predate the record, so
 * it is read again first.
 */
import type { RangeId } from '../../base/ids.ts';
import type { EntryPlace, LogIndex } from './log-index.ts';
import type { LogRecord } from './record.ts';
import { RECORD_HEADER_BYTES, readRecord } from './record.ts';
import { LogCorruption } from './recovery.ts';
import { segmentName } from './segment.ts';
import type { Segment } from './segment.ts';
import { threshold } from '../../base/thresholds.ts';

/** Read-ahead for each requested entry, and the limit for one read. */
const ENTRY_WINDOW_BYTES = threshold('log-reader.ENTRY_WINDOW_BYTES', 4 * 1024, 16);
const WINDOW_BYTES_MAX = threshold('log-reader.WINDOW_BYTES_MAX', 128 * 1024, 64);

export interface ReadEntry {
  readonly index: number;
  readonly term: number;
  readonly data: Buffer;
}

/** A part of a segment that has been read into memory. */
interface Window {
  readonly segment: Segment;
  readonly start: number;
  readonly bytes: Buffer;
}

export interface ReadSpan {
  /** Index of the first entry to read. */
  readonly from: number;
  /** Index at which to stop (exclusive). */
  readonly to: number;
  /** Approximate limit on the total entry data. At least one entry is read if it exists. */
  readonly bytesMax: number;
}

/**
 * Reads consecutive entries starting at `from`. Returns an empty array if the log does not have that entry. Rejects
 * with `LogCorruption` if a record is damaged.
 */
export async function readEntries(
  range: RangeId,
  log: LogIndex,
  { from, to, bytesMax }: ReadSpan,
): Promise<ReadEntry[]> {
  const found: ReadEntry[] = [];
  let bytes = 0;
  let window: Window | undefined;
  for (let index = from; index < to && (bytes < bytesMax || found.length === 0); index++) {
    const place = log.find(index);
    if (place === undefined) return found;
    let entry = window === undefined ? undefined : entryAt(window, place, range, index);
    if (entry === undefined) {
      window = await readWindow(place, to - index).catch((error: unknown) => {
        if (isStillAt(log, index, place)) throw error;
        return undefined;
      });
      if (window === undefined || !isStillAt(log, index, place)) return found;
      entry = entryAt(window, place, range, index);
    }
    if (entry === undefined) {
      throw new LogCorruption(segmentName(place.segment.number), place.offset);
    }
    found.push(entry);
    bytes += entry.data.length;
  }
  return found;
}

function isStillAt(log: LogIndex, index: number, place: EntryPlace): boolean {
  const now = log.find(index);
  return now?.segment === place.segment && now.offset === place.offset;
}

/** Returns whether the window contains the whole record at `place`. */
function covers({ segment, start, bytes }: Window, place: EntryPlace): boolean {
  const at = place.offset - start;
  if (segment !== place.segment || at < 0 || at + RECORD_HEADER_BYTES > bytes.length) return false;
  return at + RECORD_HEADER_BYTES + bytes.readUInt32BE(at) <= bytes.length;
}

/** Reads a window that contains the given entry, with read-ahead for the entries that probably follow it. */
async function readWindow({ segment, offset }: EntryPlace, entryCount: number): Promise<Window> {
  const size = Math.min(WINDOW_BYTES_MAX.value, entryCount * ENTRY_WINDOW_BYTES.value);
  const window = { segment, start: offset, bytes: await segment.file.read(offset, size) };
  if (covers(window, { segment, offset }) || window.bytes.length < RECORD_HEADER_BYTES)
    return window;
  const length = Math.min(window.bytes.readUInt32BE(0), segment.sizeBytes - offset);
  const bytes = await segment.file.read(offset, RECORD_HEADER_BYTES + length);
  return { segment, start: offset, bytes };
}

/**
 * Decodes an entry from the window. Returns undefined unless the window has a complete, valid record for that range and
 * index.
 */
function entryAt(
  window: Window,
  place: EntryPlace,
  range: RangeId,
  index: number,
): ReadEntry | undefined {
  if (!covers(window, place)) return undefined;
  const { start, bytes } = window;
  const { segment, offset } = place;
  const read = readRecord(bytes, offset - start, segment.number);
  if (read === 'end' || read === 'bad') return undefined;
  const record: LogRecord = read.record;
  if (record.kind !== 'entry' && record.kind !== 'copy') return undefined;
  if (record.range !== range || record.index !== index) return undefined;
  return { index, term: record.term, data: Buffer.from(record.data) };
}
