/**
 * Relates wall times to timestamps. A timestamp normally equals the wall time, but the cluster's clock never goes back.
 * After the wall clocks are set back, it almost stands still until they have caught up. When they are set forward, it
 * skips a period.
 *
 * The cluster stores a *clock mark* for each such step, and two per second while its clock is ahead
 * (clock-recorder.ts). The marks are catalog rows, so backups contain them. A cluster whose clocks were never set has
 * none.
 */
import { must } from '../assert.ts';
import { type Key, type Span, prefixSpan } from '../span.ts';
import type { Timestamp } from '../timestamp.ts';
import {
  TS_ZERO,
  addMs,
  maxTimestamp,
  minTimestamp,
  timestampOfUnixMs,
  unixMsOf,
} from '../timestamp.ts';
import { CATALOG_SPAN } from './keyspace.ts';

export const CLOCK_MARKS_SPAN: Span = prefixSpan(`${CATALOG_SPAN.start}C` as Key);
/** A smaller adjustment of the wall clocks is not a step. */
export const CLOCK_STEP_MIN_MS = 2000;
/** A relative time is rounded down to a mark by at most this much. */
const ROUNDING_MAX_MS = 1000;
/** A relative time that is this recent means the present. */
const PRESENT_MS = 100;
/** Commits move a standing clock by less than this between two marks. More is a jump, for example at a restart. */
const CREEP_MAX_MS = 40;

/** What the cluster's clock and the wall clocks showed at one moment. */
export interface ClockReading {
  readonly ts: Timestamp;
  readonly wallMs: number;
}

export interface ClockMark extends ClockReading {
  /** Consecutive, from 1 on. Old marks are thinned out. */
  readonly number: number;
  /** True if the cluster's clock was ahead from this mark to the next. */
  readonly isAhead: boolean;
  /** How far the wall clocks were set forward just before this mark. Negative if they were set back. */
  readonly stepMs: number;
  /** Set at a step, and where a gap begins. The wall times from this one to `wallMs` are not timestamps either. */
  readonly fromMs?: number;
}

export function decodeClockMark(value: Uint8Array): ClockMark {
  return JSON.parse(Buffer.from(value).toString()) as ClockMark;
}

export interface PastMoment {
  readonly ts: Timestamp;
  /** False if no mark is near, or if the wall clocks have been set since, so that the elapsed time is uncertain. */
  readonly isReliable: boolean;
}

export class ClockHistory {
  readonly marks: readonly ClockMark[];
  readonly now: ClockReading;

  constructor(marks: readonly ClockMark[], now: ClockReading) {
    this.marks = marks;
    this.now = now;
  }

  /** How far the cluster's clock is ahead of the wall clocks. */
  get gapMs(): number {
    return Math.max(0, unixMsOf(this.now.ts) - this.now.wallMs);
  }

  /** Returns the nearest known moments of a wall time, or undefined if the time equals its timestamp. */
  readingsNear(wallMs: number): readonly ClockReading[] | undefined {
    const { marks } = this;
    const during = marks.findLastIndex(
      (mark, i) => mark.isAhead && mark.wallMs <= wallMs && wallMs <= this.#wallEndOf(i),
    );
    if (during >= 0) return marks.slice(during, during + 2);
    const step = marks.findLastIndex(
      (mark) => (mark.fromMs ?? Infinity) < wallMs && wallMs < mark.wallMs,
    );
    return step < 0 ? undefined : [{ ts: this.#locate(wallMs, step).ts, wallMs }];
  }

  /** Returns the last wall time that belongs to a mark at which the cluster's clock was ahead. */
  #wallEndOf(index: number): number {
    const next = this.marks[index + 1];
    if (next === undefined) return this.now.wallMs + CLOCK_STEP_MIN_MS;
    if (next.isAhead || next.stepMs !== 0) return next.wallMs - next.stepMs;
    // A gap counts as closed shortly before the wall clocks have caught up.
    return Math.max(next.wallMs, unixMsOf(next.ts));
  }

  /** Returns whether the cluster's clock showed `ts` while it stood still. */
  stoodAt(ts: Timestamp): boolean {
    return this.marks.some((mark, i) => {
      const next = this.marks[i + 1] ?? this.now;
      const end = next.ts < addMs(mark.ts, CREEP_MAX_MS) ? next.ts : mark.ts;
      return mark.isAhead && addMs(mark.ts, -1) <= ts && ts <= addMs(end, 1);
    });
  }

  ago(ms: number): PastMoment {
    const { marks, now } = this;
    const last = marks.at(-1);
    if (last === undefined || (!last.isAhead && last.wallMs <= now.wallMs - ms)) {
      const ts = Math.round(addMs(now.ts, -ms)) as Timestamp;
      return { ts: maxTimestamp(last?.ts ?? TS_ZERO, ts), isReliable: true };
    }
    if (ms <= PRESENT_MS) return { ts: now.ts, isReliable: true };
    return this.#locate(now.wallMs - ms, marks.length - 1);
  }

  /** Returns a timestamp that is at least `ms` old, whether the wall clocks were right before their steps or after. */
  atLeastAgo(ms: number): Timestamp {
    return minTimestamp(this.ago(ms).ts, timestampOfUnixMs(this.now.wallMs - ms));
  }

  /** Finds the moment of a wall time, by the wall clocks as they were set at the mark `index`. */
  #locate(wallMs: number, index: number): PastMoment {
    let shownMs = wallMs;
    let at = index;
    for (; at >= 0 && must(this.marks[at]).wallMs > shownMs; at--)
      shownMs -= must(this.marks[at]).stepMs;
    const mark = this.marks[at];
    const isSameClock = Math.abs(shownMs - wallMs) < CLOCK_STEP_MIN_MS;
    if (mark?.isAhead === true)
      return { ts: mark.ts, isReliable: isSameClock && shownMs - mark.wallMs <= ROUNDING_MAX_MS };
    const ts = maxTimestamp(mark?.ts ?? TS_ZERO, timestampOfUnixMs(shownMs));
    return { ts: minTimestamp(ts, (this.marks[at + 1] ?? this.now).ts), isReliable: isSameClock };
  }

  /** Returns the time since a timestamp. A step forward counts as elapsed time, because a paused machine causes one. */
  ageMsOf(ts: Timestamp): number {
    const { marks, now } = this;
    const at = marks.findLastIndex((mark) => mark.ts <= ts);
    const mark = marks[at];
    const stepsMs = marks.slice(at + 1).reduce((sum, { stepMs }) => sum + stepMs, 0);
    const thenMs = (mark?.isAhead === true ? mark.wallMs : unixMsOf(ts)) + Math.min(0, stepsMs);
    const nowMs = marks.at(-1)?.isAhead === true ? now.wallMs : unixMsOf(now.ts);
    return Math.max(0, Math.round(nowMs - thenMs));
  }
}
