/**
 * Field extraction (EXTRACT, `date_part`) and truncation (`date_trunc`) for dates, times and intervals. EXTRACT returns
 * `numeric` with PostgreSQL's scales: 0 for whole fields, 3 for milliseconds, and 6 for seconds and epoch.
 */
import { SqlError } from '../../errors/sql-error.ts';
import {
  MICROS_PER_DAY,
  MICROS_PER_HOUR,
  MICROS_PER_MINUTE,
  MICROS_PER_SECOND,
  UNIX_EPOCH_DAYS,
  civilFromDays,
  dayOfWeek,
  dayOfYear,
  daysFromCivil,
  floorDiv,
  isoDayOfWeek,
  isoWeek,
  isoWeekStart,
} from './calendar.ts';
import type { Interval } from '../datum.ts';
import {
  addDecimals,
  divideDecimals,
  makeDecimal,
  decimalOfBigint,
  DECIMAL_INFINITY,
  DECIMAL_MINUS_INFINITY,
  decimalOfInteger,
} from '../numeric/decimal.ts';
import type { Decimal } from '../numeric/decimal.ts';
import { DATETIME_WORDS, wordKey } from './datetime-tokens.ts';
import { makeInterval, infiniteSign } from '../intervals/interval.ts';
import { addDays, isInfiniteTimestamp } from './temporal.ts';
import { TIME_UNITS } from './time-units.ts';

/** Fields that EXTRACT accepts in addition to the time units. */
const OTHER_FIELDS: ReadonlyMap<string, string> = new Map([
  ...['epoch', 'dow', 'doy', 'isodow', 'isoyear'].map((name) => [name, name] as const),
  ...['julian', 'jd', 'j'].map((name) => [name, 'julian'] as const),
]);

/**
 * Returns the canonical name of a field. A special value such as `now` gives `other`, which no type supports. An
 * unknown word is returned as its lookup key.
 */
function fieldName(text: string): string {
  const key = wordKey(text.toLowerCase());
  const field = TIME_UNITS.get(key) ?? OTHER_FIELDS.get(key);
  return field ?? (DATETIME_WORDS.get(key)?.kind === 'moment' ? 'other' : key);
}

/**
 * Extracts a field from a local timestamp. Returns null if the timestamp is infinite and lacks the field. For
 * `timestamptz`, `offset` is the UTC offset in seconds east.
 */
export function extractFromTimestamp(
  text: string,
  micros: bigint,
  typeName: string,
  offset?: number,
): Decimal | null {
  const field = fieldName(text);
  if (isInfiniteTimestamp(micros)) return extractInfinite(field, text, micros > 0n, typeName);
  const days = Number(floorDiv(micros, MICROS_PER_DAY));
  const time = micros - BigInt(days) * MICROS_PER_DAY;
  const clock = extractClock(field, time);
  if (clock !== undefined) return clock;
  const dated = extractDateField(field, days);
  if (dated !== undefined) return decimalOfInteger(dated);
  switch (field) {
    case 'epoch': {
      const utc = micros - BigInt(offset ?? 0) * MICROS_PER_SECOND;
      return makeDecimal(utc + BigInt(UNIX_EPOCH_DAYS) * MICROS_PER_DAY, 6);
    }
    case 'julian': {
      const part = divideDecimals(decimalOfBigint(time), decimalOfBigint(MICROS_PER_DAY));
      return addDecimals(decimalOfInteger(days + 2451545), part);
    }
    case 'timezone':
    case 'timezone_hour':
    case 'timezone_minute':
      if (offset !== undefined) return decimalOfInteger(zoneField(field, offset));
      throw notSupportedField(text, typeName);
    case 'other':
      throw notSupportedField(text, typeName);
    default:
      throw unknownField(text, typeName);
  }
}

/** Returns whether the field is a recognized word that types without a time zone do not support. */
function isOtherField(field: string): boolean {
  return field === 'other' || field.startsWith('timezone');
}

function zoneField(field: string, offset: number): number {
  if (field === 'timezone') return offset;
  return field === 'timezone_hour' ? Math.trunc(offset / 3600) : Math.trunc(offset / 60) % 60;
}

export function extractFromDate(text: string, days: number): Decimal | null {
  const field = fieldName(text);
  if (isOtherField(field) || extractClock(field, 0n) !== undefined) {
    throw notSupportedField(text, 'date');
  }
  if (!Number.isFinite(days)) return extractInfinite(field, text, days > 0, 'date');
  if (field === 'epoch') return decimalOfInteger((days + UNIX_EPOCH_DAYS) * 86400);
  if (field === 'julian') return decimalOfInteger(days + 2451545);
  const value = extractDateField(field, days);
  if (value !== undefined) return decimalOfInteger(value);
  throw unknownField(text, 'date');
}

