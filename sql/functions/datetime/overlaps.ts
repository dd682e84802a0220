/**
 * Implements `(a, b) OVERLAPS (c, d)`, which tests whether two time periods share an instant. The second value of a
 * pair may be an interval that gives the period's length.
 */
import type { Interval } from '../../types/datum.ts';
import { BOOL, INTERVAL, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import {
  addToTimestamp,
  addToTimestamptz,
  shiftTime,
  timeShiftOf,
} from '../../types/datetime/temporal.ts';
import { shiftTimetz, unpackTimetz } from '../../types/datetime/time-tz.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { FormatContext } from '../../types/format-context.ts';

type Add = (start: bigint, by: Interval, ctx: FormatContext) => bigint;

const TIMES: readonly (readonly [SqlType<bigint>, Add])[] = [
  [TIME, (start, by) => shiftTime(start, timeShiftOf(by))],
  [TIMETZ, (start, by) => shiftTimetz(unpackTimetz(start), timeShiftOf(by))],
  [TIMESTAMP, (start, by) => addToTimestamp(start, by)],
  [TIMESTAMPTZ, (start, by, ctx) => addToTimestamptz(start, by, ctx.timeZone)],
];

export const OVERLAPS: readonly FunctionEntry[] = TIMES.flatMap(([type, add]) =>
  [type, INTERVAL].flatMap((firstEnd) =>
    [type, INTERVAL].map((secondEnd) =>
      entry(
        'overlaps',
        [type, firstEnd, type, secondEnd],
        BOOL,
        (a, b, c, d, ctx) => {
          const end = (start: bigint | null, by: bigint | Interval | null): bigint | null => {
            if (by === null || typeof by === 'bigint') return by;
            return start === null ? null : add(start, by, ctx);
          };
          return overlap(period(a, end(a, b)), period(c, end(c, d)));
        },
        { isStrict: false, volatility: type === TIMESTAMPTZ ? 'stable' : 'immutable' },
      ),
    ),
  ),
);

/** A period with its earlier endpoint first. A NULL endpoint comes last. */
type Period = readonly [start: bigint | null, end: bigint | null];

function period(start: bigint | null, end: bigint | null): Period {
  const isTurned = start === null || (end !== null && start > end);
  return isTurned ? [end, start] : [start, end];
}

/** Tests whether two periods overlap. Returns null if the answer depends on a NULL endpoint. */
function overlap(first: Period, second: Period): boolean | null {
  const isTurned = first[0] !== null && second[0] !== null && first[0] > second[0];
  const [early, late] = isTurned ? [second, first] : [first, second];
  const [start, end] = early;
  const [lateStart, lateEnd] = late;
  if (start === null || lateStart === null) return null;
  if (start === lateStart) return end === null || lateEnd === null ? null : true;
  if (end === null) return null;
  if (lateStart < end) return true;
  return lateEnd === null ? null : false;
}
