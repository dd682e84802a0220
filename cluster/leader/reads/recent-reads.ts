/**
 * A leader's record of which keys of its range have been read, and up to which timestamp. A commit can be backdated
 * only above every read of the keys that it writes (TXN-24). This is CockroachDB's timestamp cache, but it exists only
 * while transactions with locking scans use the range.
 *
 * Every read that the record lacks is at or below its floor. A latest read has no timestamp. It counts as infinitely
 * late until a gather has covered it, and then as a read at the result of that gather (TXN-5).
 */
import type { TxnId } from '../../../base/ids.ts';
import { TABLES_SPAN } from '../../../base/kv/keyspace.ts';
import type { Key, Span } from '../../../base/span.ts';
import { lowerBound } from '../../../base/collections/sorted-map.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, addMs, maxTimestamp } from '../../../base/timestamp.ts';
import { threshold } from '../../../base/thresholds.ts';

/** At this size, the older half of the record is folded into the floor. */
const RECORD_BYTES_MAX = threshold('recent-reads.RECORD_BYTES_MAX', 512 << 10, 300);
const READ_OVERHEAD_BYTES = 96;
/** How long, and for how many transactions at once, a leader holds back closing its range. */
const HOLD_MS = 2000;
const HOLDS_MAX = threshold('recent-reads.HOLDS_MAX', 32, 1);
/**
 * A hold arrives only after its scan. So once a commit has needed backdating, its scans are expected to recur for
 * `RECURS_MS`, and each write to them holds back closing for `EARLY_HOLD_MS`.
 */
const RECURS_MS = 5000;
const EARLY_HOLD_MS = 200;

/** A read of `start` alone if `end` is not above it. */
interface Read extends Span {
  ts: Timestamp;
  /** For a latest read, its number in the range's `LatestReadGuard`. */
  readonly number: number;
}

/** An open transaction that may have to be backdated to just below the first write to `spans`. */
interface Hold {
  readonly spans: readonly Span[];
  readonly readTs: Timestamp;
  readonly untilMs: number;
  /** A lower bound on the timestamp of that write. */
  writtenAt: Timestamp;
}

export class RecentReads {
  /** The monotonic time at which the leader drops the record. */
  untilMs = 0;
  /** Whether a commit has asked to write at an earlier timestamp since the record began. */
  wasConsulted = false;
  #floor: Timestamp;
  /** The number of the last latest read that the record lacks, or 0 if the floor covers it. */
  #floorAwaits: number;
  #reads: Read[] = [];
  /** The latest reads among `#reads` that have no timestamp yet, in order. */
  #uncovered: Read[] = [];
  #bytes = 0;
  readonly #holds = new Map<TxnId, Hold>();
  #recurring: Pick<Hold, 'spans' | 'untilMs'> | undefined;
  #earlyHold = { from: TS_MAX, untilMs: 0 };

  constructor(floor: Timestamp, lastLatestRead: number) {
    this.#floor = floor;
    this.#floorAwaits = lastLatestRead;
  }

  /** `latest` is the number of a latest read, whose `ts` is ignored. */
  noteKeys(keys: Iterable<Key>, ts: Timestamp, latest = 0): void {
    for (const key of keys) this.#note(key, key, ts, latest);
  }

  noteSpans(spans: readonly Span[], ts: Timestamp, latest = 0): void {
    for (const { start, end } of spans) this.#note(start, end, ts, latest);
  }

