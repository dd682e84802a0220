/**
 * A cache of spans in which scans have found only tombstones, so that later scans can skip them. A typical dead span is
 * the front of a queue table, whose tombstones must be kept for `--history`.
 *
 * Invariant for a span with timestamp `ts`: every key in it whose newest version is at or below `ts` is deleted.
 *
 * Keys with a newer version are not covered. A reader finds them in the memtables, which index versions by timestamp:
 *
 *   span [a, m) at 100, and key f was written at 120
 *   a reader at 130   skips to f, reads it, and skips on to m
 *   a reader at  90   also stops at every key that was deleted after 90
 *
 * A write above `ts` therefore needs no invalidation. A write at or below `ts` lowers the span's timestamp. A span is
 * usable only while the memtables hold all versions above its timestamp. Every scan that crosses it records it again
 * with a newer timestamp, and every checkpoint renews the others. A node therefore steps over a tombstone once, however
 * rarely the span is read.
 *
 * The cache is bounded by estimated heap bytes and uses CLOCK (second-chance) eviction. All methods are synchronous.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MIN, keyAfter, pointSpan } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp, minTimestamp, TS_ZERO } from '../../../base/timestamp.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { MvccWrite } from '../mvcc-types.ts';
import { SpanList } from '../span-list.ts';
import { threshold } from '../../../base/thresholds.ts';

const BYTES_MAX = threshold('dead-spans.BYTES_MAX', 2 << 20, 400);
/** Estimated heap bytes of a span without its keys. */
const SPAN_BYTES = 150;
/** Renewals keep the gaps between at most this many times `deadRunKeys` new rows of a span. */
const SPLITS_FACTOR = threshold('dead-spans.SPLITS_FACTOR', 16, 1);

interface DeadSpan extends Span {
  ts: Timestamp;
  /** Whether the span was used since the eviction hand last passed it. */
  isUsed: boolean;
  /** Number of rows at which renewals have split the span that a scan recorded. */
  splits: number;
}

/** Access to the versions that are currently in the memtables. */
export interface RecentVersions {
  readonly tables: () => readonly Memtable[];
  /** The memtables hold every version above this timestamp. */
  readonly floor: () => Timestamp;
}

export class DeadSpans {
  /** Number of keys that scans have stepped over because they had no row at the snapshot. */
  steppedCount = 0;
  readonly #recent: RecentVersions;
  readonly #bytesMax: number;
  readonly #spans = new SpanList<DeadSpan>();
  #bytes = 0;
  #hand: Key = KEY_MIN;
  /** Upper bound on the timestamps of all spans. */
  #highestTs = TS_ZERO;
  #generation = 0;

  constructor(recent: RecentVersions, bytesMax = BYTES_MAX.value) {
    this.#recent = recent;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#spans.size;
  }

  /**
   * Changes when a memtable is frozen or a span is cleared. A scan may record dead spans only if this has not changed
   * since it began.
   */
  get generation(): number {
    return this.#generation;
  }

