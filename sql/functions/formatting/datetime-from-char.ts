/**
 * `to_date` and `to_timestamp`: parse text according to a template. A numeric field reads a fixed number of digits if
 * another numeric field follows directly, and otherwise all available digits. Blanks and separators match loosely
 * unless the template starts with FX.
 */
import { SqlError } from '../../errors/sql-error.ts';
import {
  DAY_NAMES,
  MICROS_PER_DAY,
  MICROS_PER_SECOND,
  MONTH_NAMES,
  civilFromDays,
  daysFromCivil,
  daysInMonth,
  isLeapYear,
  isoWeekStart,
} from '../../types/datetime/calendar.ts';
import { fieldOutOfRange } from '../../types/datetime/temporal-errors.ts';
import { offsetAtLocal } from '../../types/zones/time-zone.ts';
import { zoneByAbbreviation } from '../../types/zones/zone-names.ts';
import type { TimeZone } from '../../types/zones/time-zone.ts';
import { isSeparator, parseTemplate } from './datetime-template.ts';
import type { TemplateField, TemplatePart } from './datetime-template.ts';

export interface TemplateTime {
  /** Local time, in microseconds since 2000-01-01. */
  readonly micros: bigint;
  /** UTC offset in seconds, positive east of Greenwich. Undefined if the text has none. */
  readonly offset: number | undefined;
  /** The number of fractional second digits that the template specifies (FF1 to FF6), or -1 if it does not. */
  readonly precision: number;
  /** `isShort` means that the text ended before the template did, and `isLong` that text was left over. */
  readonly isShort: boolean;
  readonly isLong: boolean;
}

export function readByTemplate(text: string, template: string): TemplateTime {
  return new TemplateReader(text, parseTemplate(template)).result();
}

const INT32_MAX = 2147483647;
const BLANKS = /[ \t-\r]*/y;
const INTEGER = /[ \t-\r]*([+-]?\d+)/y;
const ROMAN = ['XII', 'XI', 'X', 'IX', 'VIII', 'VII', 'VI', 'V', 'IV', 'III', 'II', 'I'] as const;
const ISO_PATTERNS = /^(I|IY|IYY|IYYY|IW|ID|IDDD)$/;
const GREGORIAN_PATTERNS = /^(D|DD|DDD|MM|MON|MONTH|RM|W|WW|Y|YY|YYY|YYYY|Y,YYY)$/;

/** The fields parsed so far. As in PostgreSQL, 0 means that a field is not set. */
interface Values {
  hour: number;
  minute: number;
  second: number;
  secondOfDay: number;
  millis: number;
  micros: number;
  isPm: number;
  isBc: number;
  year: number;
  century: number;
  month: number;
  day: number;
  yearDay: number;
  /** Day of the week, where Sunday is 1. */
  weekday: number;
  week: number;
  monthWeek: number;
  julian: number;
  zoneHours: number;
  zoneMinutes: number;
}

