/**
 * One scan's use of the dead spans (dead-spans.ts). A *run* is the stretch of keys since the scan's last row. This class
 * counts the keys stepped over in it, says when to look for a skip, and records the run when it ends.
 *
 * A run never crosses an await: a write could arrive behind the scan's position before the run is recorded.
 */
import { bulkSizes } from '../../src/base/bulk-sizes.ts';
import type { Key } from '../../src/base/span.ts';
import { keyAfter } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import type { DeadSpans } from './dead-spans.ts';

export class DeadRun {
  /** Keys stepped over by the whole scan. */
  total = 0;
  readonly #spans: DeadSpans;
  readonly #generation: number;
  readonly #isReverse: boolean;
  /** The timestamp that runs are recorded with. */
  readonly #recordTs: Timestamp;
  /** The run begins at this position, or behind this key if `#isAfterRow`. */
  #origin: Key;
  #isAfterRow = false;
  #steps = 0;
  #hasSkipped = false;

  constructor(spans: DeadSpans, origin: Key, isReverse: boolean, recordTs: Timestamp) {
    this.#spans = spans;
    this.#generation = spans.generation;
    this.#origin = origin;
    this.#isReverse = isReverse;
    this.#recordTs = recordTs;
  }

  /** Whether the scan has used up one batch's limit of work without finding a row. */
  get isExhausted(): boolean {
    return this.total >= bulkSizes.deadKeysMax;
  }

  /** Counts a key without a row. Returns true if the scan should try to `skip`, or is exhausted. */
  step(): boolean {
    this.#spans.steppedCount++;
    this.total++;
    return ++this.#steps % bulkSizes.deadRunKeys === 0 || this.isExhausted;
  }

  /** The position from which a scan at `ts` may continue instead; `bound` is where the scan ends. */
  skip(position: Key, bound: Key, ts: Timestamp): Key {
    if (this.#spans.count === 0) return position;
    const next = this.#isReverse
      ? this.#spans.skipBackward({ start: bound, end: position }, ts)
      : this.#spans.skipForward({ start: position, end: bound }, ts);
    this.#hasSkipped ||= next !== position;
    return next;
  }

  /** The key has a row, or may have one. */
  endAtRow(key: Key): void {
    if (this.#steps > 0 || this.#hasSkipped) this.endAt(this.#isReverse ? keyAfter(key) : key);
    this.#origin = key;
    this.#isAfterRow = true;
  }

  /** The scan ends or waits at this position. */
  endAt(position: Key): void {
    const isLong = this.#steps >= bulkSizes.deadRunKeys;
    if ((isLong || this.#hasSkipped) && this.#spans.generation === this.#generation) {
      const span = this.#isReverse
        ? { start: position, end: this.#origin }
        : { start: this.#isAfterRow ? keyAfter(this.#origin) : this.#origin, end: position };
      // Short scans inside a long dead span must not cut it into pieces.
      if (isLong || this.#spans.sharesBoundWith(span)) this.#spans.add(span, this.#recordTs);
    }
    this.#origin = position;
    this.#isAfterRow = false;
    this.#steps = 0;
    this.#hasSkipped = false;
  }
}
