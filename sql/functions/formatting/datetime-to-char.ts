/** `to_char` for timestamps and intervals. */
import { SqlError } from '../../errors/sql-error.ts';
import {
  DAY_NAMES,
  MICROS_PER_DAY,
  MICROS_PER_SECOND,
  MONTH_NAMES,
  civilFromDays,
  dayOfWeek,
  dayOfYear,
  daysFromCivil,
  floorDiv,
  isoDayOfWeek,
  isoWeek,
  isoWeekStart,
} from '../../types/datetime/calendar.ts';
import type { Interval } from '../../types/datum.ts';
import { parseTemplate } from './datetime-template.ts';
import type { TemplateField } from './datetime-template.ts';

const ROMAN = ['I', 'II', 'III', 'IV', 'V', 'VI', 'VII', 'VIII', 'IX', 'X', 'XI', 'XII'] as const;
/** The patterns that need a calendar date or a time zone, and so are invalid for an interval. */
const DATE_ONLY_PATTERNS = new Set(
  'TZ TZH TZM OF A.D. B.C. AD BC MONTH MON DAY DY D ID'.split(' '),
);

export interface CharTime {
  /** Local time, in microseconds since 2000-01-01. */
  readonly micros: bigint;
  readonly zoneName: string;
  readonly zoneOffset: number;
}

/** The field values that the patterns print. For an interval they can be negative. */
interface CharFields {
  readonly days: number;
  /** The astronomical year, in which 1 BC is 0. */
  readonly year: number;
  readonly month: number;
  readonly day: number;
  readonly yearDay: number;
  readonly hour: number;
  readonly minute: number;
  readonly second: number;
  readonly micros: number;
  readonly zoneName: string;
  readonly zoneOffset: number;
  readonly isInterval: boolean;
}

export function timestampToChar(time: CharTime, template: string): string {
  const days = Number(floorDiv(time.micros, MICROS_PER_DAY));
  const rest = time.micros - BigInt(days) * MICROS_PER_DAY;
  const seconds = Number(rest / MICROS_PER_SECOND);
  return toChar(template, {
    days,
    ...civilFromDays(days),
    yearDay: dayOfYear(days),
    hour: Math.floor(seconds / 3600),
    minute: Math.floor(seconds / 60) % 60,
    second: seconds % 60,
    micros: Number(rest % MICROS_PER_SECOND),
    zoneName: time.zoneName,
    zoneOffset: time.zoneOffset,
    isInterval: false,
  });
}

export function intervalToChar({ months, days, micros }: Interval, template: string): string {
  const year = Math.trunc(months / 12);
  const month = months % 12;
  const seconds = Number(micros / MICROS_PER_SECOND);
  return toChar(template, {
    days: daysFromCivil(year, month, days),
    year,
    month,
    day: days,
    yearDay: months * 30 + days,
    hour: Math.trunc(seconds / 3600),
    minute: Math.trunc(seconds / 60) % 60,
    second: seconds % 60,
    micros: Number(micros % MICROS_PER_SECOND),
    zoneName: '',
    zoneOffset: 0,
    isInterval: true,
  });
}

function toChar(template: string, fields: CharFields): string {
  let out = '';
  for (const part of parseTemplate(template)) {
    if (part.kind !== 'field') {
      out += part.text;
      continue;
    }
    if (fields.isInterval && DATE_ONLY_PATTERNS.has(part.name)) {
      throw new SqlError('22007', 'invalid format specification for an interval value', {
        hint: 'Intervals are not tied to specific calendar dates.',
      });
    }
    const text = formatField(part, fields);
    const isNumber = part.isDigits && part.name !== 'TZM' && text !== '';
    out += isNumber && part.ordinal !== undefined ? text + ordinalOf(text, part.ordinal) : text;
  }
  return out;
}

function formatField(part: TemplateField, f: CharFields): string {
  const { name, isFill } = part;
  /** Pads with zeros to `width`. With `signed` = 1, a minus sign does not count toward the width. */
  const digits = (value: number, width: number, signed = 0): string =>
    padded(value, isFill ? 0 : value < 0 ? width + signed : width);
  switch (name) {
    case 'HH24':
      return digits(f.hour, 2, 1);
    case 'HH':
      return padded(f.hour % 12 === 0 ? 12 : f.hour % 12, isFill ? 0 : f.hour < 0 ? 3 : 2);
    case 'MI':
      return digits(f.minute, 2, 1);
    case 'SS':
      return digits(f.second, 2, 1);
    case 'SSSS':
      return String((f.hour * 60 + f.minute) * 60 + f.second);
    case 'MS':
    case 'US':
      return fractionOf(f.micros, name === 'MS' ? 3 : 6);
    case 'MM':
      return digits(f.month, 2, 1);
    case 'DD':
      return digits(f.day, 2);
    case 'DDD':
      return digits(f.yearDay, 3);
    case 'WW':
      return digits(Math.trunc((f.yearDay - 1) / 7) + 1, 2);
    case 'W':
      return String(Math.trunc((f.day - 1) / 7) + 1);
    case 'CC':
      return digits(centuryOf(f), 2, 1);
    case 'Q':
      return f.month === 0 ? '' : String(Math.trunc((f.month - 1) / 3) + 1);
    case 'J':
      return String(f.days + 2451545);
    case 'D':
      return String(dayOfWeek(f.days) + 1);
    case 'ID':
      return String(isoDayOfWeek(f.days));
    case 'IW':
      return digits(isoWeek(f.days).week, 2);
    case 'IDDD':
      return digits(f.days - isoWeekStart(isoWeek(f.days).year, 1) + 1, 3);
    default:
      if (name.startsWith('FF')) return fractionOf(f.micros, Number(name[2]));
      return formatYear(part, f) ?? formatName(part, f);
  }
}

