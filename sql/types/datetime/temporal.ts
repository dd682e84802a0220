/**
 * Arithmetic, rounding and time zone conversion for dates and timestamps. Parsing is in temporal-parse.ts, formatting
 * in temporal-format.ts, extraction and truncation in temporal-fields.ts, and intervals in interval.ts.
 *
 * A date is a number of days since 2000-01-01. A timestamp is a bigint of microseconds since the same epoch. Adding to
 * an infinite value leaves it infinite. A result that is out of range throws 22008.
 */
import {
  END_DATE_DAYS,
  END_TIMESTAMP,
  MICROS_PER_DAY,
  MICROS_PER_SECOND,
  MIN_DATE_DAYS,
  MIN_TIMESTAMP,
  civilFromDays,
  daysFromCivil,
  daysInMonth,
  floorDiv,
} from './calendar.ts';
import { TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY } from '../datum.ts';
import type { Interval } from '../datum.ts';
import { makeInterval, infiniteInterval, infiniteSign } from '../intervals/interval.ts';
import { roundMicros } from '../numeric/rounding.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { dateOutOfRange, timestampOutOfRange } from './temporal-errors.ts';
import { offsetAtLocal } from '../zones/time-zone.ts';
import type { TimeZone } from '../zones/time-zone.ts';

export function isInfiniteTimestamp(micros: bigint): boolean {
  return micros === TIMESTAMP_INFINITY || micros === TIMESTAMP_MINUS_INFINITY;
}

/** Converts a local time in `zone` to UTC. Both are in microseconds since 2000-01-01. */
export function utcOfLocal(local: bigint, zone: TimeZone): bigint {
  const seconds = Number(floorDiv(local, MICROS_PER_SECOND));
  return local - BigInt(offsetAtLocal(zone, seconds)) * MICROS_PER_SECOND;
}

export function localMicros(utc: bigint, zone: TimeZone): bigint {
  const seconds = Number(floorDiv(utc, MICROS_PER_SECOND));
  const offset = zone.offsetAt(seconds);
  return offset === 0 ? utc : utc + BigInt(offset) * MICROS_PER_SECOND;
}

export function checkTimestamp(micros: bigint, text?: string): bigint {
  if (micros < MIN_TIMESTAMP || micros >= END_TIMESTAMP) throw timestampOutOfRange(text);
  return micros;
}

/**
 * Rounds to `precision` fractional digits, as `timestamp(n)` does. Throws if rounding up exceeds the maximum timestamp.
 */
export function roundTimestamp(micros: bigint, precision: number): bigint {
  if (precision < 0 || precision >= 6 || isInfiniteTimestamp(micros)) return micros;
  return checkTimestamp(roundMicros(micros, precision));
}

export function addDays(date: number, count: number): number {
  if (!Number.isFinite(date)) return date;
  return checkDate(date + count);
}

/** Returns the difference in days. Throws 22008 if either date is infinite. */
export function subtractDates(a: number, b: number): number {
  if (!Number.isFinite(a) || !Number.isFinite(b)) {
    throw new SqlError('22008', 'cannot subtract infinite dates');
  }
  return a - b;
}

export function checkDate(days: number): number {
  if (days < MIN_DATE_DAYS || days >= END_DATE_DAYS) throw dateOutOfRange();
  return days;
}

export function timestampOfDate(date: number): bigint {
  if (!Number.isFinite(date)) return date > 0 ? TIMESTAMP_INFINITY : TIMESTAMP_MINUS_INFINITY;
  const micros = BigInt(date) * MICROS_PER_DAY;
  if (micros >= END_TIMESTAMP) {
    throw new SqlError('22008', 'date out of range for timestamp');
  }
  return micros;
}

export function timestamptzOfDate(date: number, zone: TimeZone): bigint {
  const local = timestampOfDate(date);
  return isInfiniteTimestamp(local) ? local : checkTimestamp(utcOfLocal(local, zone));
}

/**
 * Converts a date for comparison with timestamps. A date beyond the timestamp range sorts after all finite timestamps
 * but before infinity.
 */
export function microsOfDate(date: number, zone?: TimeZone): bigint {
  if (!Number.isFinite(date)) return timestampOfDate(date);
  const local = BigInt(date) * MICROS_PER_DAY;
  if (local >= END_TIMESTAMP) return TIMESTAMP_INFINITY - 1n;
  return zone === undefined ? local : utcOfLocal(local, zone);
}

export function dateOfTimestamp(micros: bigint): number {
  if (isInfiniteTimestamp(micros)) return micros > 0n ? Infinity : -Infinity;
  return Number(floorDiv(micros, MICROS_PER_DAY));
}

export function timeOfTimestamp(micros: bigint): bigint {
  return micros - floorDiv(micros, MICROS_PER_DAY) * MICROS_PER_DAY;
}