  #note(start: Key, end: Key, ts: Timestamp, number: number): void {
    // Only writes to tables are backdated.
    if (end < TABLES_SPAN.start || (number === 0 && ts <= this.#floor)) return;
    const read = { start, end, ts: number === 0 ? ts : TS_MAX, number };
    this.#reads.push(read);
    if (number > 0) this.#uncovered.push(read);
    this.#bytes += bytesOf(read);
    while (this.#bytes > RECORD_BYTES_MAX.value) this.#forgetOlderHalf();
  }

  #forgetOlderHalf(): void {
    let uncovered = 0;
    for (const read of this.#reads.splice(0, Math.ceil(this.#reads.length / 2))) {
      this.#bytes -= bytesOf(read);
      if (read === this.#uncovered[uncovered]) {
        this.#floorAwaits = read.number;
        uncovered++;
      } else this.#floor = maxTimestamp(this.#floor, read.ts);
    }
    this.#uncovered.splice(0, uncovered);
  }

  /** Gives the latest reads up to `number` the timestamp `now`, which is at or above a gather that began after them. */
  cover(number: number, now: Timestamp): void {
    if (this.#floorAwaits > 0 && this.#floorAwaits <= number) {
      this.#floor = maxTimestamp(this.#floor, now);
      this.#floorAwaits = 0;
    }
    const next = this.#uncovered.findIndex((read) => read.number > number);
    for (const read of this.#uncovered.splice(0, next < 0 ? Infinity : next)) read.ts = now;
  }

  /** Returns whether every read of these keys, which must be in ascending order, was below `ts`. */
  areUnreadFrom(keys: readonly Key[], ts: Timestamp): boolean {
    this.wasConsulted = true;
    if (this.#floorAwaits > 0 || this.#floor >= ts) return false;
    return this.#reads.every((read) => {
      const key = read.ts < ts ? undefined : keys[lowerBound(keys, read.start)];
      return key === undefined || (key !== read.start && key >= read.end);
    });
  }

  /* ---------- closing ---------- */

  /**
   * Records that replicas may read the whole range at `ts`. Returns false, and records nothing, if that would keep an
   * open transaction from being backdated.
   */
  tryClose(ts: Timestamp, nowMs: number): boolean {
    if (nowMs < this.#earlyHold.untilMs && ts >= this.#earlyHold.from) return false;
    this.#dropExpired(nowMs);
    for (const { writtenAt } of this.#holds.values()) if (writtenAt - 1 <= ts) return false;
    this.#floor = maxTimestamp(this.#floor, ts);
    return true;
  }

  /** Returns whether an open transaction has a snapshot below `ts`. Its reads may be overwritten in another range. */
  isHeldBelow(ts: Timestamp, nowMs: number): boolean {
    this.#dropExpired(nowMs);
    return [...this.#holds.values()].some(({ readTs }) => readTs < ts);
  }

  hold(txnId: TxnId, { spans, readTs, writtenAt }: Omit<Hold, 'untilMs'>, nowMs: number): void {
    this.#dropExpired(nowMs);
    if (this.#holds.size >= HOLDS_MAX.value) return;
    this.#holds.set(txnId, { spans, readTs, writtenAt, untilMs: nowMs + HOLD_MS });
  }

  /** Expects further transactions to scan what this one has scanned. */
  expectMoreOf(txnId: TxnId, nowMs: number): void {
    const { spans = [] } = this.#holds.get(txnId) ?? {};
    if (spans.length > 0) this.#recurring = { spans, untilMs: nowMs + RECURS_MS };
  }

  release(txnId: TxnId): void {
    this.#holds.delete(txnId);
  }

  /** `keys` must be in ascending order. */
  noteWrites(writer: TxnId, keys: readonly Key[], ts: Timestamp, nowMs: number): void {
    const isWritten = ({ start, end }: Span): boolean =>
      (keys[lowerBound(keys, start)] ?? end) < end;
    for (const [txnId, hold] of this.#holds) {
      if (hold.writtenAt > ts && txnId !== writer && hold.spans.some(isWritten))
        hold.writtenAt = ts;
    }
    const recurring = this.#recurring;
    if (recurring !== undefined && nowMs < recurring.untilMs && recurring.spans.some(isWritten)) {
      // Older timestamps must stay closable, or constant writes would stop historical reads at followers.
      this.#earlyHold = { from: addMs(ts, -EARLY_HOLD_MS), untilMs: nowMs + EARLY_HOLD_MS };
    }
  }

  #dropExpired(nowMs: number): void {
    for (const [txnId, { untilMs }] of this.#holds) if (untilMs <= nowMs) this.#holds.delete(txnId);
  }
}

function bytesOf({ start, end }: Span): number {
  return start.length + end.length + READ_OVERHEAD_BYTES;
}