class TemplateReader {
  readonly #text: string;
  readonly #parts: readonly TemplatePart[];
  #at = 0;
  #isFixed = false;
  /** The number of blanks and separators skipped in the input beyond those in the template. */
  #skipped = 0;
  readonly #values: Values = {
    hour: 0,
    minute: 0,
    second: 0,
    secondOfDay: 0,
    millis: 0,
    micros: 0,
    isPm: 0,
    isBc: 0,
    year: 0,
    century: 0,
    month: 0,
    day: 0,
    yearDay: 0,
    weekday: 0,
    week: 0,
    monthWeek: 0,
    julian: 0,
    zoneHours: 0,
    zoneMinutes: 0,
  };
  #zoneSign = 0;
  #zone: TimeZone | undefined;
  #precision = 0;
  #yearPlaces = 0;
  #isHalfDay = false;
  #isShort = false;
  #convention: 'Gregorian' | 'ISO' | undefined;

  constructor(text: string, parts: readonly TemplatePart[]) {
    this.#text = text;
    this.#parts = parts;
    for (const [i, part] of parts.entries()) {
      this.#isShort = this.#at >= text.length;
      if (this.#isShort) break;
      const isField = part.kind === 'field';
      if (!this.#isFixed && (isField ? part.name !== 'FX' : i === 0)) this.#skipBlanks();
      if (!isField) {
        this.#takeText(part.kind);
        continue;
      }
      this.#take(part, i);
      if (this.#isFixed) continue;
      this.#skipped = 0;
      this.#skipBlanks();
    }
  }

  #skipBlanks(): void {
    BLANKS.lastIndex = this.#at;
    const length = BLANKS.exec(this.#text)?.[0].length ?? 0;
    this.#at += length;
    this.#skipped += length;
  }

  /** Consumes the input for one literal template character. A text character skips any one input character. */
  #takeText(kind: 'text' | 'separator' | 'blank'): void {
    const character = this.#text.charAt(this.#at);
    if (this.#isFixed) {
      this.#skipCharacter();
    } else if (kind === 'text') {
      if (this.#skipped > 0) this.#skipped--;
      else this.#skipCharacter();
    } else if (/^[ \t-\r]$/.test(character) || isSeparator(character)) {
      this.#at++;
    } else {
      this.#skipped--;
    }
  }

  #skipCharacter(): void {
    const code = this.#text.codePointAt(this.#at);
    if (code !== undefined) this.#at += code > 0xffff ? 2 : 1;
  }

  #take(part: TemplateField, index: number): void {
    const { name } = part;
    this.#checkConvention(name);
    const read = (field: keyof Values | undefined, places: number): number =>
      this.#integer(part, index, field, places);
    const values = this.#values;
    switch (name) {
      case 'FX':
        this.#isFixed = true;
        return;
      case 'AM':
      case 'PM':
      case 'A.M.':
      case 'P.M.':
        this.#set(
          part,
          'isPm',
          this.#word(part, name.includes('.') ? ['A.M.', 'P.M.'] : ['AM', 'PM']),
        );
        this.#isHalfDay = true;
        return;
      case 'AD':
      case 'BC':
      case 'A.D.':
      case 'B.C.':
        this.#set(
          part,
          'isBc',
          this.#word(part, name.includes('.') ? ['A.D.', 'B.C.'] : ['AD', 'BC']),
        );
        return;
      case 'MONTH':
        this.#set(part, 'month', this.#word(part, MONTH_NAMES) + 1);
        return;
      case 'MON':
        this.#set(part, 'month', this.#word(part, shortNames(MONTH_NAMES)) + 1);
        return;
      case 'RM':
        this.#set(part, 'month', 12 - this.#word(part, ROMAN));
        return;
      case 'DAY':
      case 'DY': {
        const names = name === 'DAY' ? DAY_NAMES : shortNames(DAY_NAMES);
        this.#set(part, 'weekday', this.#word(part, names));
        values.weekday++;
        return;
      }
      case 'HH':
        read('hour', 2);
        this.#isHalfDay = true;
        break;
      case 'MS':
        this.#takeFraction('millis', 3, read('millis', 3));
        break;
      case 'US':
        this.#takeFraction('micros', 6, read('micros', 6));
        break;
      case 'ID':
        read('weekday', 1);
        values.weekday = values.weekday >= 7 ? 1 : values.weekday + 1;
        break;
      case 'Y,YYY':
        this.#takeThousands(part);
        break;
      case 'TZ':
      case 'OF':
        if (name === 'TZ' && this.#takeAbbreviation(part)) return;
        this.#takeZoneSign();
        read('zoneHours', 2);
        if (this.#text[this.#at] !== ':') return;
        this.#at++;
        read('zoneMinutes', 2);
        return;
      case 'TZH':
        this.#takeZoneSign();
        read('zoneHours', 2);
        return;
      case 'TZM':
        if (this.#zoneSign === 0) this.#zoneSign = 1;
        read('zoneMinutes', 2);
        return;
      default:
        if (name.startsWith('FF')) {
          this.#precision = Number(name[2]);
          this.#takeFraction('micros', 6, read('micros', this.#precision));
        } else if (/^I?Y+$|^I$/.test(name)) {
          this.#takeYear(part, read);
        } else {
          const [field, places] = NUMBERS[name] ?? [undefined, name.length];
          read(field, places === 0 ? part.pattern.length : places);
        }
    }
    if (part.ordinal !== undefined) {
      this.#skipCharacter();
      this.#skipCharacter();
    }
  }

  /** Scales a fraction that has fewer than `places` digits. For example, `25` for MS means 250 milliseconds. */
  #takeFraction(field: 'millis' | 'micros', places: number, length: number): void {
    this.#values[field] *= 10 ** Math.max(0, places - length);
  }

  #takeYear({ name }: TemplateField, read: (field: 'year', places: number) => number): void {
    const length = read('year', name.length);
    if (name.length < 4 && length < 4) this.#values.year = fullYear(this.#values.year);
    this.#yearPlaces = name.length;
  }

  #takeThousands(part: TemplateField): void {
    const match = /^\s*([+-]?\d+),(\d{1,3})/.exec(this.#text.slice(this.#at));
    if (match === null) throw new SqlError('22007', 'invalid input string for "Y,YYY"');
    this.#set(part, 'year', Number(match[1]) * 1000 + Number(match[2]));
    this.#yearPlaces = 4;
    this.#at += match[0].length;
  }

  /** Reads the longest time zone abbreviation. Returns false if no letter follows. */
  #takeAbbreviation({ pattern }: TemplateField): boolean {
    const rest = this.#text.slice(this.#at);
    const [letters] = /^[a-z]{1,10}/i.exec(rest) ?? [];
    if (letters === undefined) return false;
    for (let { length } = letters; length > 0; length--) {
      this.#zone = zoneByAbbreviation(letters.slice(0, length));
      if (this.#zone === undefined) continue;
      this.#at += length;
      this.#zoneSign = 0;
      return true;
    }
    throw new SqlError('22007', `invalid value "${rest}" for "${pattern}"`, {
      detail: 'Time zone abbreviation is not recognized.',
    });
  }

  /** Reads the sign of a time zone offset. A minus sign may already have been skipped as a separator. */
  #takeZoneSign(): void {
    const character = this.#text.charAt(this.#at);
    if (character === '+' || character === '-' || character === ' ') {
      this.#zoneSign = character === '-' ? -1 : 1;
      this.#at++;
    } else {
      const isMinus = this.#skipped > 0 && this.#text.charAt(this.#at - 1) === '-';
      this.#zoneSign = isMinus ? -1 : 1;
    }
  }

  #checkConvention(name: string): void {
    const convention = ISO_PATTERNS.test(name)
      ? 'ISO'
      : GREGORIAN_PATTERNS.test(name)
        ? 'Gregorian'
        : undefined;
    if (convention === undefined) return;
    this.#convention ??= convention;
    if (this.#convention === convention) return;
    throw new SqlError('22007', 'invalid combination of date conventions', {
      hint: 'Do not mix Gregorian and ISO week date conventions in a formatting template.',
    });
  }

  /** Sets a field. It may appear more than once in the template, but only with the same value. */
  #set({ pattern }: TemplateField, field: keyof Values, value: number): void {
    const before = this.#values[field];
    if (before !== 0 && before !== value) {
      throw new SqlError(
        '22007',
        `conflicting values for "${pattern}" field in formatting string`,
        {
          detail: 'This value contradicts a previous setting for the same field type.',
        },
      );
    }
    this.#values[field] = value;
  }

  #word({ pattern }: TemplateField, words: readonly string[]): number {
    const rest = this.#text.slice(this.#at, this.#at + 10).toUpperCase();
    const index = words.findIndex((word) => rest.startsWith(word.toUpperCase()));
    if (index < 0) {
      const shown = this.#text.slice(this.#at).split(/[ \t-\r]/, 1)[0] ?? '';
      throw new SqlError('22007', `invalid value "${shown}" for "${pattern}"`, {
        detail: 'The given value did not match any of the allowed values for this field.',
      });
    }
    this.#at += words[index]?.length ?? 0;
    return index;
  }

  /** Parses an integer field. Returns the number of characters consumed, including leading blanks. */
  #integer(
    part: TemplateField,
    index: number,
    field: keyof Values | undefined,
    places: number,
  ): number {
    const start = this.#at;
    INTEGER.lastIndex = start;
    const { pattern } = part;
    let digits: string;
    if (part.isFill || this.#isEndAfter(part, index)) {
      const match = INTEGER.exec(this.#text);
      digits = match?.[1] ?? '';
      this.#at += match?.[0].length ?? 0;
    } else {
      this.#skipBlanks();
      digits = this.#fixedDigits(pattern, places);
      this.#at += digits.length;
    }
    if (this.#at === start) {
      const shown = this.#text.slice(start).trimStart().slice(0, places);
      throw new SqlError('22007', `invalid value "${shown}" for "${pattern}"`, {
        detail: 'Value must be an integer.',
      });
    }
    const value = Number(digits);
    if (Math.abs(value) > INT32_MAX) {
      throw new SqlError('22008', `value for "${pattern}" in source string is out of range`, {
        detail: `Value must be in the range ${-INT32_MAX - 1} to ${INT32_MAX}.`,
      });
    }
    if (field !== undefined) this.#set(part, field, value);
    return this.#at - start;
  }

  #fixedDigits(pattern: string, places: number): string {
    const rest = this.#text.slice(this.#at, this.#at + places);
    const hint = 'If your source string is not fixed-width, try using the "FM" modifier.';
    if (rest.length < places) {
      throw new SqlError('22007', `source string too short for "${pattern}" formatting field`, {
        detail: `Field requires ${places} characters, but only ${rest.length} remain.`,
        hint,
      });
    }
    const digits = /^[+-]?\d+/.exec(rest)?.[0] ?? '';
    if (digits !== '' && digits.length < places) {
      throw new SqlError('22007', `invalid value "${rest}" for "${pattern}"`, {
        detail: `Field requires ${places} characters, but only ${digits.length} could be parsed.`,
        hint,
      });
    }
    return digits;
  }

  /**
   * Whether the template continues with something other than digits, so that this field may have any number of digits.
   */
  #isEndAfter(part: TemplateField, index: number): boolean {
    if (part.ordinal !== undefined) return true;
    const next = this.#parts[index + 1];
    if (next === undefined) return true;
    return next.kind === 'field' ? !next.isDigits : !/^\d$/.test(next.text);
  }

  // -- assembling the result ------------------------------------------------------------------------------------------

  result(): TemplateTime {
    const clock = this.#clock();
    const days = this.#days();
    const [hour, minute, second] = clock;
    const isPossible = clock.every((part) => part >= 0) && hour < 24 && minute < 60 && second < 60;
    if (!isPossible) throw this.#outOfRange();
    const { millis, micros, zoneHours, zoneMinutes } = this.#values;
    const fraction = millis * 1000 + micros;
    if (fraction < 0 || fraction >= 1e6) throw this.#outOfRange();
    if (zoneHours < 0 || zoneHours > 15 || zoneMinutes < 0 || zoneMinutes > 59) {
      throw new SqlError('22009', `time zone displacement out of range: "${this.#text}"`);
    }
    const offset = this.#zoneSign * (zoneHours * 60 + zoneMinutes) * 60;
    const whole =
      BigInt(days) * MICROS_PER_DAY +
      BigInt((hour * 60 + minute) * 60 + second) * MICROS_PER_SECOND;
    return {
      micros: whole + BigInt(fraction),
      offset:
        this.#zoneSign === 0
          ? this.#zone && offsetAtLocal(this.#zone, Number(whole / MICROS_PER_SECOND))
          : offset,
      precision: this.#precision === 0 ? -1 : this.#precision,
      isShort: this.#isShort,
      isLong: this.#at < this.#text.length,
    };
  }

  #outOfRange(): SqlError {
    return fieldOutOfRange(this.#text);
  }

  /** Returns the time of day as hour, minute and second. */
  #clock(): [number, number, number] {
    const { secondOfDay, isPm } = this.#values;
    const second = this.#values.second || secondOfDay % 60;
    const minute = this.#values.minute || Math.trunc(secondOfDay / 60) % 60;
    let hour = this.#values.hour || Math.trunc(secondOfDay / 3600);
    if (this.#isHalfDay) {
      if (hour < 1 || hour > 12) {
        throw new SqlError('22007', `hour "${hour}" is invalid for the 12-hour clock`, {
          hint: 'Use the 24-hour clock, or give an hour between 1 and 12.',
        });
      }
      hour = (hour % 12) + (isPm === 0 ? 0 : 12);
    }
    return [hour, minute, second];
  }

  /** Returns the astronomical year (1 BC is 0), or 0 if the text has no year. */
  #year(): number {
    const { year, isBc } = this.#values;
    const century = isBc === 0 ? this.#values.century : -this.#values.century;
    if (year === 0) {
      if (century === 0) return 0;
      return century > 0 ? (century - 1) * 100 + 1 : century * 100 + 1;
    }
    if (century === 0 || this.#yearPlaces > 2) {
      const signed = isBc === 0 ? year : -year;
      return signed < 0 ? signed + 1 : signed;
    }
    const short = year % 100;
    if (short === 0) return century * 100 + (century > 0 ? 0 : 1);
    return century > 0 ? (century - 1) * 100 + short : (century + 1) * 100 - short + 1;
  }

  #days(): number {
    const values = this.#values;
    let date = { year: this.#year(), month: 1, day: 1 };
    if (values.julian !== 0) date = civilFromDays(values.julian - 2451545);
    let { yearDay } = values;
    if (values.week !== 0) {
      if (this.#convention === 'ISO') {
        const { weekday } = values;
        const behindMonday = weekday === 0 ? 0 : weekday === 1 ? 6 : weekday - 2;
        date = civilFromDays(isoWeekStart(date.year, values.week) + behindMonday);
      } else {
        yearDay = (values.week - 1) * 7 + 1;
      }
    }
    if (values.monthWeek !== 0) values.day = (values.monthWeek - 1) * 7 + 1;
    if (values.day !== 0) date = { ...date, day: values.day };
    if (values.month !== 0) date = { ...date, month: values.month };
    if (yearDay !== 0 && (date.month <= 1 || date.day <= 1)) date = this.#dateOfDay(date, yearDay);
    const { year, month, day } = date;
    const isPossible = month >= 1 && month <= 12 && day >= 1 && day <= daysInMonth(year, month);
    if (!isPossible) throw this.#outOfRange();
    return daysFromCivil(year, month, day);
  }

  /** Uses the day of the year to fill in the month and the day, where these are not set. */
  #dateOfDay(
    date: { readonly year: number; readonly month: number; readonly day: number },
    yearDay: number,
  ): { readonly year: number; readonly month: number; readonly day: number } {
    if (date.year === 0 && this.#values.isBc === 0) {
      throw new SqlError('22007', 'cannot calculate day of year without year information');
    }
    if (this.#convention === 'ISO') {
      return civilFromDays(isoWeekStart(date.year, 1) + yearDay - 1);
    }
    if (yearDay > (isLeapYear(date.year) ? 366 : 365)) throw this.#outOfRange();
    const found = civilFromDays(daysFromCivil(date.year, 1, 1) + yearDay - 1);
    return {
      year: date.year,
      month: date.month <= 1 ? found.month : date.month,
      day: date.day <= 1 ? found.day : date.day,
    };
  }
}

/**
 * The plain numeric patterns, each with its field and its number of digits. 0 means the length of the pattern itself.
 */
const NUMBERS: Readonly<Record<string, readonly [keyof Values, number]>> = {
  HH24: ['hour', 2],
  MI: ['minute', 2],
  SS: ['second', 2],
  SSSS: ['secondOfDay', 0],
  MM: ['month', 2],
  DD: ['day', 2],
  DDD: ['yearDay', 3],
  IDDD: ['yearDay', 3],
  D: ['weekday', 1],
  WW: ['week', 2],
  IW: ['week', 2],
  W: ['monthWeek', 1],
  CC: ['century', 2],
  J: ['julian', 1],
};

function shortNames(names: readonly string[]): string[] {
  return names.map((name) => name.slice(0, 3));
}

/** Expands a year of fewer than four digits to the year nearest to 2020. */
function fullYear(year: number): number {
  if (year < 70) return year + 2000;
  if (year < 100) return year + 1900;
  if (year < 520) return year + 2000;
  return year < 1000 ? year + 1000 : year;
}
