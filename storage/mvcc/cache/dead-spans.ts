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
 * with a newer timestamp.
 *
 * The cache is bounded by estimated heap bytes and uses CLOCK (second-chance) eviction. All methods are synchronous.
 */
import { must } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MIN, keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp, minTimestamp, TS_ZERO } from '../../../base/timestamp.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { MvccWrite } from '../mvcc-types.ts';
import { SpanList } from '../span-list.ts';

const BYTES_MAX = 2 << 20;
/** Estimated heap bytes of a span without its keys. */
const SPAN_BYTES = 150;

interface DeadSpan extends Span {
  ts: Timestamp;
  /** Whether the span was used since the eviction hand last passed it. */
  isUsed: boolean;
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

  constructor(recent: RecentVersions, bytesMax = BYTES_MAX) {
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

  /**
   * Records a span that currently satisfies the invariant at `ts`. It replaces overlapping older spans, and is ignored
   * if it overlaps a newer one.
   */
  add(span: Span, ts: Timestamp): void {
    if (span.start >= span.end || ts < this.#recent.floor()) return;
    const overlapping = this.#overlapping(span);
    if (overlapping.some((dead) => dead.ts > ts)) return;
    let { start, end } = span;
    // Merge with adjacent spans of the same timestamp, because a long scan records its span in pieces.
    const before = this.#spans.endingFrom(start);
    if (before?.end === start && before.ts === ts) start = this.#remove(before).start;
    const after = this.#spans.endingAbove(end);
    if (after?.start === end && after.ts === ts) end = this.#remove(after).end;
    for (const dead of overlapping) {
      this.#remove(dead);
      if (dead.start < start) this.#insert(dead.start, start, dead.ts);
      if (dead.end > end) this.#insert(end, dead.end, dead.ts);
    }
    this.#insert(start, end, ts);
    this.#highestTs = maxTimestamp(this.#highestTs, ts);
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

  #insert(start: Key, end: Key, ts: Timestamp): void {
    this.#spans.insert({ start, end, ts, isUsed: true });
    this.#bytes += SPAN_BYTES + start.length + end.length;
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
