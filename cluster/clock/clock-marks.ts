/** Decides which samples of the clocks become marks (clock-history.ts), and for how long the marks are kept. */
import type { ClockMark, ClockReading } from '../../base/kv/clock-history.ts';
import { CLOCK_STEP_MIN_MS } from '../../base/kv/clock-history.ts';
import { CLOCK_GAP_MAX_MS, maxTimestamp, unixMsOf } from '../../base/timestamp.ts';

/** A little less than the interval between a node's samples. */
const MARK_EVERY_MS = 400;
/** Equal steps that nodes report within this time are one step. */
const SAME_STEP_MS = 3000;
/** The newest marks are all kept. Of the older ones, one in `THINNING` is kept. */
const RECENT_MARKS = 7200;
const THINNING = 60;
/** A mark takes about 150 bytes of every node's memory. */
const MARKS_MAX = 20_000;

export interface ClockSample extends ClockReading {
  readonly stepMs: number;
  /** The earliest wall time that a new step or gap affects. Undefined for the first sample of a process. */
  readonly fromMs: number | undefined;
  /** True if the difference between the nodes' wall clocks can explain the gap. */
  readonly hasCaughtUp: boolean;
}

/** Returns the mark that a sample adds. Several nodes take samples, so most of them add nothing. */
export function markOf(marks: readonly ClockMark[], sample: ClockSample): ClockMark | undefined {
  const { ts, wallMs, stepMs, fromMs } = sample;
  const last = marks.at(-1);
  const mark: ClockMark = {
    number: (last?.number ?? 0) + 1,
    ts: maxTimestamp(ts, last?.ts ?? ts),
    wallMs,
    isAhead: !sample.hasCaughtUp,
    stepMs,
  };
  if (stepMs !== 0) {
    const isKnown = marks.some(
      (each) =>
        Math.abs(each.stepMs - stepMs) < CLOCK_STEP_MIN_MS &&
        Math.abs(each.wallMs - wallMs) < SAME_STEP_MS,
    );
    return isKnown ? undefined : { ...mark, fromMs: fromMs ?? wallMs };
  }
  if (last !== undefined && ts <= last.ts) return undefined;
  // No node sees a step that happens while the cluster is down, so its size is estimated.
  const setBack = (ms: number): ClockMark => ({ ...mark, stepMs: -ms, fromMs: wallMs - ms });
  if (last?.isAhead === true) {
    if (wallMs < last.wallMs - CLOCK_GAP_MAX_MS) return setBack(last.wallMs - wallMs);
    // The gap has closed unobserved, because the cluster was down or ran an older release.
    const closedMs = Math.ceil(unixMsOf(last.ts));
    if (wallMs > closedMs + CLOCK_GAP_MAX_MS)
      return { ...mark, ts: last.ts, wallMs: closedMs, isAhead: false };
    return wallMs >= last.wallMs + MARK_EVERY_MS ? mark : undefined;
  }
  const gapMs = Math.round(unixMsOf(ts) - wallMs);
  if (gapMs <= CLOCK_GAP_MAX_MS || sample.hasCaughtUp) return undefined;
  return fromMs === undefined ? setBack(gapMs) : { ...mark, fromMs };
}

/** Returns the marks to keep. Thinning spares steps and the ends of gaps, so it loses precision but no period. */
export function keptMarks(marks: readonly ClockMark[]): readonly ClockMark[] {
  const recent = (marks.at(-1)?.number ?? 0) - RECENT_MARKS;
  return marks
    .filter(
      ({ number, isAhead, fromMs }) =>
        number > recent ||
        !isAhead ||
        fromMs !== undefined ||
        (number % THINNING === 0 && number > recent - RECENT_MARKS * THINNING),
    )
    .slice(-MARKS_MAX);
}
