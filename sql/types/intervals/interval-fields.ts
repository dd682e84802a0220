/**
 * Type modifiers of `interval`, as in `interval day to minute`, `interval second(2)` and `interval(3)`. The encoding is
 * PostgreSQL's: the upper 16 bits are a mask of fields, and the lower 16 bits are the precision of the seconds.
 */
import type { Interval } from '../datum.ts';
import { MICROS_PER_HOUR, MICROS_PER_MINUTE } from '../datetime/calendar.ts';
import { infiniteSign } from './interval.ts';
import { roundMicros } from '../numeric/rounding.ts';

export type IntervalField = 'year' | 'month' | 'day' | 'hour' | 'minute' | 'second';

const FIELD_BITS: Readonly<Record<IntervalField, number>> = {
  year: 4,
  month: 2,
  day: 8,
  hour: 1024,
  minute: 2048,
  second: 4096,
};
const FIELDS = Object.keys(FIELD_BITS) as readonly IntervalField[];
const ANY_FIELD = 0x7fff;
const ANY_PRECISION = 0xffff;

/**
 * Encodes an interval's type modifier. `fields` comes from the parser, such as `day` or `day to second(3)`. Undefined
 * allows all fields.
 */
export function intervalModifier(fields: string | undefined, precision?: number): number {
  const match = /^(\w+)(?: to (\w+))?(?:\((\d+)\))?$/.exec(fields ?? '');
  const digits = match?.[3] === undefined ? precision : Number(match[3]);
  const kept = digits === undefined ? ANY_PRECISION : Math.min(digits, 6);
  if (match === null) return precision === undefined ? -1 : ANY_FIELD * 0x10000 + kept;
  const first = FIELDS.indexOf(match[1] as IntervalField);
  const last = match[2] === undefined ? first : FIELDS.indexOf(match[2] as IntervalField);
  const bits = FIELDS.slice(first, last + 1).reduce((sum, field) => sum | FIELD_BITS[field], 0);
  return bits * 0x10000 + kept;
}

function rangeOf(modifier: number): number {
  return modifier < 0 ? ANY_FIELD : (modifier >> 16) & ANY_FIELD;
}

/**
 * Returns the smallest field of the type, which is the unit of a bare number. Returns undefined if the type allows all
 * fields.
 */
export function lastField(modifier: number): IntervalField | undefined {
  const range = rangeOf(modifier);
  if (range === ANY_FIELD) return undefined;
  return FIELDS.findLast((field) => (range & FIELD_BITS[field]) !== 0);
}

/** Returns whether the type is `interval minute to second`, where `12:34` means minutes and seconds. */
export function isMinuteToSecond(modifier: number): boolean {
  return rangeOf(modifier) === (FIELD_BITS.minute | FIELD_BITS.second);
}

/** Deparses the modifier as it appears after the word `interval`, such as ` day to second(3)`. */
export function deparseIntervalModifier(modifier: number): string {
  const range = rangeOf(modifier);
  const precision = modifier < 0 ? ANY_PRECISION : modifier & ANY_PRECISION;
  const digits = precision === ANY_PRECISION ? '' : `(${precision})`;
  if (range === ANY_FIELD) return digits;
  const fields = FIELDS.filter((field) => (range & FIELD_BITS[field]) !== 0);
  const [first = '', last = ''] = [fields[0], fields.at(-1)];
  return ` ${first === last ? first : `${first} to ${last}`}${digits}`;
}

/**
 * Drops the fields below the type's smallest field and rounds the seconds. Fields above the type's largest field are
 * kept.
 */
export function applyIntervalModifier(value: Interval, modifier: number): Interval {
  if (modifier < 0 || infiniteSign(value) !== 0) return value;
  const { months, days, micros } = value;
  switch (lastField(modifier)) {
    case 'year':
      return { months: months - (months % 12), days: 0, micros: 0n };
    case 'month':
      return { months, days: 0, micros: 0n };
    case 'day':
      return { months, days, micros: 0n };
    case 'hour':
      return { months, days, micros: micros - (micros % MICROS_PER_HOUR) };
    case 'minute':
      return { months, days, micros: micros - (micros % MICROS_PER_MINUTE) };
    case 'second':
    case undefined: {
      const precision = modifier & ANY_PRECISION;
      return { months, days, micros: roundMicros(micros, precision) };
    }
  }
}
