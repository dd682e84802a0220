/**
 * Pure functions that choose split keys ("cuts"). A large range is split into equal parts, and a busy range at the key
 * that halves its load. A cut is avoided if it would make many transactions need two-phase commit. A cut lies just
 * before a table row or a partition group, and is never a row's key.
 */
import type { Key, Span } from '../../base/span.ts';
import { ROW_END, groupStartOf, indexPrefixOf, isFenceKey } from '../../base/kv/keyspace.ts';
import type { Sample, KeyBounds } from './key-samples.ts';
import { threshold } from '../../base/thresholds.ts';

/** Summary of a range's current rows, excluding old versions. */
export interface Contents {
  readonly bytes: number;
  /** Candidate split keys in key order, each with the size of the rows before it. */
  readonly cuts: readonly Cut[];
}

export interface Cut {
  readonly at: Key;
  readonly bytesBefore: number;
}

/** Sampled keys of the reads and commits that a range received in one period. */
export interface Traffic {
  readonly reads: Sample;
  readonly commits: Sample;
}

/** Target size of each part as a fraction of the split size, which leaves room to grow. */
const FILL = 0.75;
/** Maximum number of parts in one split decision. Parts that are still too large are split again later. */
const PARTS_MAX = threshold('split-choice.PARTS_MAX', 256, 2);
/** Minimum fraction of the load that each half must get. */
const HALF_MIN = 0.25;
/** Maximum fraction of requests, or of commits, that may span a cut. */
const ACROSS_MAX = 0.2;
/** Commits are scattered if this fraction of their sampled keys is distinct. */
const DISTINCT_MIN = 0.8;

/**
 * Returns the split key just before a row. Returns undefined if `row` is not a table row or the key is not strictly
 * inside the range.
 */
export function cutBefore(row: Key, range: Span): Key | undefined {
  const index = indexPrefixOf(row);
  if (index === undefined || !row.endsWith(ROW_END) || row.length <= index.length) return undefined;
  // A schema fence ends in `ROW_END` if its table's id does.
  if (isFenceKey(row, range.start)) return undefined;
  const at = row.slice(0, -ROW_END.length) as Key;
  return range.start < at && at < range.end ? at : undefined;
}

/**
 * Returns sorted split keys that divide the range into equal parts. Returns none if the range is small enough or has
 * only one row.
 */
export function evenCuts({ bytes, cuts }: Contents, rangeBytes: number): readonly Key[] {
  if (bytes <= rangeBytes) return [];
  const parts = Math.min(PARTS_MAX.value, Math.ceil(bytes / (rangeBytes * FILL)));
  const inner = cuts.filter(({ bytesBefore }) => bytesBefore >= bytes / parts / 2);
  const found = new Set<Key>();
  for (let part = 1; part < parts; part++) {
    const nearest = nearestCut(inner, (bytes * part) / parts);
    if (nearest !== undefined) found.add(nearest.at);
  }
  return [...found];
}

function nearestCut(cuts: readonly Cut[], bytes: number): Cut | undefined {
  const next = cuts.findIndex(({ bytesBefore }) => bytesBefore >= bytes);
  const [before, after] = next < 0 ? [cuts.at(-1), undefined] : [cuts[next - 1], cuts[next]];
  if (before === undefined || after === undefined) return before ?? after;
  return bytes - before.bytesBefore < after.bytesBefore - bytes ? before : after;
}

/**
 * Returns sorted split keys between the partition groups that have traffic, for at most `partsMax` parts with similar
 * loads. Returns none unless several groups have traffic, and most commits write in only one of them.
 */
