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
import { TS_MAX, addMs, maxTimestamp, TS_ZERO } from '../../../base/timestamp.ts';
import { threshold } from '../../../base/thresholds.ts';
import { must } from '../../../base/assert.ts';
import { KEY_MIN } from '../../../base/span.ts';
import { filtered } from '../../../base/short-list.ts';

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

/** A latest read that has no timestamp yet. It is of `start` alone if `end` is not above it. */
interface LatestRead extends Span {
  /** Its number in the range's `LatestReadGuard`. */
  readonly number: number;
}

/** One half of the record. Its arrays are reused, so that a read needs no object. */
class ReadLog {
  bytes = 0;
  tsMax = TS_ZERO;
  #count = 0;
  readonly #starts: Key[] = [];
  readonly #ends: Key[] = [];
  readonly #times: Timestamp[] = [];

  add(start: Key, end: Key, ts: Timestamp): void {
    const at = this.#count++;
    this.#starts[at] = start;
    this.#ends[at] = end;
    this.#times[at] = ts;
    if (ts > this.tsMax) this.tsMax = ts;
    this.bytes += bytesOf(start, end);
  }

  clear(): void {
    this.#starts.fill(KEY_MIN);
    this.#ends.fill(KEY_MIN);
    this.#count = this.bytes = 0;
    this.tsMax = TS_ZERO;
  }

