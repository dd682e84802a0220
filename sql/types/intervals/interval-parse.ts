/**
 * Parses intervals in these forms:
 * - numbers with units: `1 year 2 days 03:04:05 ago`
 * - SQL standard: `1-2`, `3 4:05:06`, or `7` for a type with one field
 * - ISO 8601, with designators (`P1Y2DT3H`) or without (`P0001-02-03T04:05:06`)
 *
 * Fractions carry into smaller fields, with 30 days to a month and 24 hours to a day. A fraction of a year is rounded
 * to whole months.
 */
import {
  MICROS_PER_DAY,
  MICROS_PER_HOUR,
  MICROS_PER_MINUTE,
  MICROS_PER_SECOND,
} from '../datetime/calendar.ts';
import { readClock } from '../datetime/datetime-numbers.ts';
import type { ClockFields } from '../datetime/datetime-numbers.ts';
import { DatetimeParseError } from '../datetime/datetime-problem.ts';
import { datetimeTokens, wordKey } from '../datetime/datetime-tokens.ts';
import type { DatetimeToken } from '../datetime/datetime-tokens.ts';
import type { Interval } from '../datum.ts';
import type { IntervalStyle } from '../format-context.ts';
import { applyIntervalModifier, isMinuteToSecond, lastField } from './interval-fields.ts';
import { makeInterval, infiniteInterval } from './interval.ts';
import { roundHalfEven } from '../numeric/rounding.ts';
import { badDatetime } from '../datetime/temporal-errors.ts';
import { TIME_UNITS } from '../datetime/time-units.ts';
import type { TimeUnit } from '../datetime/time-units.ts';

/** The units allowed in an interval literal. Quarters and time zones apply only to dates. */
type Unit = Exclude<TimeUnit, 'quarter' | 'timezone' | 'timezone_hour' | 'timezone_minute'>;

function isIntervalUnit(unit: TimeUnit | 'none'): unit is Unit {
  return unit !== 'none' && unit !== 'quarter' && !unit.startsWith('timezone');
}

const YEARS_PER: Partial<Record<Unit, number>> = {
  year: 1,
  decade: 10,
  century: 100,
  millennium: 1000,
};
const MICROS_PER: Partial<Record<Unit, bigint>> = {
  microsecond: 1n,
  millisecond: 1000n,
  second: MICROS_PER_SECOND,
  minute: MICROS_PER_MINUTE,
  hour: MICROS_PER_HOUR,
};

const TEXT_LENGTH_MAX = 255;
const INT32_MAX = 2147483647;
const INT64_MAX = 9223372036854775807n;

/** Parses an interval. The target type's `modifier` determines the unit of a bare number and which fields are kept. */
export function parseInterval(text: string, style: IntervalStyle, modifier = -1): Interval {
  if (/^[ \t-\r@]*(?:[+-][ \t-\r]*)?infinity[ \t-\r]*$/i.test(text))
    return infiniteInterval(text.includes('-') ? -1 : 1);
  try {
    const sum = readWords(text, style, modifier) ?? readIso(text);
    return applyIntervalModifier(sum.result(), modifier);
  } catch (error) {
    throw badDatetime('interval', text, error);
  }
}

/** Accumulates the fields of an interval and checks each for overflow. */
class IntervalSum {
  #years = 0;
  #months = 0;
  #days = 0;
  #micros = 0n;

  /** Adds an amount of `unit`. `fraction` has the same sign as `whole` and a magnitude below 1. */
  add(unit: Unit, whole: bigint, fraction: number): void {
    const years = YEARS_PER[unit];
    const micros = MICROS_PER[unit];
    if (years !== undefined) {
      this.#years = within32(this.#years + within32(Number(whole)) * years);
      this.#months = within32(this.#months + roundHalfEven(fraction * years * 12));
    } else if (micros !== undefined) {
      this.#addMicros(whole * micros);
      this.#addFraction(fraction, micros);
    } else if (unit === 'month') {
      this.#months = within32(this.#months + within32(Number(whole)));
      this.#addDays(fraction * 30);
    } else {
      const days = unit === 'week' ? 7 : 1;
      this.#days = within32(this.#days + within32(Number(whole)) * days);
      this.#addDays(fraction * days);
    }
  }

  setMicros(micros: bigint): void {
    this.#micros = 0n;
    this.#addMicros(micros);
  }