/** Extracts a field from a time of day. For `timetz`, `offset` is the UTC offset in seconds east. */
export function extractFromTime(text: string, micros: bigint, offset?: number): Decimal {
  const field = fieldName(text);
  const typeName = offset === undefined ? 'time without time zone' : 'time with time zone';
  if (field === 'epoch') return makeDecimal(micros - BigInt(offset ?? 0) * MICROS_PER_SECOND, 6);
  if (offset !== undefined && field.startsWith('timezone'))
    return decimalOfInteger(zoneField(field, offset));
  const value = extractClock(field, micros);
  if (value !== undefined) return value;
  const isOfDate = extractDateField(field, 0) !== undefined || field === 'julian';
  if (isOfDate || isOtherField(field)) {
    throw notSupportedField(text, typeName);
  }
  throw unknownField(text, typeName);
}

export function extractFromInterval(text: string, value: Interval): Decimal | null {
  const field = fieldName(text);
  const finite = intervalField(field, text, value);
  if (infiniteSign(value) === 0) return finite;
  // The hours and days of an interval grow without limit, like its epoch.
  return extractInfinite(
    field === 'hour' || field === 'day' ? 'epoch' : field,
    text,
    value.months > 0,
    'interval',
  );
}

function intervalField(field: string, text: string, value: Interval): Decimal {
  const years = Math.trunc(value.months / 12);
  switch (field) {
    case 'week':
      return decimalOfInteger(Math.trunc(value.days / 7));
    case 'hour':
      return decimalOfBigint(value.micros / MICROS_PER_HOUR);
    case 'day':
      return decimalOfInteger(value.days);
    case 'month':
      return decimalOfInteger(value.months % 12);
    case 'quarter':
      return decimalOfInteger(Math.trunc((value.months % 12) / 3) + (value.months < 0 ? -1 : 1));
    case 'year':
      return decimalOfInteger(years);
    case 'decade':
      return decimalOfInteger(Math.trunc(years / 10));
    case 'century':
      return decimalOfInteger(Math.trunc(years / 100));
    case 'millennium':
      return decimalOfInteger(Math.trunc(years / 1000));
    case 'epoch': {
      // For the epoch of an interval, a year has 365.25 days and a month has 30.
      const days = years * 365.25 + (value.months % 12) * 30 + value.days;
      return makeDecimal(BigInt(days * 86400) * MICROS_PER_SECOND + value.micros, 6);
    }
    default: {
      const clock = extractClock(field, value.micros);
      if (clock !== undefined) return clock;
      const isOther = extractDateField(field, 0) !== undefined || field === 'julian';
      if (isOther || field.startsWith('timezone')) {
        throw notSupportedField(text, 'interval');
      }
      throw unknownField(text, 'interval');
    }
  }
}

/** Extracts a time-of-day field, which has the same sign as `micros`. Returns undefined for other fields. */
function extractClock(field: string, micros: bigint): Decimal | undefined {
  switch (field) {
    case 'hour':
      return decimalOfBigint(micros / MICROS_PER_HOUR);
    case 'minute':
      return decimalOfBigint((micros / MICROS_PER_MINUTE) % 60n);
    case 'second':
      return makeDecimal(micros % MICROS_PER_MINUTE, 6);
    case 'millisecond':
      return makeDecimal(micros % MICROS_PER_MINUTE, 3);
    case 'microsecond':
      return decimalOfBigint(micros % MICROS_PER_MINUTE);
    default:
      return undefined;
  }
}

function extractDateField(field: string, days: number): number | undefined {
  const { year, month, day } = civilFromDays(days);
  switch (field) {
    case 'year':
      return year > 0 ? year : year - 1;
    case 'month':
      return month;
    case 'day':
      return day;
    case 'quarter':
      return Math.floor((month - 1) / 3) + 1;
    case 'decade':
      return Math.floor(year / 10);
    case 'century':
      return year > 0 ? Math.ceil(year / 100) : -Math.ceil((1 - year) / 100);
    case 'millennium':
      return year > 0 ? Math.ceil(year / 1000) : -Math.ceil((1 - year) / 1000);
    case 'dow':
      return dayOfWeek(days);
    case 'isodow':
      return isoDayOfWeek(days);
    case 'doy':
      return dayOfYear(days);
    case 'week':
      return isoWeek(days).week;
    case 'isoyear': {
      const isoYear = isoWeek(days).year;
      return isoYear > 0 ? isoYear : isoYear - 1;
    }
    default:
      return undefined;
  }
}

/**
 * Extracts a field from an infinite value. Monotonic fields such as the year are infinite, and cyclic fields such as
 * the month are null.
 */
