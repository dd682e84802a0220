/**
 * Spans in which scans have found only tombstones, so that later scans can skip them. The front of a queue table is
 * such a span, and its tombstones must be kept for `--history`.
 *
 * Invariant of a span with timestamp `ts`: a key in it whose newest version is at or below `ts` is deleted.
 *
 * Keys with a newer version are not covered. A reader finds them in the memtables, which index versions by timestamp:
 *
 *   span [a, m) at 100, and key f was written at 120
 *   a reader at 130   skips to f, reads it, and skips on to m
 *   a reader at  90   also stops at every key that was deleted after 90
 *
 * So a write above `ts` costs nothing here. A write at or below it lowers `ts`. A span is usable only while the
 * memtables hold all versions above its timestamp, and every scan that crosses it records it again with a newer one.
 *
 * Bounded by estimated heap bytes, with clock eviction. Synchronous.
 */
import { must } from '../../src/base/assert.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { KEY_MIN, keyAfter } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { maxTimestamp, minTimestamp, TS_ZERO } from '../../src/base/timestamp.ts';
import type { MemoryTable } from './memory-table.ts';
import type { MvccWrite } from './mvcc-types.ts';
import { SpanList } from './span-list.ts';

const BYTES_MAX = 2 << 20;
/** Estimated heap bytes of a span without its keys. */
const SPAN_BYTES = 150;

interface DeadSpan extends Span {
  ts: Timestamp;
  /** Whether the span was used since the eviction hand last passed it. */
  isUsed: boolean;
}

/** The versions that are in memory at this moment. */
export interface RecentVersions {
  readonly tables: () => readonly MemoryTable[];
  /** The memtables hold every version above this timestamp. */
  readonly floor: () => Timestamp;
}

export class DeadSpans {
  /** Keys that scans have stepped over because they had no row at the snapshot. */
  steppedCount = 0;
  readonly #recent: RecentVersions;
  readonly #bytesMax: number;
  readonly #spans = new SpanList<DeadSpan>();
  #bytes = 0;
  #hand: Key = KEY_MIN;
  /** No span has a higher timestamp. */
  #highestTs = TS_ZERO;
  #generation = 0;

  constructor(recent: RecentVersions, bytesMax = BYTES_MAX) {
    this.#recent = recent;
    this.#bytesMax = bytesMax;
  }

  get count(): number {
    return this.#spans.size;
  }

  /** A scan may record spans only while this is the same as when the scan began. */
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

  /** Records a span for which the invariant holds now. It replaces older records, but never a newer one. */
  add(span: Span, ts: Timestamp): void {
    if (span.start >= span.end || ts < this.#recent.floor()) return;
    const overlapping = this.#overlapping(span);
    if (overlapping.some((dead) => dead.ts > ts)) return;
    let { start, end } = span;
    // A long scan records its span piece by piece.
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

  /** These writes have just been applied. */
  noteWrites(writes: readonly MvccWrite[], ts: Timestamp): void {
    if (ts > this.#highestTs) return;
    for (const { key, value } of writes) {
      const dead = value === null ? undefined : this.#spans.endingAbove(key);
      if (dead !== undefined && dead.start <= key) lowerBelow(dead, ts);
    }
  }

  /** Rows anywhere in the span have just been applied. */
  noteSpan(span: Span, ts: Timestamp): void {
    if (ts > this.#highestTs) return;
    for (const dead of this.#overlapping(span)) lowerBelow(dead, ts);
  }

  /** A new memtable takes the writes from now on, and running scans do not see it. */
  noteFreeze(): void {
    this.#generation++;
  }

  /** The versions of the span are removed or replaced. */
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
