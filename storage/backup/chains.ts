/**
 * Lists the chains at a location, and finds the times that they cover.
 *
 * A chain is one continuous timeline of segments, with full backups anywhere on it. A time can be restored if a full
 * backup lies at or before it and no segment between the two is missing. Segments are numbered and named by their
 * start, so a listing shows the gaps, and only the last manifest before each gap has to be read.
 */
import { must } from '../../base/assert.ts';
import { BackupError } from '../../base/kv/backups.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_MAX, maxTimestamp } from '../../base/timestamp.ts';
import type { Archive } from './archive.ts';
import { DamagedFile } from './archive.ts';
import type { ManifestFile } from './manifest.ts';
import { BACKUP_FORMAT, newerThanFormat, readHeader } from './manifest.ts';
import {
  MANIFESTS,
  fullName,
  parseDataName,
  parseFormatName,
  parseManifestName,
  segmentName,
  startOfChain,
} from './names.ts';
import { prefetch } from './prefetch.ts';
import type { ChainEnd } from './writers.ts';

/** At most this many missing segments of one gap are named. */
const NAMED_MAX = 1000;
/** The estimated memory of a listed segment, of another manifest, and of a gap with its error. */
const SEGMENT_BYTES = 150;
const MANIFEST_BYTES = 600;
const GAP_BYTES = 2000;

export interface ListedFull extends ManifestFile {
  readonly ts: Timestamp;
}

/** A location may have a hundred thousand segments, so their names are not kept. */
export interface ListedSegment {
  readonly number: number;
  readonly from: Timestamp;
  readonly sizeBytes: number;
}

export interface Interval {
  readonly from: Timestamp;
  readonly to: Timestamp;
}

/** A manifest that is missing or unreadable, and the times that may have depended on it. */
export interface Gap extends Interval {
  readonly error: BackupError;
}

export interface Chain {
  readonly name: string;
  /** The chain's start, or the time before which it has expired. `TS_MAX` if all of it has. */
  readonly base: Timestamp;
  readonly fulls: readonly ListedFull[];
  readonly segments: readonly ListedSegment[];
  /** The times that can be restored, including both ends, in order. */
  readonly intervals: readonly Interval[];
  readonly gaps: readonly Gap[];
  /** The newest time that any manifest or receipt shows, whether or not it can be restored. */
  readonly newestTs: Timestamp;
  /** False if no full backup of the chain was ever completed. */
  readonly isEstablished: boolean;
  /** The place of the next segment. Undefined if the last segment is missing or unreadable. */
  readonly end: ChainEnd | undefined;
}

interface Listing {
  readonly name: string;
  base: Timestamp;
  readonly fulls: ListedFull[];
  readonly segments: ListedSegment[];
  readonly fullReceipts: Timestamp[];
  lastSegmentReceipt?: ChainEnd;
}

/** Returns the chains in the order of their starts, or only the chain `only`. */
export async function listChains(archive: Archive, only?: string): Promise<Chain[]> {
  const listings = new Map<string, Listing>();
  const folder = only === undefined ? MANIFESTS : `${MANIFESTS}${only}/`;
  for await (const { name, sizeBytes } of archive.store.list(folder, archive.signal)) {
    const parsed = parseManifestName(name);
    if (parsed === undefined) {
      const format = parseFormatName(name) ?? BACKUP_FORMAT;
      if (format > BACKUP_FORMAT) throw newerThanFormat(archive, name, format);
      continue;
    }
    const { chain, kind, ts, number, isReceipt } = parsed;
    archive.reserve?.(kind === 'segment' ? SEGMENT_BYTES : MANIFEST_BYTES);
    const listing = listings.getOrInsertComputed(chain, () => emptyListing(chain));
    if (kind === 'expired') listing.base = maxTimestamp(listing.base, ts);
    else if (kind === 'full' && isReceipt) listing.fullReceipts.push(ts);
    else if (kind === 'full' && sizeBytes > 0) listing.fulls.push({ name, sizeBytes, ts });
    else if (kind === 'segment' && isReceipt) listing.lastSegmentReceipt = { number, ts };
    else if (kind === 'segment') listing.segments.push({ number, from: ts, sizeBytes });
  }
  const chains: Chain[] = [];
  for await (const chain of prefetch(listings.values(), (each) => chainOf(archive, each)))
    chains.push(chain);
  return chains;
}

function emptyListing(name: string): Listing {
  return { name, base: startOfChain(name), fulls: [], segments: [], fullReceipts: [] };
}

export function segmentFile(chain: string, segment: ListedSegment): ManifestFile {
  return { name: segmentName(chain, segment.number, segment.from), sizeBytes: segment.sizeBytes };
}

