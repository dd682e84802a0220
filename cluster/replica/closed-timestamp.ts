/**
 * The closed timestamp of a replica (TXN-19). Data at or below it is final, so it can be read without contacting
 * another node. The range's leader periodically announces a closed timestamp together with a log index (see
 * `closed-timestamps.ts`). Once the replica has applied that index, the timestamp stays closed permanently, across leader
 * changes and in both halves of a split.
 */
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../base/timestamp.ts';

interface ClosedMark {
  readonly ts: Timestamp;
  readonly index: number;
}

export class ClosedTimestamp {
  #ts: Timestamp;
  /** The oldest and the newest announcement whose log entry is not applied yet. Those in between are dropped. */
  #next: ClosedMark | undefined;
  #newest: ClosedMark | undefined;

  constructor(ts = TS_ZERO) {
    this.#ts = ts;
  }

  /** Records a leader's announcement that the range is closed at `ts` as of log index `index`. */
  note(ts: Timestamp, index: number): void {
    const mark = { ts, index };
    if (this.#next === undefined) this.#next = mark;
    else this.#newest = mark;
  }

  /** Returns the closed timestamp of a replica that has applied up to `appliedIndex`, or 0 if none is known. */
  at(appliedIndex: number): Timestamp {
    while (this.#next !== undefined) {
      const { ts, index } = this.#next;
      if (index > appliedIndex) break;
      this.#ts = maxTimestamp(this.#ts, ts);
      this.#next = this.#newest;
      this.#newest = undefined;
    }
    return this.#ts;
  }
}
