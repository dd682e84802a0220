/**
 * Parses the date, time and timestamp types. ISO dates and timestamps take a fast path, and all other input goes
 * through datetime-reader.ts. Invalid syntax throws 22007, an out-of-range field 22008, and a bad time zone 22009 or
 * 22023.
 */
import {
  END_DATE_DAYS,
  MICROS_PER_DAY,
  MICROS_PER_SECOND,
  MIN_DATE_DAYS,
  UNIX_EPOCH_DAYS,
  daysFromCivil,
  daysInMonth,
} from './calendar.ts';
import { readDatetime, readTimeOfDay } from './datetime-reader.ts';
import type { DatetimeFields } from './datetime-reader.ts';
import { TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY } from '../datum.ts';
import type { ReadContext } from '../format-context.ts';
import { badDatetime, dateOutOfRange } from './temporal-errors.ts';
import { checkTimestamp, utcOfLocal } from './temporal.ts';
import type { ZonedTime } from './time-tz.ts';

const ISO_DATE = /^(\d{4})-(\d{2})-(\d{2})$/;
const ISO =
  /^(\d{4})-(\d{2})-(\d{2})(?:[ T](\d{2}):(\d{2})(?::(\d{2})(?:\.(\d{1,6}))?)?(?:(Z)|([+-]\d{2})(?::?(\d{2}))?)?)?$/;

/** Parses a date into days since 2000-01-01, or an infinity. */
export function parseDate(text: string, ctx: ReadContext): number {
  const iso = ISO_DATE.exec(text);
  const known = iso === null ? undefined : isoDays(iso);
  if (known !== undefined) return known;
  const { moment, days } = read('date', text, ctx, readDatetime);
  if (moment === 'epoch') return -UNIX_EPOCH_DAYS;
  if (moment !== undefined) return moment === 'infinity' ? Infinity : -Infinity;
  if (days < MIN_DATE_DAYS || days >= END_DATE_DAYS) throw dateOutOfRange(text);
  return days;
}

/** Parses a time into microseconds since midnight. A date or time zone in the input is validated and then ignored. */
export function parseTime(text: string, ctx: ReadContext): bigint {
  return read('time', text, ctx, readTimeOfDay).micros;
}

/**
 * Parses a `timetz`. Without a zone in the input, it uses the session zone's offset on the given date, or today if no
 * date is given.
 */
export function parseTimetz(text: string, ctx: ReadContext): ZonedTime {
  return read('time with time zone', text, ctx, readTimeOfDay);
}

/**
 * Parses a `timestamp` into local microseconds since 2000-01-01. As in PostgreSQL, a time zone in the input is ignored.
 */
export function parseTimestamp(text: string, ctx: ReadContext): bigint {
  const iso = isoTimestamp(text);
  if (iso !== undefined) return iso.local;
  const { moment, days, micros } = read('timestamp', text, ctx, readDatetime);
  if (moment !== undefined) return momentMicros(moment);
  return checkTimestamp(BigInt(days) * MICROS_PER_DAY + micros, text);
}

/**
 * Parses a `timestamptz` into microseconds since 2000-01-01 UTC. Without a zone in the input, it uses the session's
 * zone.
 */
export function parseTimestamptz(text: string, ctx: ReadContext): bigint {
  const iso = isoTimestamp(text);
  if (iso !== undefined) {
    if (iso.offset === undefined) return utcOfLocal(iso.local, ctx.timeZone);
    return iso.local - BigInt(iso.offset) * MICROS_PER_SECOND;
  }
  const fields = read('timestamp with time zone', text, ctx, readDatetime);
  if (fields.moment !== undefined) return momentMicros(fields.moment);
  const local = BigInt(fields.days) * MICROS_PER_DAY + fields.micros;
  return checkTimestamp(local - BigInt(fields.offset) * MICROS_PER_SECOND, text);
}

function read(
  typeName: string,
  text: string,
  ctx: ReadContext,
  reader: (text: string, ctx: ReadContext) => DatetimeFields,
): DatetimeFields {
  try {
    return reader(text, ctx);
  } catch (error) {
    throw badDatetime(typeName, text, error);
  }
}

function momentMicros(moment: 'infinity' | '-infinity' | 'epoch'): bigint {
  if (moment === 'epoch') return BigInt(-UNIX_EPOCH_DAYS) * MICROS_PER_DAY;
  return moment === 'infinity' ? TIMESTAMP_INFINITY : TIMESTAMP_MINUS_INFINITY;
}

/**
 * Converts a matched ISO date to days. Returns undefined if the date does not exist, so that the general parser reports
 * the error.
 */
function isoDays(match: RegExpExecArray): number | undefined {
  const [year, month, day] = [Number(match[1]), Number(match[2]), Number(match[3])];
  if (year === 0 || month < 1 || month > 12 || day < 1 || day > daysInMonth(year, month)) {
    return undefined;
  }
  return daysFromCivil(year, month, day);
}

interface IsoTimestamp {
  readonly local: bigint;
  /** UTC offset in seconds east, if the input has one. */
  readonly offset: number | undefined;
}

/** Parses an ISO timestamp on the fast path. Returns undefined for other formats and for out-of-range fields. */
function isoTimestamp(text: string): IsoTimestamp | undefined {
  const match = ISO.exec(text);
  const days = match === null ? undefined : isoDays(match);
  if (match === null || days === undefined) return undefined;
  const [hour, minute, second] = [
    Number(match[4] ?? 0),
    Number(match[5] ?? 0),
    Number(match[6] ?? 0),
  ];
  if (hour > 23 || minute > 59 || second > 59) return undefined;
  const fraction = match[7];
  const micros = fraction === undefined ? 0 : Number(fraction.padEnd(6, '0'));
  const seconds = days * 86400 + (hour * 60 + minute) * 60 + second;
  const local = BigInt(seconds) * MICROS_PER_SECOND + BigInt(micros);
  if (match[8] !== undefined) return { local, offset: 0 };
  if (match[9] === undefined) return { local, offset: undefined };
  const hours = Number(match[9]);
  const minutes = Number(match[10] ?? 0);
  if (Math.abs(hours) > 15 || minutes > 59) return undefined;
  const isWest = match[9].startsWith('-');
  return { local, offset: hours * 3600 + (isWest ? -minutes : minutes) * 60 };
}
