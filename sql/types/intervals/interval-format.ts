/**
 * Formats intervals in the style selected by IntervalStyle:
 *
 *   postgres          1 year 2 mons -3 days +04:05:06.789
 *   postgres_verbose  @ 1 year 2 mons -3 days 4 hours 5 mins 6.789 secs
 *   sql_standard      +1-2 -3 +4:05:06.789
 *   iso_8601          P1Y2M-3DT4H5M6.789S
 */
import { MICROS_PER_SECOND } from '../datetime/calendar.ts';
import type { Interval } from '../datum.ts';
import type { IntervalStyle } from '../format-context.ts';
import { infiniteSign } from './interval.ts';
import { formatClock } from '../datetime/temporal-format.ts';

/** An interval split into display fields. Years and months share one sign, and so do all the time fields. */
interface IntervalParts {
  readonly years: number;
  readonly months: number;
  readonly days: number;
  readonly hours: bigint;
  readonly minutes: number;
  /** The seconds and their fraction as unsigned text, such as `6` or `0.789`. */
  readonly seconds: string;
  readonly hasSeconds: boolean;
  readonly isTimeNegative: boolean;
}

function partsOf({ months, days, micros }: Interval): IntervalParts {
  const time = micros < 0n ? -micros : micros;
  const seconds = time / MICROS_PER_SECOND;
  const fraction = String(time % MICROS_PER_SECOND)
    .padStart(6, '0')
    .replace(/0+$/, '');
  return {
    years: Math.trunc(months / 12),
    months: months % 12,
    days,
    hours: micros / 3600000000n,
    minutes: Number((seconds / 60n) % 60n) * (micros < 0n ? -1 : 1),
    seconds: `${seconds % 60n}${fraction === '' ? '' : `.${fraction}`}`,
    hasSeconds: time % 60000000n !== 0n,
    isTimeNegative: micros < 0n,
  };
}

export function formatInterval(value: Interval, style: IntervalStyle): string {
  if (infiniteSign(value) !== 0) return value.months > 0 ? 'infinity' : '-infinity';
  switch (style) {
    case 'postgres':
      return formatPostgres(value);
    case 'postgres_verbose':
      return formatVerbose(partsOf(value));
    case 'sql_standard':
      return formatStandard(value);
    case 'iso_8601':
      return formatIso(partsOf(value));
  }
}

function formatPostgres(value: Interval): string {
  const parts: string[] = [];
  /** A positive part that follows a negative part is printed with an explicit `+`. */
  let isAfterNegative = false;
  const units = [
    [Math.trunc(value.months / 12), 'year'],
    [value.months % 12, 'mon'],
    [value.days, 'day'],
  ] as const;
  for (const [amount, unit] of units) {
    if (amount === 0) continue;
    const sign = isAfterNegative && amount > 0 ? '+' : '';
    parts.push(`${sign}${amount} ${unit}${amount === 1 ? '' : 's'}`);
    isAfterNegative = amount < 0;
  }
  if (value.micros !== 0n || parts.length === 0) {
    const isNegative = value.micros < 0n;
    const sign = isNegative ? '-' : isAfterNegative ? '+' : '';
    parts.push(sign + formatClock(isNegative ? -value.micros : value.micros));
  }
  return parts.join(' ');
}

/**
 * Formats the `postgres_verbose` style. If the first part is negative, all signs are inverted and `ago` is appended.
 */
function formatVerbose(parts: IntervalParts): string {
  const amounts: [bigint, string][] = [
    [BigInt(parts.years), 'year'],
    [BigInt(parts.months), 'mon'],
    [BigInt(parts.days), 'day'],
    [parts.hours, 'hour'],
    [BigInt(parts.minutes), 'min'],
  ];
  const first = amounts.find(([amount]) => amount !== 0n);
  const isAgo = first === undefined ? parts.isTimeNegative : first[0] < 0n;
  let text = '@';
  for (const [amount, unit] of amounts) {
    if (amount === 0n) continue;
    const shown = isAgo ? -amount : amount;
    text += ` ${shown} ${unit}${shown === 1n ? '' : 's'}`;
  }
  if (parts.hasSeconds) {
    const sign = parts.isTimeNegative === isAgo ? '' : '-';
    text += ` ${sign}${parts.seconds} sec${parts.seconds === '1' ? '' : 's'}`;
  }
  if (text === '@') return '@ 0';
  return isAgo ? `${text} ago` : text;
}

/**
 * Formats the `sql_standard` style. A value that standard SQL can express gets one sign. Other values get a sign for
 * each part.
 */
function formatStandard(value: Interval): string {
  const { months, days, micros } = value;
  if (months === 0 && days === 0 && micros === 0n) return '0';
  const isNegative = months < 0 || days < 0 || micros < 0n;
  const isPositive = months > 0 || days > 0 || micros > 0n;
  const years = `${Math.trunc(Math.abs(months) / 12)}-${Math.abs(months) % 12}`;
  const time = standardClock(micros < 0n ? -micros : micros);
  const isMixed = (isNegative && isPositive) || (months !== 0 && (days !== 0 || micros !== 0n));
  if (isMixed) {
    const signs = [months < 0, days < 0, micros < 0n].map((isBelow) => (isBelow ? '-' : '+'));
    return `${signs[0] ?? ''}${years} ${signs[1] ?? ''}${Math.abs(days)} ${signs[2] ?? ''}${time}`;
  }
  const sign = isNegative ? '-' : '';
  if (months !== 0) return sign + years;
  return sign + (days === 0 ? time : `${Math.abs(days)} ${time}`);
}

/** Formats a time without a leading zero in the hours. */
function standardClock(micros: bigint): string {
  return formatClock(micros).replace(/^0(?=\d)/, '');
}

function formatIso(parts: IntervalParts): string {
  const show = (amount: number | bigint, unit: string): string =>
    Number(amount) === 0 ? '' : `${amount}${unit}`;
  const date = show(parts.years, 'Y') + show(parts.months, 'M') + show(parts.days, 'D');
  const sign = parts.isTimeNegative ? '-' : '';
  const seconds = parts.hasSeconds ? `${sign}${parts.seconds}S` : '';
  const time = show(parts.hours, 'H') + show(parts.minutes, 'M') + seconds;
  if (date === '' && time === '') return 'PT0S';
  return `P${date}${time === '' ? '' : `T${time}`}`;
}
