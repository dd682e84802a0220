/** Parses durations such as "10 minutes", and intervals as PostgreSQL prints them, such as "1 mon 2 days 03:00:00". */
import { RealDate } from './real-time.ts';

/** As in a SQL interval, months are separate, because their length depends on the date. */
export interface Interval {
  readonly months: number;
  readonly ms: number;
}

const DAY_MS = 86_400_000;
const UNITS: readonly (readonly [RegExp, Interval])[] = [
  [/^(ms|milliseconds?)$/, { months: 0, ms: 1 }],
  [/^(s|secs?|seconds?)$/, { months: 0, ms: 1000 }],
  [/^(m|mins?|minutes?)$/, { months: 0, ms: 60_000 }],
  [/^(h|hours?)$/, { months: 0, ms: 3_600_000 }],
  [/^(d|days?)$/, { months: 0, ms: DAY_MS }],
  [/^(w|weeks?)$/, { months: 0, ms: 7 * DAY_MS }],
  [/^(mons?|months?)$/, { months: 1, ms: 0 }],
  [/^(y|years?)$/, { months: 12, ms: 0 }],
];
const INVALID: Interval = { months: NaN, ms: NaN };
const PART = /\s*(\d+(?:\.\d+)?)\s*([a-z]+)\s*/gy;
const CLOCK = /(?<=^|\s)(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$/;

export function intervalOf(duration: unknown): Interval {
  const { months, ms } =
    typeof duration === 'string' ? parsed(duration.toLowerCase()) : { months: 0, ms: duration };
  if (typeof ms === 'number' && ms >= 0 && Number.isFinite(ms) && Number.isInteger(months)) {
    return { months, ms };
  }
  throw new RangeError(
    `invalid duration "${String(duration)}"; use a number of milliseconds, or a string such as "10 minutes" with a unit from ms to years, and only whole months`,
  );
}

/**
 * Returns the length of an interval that begins at a Unix time, or Infinity if it ends beyond all dates. Months are
 * counted in UTC. As in PostgreSQL, a day that the last month lacks becomes that month's last day.
 */
export function millisecondsFrom(startMs: number, { months, ms }: Interval): number {
  const start = new RealDate(startMs);
  const [year, month, day] = [start.getUTCFullYear(), start.getUTCMonth(), start.getUTCDate()];
  const endMs = Math.min(
    RealDate.UTC(year, month + months, day),
    RealDate.UTC(year, month + months + 1, 0),
  );
  return Number.isNaN(endMs) ? Infinity : endMs - RealDate.UTC(year, month, day) + ms;
}

function parsed(written: string): Interval {
  const text = written.replace(CLOCK, '$1 h $2 m $3 s');
  const parts = [...text.matchAll(PART)];
  if (text === '' || parts.map(([part]) => part).join('') !== text) return INVALID;
  let [months, ms] = [0, 0];
  for (const [, count, word = ''] of parts) {
    const unit = UNITS.find(([name]) => name.test(word))?.[1] ?? INVALID;
    months += Number(count) * unit.months;
    ms += Number(count) * unit.ms;
  }
  return { months, ms };
}