  /** Returns the new start of `span`, after skipping the leading keys that certainly have no row at `ts`. */
  skipForward({ start, end }: Span, ts: Timestamp): Key {
    let position = start;
    while (position < end) {
      const dead = this.#spans.endingAbove(position);
      if (dead === undefined || dead.start > position || !this.#use(dead, ts)) break;
      const part = { start: position, end: dead.end < end ? dead.end : end };
      for (const table of this.#recent.tables()) {
        part.end = table.firstNewer(part, minTimestamp(ts, dead.ts)) ?? part.end;
      }
      position = part.end;
      if (position !== dead.end) break;
    }
    return position;
  }

  /** Returns the new end of `span`, after skipping the trailing keys that certainly have no row at `ts`. */
  skipBackward({ start, end }: Span, ts: Timestamp): Key {
    let position = end;
    while (position > start) {
      const dead = this.#spans.endingFrom(position);
      if (dead === undefined || dead.start >= position || !this.#use(dead, ts)) break;
      const part = { start: dead.start > start ? dead.start : start, end: position };
      for (const table of this.#recent.tables()) {
        const key = table.lastNewer(part, minTimestamp(ts, dead.ts));
        if (key !== undefined) part.start = keyAfter(key);
      }
      position = part.start;
      if (position !== dead.start) break;
    }
    return position;
  }

  /** Whether a recorded span begins or ends where this one does. */
  sharesBoundWith({ start, end }: Span): boolean {
    return (
      this.#spans.endingAbove(start)?.start === start || this.#spans.endingFrom(end)?.end === end
    );
  }

  /** Whether `key` is in a span that a reader at `ts` can use, and whose timestamp is at least `since`. */
  contains(key: Key, ts: Timestamp, since = TS_ZERO): boolean {
    const dead = this.#spans.endingAbove(key);
    return dead !== undefined && dead.start <= key && dead.ts >= since && this.#use(dead, ts);
  }

  /** Like `contains`, for the keys just below `key`. */
  containsBelow(key: Key, ts: Timestamp): boolean {
    const dead = this.#spans.endingFrom(key);
    return dead !== undefined && dead.start < key && this.#use(dead, ts);
  }

  /** Records a span that currently satisfies the invariant at `ts`, except where a newer span overlaps it. */
  add(span: Span, ts: Timestamp): void {
    if (ts < this.#recent.floor()) return;
    const newer = this.#overlapping(span).filter((dead) => dead.ts > ts);
    for (const part of partsBetween(span, newer)) {
      this.#cutOut(part);
      this.#insertMerged({ start: part.start, end: part.end, ts, isUsed: true, splits: 0 });
    }
    this.#evict();
  }

  /**
   * Raises the timestamps of spans to `ts`, so that they stay usable when the versions up to `ts` leave the memtables.
   * One call does a bounded amount of work, and returns the key to continue from, or undefined at the end.
   */
  renew(from: Key, ts: Timestamp): Key | undefined {
    let position = from;
    for (let work = 0; work < bulkSizes.deadKeysMax.value; work += bulkSizes.deadRunKeys.value) {
      const dead = this.#spans.endingAbove(position);
      if (dead === undefined) return undefined;
      const rest = { start: dead.start > position ? dead.start : position, end: dead.end };
      position = dead.end;
      if (dead.ts < this.#recent.floor()) this.#remove(dead);
      else if (dead.ts < ts) {
        const { rows, end, keyCount } = rowsWritten(this.#recent.tables(), rest, dead.ts, ts);
        this.#split(dead, { start: rest.start, end }, rows, ts);
        position = end;
        work += keyCount;
      }
    }
    return position;
  }

  /**
   * Replaces a part of a span by the gaps between its new rows, which satisfy the invariant at `ts`. The gaps between
   * appended rows have no tombstones and would only fill the cache, so their number is limited.
   */
  #split(dead: DeadSpan, part: Span, rows: readonly Key[], ts: Timestamp): void {
    const splits = (dead.splits += rows.length);
    const holes =
      rows.length > 0 && splits > SPLITS_FACTOR.value * bulkSizes.deadRunKeys.value
        ? [{ start: must(rows[0]), end: keyAfter(must(rows.at(-1))) }]
        : rows.map(pointSpan);
    this.#cutOut(part);
    for (const { start, end } of partsBetween(part, holes))
      this.#insertMerged({ start, end, ts, isUsed: dead.isUsed, splits });
    this.#evict();
  }

  /** Restores the invariant after writes at `ts` were applied, by lowering the timestamps of the affected spans. */
  noteWrites(writes: readonly MvccWrite[], ts: Timestamp): void {
    if (ts > this.#highestTs) return;
    for (const { key, value } of writes) {
      const dead = value === null ? undefined : this.#spans.endingAbove(key);
      if (dead !== undefined && dead.start <= key) lowerBelow(dead, ts);
    }
  }

  /** Restores the invariant after rows anywhere in `span` were applied at `ts`. */
  noteSpan(span: Span, ts: Timestamp): void {
    if (ts > this.#highestTs) return;
    for (const dead of this.#overlapping(span)) lowerBelow(dead, ts);
  }

  /** Stops running scans from recording spans. Writes now go to a new memtable, which those scans do not see. */
  noteFreeze(): void {
    this.#generation++;
  }

  /** Drops the dead spans that overlap a span whose versions are being removed or replaced. */
  removeSpan(span: Span): void {
    this.#generation++;
    for (const dead of this.#overlapping(span)) this.#remove(dead);
  }

  #use(dead: DeadSpan, ts: Timestamp): boolean {
    if (minTimestamp(ts, dead.ts) < this.#recent.floor()) return false;
    dead.isUsed = true;
    return true;
  }

  #overlapping({ start, end }: Span): DeadSpan[] {
    const found: DeadSpan[] = [];
    let dead = this.#spans.endingAbove(start);
    for (; dead !== undefined && dead.start < end; dead = this.#spans.endingAbove(dead.end)) {
      found.push(dead);
    }
    return found;
  }

  /** Removes the keys of `span` from all recorded spans. */
  #cutOut(span: Span): void {
    for (const dead of this.#overlapping(span)) {
      const { start, end, ts, isUsed, splits } = this.#remove(dead);
      if (start < span.start) this.#insert({ start, end: span.start, ts, isUsed, splits });
      if (end > span.end) this.#insert({ start: span.end, end, ts, isUsed, splits });
    }
  }

  /** Merges with adjacent spans of the same timestamp, because a long scan or renewal records its span in pieces. */
  #insertMerged({ start, end, ts, isUsed, splits }: DeadSpan): void {
    const before = this.#spans.endingFrom(start);
    if (before?.end === start && before.ts === ts) start = this.#remove(before).start;
    const after = this.#spans.endingAbove(end);
    if (after?.start === end && after.ts === ts) end = this.#remove(after).end;
    this.#insert({ start, end, ts, isUsed, splits });
    this.#highestTs = maxTimestamp(this.#highestTs, ts);
  }

  #insert(dead: DeadSpan): void {
    this.#spans.insert(dead);
    this.#bytes += SPAN_BYTES + dead.start.length + dead.end.length;
  }

  #remove(dead: DeadSpan): DeadSpan {
    this.#spans.remove(dead);
    this.#bytes -= SPAN_BYTES + dead.start.length + dead.end.length;
    return dead;
  }

  #evict(): void {
    while (this.#bytes > this.#bytesMax) {
      const dead = must(this.#spans.endingAbove(this.#hand) ?? this.#spans.first);
      this.#hand = dead.end;
      if (dead.isUsed) dead.isUsed = false;
      else this.#remove(dead);
    }
  }
}

function lowerBelow(dead: DeadSpan, ts: Timestamp): void {
  if (dead.ts >= ts) dead.ts = (ts - 1) as Timestamp;
}

/** Returns the non-empty parts of `span` outside the holes, which are disjoint, in order, and overlap the span. */
function partsBetween(span: Span, holes: readonly Span[]): Span[] {
  const parts: Span[] = [];
  let { start } = span;
  for (const hole of holes) {
    if (start < hole.start) parts.push({ start, end: hole.start });
    start = hole.end;
  }
  if (start < span.end) parts.push({ start, end: span.end });
  return parts;
}

/**
 * Returns the sorted keys whose newest version is a row with a timestamp in `(after, upTo]`. It examines a bounded
 * number of keys, so the result covers the span only up to `end`.
 */
function rowsWritten(
  tables: readonly Memtable[],
  span: Span,
  after: Timestamp,
  upTo: Timestamp,
): { rows: Key[]; end: Key; keyCount: number } {
  const rows = new Set<Key>();
  const deadKeysMax = bulkSizes.deadKeysMax.value;
  let { end } = span;
  let keyCount = 0;
  for (const table of tables) {
    if (table.firstNewer(span, after) === undefined) continue;
    const cursor = table.cursorOverNewer(span, after, deadKeysMax);
    for (let count = 1; cursor.key !== undefined && cursor.key < end; count++) {
      const { key } = cursor;
      const { ts, value } = must(cursor.newest());
      const isRow = value !== undefined && ts <= upTo;
      if (isRow && tables.every((other) => other === table || (other.newest(key)?.ts ?? ts) <= ts))
        rows.add(key);
      if (count === deadKeysMax) end = keyAfter(key);
      keyCount++;
      cursor.move();
    }
  }
  return { rows: [...rows].filter((key) => key < end).sort(), end, keyCount };
}
