/**
 * Formats dates and times in the style and field order selected by DateStyle:
 *
 *   ISO        1999-01-08 04:05:06+02
 *   SQL        01/08/1999 04:05:06 CET, or 08/01/1999
 *   Postgres   Fri Jan 08 04:05:06 1999 CET, or Fri 08 Jan; dates 01-08-1999
 *   German     08.01.1999 04:05:06 CET
 */
import {
  DAY_NAMES,
  MICROS_PER_SECOND,
  MONTH_NAMES,
  civilFromDays,
  dayOfWeek,
  daysFromCivil,
  twoDigits,
} from './calendar.ts';
import type { FormatContext } from '../format-context.ts';
import { isInfiniteTimestamp } from './temporal.ts';
import { formatOffset } from '../zones/time-zone.ts';

const SECONDS_PER_DAY = 86_400;
const FIRST_DAY_AD = daysFromCivil(1, 1, 1);
const FIRST_FIVE_DIGIT_DAY = daysFromCivil(10_000, 1, 1);

export function formatDate(days: number, style: FormatContext): string {
  if (!Number.isFinite(days)) return days > 0 ? 'infinity' : '-infinity';
  return plainDate(days, style, '-') + era(days);
}

/** Formats a date without its era. `separator` is used only by the `Postgres` style. */
function plainDate(
  days: number,
  { dateStyle, dateOrder }: FormatContext,
  separator: string,
): string {
  const { year, month, day } = civilFromDays(days);
  const shown = String(year > 0 ? year : 1 - year).padStart(4, '0');
  if (dateStyle === 'ISO') return `${shown}-${twoDigits(month)}-${twoDigits(day)}`;
  if (dateStyle === 'German') return `${twoDigits(day)}.${twoDigits(month)}.${shown}`;
  const between = dateStyle === 'SQL' ? '/' : separator;
  const parts = dateOrder === 'DMY' ? [day, month] : [month, day];
  return [...parts.map(twoDigits), shown].join(between);
}

function era(days: number): string {
  return days >= FIRST_DAY_AD ? '' : ' BC';
}

/** Formats non-negative microseconds as `hh:mm:ss[.ffffff]`. The hours can exceed 24. */
export function formatClock(micros: bigint): string {
  return clockOf(Number(micros / MICROS_PER_SECOND), Number(micros % MICROS_PER_SECOND));
}

function clockOf(seconds: number, micros: number): string {
  const hours = Math.floor(seconds / 3600);
  const text = `${twoDigits(hours)}:${twoDigits(Math.floor(seconds / 60) % 60)}:${twoDigits(seconds % 60)}`;
  if (micros === 0) return text;
  // The leading 1 keeps the zeros after the decimal point.
  let digits = micros + 1_000_000;
  while (digits % 10 === 0) digits /= 10;
  return `${text}.${String(digits).slice(1)}`;
}

export function formatTimestamp(micros: bigint, style: FormatContext): string {
  return formatInstant(micros, style, false);
}

export function formatTimestamptz(micros: bigint, style: FormatContext): string {
  return formatInstant(micros, style, true);
}

/** Computes with numbers after one division, because arithmetic on bigints is slow. */
function formatInstant(micros: bigint, style: FormatContext, hasZone: boolean): string {
  if (isInfiniteTimestamp(micros)) return micros > 0n ? 'infinity' : '-infinity';
  const remainder = Number(micros % MICROS_PER_SECOND);
  const seconds = Number(micros / MICROS_PER_SECOND) - Number(remainder < 0);
  const fraction = remainder < 0 ? remainder + 1_000_000 : remainder;
  if (!hasZone) return formatLocal(seconds, fraction, style, '');
  const { timeZone, dateStyle } = style;
  const offset = timeZone.offsetAt(seconds);
  const zone = dateStyle === 'ISO' ? formatOffset(offset) : ` ${timeZone.abbreviationAt(seconds)}`;
  return formatLocal(seconds + offset, fraction, style, zone);
}

function formatLocal(seconds: number, micros: number, style: FormatContext, zone: string): string {
  const days = Math.floor(seconds / SECONDS_PER_DAY);
  const ofDay = seconds - days * SECONDS_PER_DAY;
  if (style.dateStyle === 'ISO' && days >= FIRST_DAY_AD && days < FIRST_FIVE_DIGIT_DAY)
    return formatIso(days, ofDay, micros, zone);
  const time = clockOf(ofDay, micros);
  if (style.dateStyle !== 'Postgres') {
    return `${plainDate(days, style, '-')} ${time}${zone}${era(days)}`;
  }
  const { year, month, day } = civilFromDays(days);
  const weekday = (DAY_NAMES[dayOfWeek(days)] ?? '').slice(0, 3);
  const name = (MONTH_NAMES[month - 1] ?? '').slice(0, 3);
  const date =
    style.dateOrder === 'DMY' ? `${twoDigits(day)} ${name}` : `${name} ${twoDigits(day)}`;
  const shown = String(year > 0 ? year : 1 - year).padStart(4, '0');
  return `${weekday} ${date} ${time} ${shown}${zone}${era(days)}`;
}

const ISO_TEXT = Buffer.from('yyyy-mm-dd hh:mm:ss.ffffff+hhh:mm:ss');
const FRACTION_AT = 19;
const [POINT, ZERO] = [0x2e, 0x30];

/** The usual case of `formatLocal`. It fills in a template, which avoids joining a dozen strings. */
function formatIso(days: number, seconds: number, micros: number, zone: string): string {
  const { year, month, day } = civilFromDays(days);
  putDigits(0, 4, year);
  putDigits(5, 2, month);
  putDigits(8, 2, day);
  putDigits(11, 2, (seconds / 3600) | 0);
  putDigits(14, 2, ((seconds / 60) | 0) % 60);
  putDigits(17, 2, seconds % 60);
  let end = FRACTION_AT;
  if (micros > 0) {
    ISO_TEXT[end] = POINT;
    putDigits(end + 1, 6, micros);
    for (end += 7; ISO_TEXT[end - 1] === ZERO;) end--;
  }
  for (let i = 0; i < zone.length; i++) ISO_TEXT[end++] = zone.charCodeAt(i);
  return ISO_TEXT.latin1Slice(0, end);
}

function putDigits(at: number, count: number, value: number): void {
  for (let i = count - 1, rest = value | 0; i >= 0; i--, rest = (rest / 10) | 0)
    ISO_TEXT[at + i] = ZERO + (rest % 10);
}