  negate(): void {
    this.#years = within32(-this.#years);
    this.#months = within32(-this.#months);
    this.#days = within32(-this.#days);
    this.setMicros(-this.#micros);
  }

  result(): Interval {
    return makeInterval(this.#years * 12 + this.#months, this.#days, this.#micros);
  }

  #addDays(days: number): void {
    const whole = Math.trunc(days);
    this.#days = within32(this.#days + whole);
    this.#addFraction(days - whole, MICROS_PER_DAY);
  }

  #addFraction(fraction: number, micros: bigint): void {
    const exact = fraction * Number(micros);
    const whole = Math.trunc(exact);
    const rest = exact - whole;
    this.#addMicros(BigInt(whole + (rest > 0.5 ? 1 : rest < -0.5 ? -1 : 0)));
  }

  #addMicros(micros: bigint): void {
    this.#micros += micros;
    if (this.#micros > INT64_MAX || this.#micros < -INT64_MAX - 1n)
      throw new DatetimeParseError('out of range');
  }
}

function within32(value: number): number {
  if (value > INT32_MAX || value < -INT32_MAX - 1) throw new DatetimeParseError('out of range');
  return value + 0;
}

// -- words and numbers ------------------------------------------------------------------------------------------

/**
 * Parses the forms other than ISO 8601, or returns undefined if the text is not in one. Tokens are read backward, so
 * each unit is known before its number.
 */
function readWords(text: string, style: IntervalStyle, modifier: number): IntervalSum | undefined {
  const tokens = datetimeTokens(text, TEXT_LENGTH_MAX);
  if (tokens === undefined) return undefined;
  try {
    return new WordReader(tokens, style, modifier).sum;
  } catch (error) {
    if (error instanceof DatetimeParseError && error.kind === 'invalid') return undefined;
    throw error;
  }
}

class WordReader {
  readonly sum = new IntervalSum();
  readonly #modifier: number;
  /** In the `sql_standard` style, a leading minus applies to all fields if no other field has a sign. */
  readonly #isAllNegative: boolean;
  readonly #seen = new Set<Unit>();
  /** The unit of the next number, reading backward. Undefined until a token has set it. */
  #unit: TimeUnit | 'none' | undefined;

