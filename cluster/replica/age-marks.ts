/**
 * Finds the timestamp that was current a given time ago. Age is measured with the monotonic clock, because timestamps
 * jump when a wall clock is wrong. The marks belong to the node, so a split or a new leader does not restart the count.
 */
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO } from '../../base/timestamp.ts';

interface Mark {
  readonly atMs: number;
  readonly ts: Timestamp;
}

/** Number of marks recorded per `ageMs`, which sets the resolution. */
const MARKS = 60;

export class AgeMarks {
  readonly #ageMs: number;
  /** Marks younger than `ageMs`, oldest first. */
  readonly #marks: Mark[] = [];
  /** A timestamp that was current at least `ageMs` before the last `note`. Zero if the node has not run that long. */
  aged: Timestamp = TS_ZERO;

  constructor(ageMs: number) {
    this.#ageMs = ageMs;
  }

  /** Records that `ts` is current now. */
  note(nowMs: number, ts: Timestamp): void {
    const marks = this.#marks;
    const last = marks.at(-1);
    if (last === undefined || nowMs - last.atMs >= this.#ageMs / MARKS) {
      marks.push({ atMs: nowMs, ts });
    }
    for (let first = marks[0]; first && nowMs - first.atMs >= this.#ageMs; first = marks[0]) {
      this.aged = first.ts;
      marks.shift();
    }
  }
}

/** The two ages that bound the garbage collection threshold of a range. */
export class VersionAges {
  /** Replaced versions older than this are collected even if a transaction may still read them. */
  readonly retention: AgeMarks;
  /** Versions younger than this age are kept for AS OF SYSTEM TIME, even if no transaction reads them. */
  readonly history: AgeMarks;

  constructor(retentionMs: number, historyMs: number) {
    this.retention = new AgeMarks(retentionMs);
    this.history = new AgeMarks(historyMs);
  }

  note(nowMs: number, ts: Timestamp): void {
    this.retention.note(nowMs, ts);
    this.history.note(nowMs, ts);
  }
}
