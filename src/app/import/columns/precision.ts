/** Finds the values that the server would round or shorten, without an error, to fit the type of a column. */
import { significantDigits } from './numbers.ts';

export interface PrecisionLimit {
  /** What happens to a value, such as `rounded to 2 decimal places`. */
  readonly effect: string;
  /** Tests a value in SQL's input format. For an array or a range, it tests all parts. */
  readonly changes: (value: string) => boolean;
}

const NUMBER = /(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?/gi;
const SECONDS = /(?<=:\d\d)\.\d+|\.\d+(?= ?s)/gi;
const MICROSECOND_PLACES = 6;
/** The limit of `toPrecision`. */
const DIGITS_MAX = 100;

/** `type` is spelled as `format_type` prints it. Returns undefined if there is nothing to check. */
export function precisionLimitOf(type: string): PrecisionLimit | undefined {
  const [first, second = 0] = /\((.*)\)/.exec(type)?.[1]?.split(',').map(Number) ?? [];
  const name = type.replace(/^.*\.|\(.*\)|\[\]/g, '');
  if (name === 'numeric') return first === undefined ? undefined : decimals(second, NUMBER);
  if (name === 'money') return decimals(2, NUMBER);
  if (name === 'real' || name === 'vector') return floats(7, Math.fround);
  if (name === 'halfvec') return floats(3, roundToHalf);
  if (name === 'double precision' || name === 'point') return floats(16, Number);
  if (type === 'name') return bytes(63);
  if (type === '"char"') return bytes(1);
  if (intervalNote(type) !== undefined) return undefined;
  if (!/^(?:time(?:stamp)? with|interval\b|ts(?:tz)?(?:multi)?range$)/.test(name)) return undefined;
  const { effect, changes } = decimals(first ?? MICROSECOND_PLACES, SECONDS);
  return { effect: `${effect} of a second`, changes };
}

function decimals(scale: number, numbers: RegExp): PrecisionLimit {
  return {
    effect:
      scale < 0
        ? `rounded to a multiple of ${10 ** -scale}`
        : `rounded to ${scale} decimal ${scale === 1 ? 'place' : 'places'}`,
    changes: (value) => value.match(numbers)?.some((number) => placesOf(number) > scale) === true,
  };
}

/** Returns the position of the last digit that is not 0: 2 for `0.250`, and -2 for `300`. */
function placesOf(number: string): number {
  const [mantissa = '', exponent = '0'] = number.split(/e/i);
  const [whole = '', fraction = ''] = mantissa.split('.');
  const last = (whole + fraction).search(/[1-9]0*$/);
  return last < 0 ? -Infinity : last + 1 - whole.length - Number(exponent);
}

/** A number such as 0.1 has no exact binary form, but counts as unchanged because all its digits can be read back. */
function floats(digitsKept: number, round: (value: number) => number): PrecisionLimit {
  const changes = (number: string): boolean => {
    const digits = significantDigits(number.toLowerCase());
    if (digits === '') return false;
    return (
      significantDigits(round(Number(number)).toPrecision(Math.min(digits.length, DIGITS_MAX))) !==
      digits
    );
  };
  return {
    effect: `rounded to about ${digitsKept} significant digits`,
    changes: (value) => value.match(NUMBER)?.some(changes) === true,
  };
}

/** Rounds a positive number to a float with 10 fraction bits and a smallest exponent of -14. */
function roundToHalf(value: number): number {
  const unit = 2 ** (Math.max(Math.floor(Math.log2(value)), -14) - 10);
  return Math.round(value / unit) * unit;
}

function bytes(max: number): PrecisionLimit {
  return { effect: `cut after byte ${max}`, changes: (value) => Buffer.byteLength(value) > max };
}

/** Only the server parses intervals, so a type such as `interval day` gets a note whatever its values are. */
export function intervalNote(type: string): string | undefined {
  const field = /^interval.* (year|month|day|hour|minute)(?:\[\])?$/.exec(type)?.[1];
  return field === undefined ? undefined : `values are rounded toward zero to whole ${field}s`;
}