function extractInfinite(
  field: string,
  text: string,
  isPositive: boolean,
  typeName: string,
): Decimal | null {
  switch (field) {
    case 'year':
    case 'decade':
    case 'century':
    case 'millennium':
    case 'julian':
    case 'isoyear':
    case 'epoch':
      return isPositive ? DECIMAL_INFINITY : DECIMAL_MINUS_INFINITY;
    default:
      if (extractClock(field, 0n) !== undefined || extractDateField(field, 0) !== undefined) {
        return null;
      }
      if (field.startsWith('timezone')) return null;
      throw unknownField(text, typeName);
  }
}

/** Implements `date_trunc` for a local timestamp. */
export function truncateTimestamp(text: string, micros: bigint, typeName: string): bigint {
  if (isInfiniteTimestamp(micros)) return micros;
  const field = fieldName(text);
  const unit = clockUnit(field);
  if (unit !== undefined) return floorDiv(micros, unit) * unit;
  const days = Number(floorDiv(micros, MICROS_PER_DAY));
  return BigInt(truncateDays(field, days, text, typeName)) * MICROS_PER_DAY;
}

/** Returns whether the field is hours or a smaller unit. */
export function isClockField(text: string): boolean {
  return clockUnit(fieldName(text)) !== undefined;
}

function clockUnit(field: string): bigint | undefined {
  switch (field) {
    case 'microsecond':
      return 1n;
    case 'millisecond':
      return 1000n;
    case 'second':
      return MICROS_PER_SECOND;
    case 'minute':
      return MICROS_PER_MINUTE;
    case 'hour':
      return MICROS_PER_HOUR;
    default:
      return undefined;
  }
}

function truncateDays(field: string, days: number, text: string, typeName: string): number {
  const { year, month } = civilFromDays(days);
  switch (field) {
    case 'day':
      return days;
    case 'week': {
      const week = isoWeek(days);
      return isoWeekStart(week.year, week.week);
    }
    case 'month':
      return daysFromCivil(year, month, 1);
    case 'quarter':
      return daysFromCivil(year, month - ((month - 1) % 3), 1);
    case 'year':
      return daysFromCivil(year, 1, 1);
    case 'decade':
      return daysFromCivil(Math.floor(year / 10) * 10, 1, 1);
    case 'century':
      return daysFromCivil(firstYearOf(year, 100), 1, 1);
    case 'millennium':
      return daysFromCivil(firstYearOf(year, 1000), 1, 1);
    default:
      throw field.startsWith('timezone')
        ? notSupportedField(text, typeName)
        : unknownField(text, typeName);
  }
}

/**
 * Returns the first year of the century or millennium that contains `year`. Centuries start in the astronomical years
 * -99, 1, 101 and so on.
 */
function firstYearOf(year: number, length: number): number {
  return Math.floor((year - 1) / length) * length + 1;
}

export function truncateInterval(text: string, value: Interval): Interval {
  if (infiniteSign(value) !== 0) {
    // This call only validates the unit.
    truncateInterval(text, makeInterval(0, 0, 0n));
    return value;
  }
  const field = fieldName(text);
  const unit = clockUnit(field);
  if (unit !== undefined) {
    return makeInterval(value.months, value.days, (value.micros / unit) * unit);
  }
  const months = { month: 1, quarter: 3, year: 12, decade: 120, century: 1200, millennium: 12000 };
  if (field === 'day') return makeInterval(value.months, value.days, 0n);
  const step = (months as Readonly<Record<string, number>>)[field];
  if (step === undefined) {
    if (field === 'week') {
      throw notSupportedField(text, 'interval', 'Months usually have fractional weeks.');
    }
    throw field.startsWith('timezone')
      ? notSupportedField(text, 'interval')
      : unknownField(text, 'interval');
  }
  return makeInterval(Math.trunc(value.months / step) * step, 0, 0n);
}

/** Implements `make_date`. Negative years are BC. Throws 22008 if the date does not exist. */
export function makeDate(year: number, month: number, day: number): number {
  const astronomical = year < 0 && year > -(2 ** 31) ? year + 1 : year;
  const isPossible =
    year !== 0 && month >= 1 && month <= 12 && day >= 1 && day <= 31 && Math.abs(year) < 5900000;
  const days = isPossible ? daysFromCivil(astronomical, month, day) : 0;
  const back = civilFromDays(days);
  if (!isPossible || back.day !== day || back.month !== month) {
    const shown = `${astronomical}-${String(month).padStart(2, '0')}-${String(day).padStart(2, '0')}`;
    throw new SqlError('22008', `date field value out of range: ${shown}`);
  }
  return addDays(days, 0);
}

function unknownField(text: string, typeName: string): SqlError {
  return new SqlError('22023', `unit "${text.toLowerCase()}" not recognized for type ${typeName}`);
}

function notSupportedField(text: string, typeName: string, detail?: string): SqlError {
  return new SqlError('0A000', `unit "${text.toLowerCase()}" not supported for type ${typeName}`, {
    detail,
  });
}
