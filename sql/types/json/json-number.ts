/**
 * JSON numbers, kept as text with all their digits, like `numeric`: 1.50 stays 1.50, and 1e3 becomes 1000. A long run
 * of zeros at the end or after the point is stored as an exponent, so short input stays short. The numbers can be very
 * long, so this file uses only string operations.
 */
import { spend } from '../../../base/work-budget.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { MAX_INTEGER_DIGITS, MAX_SCALE } from '../numeric/decimal.ts';

/** A longer run of zeros is stored as an exponent. */
const ZEROS_MAX = 32;
const PARTS = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

/**
 * The number `digits * 10^zeros / 10^scale`. `digits` has no leading zeros, and at most one of `zeros` and `scale` is
 * non-zero.
 */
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

/** Returns the canonical stored form of a number. `text` is a JSON number or is already in that form. */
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
  return formatParts({ sign, digits, zeros, scale });
}

/** Expands a stored number to its display form, which has no exponent. */
export function plainNumber(compact: string): string {
  return compact.includes('e') ? formatParts(partsOf(compact)) : compact;
}

function formatParts({ sign, digits, zeros, scale }: Parts): string {
  // A short number can stand for very many zeros.
  spend((zeros + scale) / 8);
  const all = (digits + '0'.repeat(zeros)).padStart(scale + 1, '0');
  const point = all.length - scale;
  return scale === 0 ? sign + all : `${sign}${all.slice(0, point)}.${all.slice(point)}`;
}

/** Returns a hash key that is equal exactly for equal numbers. */
export function numberKey(compact: string): string {
  if (/^[1-9]\d{0,15}(?<!0)$/.test(compact)) return `${compact}e0`;
  const { sign, digits, zeros, scale } = partsOf(compact);
  const short = digits.replace(/(?<!0)0+$/, '');
  if (short === '') return '0';
  return `${sign}${short}e${zeros - scale + digits.length - short.length}`;
}