  hasReadFrom(keys: readonly Key[], ts: Timestamp): boolean {
    for (let i = 0; i < this.#count; i++) {
      if ((this.#times[i] as Timestamp) < ts) continue;
      if (readsAny(this.#starts[i] as Key, this.#ends[i] as Key, keys)) return true;
    }
    return false;
  }
}

/** An open transaction that may have to be backdated to just below the first write to `spans`. */
interface Hold {
  readonly txnId: TxnId;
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
  #older = new ReadLog();
  #newer = new ReadLog();
  /** In the order of their numbers. */
  #uncovered: LatestRead[] = [];
  #uncoveredBytes = 0;
  #holds: readonly Hold[] = [];
  #recurring: Pick<Hold, 'spans' | 'untilMs'> | undefined;
  #earlyHold = { from: TS_MAX, untilMs: 0 };

  constructor(floor: Timestamp, lastLatestRead: number) {
    this.#floor = floor;
    this.#floorAwaits = lastLatestRead;
  }

  /** `latest` is the number of a latest read, whose `ts` is ignored. */
  noteKeys(keys: readonly Key[], ts: Timestamp, latest = 0): void {
    for (let i = 0; i < keys.length; i++) this.#note(keys[i] as Key, keys[i] as Key, ts, latest);
  }

  noteSpans(spans: readonly Span[], ts: Timestamp, latest = 0): void {
    for (let i = 0; i < spans.length; i++) {
      const { start, end } = spans[i] as Span;
      this.#note(start, end, ts, latest);
    }
  }

  #note(start: Key, end: Key, ts: Timestamp, number: number): void {
    // Only writes to tables are backdated.
    if (end < TABLES_SPAN.start || (number === 0 && ts <= this.#floor)) return;
    if (number === 0) this.#newer.add(start, end, ts);
    else {
      this.#uncovered.push({ start, end, number });
      this.#uncoveredBytes += bytesOf(start, end);
    }
    if (this.#newer.bytes + this.#uncoveredBytes > RECORD_BYTES_MAX.value / 2)
      this.#forgetOlderHalf();
  }

  #forgetOlderHalf(): void {
    const older = this.#older;
    this.#floor = maxTimestamp(this.#floor, older.tsMax);
    older.clear();
    this.#older = this.#newer;
    this.#newer = older;
    if (this.#uncoveredBytes <= RECORD_BYTES_MAX.value / 4) return;
    this.#floorAwaits = must(this.#uncovered.at(-1)).number;
    this.#uncovered = [];
    this.#uncoveredBytes = 0;
  }

  /** Gives the latest reads up to `number` the timestamp `now`, which is at or above a gather that began after them. */
  cover(number: number, now: Timestamp): void {
    if (this.#floorAwaits > 0 && this.#floorAwaits <= number) {
      this.#floor = maxTimestamp(this.#floor, now);
      this.#floorAwaits = 0;
    }
    if (this.#uncovered.length === 0) return;
    const next = this.#uncovered.findIndex((read) => read.number > number);
    for (const { start, end } of this.#uncovered.splice(0, next < 0 ? Infinity : next)) {
      this.#uncoveredBytes -= bytesOf(start, end);
      this.#newer.add(start, end, now);
    }
  }

  /** Returns whether every read of these keys, which must be in ascending order, was below `ts`. */
  areUnreadFrom(keys: readonly Key[], ts: Timestamp): boolean {
    this.wasConsulted = true;
    if (this.#floorAwaits > 0 || this.#floor >= ts) return false;
    if (this.#uncovered.some(({ start, end }) => readsAny(start, end, keys))) return false;
    return !this.#older.hasReadFrom(keys, ts) && !this.#newer.hasReadFrom(keys, ts);
  }

  /* ---------- closing ---------- */

  /**
   * Records that replicas may read the whole range at `ts`. Returns false, and records nothing, if that would keep an
   * open transaction from being backdated.
   */
  tryClose(ts: Timestamp, nowMs: number): boolean {
    if (nowMs < this.#earlyHold.untilMs && ts >= this.#earlyHold.from) return false;
    this.#dropExpired(nowMs);
    if (this.#holds.some(({ writtenAt }) => writtenAt - 1 <= ts)) return false;
    this.#floor = maxTimestamp(this.#floor, ts);
    return true;
  }

  /** Returns whether an open transaction has a snapshot below `ts`. Its reads may be overwritten in another range. */
  isHeldBelow(ts: Timestamp, nowMs: number): boolean {
    this.#dropExpired(nowMs);
    return this.#holds.some(({ readTs }) => readTs < ts);
  }

  hold(
    txnId: TxnId,
    { spans, readTs, writtenAt }: Omit<Hold, 'txnId' | 'untilMs'>,
    nowMs: number,
  ): void {
    this.#dropExpired(nowMs);
    if (this.#holds.length >= HOLDS_MAX.value) return;
    this.release(txnId);
    this.#holds = [...this.#holds, { txnId, spans, readTs, writtenAt, untilMs: nowMs + HOLD_MS }];
  }

  /** Expects further transactions to scan what this one has scanned. */
  expectMoreOf(txnId: TxnId, nowMs: number): void {
    const { spans = [] } = this.#holds.find((hold) => hold.txnId === txnId) ?? {};
    if (spans.length > 0) this.#recurring = { spans, untilMs: nowMs + RECURS_MS };
  }

  release(txnId: TxnId): void {
    this.#holds = filtered(this.#holds, (hold) => hold.txnId !== txnId);
  }

  /** `keys` must be in ascending order. */
  noteWrites(writer: TxnId, keys: readonly Key[], ts: Timestamp, nowMs: number): void {
    const isWritten = ({ start, end }: Span): boolean =>
      (keys[lowerBound(keys, start)] ?? end) < end;
    for (let i = 0; i < this.#holds.length; i++) {
      const hold = this.#holds[i] as Hold;
      if (hold.writtenAt > ts && hold.txnId !== writer && hold.spans.some(isWritten))
        hold.writtenAt = ts;
    }
    const recurring = this.#recurring;
    if (recurring !== undefined && nowMs < recurring.untilMs && recurring.spans.some(isWritten)) {
      // Older timestamps must stay closable, or constant writes would stop historical reads at followers.
      this.#earlyHold = { from: addMs(ts, -EARLY_HOLD_MS), untilMs: nowMs + EARLY_HOLD_MS };
    }
  }

  #dropExpired(nowMs: number): void {
    // The holds expire in the order in which they were taken.
    if ((this.#holds[0]?.untilMs ?? Infinity) <= nowMs)
      this.#holds = this.#holds.filter(({ untilMs }) => untilMs > nowMs);
  }
}

/** Returns whether a read covers one of the sorted keys. It is of `start` alone if `end` is not above it. */
function readsAny(start: Key, end: Key, keys: readonly Key[]): boolean {
  const key = keys[lowerBound(keys, start)];
  return key !== undefined && (key === start || key < end);
}

function bytesOf(start: Key, end: Key): number {
  return start.length + end.length + READ_OVERHEAD_BYTES;
}
