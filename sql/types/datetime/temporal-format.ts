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
  MICROS_PER_DAY,
  MICROS_PER_SECOND,
  MONTH_NAMES,
  civilFromDays,
  dayOfWeek,
  floorDiv,
  twoDigits,
} from './calendar.ts';
import type { FormatContext } from '../format-context.ts';
import { isInfiniteTimestamp } from './temporal.ts';
import { formatOffset } from '../zones/time-zone.ts';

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
  return civilFromDays(days).year > 0 ? '' : ' BC';
}

/** Formats non-negative microseconds as `hh:mm:ss[.ffffff]`. The hours can exceed 24. */
export function formatClock(micros: bigint): string {
  const seconds = Number(micros / MICROS_PER_SECOND);
  const rest = Number(micros % MICROS_PER_SECOND);
  const hours = Math.floor(seconds / 3600);
  const text = `${twoDigits(hours)}:${twoDigits(Math.floor(seconds / 60) % 60)}:${twoDigits(seconds % 60)}`;
  return rest === 0 ? text : `${text}.${String(rest).padStart(6, '0').replace(/0+$/, '')}`;
}

export function formatTimestamp(micros: bigint, style: FormatContext): string {
  if (isInfiniteTimestamp(micros)) return micros > 0n ? 'infinity' : '-infinity';
  return formatLocal(micros, style, '');
}

export function formatTimestamptz(micros: bigint, style: FormatContext): string {
  if (isInfiniteTimestamp(micros)) return micros > 0n ? 'infinity' : '-infinity';
  const zone = style.timeZone;
  const seconds = Number(floorDiv(micros, MICROS_PER_SECOND));
  const offset = zone.offsetAt(seconds);
  const local = micros + BigInt(offset) * MICROS_PER_SECOND;
  const isIso = style.dateStyle === 'ISO';
  return formatLocal(
    local,
    style,
    isIso ? formatOffset(offset) : ` ${zone.abbreviationAt(seconds)}`,
  );
}

function formatLocal(micros: bigint, style: FormatContext, zone: string): string {
  const wholeDays = floorDiv(micros, MICROS_PER_DAY);
  const days = Number(wholeDays);
  const time = formatClock(micros - wholeDays * MICROS_PER_DAY);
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
