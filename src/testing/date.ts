/** Parses the dates that tests pass to `setTime` and the option `now`. */
import { formatValue } from './checks.ts';
import { RealDate } from './real-time.ts';

const ISO_DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-][\d:]+)?)?$/;
/** PostgreSQL prints an offset's minutes and seconds only if they are not zero. */
const OFFSET = /^([+-])([01]\d|2[0-3])(?::?([0-5]\d)(?::([0-5]\d))?)?$/;
/** The start of the year 10000. The lower limit is 1970, where `uuidv7` begins. */
const END_MS = 253_402_300_800_000;

export function unixMsOfDate(date: unknown): number {
  const ms = typeof date === 'string' ? parsed(date) : valueOf(date);
  if (ms >= 0 && ms < END_MS) return ms;
  throw new RangeError(
    `invalid date ${formatValue(date)}; use a Date, Unix milliseconds or a string such as "2020-02-29T12:00:00Z", in the years 1970 to 9999`,
  );
}

/** `instanceof` would miss the dates of fake timers and of other realms. */
function valueOf(date: unknown): number {
  const isDate = Object.prototype.toString.call(date) === '[object Date]';
  return isDate || typeof date === 'number' ? Number(date) : NaN;
}

/** Returns NaN for other formats, and for days such as February 30. `Date.parse` accepts both. */
function parsed(text: string): number {
  const [, day = '', time, zone] = ISO_DATE.exec(text) ?? [];
  if (new RealDate(day).getUTCDate() !== Number(day.slice(-2))) return NaN;
  if (zone === undefined) return RealDate.parse(text);
  return RealDate.parse(`${day}T${time}Z`) - (zone === 'Z' ? 0 : offsetMsOf(zone));
}

function offsetMsOf(zone: string): number {
  const [, sign, hours, minutes = 0, seconds = 0] = OFFSET.exec(zone) ?? [];
  const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
  return sign === '-' ? -ms : ms;
}
