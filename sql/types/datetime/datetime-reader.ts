/**
 * Interprets the tokens of a date or time as fields. A word identifies its own field. A number fills the next missing
 * field, in the order given by DateStyle. Each field may appear only once. The rules follow appendix B of the
 * PostgreSQL manual, and PostgreSQL's behavior where the manual is silent.
 */
import { MICROS_PER_DAY, floorDiv } from './calendar.ts';
import { DATE, DATE_EXTRAS, DAY, DateParts, MONTH } from './date-parts.ts';
import { readClock, readFraction, readInteger } from './datetime-numbers.ts';
import { DatetimeParseError } from './datetime-problem.ts';
import { DATETIME_WORDS, datetimeTokens, wordKey } from './datetime-tokens.ts';
import type { DateLabel, DatetimeToken, DatetimeWord, Moment } from './datetime-tokens.ts';
import type { ReadContext } from '../format-context.ts';
import { unknownZone } from './temporal-errors.ts';
import { offsetAtLocal } from '../zones/time-zone.ts';
import type { TimeZone } from '../zones/time-zone.ts';
import { zoneByAbbreviation, zoneByName } from '../zones/zone-names.ts';

// Bits for the fields seen so far. They share one mask with the bits in date-parts.ts.
const MOMENT = 1;
const HOUR = 16;
const MINUTE = 32;
const SECOND = 64;
const FRACTION = 128;
const TIME = HOUR | MINUTE | SECOND | FRACTION;
const ZONE = 256;
const SUMMER_TIME = 512;
const MERIDIEM = 1024;
const ERA = 2048;
const WEEKDAY = 4096;

const TEXT_LENGTH_MAX = 152;
const JULIAN_2000 = 2451545;
const ZONE_HOURS_MAX = 15;
const HOUR_SECONDS = 3600;

/**
 * The fields of a parsed date or time. `days` counts from 2000-01-01. `micros` counts from midnight, and can exceed one
 * day if the input has a date.
 */
export interface DatetimeFields {
  readonly moment: 'infinity' | '-infinity' | 'epoch' | undefined;
  readonly days: number;
  readonly micros: bigint;
  /** UTC offset in seconds east. It comes from the input, or else from the session's time zone at that time. */
  readonly offset: number;
}

/** Parses a date with an optional time. Throws `DatetimeParseError` for bad input, or an SQL error for an unknown time zone. */
export function readDatetime(text: string, ctx: ReadContext): DatetimeFields {
  return new DatetimeReader(text, ctx, false).dateAndTime();
}

/** Parses a time of day. A date in the input is used only to determine the UTC offset of the time zone. */
export function readTimeOfDay(text: string, ctx: ReadContext): DatetimeFields {
  return new DatetimeReader(text, ctx, true).timeOfDay();
}

class DatetimeReader {
  readonly #ctx: ReadContext;
  readonly #tokens: readonly DatetimeToken[];
  readonly #isTimeOnly: boolean;
  readonly #date: DateParts;
  #known = 0;
  #hour = 0;
  #minute = 0;
  #second = 0;
  #micros = 0;
  #offset = 0;
  #zone: TimeZone | undefined;
  #isAbbreviation = false;
  #moment: DatetimeFields['moment'];
  #meridiem: 'am' | 'pm' | undefined;
  #hasMonthName = false;
  /**
   * The field of the next number, if a label such as `J` or `T` has named it. `other` is a label that dates do not
   * allow.
   */
  #label: DateLabel | 'time' | 'other' | undefined;