/** Returns the segments that have versions in `(from, to]`, if there is no gap between these times. */
export function segmentsBetween(
  { segments }: Pick<Chain, 'segments'>,
  from: Timestamp,
  to: Timestamp,
): ListedSegment[] {
  if (from >= to) return [];
  const first = segments.findLastIndex((segment) => segment.from <= from);
  return segments.slice(Math.max(0, first)).filter((segment) => segment.from < to);
}

async function chainOf(archive: Archive, listing: Listing): Promise<Chain> {
  const { name, base } = listing;
  const fulls = listing.fulls.filter(({ ts }) => ts >= base);
  const segments = segmentsBetween(listing, base, TS_MAX);
  const { stretches, gaps, end } = await timelineOf(archive, listing, segments);
  const lostFulls = listing.fullReceipts.filter(
    (ts) => ts >= base && !fulls.some((full) => full.ts === ts),
  );
  for (const ts of lostFulls) {
    const error = new DamagedFile(archive, fullName(name, ts), 'is missing or empty');
    archive.reserve?.(GAP_BYTES);
    gaps.push({ from: ts, to: fulls.find((full) => full.ts > ts)?.ts ?? TS_MAX, error });
  }
  const intervals: Interval[] = [];
  for (const { ts } of fulls) {
    if (ts <= (intervals.at(-1)?.to ?? -1)) continue;
    const stretch = stretches.findLast(({ from, to }) => from <= ts && ts <= to);
    intervals.push({ from: ts, to: stretch?.to ?? ts });
  }
  const times = [stretches.at(-1)?.to, fulls.at(-1)?.ts, ...gaps.map(({ from }) => from)];
  const newestTs = times.reduce<Timestamp>((a, b) => maxTimestamp(a, b ?? a), base);
  const isEstablished = fulls.length + lostFulls.length > 0;
  return { name, base, fulls, segments, intervals, gaps, newestTs, isEstablished, end };
}

/** Finds the stretches of consecutive segments, and the gaps around them. */
async function timelineOf(
  archive: Archive,
  { name, base, lastSegmentReceipt: receipt }: Listing,
  segments: readonly ListedSegment[],
): Promise<{ stretches: Interval[]; gaps: Gap[]; end: ChainEnd | undefined }> {
  const stretches: Interval[] = [];
  const gaps: Gap[] = [];
  let next: ChainEnd = { number: 1, ts: base };
  /** False while `next.ts` is only a lower bound for the start of the next segment. */
  let isExact = base === startOfChain(name);
  const addMissing = (until: number, to: Timestamp): void => {
    for (let number = next.number; number < Math.min(until, next.number + NAMED_MAX); number++) {
      const file = segmentName(
        name,
        number,
        isExact && number === next.number ? next.ts : undefined,
      );
      archive.reserve?.(GAP_BYTES);
      gaps.push({ from: after(next.ts), to, error: new DamagedFile(archive, file, 'is missing') });
    }
  };
  const [oldest] = segments;
  if (!isExact && oldest !== undefined)
    next = { number: oldest.number - (oldest.from > base ? 1 : 0), ts: base };
  for (let i = 0; i < segments.length; i++) {
    const first = must(segments[i]);
    addMissing(first.number, first.from);
    while (segments[i + 1]?.number === must(segments[i]).number + 1) i++;
    const last = must(segments[i]);
    const to = await readHeader(archive, segmentFile(name, last)).then(
      (header) => header.to,
      (error: unknown) => {
        if (!isUnreadable(error)) throw error;
        archive.reserve?.(GAP_BYTES);
        gaps.push({ from: after(last.from), to: segments[i + 1]?.from ?? TS_MAX, error });
        return undefined;
      },
    );
    isExact = to !== undefined;
    next = { number: last.number + 1, ts: to ?? last.from };
    stretches.push({ from: first.from, to: next.ts });
  }
  if (receipt === undefined || receipt.number < next.number || receipt.ts < base)
    return { stretches, gaps, end: isExact ? next : undefined };
  addMissing(receipt.number + 1, TS_MAX);
  return { stretches, gaps, end: undefined };
}

/** Checks whether retention has removed a file, according to a listing that was made after the file was missed. */
export function hasExpired(name: string, chains: readonly Chain[]): boolean {
  const file = parseDataName(name) ?? parseManifestName(name);
  if (file === undefined) return false;
  const chain = chains.find((each) => each.name === file.chain);
  // A whole chain expires only if a later one has a full backup.
  if (chain === undefined)
    return chains.some((each) => each.isEstablished && each.name > file.chain);
  if (file.kind === 'full' || chain.base === TS_MAX) return file.ts < chain.base;
  const [oldest] = chain.segments;
  return oldest !== undefined && oldest.from <= chain.base && file.number < oldest.number;
}

function after(ts: Timestamp): Timestamp {
  return (ts + 1) as Timestamp;
}

/** Checks whether an error is about the contents of a file, so that trying again would not help. */
export function isUnreadable(error: unknown): error is BackupError {
  return error instanceof BackupError && ['damaged', 'newer_format'].includes(error.code);
}
