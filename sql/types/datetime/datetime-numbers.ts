/** Parses the numbers in dates and intervals: bounded integers, fractional seconds, and times with colons. */
import { DatetimeParseError } from './datetime-problem.ts';
import { roundHalfEven } from '../numeric/rounding.ts';

const INT32 = 2147483647;

export interface ClockFields {
  readonly hours: bigint;
  readonly minutes: number;
  readonly seconds: number;
  readonly micros: number;
}

export function readInteger(digits: string): number {
  const value = Number(digits);
  if (value > INT32) throw new DatetimeParseError('out of range');
  return value;
}

/** Converts a fraction such as `.5` to microseconds, rounding half to even. The result can be 1,000,000. */
export function readFraction(text: string): number {
  return roundHalfEven(Number(`0${text}0`) * 1e6);
}

/**
 * Parses a time such as `4:05` or `04:05:06.789`. Two fields mean minutes and seconds if they have a fraction
 * (`05:06.789`) or if `isMinuteToSecond` is set.
 */
export function readClock(text: string, isMinuteToSecond: boolean): ClockFields {
  const match = /^(\d+):(\d*)(?:(\.\d*)|:(\d*)(\.\d*)?)?$/.exec(text);
  if (match === null) throw new DatetimeParseError('invalid');
  const [, first = '', second = '', shortFraction, third, fraction] = match;
  const isShort = shortFraction !== undefined || (third === undefined && isMinuteToSecond);
  const hours = isShort ? 0n : BigInt(first);
  const minutes = readInteger(isShort ? first : second);
  const seconds = readInteger(isShort ? second : (third ?? ''));
  const micros = readFraction(shortFraction ?? fraction ?? '');
  if (hours > 9223372036854775807n || minutes > 59 || seconds > 60)
    throw new DatetimeParseError('out of range');
  return { hours, minutes, seconds, micros };
}
