/**
 * Numbers of JSON with all their digits, as numeric has them: 1.50 stays, 1e3 is 1000. Many zeros in a row, at the end or
 * after the point, are kept as an exponent, so that a short text stays short. No arithmetic: they may be long.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { MAX_INTEGER_DIGITS, MAX_SCALE } from '../decimal.ts';

/** More than these are an exponent. */
const ZEROS_MAX = 32;
const PARTS = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

/** `digits` without zeros in front, times 10^zeros; or, as `zeros` is 0 then, through 10^scale. */
interface Parts {
  readonly sign: string;
  readonly digits: string;
  readonly zeros: number;
  readonly scale: number;
}

function partsOf(text: string): Parts {
  const [, minus = '', whole = '', fraction = '', exponent = '0'] = PARTS.exec(text) ?? [];
  const shift = Number(exponent);
  const scale = Math.max(0, fraction.length - shift);
  const digits = (whole + fraction).replace(/^0+/, '');
  const isZero = digits === '';
  const size = isZero ? 0 : digits.length + shift - fraction.length;
  if (scale > MAX_SCALE || size > MAX_INTEGER_DIGITS || Math.abs(shift) >= 2 ** 30 - 1) {
    throw new SqlError('22003', 'value overflows numeric format');
  }
  const zeros = isZero ? 0 : Math.max(0, shift - fraction.length);
  return { sign: isZero ? '' : minus, digits, zeros, scale };
}

/** The one form in which a number is kept. `text` is as JSON has numbers, or such a form. */
export function compactNumber(text: string): string {
  const isPlain = text.length <= ZEROS_MAX && text.charCodeAt(0) !== 45 && !/[eE]/.test(text);
  if (isPlain) return text;
  const { sign, digits, zeros, scale } = partsOf(text);
  if (scale - digits.length > ZEROS_MAX) return `${sign}${digits === '' ? '0' : digits}e-${scale}`;
  if (scale === 0) {
    const short = digits.replace(/(?<!0)0+$/, '');
    const all = zeros + digits.length - short.length;
    if (all > ZEROS_MAX) return `${sign}${short}e${all}`;
  }
  return written({ sign, digits, zeros, scale });
}

/** Without an exponent, as it is shown. */
export function plainNumber(compact: string): string {
  return compact.includes('e') ? written(partsOf(compact)) : compact;
}

function written({ sign, digits, zeros, scale }: Parts): string {
  const all = (digits + '0'.repeat(zeros)).padStart(scale + 1, '0');
  const point = all.length - scale;
  return scale === 0 ? sign + all : `${sign}${all.slice(0, point)}.${all.slice(point)}`;
}

/** The same for numbers that are equal, and only for them. */
export function numberKey(compact: string): string {
  const { sign, digits, zeros, scale } = partsOf(compact);
  const short = digits.replace(/(?<!0)0+$/, '');
  if (short === '') return '0';
  return `${sign}${short}e${zeros - scale + digits.length - short.length}`;
}