export function groupCuts(traffic: Traffic, range: Span, partsMax: number): readonly Key[] {
  const { reads, commits } = traffic;
  const isInOneGroup = ({ ownLow, high }: KeyBounds): boolean =>
    groupStartOf(ownLow) === groupStartOf(high);
  if (countOf(commits, (touch) => !isInOneGroup(touch)) > commits.count * ACROSS_MAX) return [];
  const loads = new Map<Key, number>();
  let total = 0;
  for (const sample of [reads, commits]) {
    for (const touch of sample.touches) {
      const group = isInOneGroup(touch) ? groupStartOf(touch.ownLow) : undefined;
      if (group === undefined) continue;
      loads.set(group, (loads.get(group) ?? 0) + weightIn(sample));
      total += weightIn(sample);
    }
  }
  const isDivisible = Math.max(...loads.values()) <= total * (1 - HALF_MIN);
  if (!isDivisible || total < (reads.count + commits.count) * HALF_MIN) return [];
  const cuts: Key[] = [];
  let before = 0;
  let lastPart = -1;
  for (const [i, group] of [...loads.keys()].sort().entries()) {
    const load = loads.get(group) ?? 0;
    const part = loads.size <= partsMax ? i : Math.floor(((before + load / 2) * partsMax) / total);
    // The first group stays with any groups before it, but is separated from the tables outside the groups.
    const isCut = i > 0 ? part > lastPart : groupStartOf(range.start) === undefined;
    if (isCut && group > range.start) cuts.push(group);
    lastPart = part;
    before += load;
  }
  return cuts;
}

/** Returns the split key that divides this period's load most evenly, or undefined if no key divides it well enough. */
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

/**
 * Returns a split key just before a request's lowest key. That key is either a row key or, for a scan, a prefix of
 * index columns.
 */
function cutAt(low: Key, range: Span): Key | undefined {
  if (low.endsWith(ROW_END)) return cutBefore(low, range);
  const index = indexPrefixOf(low);
  return index !== undefined && low.length > index.length && low > range.start ? low : undefined;
}

/**
 * Returns true if splitting at `at` divides this traffic well enough. Checking later periods rejects a moving hot spot,
 * such as inserts with ascending keys.
 */
export function isHalving({ reads, commits }: Traffic, at: Key): boolean {
  const shareOf = (test: (touch: KeyBounds) => boolean): number =>
    (countOf(reads, test) + countOf(commits, test)) / (reads.count + commits.count);
  return (
    shareOf(({ high }) => high < at) >= HALF_MIN &&
    shareOf(({ low }) => low >= at) >= HALF_MIN &&
    shareOf((touch) => isAcross(touch, at)) <= ACROSS_MAX
  );
}

/** Returns true if the cuts would make too many of these commits span several ranges. */
export function wouldSplitCommits({ touches }: Sample, cuts: readonly Key[]): boolean {
  const across = touches.filter((touch) => cuts.some((at) => isAcross(touch, at)));
  return across.length > touches.length * ACROSS_MAX;
}

/**
 * Treats each commit of scattered rows in one index, such as a transfer between random accounts, as a commit of one of
 * them. No cut could keep those rows together, so they then forbid none. Hot rows and the rows of several tables still
 * do, because a second phase would prolong their conflicts.
 */
export function withScatteredRowsApart({ reads, commits }: Traffic): Traffic {
  const isScattered = (end: 'low' | 'high'): boolean =>
    new Set(commits.touches.map((touch) => touch[end])).size >=
    commits.touches.length * DISTINCT_MIN;
  if (!isScattered('low') || !isScattered('high')) return { reads, commits };
  const touches = commits.touches.map((touch): KeyBounds => {
    const { low, high } = touch;
    return indexPrefixOf(low) === indexPrefixOf(high) ? { low, high: low, ownLow: low } : touch;
  });
  return { reads, commits: { count: commits.count, touches } };
}

function isAcross({ low, high }: KeyBounds, at: Key): boolean {
  return low < at && at <= high;
}

function countOf(sample: Sample, test: (touch: KeyBounds) => boolean): number {
  return sample.touches.filter(test).length * weightIn(sample);
}

/** Returns the number of requests that each sampled request represents. */
function weightIn({ count, touches }: Sample): number {
  return touches.length === 0 ? 0 : count / touches.length;
}