  constructor(text: string, ctx: ReadContext, isTimeOnly: boolean) {
    this.#ctx = ctx;
    this.#isTimeOnly = isTimeOnly;
    this.#date = new DateParts(ctx.dateOrder);
    const tokens = datetimeTokens(text, TEXT_LENGTH_MAX);
    if (tokens === undefined) throw new DatetimeParseError('invalid');
    this.#tokens = tokens;
    for (const [i, token] of tokens.entries()) {
      const found = this.#take(token, i);
      if ((found & this.#known) !== 0) throw new DatetimeParseError('invalid');
      this.#known |= found;
    }
  }

  dateAndTime(): DatetimeFields {
    this.#date.finish(this.#known);
    this.#applyMeridiem();
    if (this.#moment !== undefined) return { ...NOTHING, moment: this.#moment };
    if (!this.#hasFields(DATE)) throw new DatetimeParseError('invalid');
    const days = this.#date.days();
    const micros = this.#timeMicros();
    const offset = this.#offsetFor(BigInt(days) * MICROS_PER_DAY + micros);
    return { moment: undefined, days, micros, offset };
  }

  timeOfDay(): DatetimeFields {
    if (this.#moment !== undefined) throw new DatetimeParseError('invalid');
    this.#date.finish(this.#known);
    this.#applyMeridiem();
    this.#checkTime();
    if (!this.#hasFields(TIME)) throw new DatetimeParseError('invalid');
    const micros = this.#timeMicros();
    const hasDate = this.#hasFields(DATE);
    // A named zone with a variable offset needs a date. The session's zone uses today's date.
    const needsDate = this.#zone?.isFixed === false && !this.#isAbbreviation;
    if (!hasDate && (needsDate || (this.#known & DATE) !== 0))
      throw new DatetimeParseError('invalid');
    const days = hasDate ? this.#date.days() : this.#today();
    const offset = this.#offsetFor(BigInt(days) * MICROS_PER_DAY + micros);
    return { moment: undefined, days, micros, offset };
  }

  #hasFields(fields: number): boolean {
    return (this.#known & fields) === fields;
  }

  /** Returns the fields to treat as already seen when parsing a number. A time of day treats the date as seen. */
  #context(): number {
    return this.#isTimeOnly ? this.#known | DATE : this.#known;
  }

  /** Consumes one token and returns the bits of the fields that it sets. */
  #take(token: DatetimeToken, index: number): number {
    const { kind, text } = token;
    switch (kind) {
      case 'date':
        return this.#takeDate(text, index);
      case 'time':
        if (this.#label !== undefined && this.#label !== 'time')
          throw new DatetimeParseError('invalid');
        this.#label = undefined;
        this.#setClock(text);
        return TIME;
      case 'offset':
        this.#offset = readOffset(text);
        return ZONE;
      case 'number':
        return this.#label === undefined
          ? this.#takeNumber(text, index)
          : this.#takeLabelled(text, this.#label);
      case 'word':
      case 'signed word':
        return this.#takeWord(text, index);
    }
  }

  // -- dates with separators, and similar tokens ----------------------------------------------------------------

  #takeDate(text: string, index: number): number {
    if (this.#label === 'julian' && !this.#isTimeOnly) {
      const [, digits = '', zone = ''] = /^(\d*)(.*)$/s.exec(text) ?? [];
      this.#setDays(readInteger(digits) - JULIAN_2000, true);
      this.#offset = readOffset(zone);
      this.#label = undefined;
      return DATE | TIME | ZONE;
    }
    if (this.#isDateNext(index)) return this.#readDate(text);
    const isDigits = /^\d/.test(text);
    if (!isDigits && this.#label === undefined) {
      this.#zone = zoneByName(text);
      if (this.#zone === undefined) throw unknownZone(text);
      return ZONE;
    }
    // The token is a time followed by its UTC offset, such as `040506-08`.
    if (this.#label !== undefined && this.#label !== 'time')
      throw new DatetimeParseError('invalid');
    this.#label = undefined;
    const minus = text.indexOf('-');
    if (this.#hasFields(TIME) || minus < 0) throw new DatetimeParseError('invalid');
    this.#offset = readOffset(text.slice(minus));
    return this.#takeDigits(text.slice(0, minus), this.#context()) | ZONE;
  }

  #isDateNext(index: number): boolean {
    if (!this.#isTimeOnly) return this.#label === undefined && !this.#hasFields(MONTH | DAY);
    const last = this.#tokens.at(-1);
    return (
      index === 0 &&
      this.#tokens.length >= 2 &&
      (last?.kind === 'date' || this.#tokens[1]?.kind === 'time')
    );
  }

  /** Parses a date with separators, such as `1999-01-08`, `8/1/99`, `08-Jan-1999` or `1999.038`. */
  #readDate(text: string): number {
    const parts = datePartsOf(text);
    const before = this.#known;
    let found = 0;
    const add = (fields: number): void => {
      if (((before | found) & fields) !== 0) throw new DatetimeParseError('invalid');
      found |= fields;
    };
    let hasMonthName = false;
    for (const part of parts) {
      if (/^\d/.test(part)) continue;
      const word = DATETIME_WORDS.get(wordKey(part));
      if (word?.kind === 'filler') continue;
      if (word?.kind !== 'month') throw new DatetimeParseError('invalid');
      this.#date.setMonth(word.value);
      hasMonthName = true;
      add(MONTH);
    }
    for (const part of parts) {
      if (/^\d/.test(part)) add(this.#readNumber(part, before | found, hasMonthName));
    }
    if (((before | found) & ~(DATE_EXTRAS | ZONE)) !== DATE)
      throw new DatetimeParseError('invalid');
    return found;
  }

  // -- numbers ----------------------------------------------------------------------------------------------------

  #takeNumber(text: string, index: number): number {
    const known = this.#context();
    const point = text.indexOf('.');
    if (point >= 0) {
      const isDate = this.#isTimeOnly
        ? index === 0 && this.#tokens.length >= 2 && this.#tokens.at(-1)?.kind === 'date'
        : (this.#known & DATE) === 0;
      if (isDate) return this.#readDate(text);
      if (point > 2) return this.#takeDigits(text, known);
      if (this.#isTimeOnly) throw new DatetimeParseError('invalid');
    }
    const isRunTogether = this.#isTimeOnly
      ? text.length > 4
      : text.length >= 6 && ((this.#known & DATE) === 0 || (this.#known & TIME) === 0);
    if (isRunTogether) return this.#takeDigits(text, known);
    return this.#readNumber(text, known, this.#hasMonthName && !this.#isTimeOnly);
  }

  /**
   * Parses digits without separators, such as `20011225`, `040506.789` or `0405`. Six or more digits are a date unless
   * the date is already known or they have a fraction. Anything else is a time.
   */
  #takeDigits(text: string, known: number): number {
    const point = text.indexOf('.');
    const digits = point < 0 ? text : text.slice(0, point);
    if (point >= 0) {
      this.#micros = readFraction(text.slice(point));
    } else if ((known & DATE) !== DATE && digits.length >= 6) {
      return this.#date.takeDigits(digits);
    }
    if ((known & TIME) === TIME || (digits.length !== 6 && digits.length !== 4)) {
      throw new DatetimeParseError('invalid');
    }
    this.#hour = Number(digits.slice(0, 2));
    this.#minute = Number(digits.slice(2, 4));
    this.#second = Number(digits.slice(4));
    return TIME;
  }

  /** Parses a number as one date field. The fields already seen determine which one. */
  #readNumber(text: string, known: number, hasMonthName: boolean): number {
    const point = text.indexOf('.');
    if (point > 2) return this.#takeDigits(text, known | DATE);
    const value = readInteger(point < 0 ? text : text.slice(0, point));
    if (point >= 0) this.#micros = readFraction(text.slice(point));
    return this.#date.take(text, value, known, hasMonthName) ?? this.#takeDigits(text, known);
  }

  /** Parses a number that follows a label, as in `J2451187`, `y2001m02d04` or `T040506`. */
  #takeLabelled(text: string, label: DateLabel | 'time' | 'other'): number {
    this.#label = undefined;
    const point = text.indexOf('.');
    const value = readInteger(point < 0 ? text : text.slice(0, point));
    if (point >= 0 && !['julian', 'time', 'second'].includes(label))
      throw new DatetimeParseError('invalid');
    switch (label) {
      case 'year':
        return this.#date.setYear(value);
      case 'month':
        if (!this.#hasFields(MONTH | HOUR)) return this.#date.setMonth(value);
        this.#minute = value;
        return MINUTE;
      case 'day':
        return this.#date.setDay(value);
      case 'hour':
        this.#hour = value;
        return HOUR;
      case 'minute':
        this.#minute = value;
        return MINUTE;
      case 'second':
        this.#second = value;
        if (point < 0) return SECOND;
        this.#micros = readFraction(text.slice(point));
        return SECOND | FRACTION;
      case 'julian':
        this.#setDays(value - JULIAN_2000, true);
        if (point < 0) return DATE;
        this.#setMicros(
          BigInt(Math.trunc(Number(`0${text.slice(point)}`) * Number(MICROS_PER_DAY))),
        );
        return DATE | TIME;
      case 'time':
        return this.#takeDigits(text, this.#known | DATE);
      case 'other':
        throw new DatetimeParseError('invalid');
    }
  }

  // -- words --------------------------------------------------------------------------------------------------------

  #takeWord(text: string, index: number): number {
    const zone = zoneByAbbreviation(wordKey(text));
    if (zone !== undefined) {
      if (zone.isFixed) this.#offset = zone.offsetAt(0);
      else this.#zone = zone;
      this.#isAbbreviation = true;
      return ZONE;
    }
    const word = DATETIME_WORDS.get(wordKey(text));
    if (word !== undefined) return this.#takeKnownWord(word, this.#tokens[index + 1]?.kind);
    this.#zone = zoneByName(text);
    if (this.#zone === undefined) throw new DatetimeParseError('invalid');
    return ZONE;
  }

  #takeKnownWord(word: DatetimeWord, next: DatetimeToken['kind'] | undefined): number {
    switch (word.kind) {
      case 'moment':
        return this.#takeMoment(word.value);
      case 'month':
        return this.#takeMonthName(word.value);
      case 'weekday':
        if (this.#isTimeOnly) throw new DatetimeParseError('invalid');
        return WEEKDAY;
      case 'half':
        this.#meridiem = word.value;
        return MERIDIEM;
      case 'era':
        this.#date.isBc = word.value === 'bc';
        return ERA;
      case 'label':
        this.#label = word.value;
        return 0;
      case 'refused':
        this.#label = 'other';
        return 0;
      case 'time follows':
        return this.#expectTime(next);
      case 'summer time':
        this.#offset += HOUR_SECONDS;
        return SUMMER_TIME;
      case 'filler':
        return 0;
    }
  }

  #takeMonthName(month: number): number {
    if (this.#isTimeOnly) throw new DatetimeParseError('invalid');
    const isDayPossible = this.#hasFields(MONTH) && !this.#hasMonthName && !this.#hasFields(DAY);
    this.#hasMonthName = true;
    return this.#date.setMonthName(month, isDayPossible);
  }

  #expectTime(next: DatetimeToken['kind'] | undefined): number {
    if (!this.#isTimeOnly && !this.#hasFields(DATE)) throw new DatetimeParseError('invalid');
    if (next !== 'number' && next !== 'time' && next !== 'date')
      throw new DatetimeParseError('invalid');
    this.#label = 'time';
    return 0;
  }

  #takeMoment(moment: Moment): number {
    if (this.#isTimeOnly && moment !== 'now' && moment !== 'allballs')
      throw new DatetimeParseError('invalid');
    switch (moment) {
      case 'now': {
        this.#ctx.noteTimeLiteral?.();
        const local = this.#localNow();
        const days = floorDiv(local, MICROS_PER_DAY);
        this.#setMicros(local - days * MICROS_PER_DAY);
        if (this.#isTimeOnly) return TIME;
        this.#setDays(Number(days));
        this.#zone = this.#ctx.timeZone;
        return DATE | TIME | ZONE;
      }
      case 'today':
        return this.#setToday(0);
      case 'tomorrow':
        return this.#setToday(1);
      case 'yesterday':
        return this.#setToday(-1);
      case 'allballs':
        this.#setMicros(0n);
        this.#offset = 0;
        return TIME | ZONE;
      case 'epoch':
      case 'infinity':
      case '-infinity':
        this.#moment = moment;
        return MOMENT;
    }
  }

  #setToday(days: number): number {
    this.#ctx.noteTimeLiteral?.();
    this.#setDays(this.#today() + days);
    return DATE;
  }

  #today(): number {
    return Number(floorDiv(this.#localNow(), MICROS_PER_DAY));
  }

  #localNow(): bigint {
    const { transactionMicros, timeZone } = this.#ctx;
    const seconds = Number(floorDiv(transactionMicros, 1000000n));
    return transactionMicros + BigInt(timeZone.offsetAt(seconds)) * 1000000n;
  }

  // -- assembling the result ------------------------------------------------------------------------------------------

  #setDays(days: number, isJulian = false): void {
    this.#moment = undefined;
    this.#date.setDays(days, isJulian);
  }

  #setMicros(micros: bigint): void {
    const seconds = Number(micros / 1000000n);
    this.#hour = Math.floor(seconds / 3600);
    this.#minute = Math.floor(seconds / 60) % 60;
    this.#second = seconds % 60;
    this.#micros = Number(micros % 1000000n);
  }

  #setClock(text: string): void {
    const { hours, minutes, seconds, micros } = readClock(text, false);
    this.#hour = Number(hours);
    this.#minute = minutes;
    this.#second = seconds;
    this.#micros = micros;
    if (!this.#isTimeOnly) this.#checkTime();
  }

  #timeMicros(): bigint {
    const seconds = (this.#hour * 60 + this.#minute) * 60 + this.#second;
    return BigInt(seconds) * 1000000n + BigInt(this.#micros);
  }

  /** Checks the range of the time. The latest valid time is 24:00:00. */
  #checkTime(): void {
    const isPossible = this.#hour <= 24 && this.#minute < 60 && this.#second <= 60;
    if (!isPossible || this.#timeMicros() > MICROS_PER_DAY)
      throw new DatetimeParseError('out of range');
  }

  #applyMeridiem(): void {
    if (this.#meridiem === undefined) return;
    if (this.#hour > 12) throw new DatetimeParseError('out of range');
    if (this.#meridiem === 'am' && this.#hour === 12) this.#hour = 0;
    if (this.#meridiem === 'pm' && this.#hour !== 12) this.#hour += 12;
  }

  #offsetFor(local: bigint): number {
    const hasZone = this.#hasFields(ZONE);
    const zone = this.#zone ?? (hasZone ? undefined : this.#ctx.timeZone);
    if (this.#hasFields(SUMMER_TIME) && zone !== undefined) throw new DatetimeParseError('invalid');
    if (zone === undefined) return this.#offset;
    return offsetAtLocal(zone, Number(floorDiv(local, 1000000n)));
  }
}

const NOTHING: DatetimeFields = { moment: undefined, days: 0, micros: 0n, offset: 0 };

/** Splits a date into numbers and words. The character after each part is always skipped as a separator. */
function datePartsOf(text: string): string[] {
  const parts: string[] = [];
  const part = /[^\da-z]*(\d+|[a-z]+|$)/y;
  for (let at = 0; at < text.length; at = part.lastIndex + 1) {
    part.lastIndex = at;
    const found = part.exec(text)?.[1] ?? '';
    if (found === '') throw new DatetimeParseError('invalid');
    parts.push(found);
  }
  return parts;
}

/** Parses a UTC offset such as `+05`, `-0330` or `+05:30:15` into seconds east. */
function readOffset(text: string): number {
  const match = /^([+-])(\d+)(?::(\d*)(?::(\d*))?)?(.*)$/s.exec(text);
  if (match === null) throw new DatetimeParseError('invalid');
  const [, sign, first = '', second, third, rest] = match;
  let hours = readZoneInteger(first);
  let minutes = readZoneInteger(second ?? '');
  const seconds = readZoneInteger(third ?? '');
  if (second === undefined && rest === '' && text.length > 3) {
    minutes = hours % 100;
    hours = Math.floor(hours / 100);
  }
  if (hours > ZONE_HOURS_MAX || minutes > 59 || seconds > 59)
    throw new DatetimeParseError('zone out of range');
  if (rest !== '') throw new DatetimeParseError('invalid');
  const offset = (hours * 60 + minutes) * 60 + seconds;
  return sign === '-' && offset !== 0 ? -offset : offset;
}

function readZoneInteger(digits: string): number {
  const value = Number(digits);
  if (value > 2147483647) throw new DatetimeParseError('zone out of range');
  return value;
}