/** Converts an instant to the local time in `zone`. */
export function timestampOfTimestamptz(micros: bigint, zone: TimeZone): bigint {
  return isInfiniteTimestamp(micros) ? micros : localMicros(micros, zone);
}

export function timestamptzOfTimestamp(micros: bigint, zone: TimeZone): bigint {
  return isInfiniteTimestamp(micros) ? micros : checkTimestamp(utcOfLocal(micros, zone));
}

/** Adds the interval's months (clamping to the end of the month), then its days, then its time. */
export function addToTimestamp(micros: bigint, interval: Interval): bigint {
  if (isInfiniteTimestamp(micros) || infiniteSign(interval) !== 0)
    return infiniteSum(micros, interval);
  let value = micros;
  if (interval.months !== 0) value = addMonths(value, interval.months);
  return checkTimestamp(value + BigInt(interval.days) * MICROS_PER_DAY + interval.micros);
}

/**
 * Adds an interval. Months and days are added in local time, so the time of day is preserved across a daylight saving
 * transition.
 */
export function addToTimestamptz(micros: bigint, interval: Interval, zone: TimeZone): bigint {
  if (isInfiniteTimestamp(micros) || infiniteSign(interval) !== 0)
    return infiniteSum(micros, interval);
  let value = micros;
  if (interval.months !== 0) {
    value = utcOfLocal(addMonths(localMicros(value, zone), interval.months), zone);
  }
  if (interval.days !== 0) {
    const local = localMicros(value, zone);
    value = utcOfLocal(local + BigInt(interval.days) * MICROS_PER_DAY, zone);
  }
  return checkTimestamp(value + interval.micros);
}

/** Returns 1 for infinity, -1 for minus infinity, and 0 for a finite timestamp. */
export function infiniteTimestampSign(micros: bigint): number {
  return Number(micros === TIMESTAMP_INFINITY) - Number(micros === TIMESTAMP_MINUS_INFINITY);
}

function infiniteSum(micros: bigint, interval: Interval): bigint {
  const sign = infiniteTimestampSign(micros) + infiniteSign(interval);
  if (sign === 0) throw timestampOutOfRange();
  return sign > 0 ? TIMESTAMP_INFINITY : TIMESTAMP_MINUS_INFINITY;
}

/** Returns the microseconds by which an interval shifts a time of day. */
export function timeShiftOf(interval: Interval, isSubtracted = false): bigint {
  if (infiniteSign(interval) === 0) return interval.micros;
  throw new SqlError(
    '22008',
    isSubtracted
      ? 'cannot subtract infinite interval from time'
      : 'cannot add infinite interval to time',
  );
}

function addMonths(micros: bigint, months: number): bigint {
  const days = floorDiv(micros, MICROS_PER_DAY);
  const civil = civilFromDays(Number(days));
  const total = civil.year * 12 + civil.month - 1 + months;
  const year = Math.floor(total / 12);
  const month = total - year * 12 + 1;
  const day = Math.min(civil.day, daysInMonth(year, month));
  const moved = BigInt(daysFromCivil(year, month, day));
  return moved * MICROS_PER_DAY + (micros - days * MICROS_PER_DAY);
}

/** Adds microseconds to a time of day, wrapping around at midnight. */
export function shiftTime(micros: bigint, by: bigint): bigint {
  return timeOfTimestamp(micros + by);
}

/** Returns the difference as an interval of days and time, with no months. */
export function subtractTimestamps(a: bigint, b: bigint): Interval {
  if (isInfiniteTimestamp(a) || isInfiniteTimestamp(b)) {
    return infiniteInterval(infiniteTimestampSign(a) - infiniteTimestampSign(b));
  }
  const difference = a - b;
  const days = difference / MICROS_PER_DAY;
  return makeInterval(0, Number(days), difference - days * MICROS_PER_DAY);
}

/** Implements `age(a, b)`: the field-by-field difference of two local timestamps in years, months, days and time. */
export function ageBetween(a: bigint, b: bigint): Interval {
  if (isInfiniteTimestamp(a) || isInfiniteTimestamp(b)) return subtractTimestamps(a, b);
  if (a < b) {
    const flipped = ageBetween(b, a);
    return makeInterval(-flipped.months, -flipped.days, -flipped.micros);
  }
  const late = civilFromDays(dateOfTimestamp(a));
  const early = civilFromDays(dateOfTimestamp(b));
  let months = late.year * 12 + late.month - (early.year * 12 + early.month);
  let days = late.day - early.day;
  let micros = timeOfTimestamp(a) - timeOfTimestamp(b);
  if (micros < 0n) {
    micros += MICROS_PER_DAY;
    days--;
  }
  if (days < 0) {
    // Days are borrowed from the month of the earlier date.
    days += daysInMonth(early.year, early.month);
    months--;
  }
  return makeInterval(months, days, micros);
}
