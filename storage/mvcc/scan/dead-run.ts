/**
 * Connects one scan to the dead spans (dead-spans.ts). A *run* is the sequence of deleted keys since the scan's last
 * row. This class counts those keys, tells the scan when to try a skip, and records the run as a dead span when it
 * ends.
 *
 * A run never crosses an await, because a write could land in the part already scanned before the run is recorded.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Key } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { DeadSpans } from '../cache/dead-spans.ts';

/** A synchronous lookup in the engine takes about as long as stepping over this many keys. */
const LOOKUP_KEYS = 8;

export class DeadRun {
  /** Number of deleted keys that the whole scan has stepped over. */
  total = 0;
  #lookups = 0;
  readonly #spans: DeadSpans;
  readonly #generation: number;
  readonly #isReverse: boolean;
  /** The timestamp that runs are recorded with. */
  readonly #recordTs: Timestamp;
  /**
   * The position at which the current run begins. If `#isAfterRow` is true, this is a row's key, and the run begins
   * just after it.
   */
  #origin: Key;
  #isAfterRow = false;
  #steps = 0;
  #hasSkipped = false;
  /** True if only an await separates this run from a recorded one. It is then recorded however short it is. */
  #isContinued = false;
  /** True if the last skip advanced. Such a skip often stops at a recent write, after which the dead span continues. */
  #isInDeadSpan = false;

  constructor(spans: DeadSpans, origin: Key, isReverse: boolean, recordTs: Timestamp) {
    this.#spans = spans;
    this.#generation = spans.generation;
    this.#origin = origin;
    this.#isReverse = isReverse;
    this.#recordTs = recordTs;
  }

  /** Whether the scan has spent as much time on deleted keys and lookups as one batch may. */
  get isExhausted(): boolean {
    return this.total + this.#lookups * LOOKUP_KEYS >= bulkSizes.deadKeysMax.value;
  }

  /** Counts a key without a row. Returns true if the scan should try to `skip`, or is exhausted. */
  step(): boolean {
    this.#spans.steppedCount++;
    this.total++;
    return (
      ++this.#steps % bulkSizes.deadRunKeys.value === 0 || this.#isInDeadSpan || this.isExhausted
    );
  }

  /**
   * Returns the position to which a scan at `ts` can skip, or `position` if it cannot. `bound` is where the scan ends.
   */
  skip(position: Key, bound: Key, ts: Timestamp): Key {
    if (this.#spans.count === 0) return position;
    const next = this.#isReverse
      ? this.#spans.skipBackward({ start: bound, end: position }, ts)
      : this.#spans.skipForward({ start: position, end: bound }, ts);
    this.#isInDeadSpan = next !== position;
    this.#hasSkipped ||= this.#isInDeadSpan;
    return next;
  }

  /** Returns the next key that a scan at `position` can meet, if a dead span follows that key directly. */
  loneKeyAt(position: Key, ts: Timestamp): Key | undefined {
    if (this.#spans.count === 0) return undefined;
    if (!this.#isReverse)
      return this.#spans.contains(keyAfter(position), ts) ? position : undefined;
    const key = position.slice(0, -1) as Key;
    return position.endsWith('\0') && this.#spans.containsBelow(key, ts) ? key : undefined;
  }

  noteLookup(): void {
    this.#lookups++;
  }

  /** Ends the current run at a key that has a row, or may have one. */
  endAtRow(key: Key): void {
    if (this.#steps > 0 || this.#hasSkipped || this.#isContinued)
      this.endAt(this.#isReverse ? keyAfter(key) : key);
    this.#isContinued = false;
    this.#origin = key;
    this.#isAfterRow = true;
  }

  /** Ends the current run because the scan finishes or awaits at this position. */
  endAt(position: Key): void {
    const isLong = this.#isContinued || this.#steps >= bulkSizes.deadRunKeys.value;
    if ((isLong || this.#hasSkipped) && this.#spans.generation === this.#generation) {
      const span = this.#isReverse
        ? { start: position, end: this.#origin }
        : { start: this.#isAfterRow ? keyAfter(this.#origin) : this.#origin, end: position };
      // Short scans inside a long dead span must not cut it into pieces.
      this.#isContinued = isLong || this.#spans.sharesBoundWith(span);
      if (this.#isContinued) this.#spans.add(span, this.#recordTs);
    }
    this.#origin = position;
    this.#isAfterRow = false;
    this.#steps = 0;
    this.#hasSkipped = false;
  }
}