  constructor(tokens: readonly DatetimeToken[], style: IntervalStyle, modifier: number) {
    this.#modifier = modifier;
    this.#isAllNegative =
      style === 'sql_standard' &&
      tokens[0]?.text.startsWith('-') === true &&
      tokens.slice(1).every(({ text }) => !/^[+-]/.test(text));
    let isAgo = false;
    for (const { kind, text } of tokens.toReversed()) {
      if (text === 'ago') {
        isAgo = true;
        this.#unit = 'none';
      } else if (kind === 'word' || kind === 'signed word') {
        this.#unit = TIME_UNITS.get(wordKey(text));
        if (this.#unit === undefined) throw new DatetimeParseError('invalid');
      } else if (!this.#takeClock(kind, text)) {
        this.#takeNumber(text);
      }
    }
    if (this.#seen.size === 0) throw new DatetimeParseError('invalid');
    if (isAgo) this.sum.negate();
  }

  #takeClock(kind: DatetimeToken['kind'], text: string): boolean {
    const isSigned = kind === 'offset';
    if (kind !== 'time' && !(isSigned && text.includes(':'))) return false;
    const clock = isSigned
      ? signedClock(text.slice(1), this.#modifier)
      : readClock(text, isMinuteToSecond(this.#modifier));
    const micros =
      clock.hours * MICROS_PER_HOUR +
      BigInt(clock.minutes) * MICROS_PER_MINUTE +
      BigInt(clock.seconds) * MICROS_PER_SECOND +
      BigInt(clock.micros);
    this.#markSeen('hour', 'minute', 'second', 'millisecond', 'microsecond');
    this.sum.setMicros(this.#isAllNegative || text.startsWith('-') ? -micros : micros);
    this.#unit = 'day';
    return true;
  }

  #takeNumber(text: string): void {
    const match = /^([+-]?)(\d*)(?:(\.\d*)|-(\d*)(.*))?$/s.exec(text);
    if (match === null) throw new DatetimeParseError('invalid');
    const [, sign, digits = '', fraction, months, rest = ''] = match;
    const isNegative = sign === '-' || this.#isAllNegative;
    let whole = BigInt(digits);
    let unit = this.#unit === undefined ? (lastField(this.#modifier) ?? 'second') : this.#unit;
    if (whole > INT64_MAX) throw new DatetimeParseError('out of range');
    if (months !== undefined) {
      // The SQL form `1-2` means years and months.
      if (Number(months) > 11) throw new DatetimeParseError('out of range');
      if (rest !== '') throw new DatetimeParseError('invalid');
      whole = whole * 12n + BigInt(months);
      unit = 'month';
    }
    if (!isIntervalUnit(unit)) throw new DatetimeParseError('invalid');
    const part = Number(`0${fraction ?? ''}0`);
    this.sum.add(unit, isNegative ? -whole : whole, isNegative ? -part : part);
    if (unit === 'second' && part !== 0) this.#markSeen('second', 'millisecond', 'microsecond');
    else this.#markSeen(unit);
    this.#unit = unit === 'hour' ? 'day' : unit;
  }

  /** Records the units as seen. A unit may appear only once. */
  #markSeen(...units: Unit[]): void {
    for (const unit of units) {
      if (this.#seen.has(unit)) throw new DatetimeParseError('invalid');
      this.#seen.add(unit);
    }
  }
}

/** Parses a time that follows a sign. An out-of-range field is reported as invalid syntax in this position. */
function signedClock(text: string, modifier: number): ClockFields {
  try {
    return readClock(text, isMinuteToSecond(modifier));
  } catch (error) {
    throw error instanceof DatetimeParseError ? new DatetimeParseError('invalid') : error;
  }
}

// -- ISO 8601 ---------------------------------------------------------------------------------------------------

const DATE_UNITS: Readonly<Record<string, Unit>> = { Y: 'year', M: 'month', W: 'week', D: 'day' };
const CLOCK_UNITS: Readonly<Record<string, Unit>> = { H: 'hour', M: 'minute', S: 'second' };
const ISO_NUMBER = /-?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?/y;
const ISO_NUMBER_MAX = 1e15;

interface IsoNumber {
  readonly whole: bigint;
  readonly fraction: number;
  /** Number of digits before the decimal point. */
  readonly width: number;
}

class IsoText {
  readonly #text: string;
  #at = 1;

  constructor(text: string) {
    this.#text = text;
  }

  /** The next character, or '' at the end of the text. */
  get next(): string {
    return this.#text.charAt(this.#at);
  }

  skip(): void {
    this.#at++;
  }

  number(): IsoNumber {
    ISO_NUMBER.lastIndex = this.#at;
    const digits = ISO_NUMBER.exec(this.#text)?.[0];
    if (digits === undefined) throw new DatetimeParseError('invalid');
    this.#at += digits.length;
    const value = Number(digits);
    if (Math.abs(value) > ISO_NUMBER_MAX) throw new DatetimeParseError('out of range');
    const whole = Math.trunc(value);
    const width = /^-?(\d*)/.exec(digits)?.[1]?.length ?? 0;
    return { whole: BigInt(whole), fraction: value - whole, width };
  }
}

function readIso(text: string): IntervalSum {
  if (!/^P./s.test(text)) throw new DatetimeParseError('invalid');
  const sum = new IntervalSum();
  const rest = new IsoText(text);
  let units = DATE_UNITS;
  let isFirst = true;
  while (rest.next !== '') {
    if (rest.next === 'T') {
      rest.skip();
      units = CLOCK_UNITS;
      isFirst = true;
      continue;
    }
    const number = rest.number();
    const unit = units[rest.next];
    if (unit === undefined) {
      if (!isFirst) throw new DatetimeParseError('invalid');
      readUndesignated(sum, rest, number, units === DATE_UNITS);
      if (units === CLOCK_UNITS && rest.next !== '') throw new DatetimeParseError('invalid');
      continue;
    }
    rest.skip();
    sum.add(unit, number.whole, number.fraction);
    isFirst = false;
  }
  return sum;
}

/**
 * Parses an ISO 8601 date or time without designators: `00010203`, `0001-02-03`, `040506` or `04:05:06`. In the forms
 * with separators, trailing fields are optional.
 */
function readUndesignated(
  sum: IntervalSum,
  rest: IsoText,
  first: IsoNumber,
  isDate: boolean,
): void {
  const units: readonly Unit[] = isDate ? ['year', 'month', 'day'] : ['hour', 'minute', 'second'];
  const isEnd = (): boolean => rest.next === '' || (isDate && rest.next === 'T');
  if (first.width === (isDate ? 8 : 6) && isEnd()) {
    const parts = [first.whole / 10000n, (first.whole / 100n) % 100n, first.whole % 100n];
    for (const [i, unit] of units.entries()) sum.add(unit, parts[i] ?? 0n, 0);
    sum.add(isDate ? 'day' : 'microsecond', 0n, first.fraction);
    return;
  }
  let number = first;
  for (const [i, unit] of units.entries()) {
    sum.add(unit, number.whole, number.fraction);
    if (isEnd()) return;
    if (i === 2 || rest.next !== (isDate ? '-' : ':')) throw new DatetimeParseError('invalid');
    rest.skip();
    number = rest.number();
  }
}