/** Pads with zeros like `%0*d` in C, where a minus sign counts toward the width. */
function padded(value: number, width: number): string {
  return value < 0
    ? `-${String(-value).padStart(width - 1, '0')}`
    : String(value).padStart(width, '0');
}

function fractionOf(micros: number, digits: number): string {
  return padded(Math.trunc(micros / 10 ** (6 - digits)), digits);
}

function centuryOf({ year, isInterval }: CharFields): number {
  if (isInterval) return Math.trunc(year / 100);
  return year > 0 ? Math.trunc((year - 1) / 100) + 1 : Math.trunc(year / 100) - 1;
}

function formatYear({ name, isFill }: TemplateField, f: CharFields): string | undefined {
  const shown = (year: number): number => (f.isInterval || year > 0 ? year : 1 - year);
  const year = shown(name.startsWith('I') ? isoWeek(f.days).year : f.year);
  const sign = shown(f.year) < 0 ? 1 : 0;
  switch (name) {
    case 'Y,YYY': {
      const thousands = Math.trunc(year / 1000);
      return `${thousands},${padded(year - thousands * 1000, 3)}`;
    }
    case 'YYYY':
    case 'IYYY':
      return padded(year, isFill ? 0 : 4 + sign);
    case 'YYY':
    case 'IYY':
      return padded(year % 1000, isFill ? 0 : 3 + sign);
    case 'YY':
    case 'IY':
      return padded(year % 100, isFill ? 0 : 2 + sign);
    case 'Y':
    case 'I':
      return String(year % 10);
    default:
      return undefined;
  }
}

function formatName(part: TemplateField, f: CharFields): string {
  const { name, pattern, isFill } = part;
  const width = isFill || part.isTranslated ? 0 : 9;
  switch (name) {
    case 'MONTH':
      return inCase(pattern, MONTH_NAMES[f.month - 1] ?? '').padEnd(width);
    case 'MON':
      return inCase(pattern, (MONTH_NAMES[f.month - 1] ?? '').slice(0, 3));
    case 'DAY':
      return inCase(pattern, DAY_NAMES[dayOfWeek(f.days)] ?? '').padEnd(width);
    case 'DY':
      return inCase(pattern, (DAY_NAMES[dayOfWeek(f.days)] ?? '').slice(0, 3));
    case 'AM':
    case 'PM':
      return inCase(pattern, f.hour % 24 >= 12 ? 'PM' : 'AM');
    case 'A.M.':
    case 'P.M.':
      return inCase(pattern, f.hour % 24 >= 12 ? 'P.M.' : 'A.M.');
    case 'AD':
    case 'BC':
      return inCase(pattern, f.year > 0 ? 'AD' : 'BC');
    case 'A.D.':
    case 'B.C.':
      return inCase(pattern, f.year > 0 ? 'A.D.' : 'B.C.');
    case 'RM':
      return inCase(pattern, romanMonth(f)).padEnd(
        isFill || (f.month === 0 && f.year === 0) ? 0 : 4,
      );
    case 'TZ':
      return pattern === 'tz' ? f.zoneName.toLowerCase() : f.zoneName;
    default:
      return formatOffset(part, f.zoneOffset);
  }
}

/**
 * Formats the RM pattern. Negative months of an interval count back from XII. A whole number of years prints as XII, or
 * as I if negative.
 */
function romanMonth({ month, year }: CharFields): string {
  if (month === 0 && year === 0) return '';
  const index = month > 0 ? month : month < 0 ? 13 + month : year > 0 ? 12 : 1;
  return ROMAN[index - 1] ?? '';
}

function formatOffset({ name, isFill }: TemplateField, offset: number): string {
  const hours = Math.trunc(Math.abs(offset) / 3600);
  const minutes = padded(Math.trunc(Math.abs(offset) / 60) % 60, 2);
  const sign = offset < 0 ? '-' : '+';
  switch (name) {
    case 'TZH':
      return sign + padded(hours, 2);
    case 'TZM':
      return minutes;
    case 'OF':
      return sign + padded(hours, isFill ? 0 : 2) + (offset % 3600 === 0 ? '' : `:${minutes}`);
    default:
      // FX only affects parsing, and prints nothing.
      return '';
  }
}

/** Converts `text` to upper or lower case if `pattern` is entirely in that case. Otherwise it stays capitalized. */
function inCase(pattern: string, text: string): string {
  if (pattern === pattern.toUpperCase()) return text.toUpperCase();
  return pattern === pattern.toLowerCase() ? text.toLowerCase() : text;
}

function ordinalOf(text: string, ordinal: 'TH' | 'th'): string {
  const isTeen = text.length > 1 && text.at(-2) === '1';
  const suffix = { '1': 'st', '2': 'nd', '3': 'rd' }[isTeen ? '' : (text.at(-1) ?? '')] ?? 'th';
  return ordinal === 'TH' ? suffix.toUpperCase() : suffix;
}
