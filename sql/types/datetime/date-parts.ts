/**
 * Collects the year, month and day while a date is parsed. The meaning of a number depends on the fields already seen
 * and on the field order of DateStyle. The caller tracks the fields seen in a bit mask.
 */
import { civilFromDays, daysFromCivil, daysInMonth } from './calendar.ts';
import { DatetimeParseError } from './datetime-problem.ts';
import type { DateOrder } from '../format-context.ts';

export const YEAR = 2;
export const MONTH = 4;
export const DAY = 8;
export const DATE = YEAR | MONTH | DAY;
/** The date was given as a day of the year. */
const YEAR_DAY = 8192;
/** Extra bits that may be set alongside `DATE` in a complete date. */
export const DATE_EXTRAS = YEAR_DAY;

export class DateParts {
  readonly #order: DateOrder;
  #year = 0;
  #month = 0;
  #day = 0;
  #yearDay = 0;
  /** True if the year had one or two digits, so its century must be inferred. */
  #isShortYear = false;
  /** True if the date was computed from a day number, so the year is already astronomical. */
  #isKnownDate = false;
  isBc = false;

  constructor(order: DateOrder) {
    this.#order = order;
  }

  /**
   * Assigns a number to the next missing date field and returns the field's bits. Returns undefined if no field can
   * take the number.
   */
  take(text: string, value: number, known: number, hasMonthName: boolean): number | undefined {
    const isYear = text.length >= 3 || this.#order === 'YMD';
    if (text.length === 3 && (known & DATE) === YEAR && value >= 1 && value <= 366) {
      this.#yearDay = value;
      return YEAR_DAY | MONTH | DAY;
    }
    switch (known & DATE) {
      case 0:
        if (isYear) return this.#setYear(value, text);
        return this.#order === 'DMY' ? this.setDay(value) : this.setMonth(value);
      case MONTH:
        return hasMonthName && isYear ? this.#setYear(value, text) : this.setDay(value);
      case YEAR:
      case DAY:
        return this.setMonth(value);
      case YEAR | MONTH:
        if (hasMonthName && text.length >= 3 && this.#isShortYear) {
          // For `08-Jan-1999` in YMD order, the number first taken as the year is really the day.
          this.setDay(this.#year);
          this.#setYear(value, text);
          return DAY;
        }
        return this.setDay(value);
      case MONTH | DAY:
        return this.#setYear(value, text);
      default:
        return undefined;
    }
  }

  /** Parses a date without separators, such as `20011225` or `011225`. */
  takeDigits(digits: string): number {
    this.#year = Number(digits.slice(0, -4));
    this.#month = Number(digits.slice(-4, -2));
    this.#day = Number(digits.slice(-2));
    if (digits.length === 6) this.#isShortYear = true;
    return DATE;
  }

  #setYear(value: number, text: string): number {
    this.#isShortYear = text.length <= 2;
    return this.setYear(value);
  }

  setYear(value: number): number {
    this.#year = value;
    return YEAR;
  }

  setMonth(value: number): number {
    this.#month = value;
    return MONTH;
  }

  setDay(value: number): number {
    this.#day = value;
    return DAY;
  }

  /**
   * Sets the month from its name. A number that was already taken as the month becomes the day, if it is a valid day.
   */
  setMonthName(month: number, isDayPossible: boolean): number {
    const isDay = isDayPossible && this.#month >= 1 && this.#month <= 31;
    if (isDay) this.#day = this.#month;
    this.#month = month;
    return isDay ? DAY : MONTH;
  }

  /** Sets the date from days since 2000-01-01. With `isJulian`, a BC marker does not change the year. */
  setDays(days: number, isJulian: boolean): number {
    const { year, month, day } = civilFromDays(days);
    this.#year = year;
    this.#month = month;
    this.#day = day;
    this.#isKnownDate = isJulian;
    return DATE;
  }

  /** Completes the date and checks the ranges of the fields in `known`. */
  finish(known: number): void {
    if ((known & YEAR) !== 0 && !this.#isKnownDate) this.#year = this.#fullYear();
    if ((known & YEAR_DAY) !== 0) {
      this.setDays(daysFromCivil(this.#year, 1, 1) + this.#yearDay - 1, true);
    }
    const isMonth = this.#month >= 1 && this.#month <= 12;
    const isDay = this.#day >= 1 && this.#day <= 31;
    if (((known & MONTH) !== 0 && !isMonth) || ((known & DAY) !== 0 && !isDay)) {
      throw new DatetimeParseError('perhaps another order');
    }
    if ((known & DATE) === DATE && this.#day > daysInMonth(this.#year, this.#month)) {
      throw new DatetimeParseError('out of range');
    }
  }

  /** Returns the date in days since 2000-01-01. */
  days(): number {
    return daysFromCivil(this.#year, this.#month, this.#day);
  }

  /** Returns the astronomical year. One or two digits mean a year from 1970 to 2069. Otherwise year 0 is rejected. */
  #fullYear(): number {
    const year = this.#year;
    if (this.isBc) {
      if (year <= 0) throw new DatetimeParseError('out of range');
      return 1 - year;
    }
    if (this.#isShortYear) return year < 70 ? year + 2000 : year < 100 ? year + 1900 : year;
    if (year <= 0) throw new DatetimeParseError('out of range');
    return year;
  }
}
