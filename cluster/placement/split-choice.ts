/**
 * Where a range is cut: into even parts when it is large, at the key that halves its load when it is busy, and not where
 * that makes two-phase commits of most transactions. A cut lies right before a row of a table, and is no row's key. Pure.
 */
import type { Key, Span } from '../../src/base/span.ts';
import { ROW_END, indexPrefixOf } from '../../src/kv/keyspace.ts';
import type { Sample, Touch } from './key-samples.ts';

/** The rows of a range as they are now, without older versions. */
export interface Contents {
  readonly bytes: number;
  /** Some of the places at which it can be cut, in order, with the bytes that lie before. */
  readonly cuts: readonly { readonly at: Key; readonly bytesBefore: number }[];
  /** It has rows of several tables. */
  readonly isShared: boolean;
}

/** What a range was asked for during a period. */
export interface Traffic {
  readonly reads: Sample;
  readonly commits: Sample;
}

/** Parts begin with room to grow. */
const FILL = 0.75;
/** At a time: those that are still too large are cut again. */
const PARTS_MAX = 256;
/** Each half has so much of the load at least. */
const HALF_MIN = 0.25;
/** Of requests, or of commits, so many may lie on both sides of a cut. */
const ACROSS_MAX = 0.2;

/** The place right before a row; undefined: it is no row of a table, or the first of the range. */
export function cutBefore(row: Key, range: Span): Key | undefined {
  const index = indexPrefixOf(row);
  if (index === undefined || !row.endsWith(ROW_END) || row.length <= index.length) return undefined;
  const at = row.slice(0, -ROW_END.length) as Key;
  return range.start < at && at < range.end ? at : undefined;
}

/** In order; none where it is not too large, or one row. */
export function evenCuts({ bytes, cuts }: Contents, rangeBytes: number): readonly Key[] {
  if (bytes <= rangeBytes) return [];
  const parts = Math.min(PARTS_MAX, Math.ceil(bytes / (rangeBytes * FILL)));
  const inner = cuts.filter(({ bytesBefore }) => bytesBefore >= bytes / parts / 2);
  const found = new Set<Key>();
  for (let part = 1; part < parts; part++) {
    const cut = inner.find(({ bytesBefore }) => bytesBefore >= (bytes * part) / parts);
    const nearest = cut ?? inner.at(-1);
    if (nearest !== undefined) found.add(nearest.at);
  }
  return [...found];
}

/** Where the load of this period is halved best, if it is anywhere. */
export function halvingCut(traffic: Traffic, range: Span): Key | undefined {
  const touches = [traffic.reads, traffic.commits]
    .flatMap((sample) => sample.touches.map(({ low }) => ({ low, weight: weightIn(sample) })))
    .sort((a, b) => Number(a.low > b.low) - Number(a.low < b.low));
  const half = touches.reduce((sum, { weight }) => sum + weight, 0) / 2;
  let best: { readonly at: Key; readonly off: number } | undefined;
  let before = 0;
  for (const [i, { low, weight }] of touches.entries()) {
    const at = low === touches[i - 1]?.low ? undefined : cutAt(low, range);
    const off = Math.abs(before - half);
    if (at !== undefined && off < (best?.off ?? Infinity)) best = { at, off };
    before += weight;
  }
  return best !== undefined && isHalving(traffic, best.at) ? best.at : undefined;
}

/** Where a request begins: with a row, or, as a scan may, with the first columns of a key. */
function cutAt(low: Key, range: Span): Key | undefined {
  if (low.endsWith(ROW_END)) return cutBefore(low, range);
  const index = indexPrefixOf(low);
  return index !== undefined && low.length > index.length && low > range.start ? low : undefined;
}

/** Of a later period: not so where the load wanders, as with rows that are added at the end. */
export function isHalving({ reads, commits }: Traffic, at: Key): boolean {
  const shareOf = (test: (touch: Touch) => boolean): number =>
    (countOf(reads, test) + countOf(commits, test)) / (reads.count + commits.count);
  return (
    shareOf(({ high }) => high < at) >= HALF_MIN &&
    shareOf(({ low }) => low >= at) >= HALF_MIN &&
    shareOf((touch) => isAcross(touch, at)) <= ACROSS_MAX
  );
}

/** Whether many of these commits would have several participants. */
export function partsCommits({ touches }: Sample, cuts: readonly Key[]): boolean {
  const across = touches.filter((touch) => cuts.some((at) => isAcross(touch, at)));
  return across.length > touches.length * ACROSS_MAX;
}

function isAcross({ low, high }: Touch, at: Key): boolean {
  return low < at && at <= high;
}

function countOf(sample: Sample, test: (touch: Touch) => boolean): number {
  return sample.touches.filter(test).length * weightIn(sample);
}

/** For how many requests each one stands that was noted. */
function weightIn({ count, touches }: Sample): number {
  return touches.length === 0 ? 0 : count / touches.length;
}
