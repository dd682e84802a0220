/**
 * Interval arithmetic. Months, days and microseconds are kept separate. Fractions carry into smaller fields, with 30
 * days to a month and 24 hours to a day. Parsing is in interval-parse.ts, and formatting is in interval-format.ts.
 */
import { MICROS_PER_DAY } from '../datetime/calendar.ts';
import type { Interval } from '../datum.ts';
import { roundHalfEven } from '../numeric/rounding.ts';
import { intervalOutOfRange } from '../datetime/temporal-errors.ts';

/** As in PostgreSQL, an infinity has the extreme value in every field. It therefore sorts and encodes like any value. */
const INFINITY: Interval = { months: 2 ** 31 - 1, days: 2 ** 31 - 1, micros: 2n ** 63n - 1n };
const MINUS_INFINITY: Interval = { months: -(2 ** 31), days: -(2 ** 31), micros: -(2n ** 63n) };

/** Returns 1 for infinity, -1 for minus infinity, and 0 for a finite interval. */
export function infiniteSign({ months, days, micros }: Interval): number {
  const end = months > 0 ? INFINITY : MINUS_INFINITY;
  return months === end.months && days === end.days && micros === end.micros
    ? Math.sign(months)
    : 0;
}

/** Returns the infinity of this sign. Throws 22008 for 0 and NaN, which result from `infinity - infinity` and the like. */
export function infiniteInterval(sign: number): Interval {
  if (sign === 0 || Number.isNaN(sign)) throw intervalOutOfRange();
  return sign > 0 ? INFINITY : MINUS_INFINITY;
}

function isWithin32(value: number): boolean {
  return value <= 2147483647 && value >= -2147483648;
}

/** Rounds to six decimal places, to remove the floating-point error of a product. */
function roundTiny(value: number): number {
  return roundHalfEven(value * 1e6) / 1e6;
}

/** Creates a finite interval. Throws 22008 if a field is out of range. */
export function makeInterval(months: number, days: number, micros: bigint): Interval {
  const isPossible = isWithin32(months) && isWithin32(days) && BigInt.asIntN(64, micros) === micros;
  const value = { months: months + 0, days: days + 0, micros };
  if (!isPossible || infiniteSign(value) !== 0) throw intervalOutOfRange();
  return value;
}

export function addIntervals(a: Interval, b: Interval): Interval {
  if (infiniteSign(a) !== 0 || infiniteSign(b) !== 0)
    return infiniteInterval(infiniteSign(a) + infiniteSign(b));
  return makeInterval(a.months + b.months, a.days + b.days, a.micros + b.micros);
}

export function negateInterval(value: Interval): Interval {
  if (infiniteSign(value) !== 0) return infiniteInterval(-infiniteSign(value));
  return makeInterval(-value.months, -value.days, -value.micros);
}

export function subtractIntervals(a: Interval, b: Interval): Interval {
  if (infiniteSign(a) !== 0 || infiniteSign(b) !== 0)
    return infiniteInterval(infiniteSign(a) - infiniteSign(b));
  return makeInterval(a.months - b.months, a.days - b.days, a.micros - b.micros);
}

export function multiplyInterval(value: Interval, factor: number): Interval {
  if (Math.abs(factor) === Infinity) return infiniteInterval(Number(intervalSpan(value)) * factor);
  return scaleInterval(value, (amount) => amount * factor);
}

/** Divides an interval. `divisor` must not be zero. */
export function divideInterval(value: Interval, divisor: number): Interval {
  return scaleInterval(value, (amount) => amount / divisor);
}

/** Applies `scale` to each field. Fractional months carry into days, and fractional days into microseconds. */
function scaleInterval(value: Interval, scale: (amount: number) => number): Interval {
  if (infiniteSign(value) !== 0) return infiniteInterval(scale(infiniteSign(value) * Infinity));
  const exactMonths = scale(value.months);
  const exactDays = scale(value.days);
  if (!isWithin32(exactMonths) || !isWithin32(exactDays)) throw intervalOutOfRange();
  const months = Math.trunc(exactMonths);
  const monthDays = roundTiny((exactMonths - months) * 30);
  const wholeDays = Math.trunc(exactDays);
  let days = wholeDays + Math.trunc(monthDays);
  let seconds = roundTiny((exactDays - wholeDays + monthDays - Math.trunc(monthDays)) * 86400);
  if (Math.abs(seconds) >= 86400) {
    days += Math.trunc(seconds / 86400);
    seconds %= 86400;
  }
  const micros = roundHalfEven(scale(Number(value.micros)) + seconds * 1e6);
  if (!Number.isFinite(micros)) throw intervalOutOfRange();
  return makeInterval(months, days, BigInt(micros));
}

/** Converts each 30 days into a month. */
export function justifyDays(value: Interval): Interval {
  if (infiniteSign(value) !== 0) return value;
  const whole = Math.trunc(value.days / 30);
  let months = value.months + whole;
  let days = value.days - whole * 30;
  if (months > 0 && days < 0) {
    days += 30;
    months--;
  } else if (months < 0 && days > 0) {
    days -= 30;
    months++;
  }
  return makeInterval(months, days, value.micros);
}

/** Converts each 24 hours into a day and each 30 days into a month, and gives all three fields the same sign. */
export function justifyInterval(value: Interval): Interval {
  if (infiniteSign(value) !== 0) return value;
  const wholeDays = value.micros / MICROS_PER_DAY;
  const allDays = value.days + Number(wholeDays);
  const wholeMonths = Math.trunc(allDays / 30);
  let micros = value.micros - wholeDays * MICROS_PER_DAY;
  let days = allDays - wholeMonths * 30;
  let months = value.months + wholeMonths;
  if (months > 0 && (days < 0 || (days === 0 && micros < 0n))) {
    days += 30;
    months--;
  } else if (months < 0 && (days > 0 || (days === 0 && micros > 0n))) {
    days -= 30;
    months++;
  }
  if (days > 0 && micros < 0n) {
    micros += MICROS_PER_DAY;
    days--;
  } else if (days < 0 && micros > 0n) {
    micros -= MICROS_PER_DAY;
    days++;
  }
  return makeInterval(months, days, micros);
}

/** Converts each 24 hours into a day. */
export function justifyHours(value: Interval): Interval {
  if (infiniteSign(value) !== 0) return value;
  const whole = value.micros / MICROS_PER_DAY;
  let days = value.days + Number(whole);
  let micros = value.micros - whole * MICROS_PER_DAY;
  if (days > 0 && micros < 0n) {
    micros += MICROS_PER_DAY;
    days--;
  } else if (days < 0 && micros > 0n) {
    micros -= MICROS_PER_DAY;
    days++;
  }
  return makeInterval(value.months, days, micros);
}

/**
 * Returns the length by which intervals are compared, in microseconds. A month counts as 30 days, and a day as 24
 * hours.
 */
export function intervalSpan(value: Interval): bigint {
  return (BigInt(value.months) * 30n + BigInt(value.days)) * MICROS_PER_DAY + value.micros;
}
