/**
 * The `numeric` type: an exact decimal `unscaled / 10^scale`, NaN, or an infinity. The scale is the display scale, so
 * 1.0 and 1.00 compare equal but print differently. Result scales and rounding (half away from zero) match PostgreSQL.
 * Roots, logarithms and powers are in decimal-math.ts.
 *
 * A value can have 131,072 digits before the point and 16,383 after it. Exceeding a limit throws 22003.
 */
import { assert } from '../../../base/assert.ts';
import { latin1Text } from '../../../base/bytes.ts';
import { spend, noteBytes, noteSteps } from '../../../base/work-budget.ts';
import { SqlError, divisionByZero, invalidTextRepresentation } from '../../errors/sql-error.ts';
import { endOfPrefixed, prefixedValue } from '../../parser/lexer/number-syntax.ts';
import { trimSpace } from '../text/characters.ts';

export interface Decimal {
  readonly kind: 'finite' | 'nan' | 'infinity' | '-infinity';
  readonly unscaled: bigint;
  /** Digits after the point; 0 to 16383. */
  readonly scale: number;
}

export const MAX_SCALE = 16383;
export const MAX_INTEGER_DIGITS = 131072;
/** Division, roots and logarithms aim at this many significant digits. */
export const MIN_SIGNIFICANT_DIGITS = 16;
export const MAX_DISPLAY_SCALE = 1000;

export const DECIMAL_NAN: Decimal = { kind: 'nan', unscaled: 0n, scale: 0 };
export const DECIMAL_INFINITY: Decimal = { kind: 'infinity', unscaled: 0n, scale: 0 };
export const DECIMAL_MINUS_INFINITY: Decimal = { kind: '-infinity', unscaled: 0n, scale: 0 };
export const DECIMAL_ZERO: Decimal = { kind: 'finite', unscaled: 0n, scale: 0 };
export const DECIMAL_ONE: Decimal = { kind: 'finite', unscaled: 1n, scale: 0 };

const POWERS: bigint[] = [1n];

/** Returns 10^n for n >= 0. Small powers are cached. */
export function pow10(n: number): bigint {
  const known = POWERS[n];
  if (known !== undefined) return known;
  if (n > 1024) {
    // A short text such as '1e100000' leads here, so the size of a call's arguments does not show this work.
    spend(n ** 1.5 / 400);
    return 10n ** BigInt(n);
  }
  let value = POWERS[POWERS.length - 1] ?? 1n;
  while (POWERS.length <= n) {
    value *= 10n;
    POWERS.push(value);
  }
  return value;
}

export function makeDecimal(unscaled: bigint, scale: number): Decimal {
  return { kind: 'finite', unscaled, scale };
}

export function decimalOfBigint(value: bigint): Decimal {
  return { kind: 'finite', unscaled: value, scale: 0 };
}

export function decimalOfInteger(value: number): Decimal {
  return { kind: 'finite', unscaled: BigInt(value), scale: 0 };
}

/** Converts a float as PostgreSQL's cast does, keeping 15 significant digits for float8 and 6 for float4. */
export function decimalOfFloat(value: number, significantDigits: 15 | 6 = 15): Decimal {
  if (Number.isNaN(value)) return DECIMAL_NAN;
  if (value === Infinity) return DECIMAL_INFINITY;
  if (value === -Infinity) return DECIMAL_MINUS_INFINITY;
  const [mantissa = '0', exponent = '0'] = value.toExponential(significantDigits - 1).split('e');
  return ofParts(mantissa.replace(/\.?0+$/, ''), Number(exponent));
}

/** An exponent of this magnitude or more overflows, even if the digits are all zero. */
const EXPONENT_END = 2 ** 30 - 1;
const FINITE = /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;

/**
 * Parses a number, or returns undefined if the text is not one. Throws 22003 if the number exceeds the limits of
 * `numeric`.
 */
export function tryParseDecimal(text: string): Decimal | undefined {
  const trimmed = trimSpace(text);
  const match = FINITE.exec(trimmed);
  if (match === null || (match[2] === '' && (match[3] ?? '') === '')) {
    switch (trimmed.toLowerCase()) {
      case 'nan':
        return DECIMAL_NAN;
      case 'inf':
      case '+inf':
      case 'infinity':
      case '+infinity':
        return DECIMAL_INFINITY;
      case '-inf':
      case '-infinity':
        return DECIMAL_MINUS_INFINITY;
      default:
        return undefined;
    }
  }
  const [, sign = '', whole = '', fraction = '', exponent] = match;
  const text10 = exponent === undefined ? undefined : Number(exponent);
  if (text10 === undefined && whole.length <= MAX_INTEGER_DIGITS && fraction.length <= MAX_SCALE) {
    const digits = BigInt(whole + fraction);
    return makeDecimal(sign === '-' ? -digits : digits, fraction.length);
  }
  if (text10 !== undefined && Math.abs(text10) >= EXPONENT_END) throw numericOverflow();
  return ofParts(`${sign}${whole}.${fraction}`, text10 ?? 0);
}

/** Parses a number. Throws 22P02 if the text is not one, and 22003 if it exceeds the limits of `numeric`. */
export function parseDecimal(text: string): Decimal {
  const value =
    tryParseShort(text) ?? tryParseDecimal(text) ?? tryParseOtherNotation(trimSpace(text));
  if (value === undefined) throw invalidTextRepresentation('numeric', text);
  return value;
}

/** Parses a number such as `-0xFF` or `1_000.5`. */
function tryParseOtherNotation(text: string): Decimal | undefined {
  const unsigned = text.replace(/^[+-]/, '');
  if (unsigned === '' || endOfPrefixed(unsigned, 0) < unsigned.length) {
    return /(?<!\d)_|_(?!\d)/.test(text) ? undefined : tryParseDecimal(text.replaceAll('_', ''));
  }
  const size = prefixedValue(unsigned);
  if (size === undefined) throw numericOverflow();
  return checked(decimalOfBigint(text.startsWith('-') ? -size : size));
}

/**
 * Parses the common case without a regular expression: an optional minus, an optional point, and few enough digits to
 * fit a float exactly.
 */
function tryParseShort(text: string): Decimal | undefined {
  const { length } = text;
  const first = text.charCodeAt(0) === 45 ? 1 : 0;
  if (length === first || length > 15) return undefined;
  let digits = 0;
  let point = -1;
  for (let i = first; i < length; i++) {
    const code = text.charCodeAt(i);
    if (code >= 48 && code <= 57) digits = digits * 10 + code - 48;
    else if (code === 46 && point < 0 && i > first) point = i;
    else return undefined;
  }
  return makeDecimal(BigInt(first === 0 ? digits : -digits), point < 0 ? 0 : length - point - 1);
}

/** Builds a decimal from a power of ten and a mantissa of the form `[+-]digits[.digits]`. */
function ofParts(mantissa: string, exponent: number): Decimal {
  const isNegative = mantissa.startsWith('-');
  const [whole = '', fraction = ''] = mantissa.replace(/^[+-]/, '').split('.');
  const scale = fraction.length - exponent;
  if (whole.length + exponent > MAX_INTEGER_DIGITS + 4 && BigInt(whole + fraction) !== 0n) {
    throw numericOverflow();
  }
  if (exponent > MAX_INTEGER_DIGITS) return DECIMAL_ZERO;
  if (scale > MAX_SCALE) throw numericOverflow();
  let digits = BigInt(whole + fraction);
  if (isNegative) digits = -digits;
  if (scale < 0) return checked(makeDecimal(digits * pow10(-scale), 0));
  return checked(makeDecimal(digits, scale));
}

export function formatDecimal(value: Decimal): string {
  if (value.kind !== 'finite') {
    return value.kind === 'nan' ? 'NaN' : value.kind === 'infinity' ? 'Infinity' : '-Infinity';
  }
  const text = digitsOfInteger(value.unscaled);
  const scale = value.scale;
  if (scale === 0) return text;
  const isNegative = text.charCodeAt(0) === 45;
  if (Math.max(text.length, scale) + 3 <= shortText.length)
    return withPoint(text, scale, isNegative);
  const digits = (isNegative ? text.slice(1) : text).padStart(scale + 1, '0');
  const point = digits.length - scale;
  return `${isNegative ? '-' : ''}${digits.slice(0, point)}.${digits.slice(point)}`;
}

const shortText = Buffer.alloc(24);

/** Inserts the decimal point into a short integer. Slicing and joining would create five strings. */
function withPoint(integer: string, scale: number, isNegative: boolean): string {
  const first = isNegative ? 1 : 0;
  const length = first + Math.max(integer.length - first, scale + 1) + 1;
  shortText[0] = 45;
  for (let at = length - 1, from = integer.length - 1; at >= first; at--) {
    if (at === length - 1 - scale) shortText[at] = 46;
    else shortText[at] = from >= first ? integer.charCodeAt(from--) : 48;
  }
  return latin1Text(shortText, length);
}

export function addDecimals(a: Decimal, b: Decimal): Decimal {
  return checked(exactSum(a, b));
}

/** Adds without checking the limits of `numeric`, for intermediate results. */
export function exactSum(a: Decimal, b: Decimal): Decimal {
  if (a.kind !== 'finite' || b.kind !== 'finite') return ofSpecial(special(a) + special(b));
  if (a.scale === b.scale) return makeDecimal(a.unscaled + b.unscaled, a.scale);
  return a.scale > b.scale
    ? makeDecimal(a.unscaled + b.unscaled * pow10(a.scale - b.scale), a.scale)
    : makeDecimal(a.unscaled * pow10(b.scale - a.scale) + b.unscaled, b.scale);
}

/** Multiplies without rounding or checking the limits of `numeric`, for intermediate results. */
export function exactProduct(a: Decimal, b: Decimal): Decimal {
  if (a.kind !== 'finite' || b.kind !== 'finite') return ofSpecial(special(a) * special(b));
  return makeDecimal(a.unscaled * b.unscaled, a.scale + b.scale);
}

export function subtractDecimals(a: Decimal, b: Decimal): Decimal {
  if (a.kind !== 'finite' || b.kind !== 'finite') return ofSpecial(special(a) - special(b));
  return addDecimals(a, negateDecimal(b));
}

export function multiplyDecimals(a: Decimal, b: Decimal): Decimal {
  const product = exactProduct(a, b);
  return checked(product.scale > MAX_SCALE ? rescale(product, MAX_SCALE) : product);
}

/** Divides with at least 16 significant digits and at least the scale of each operand. See `quotientScale`. */
export function divideDecimals(a: Decimal, b: Decimal): Decimal {
  if (a.kind !== 'finite' || b.kind !== 'finite') {
    if (a.kind === 'nan' || b.kind === 'nan') return DECIMAL_NAN;
    if (isZero(b)) throw divisionByZero();
    return ofSpecial(special(a) / special(b));
  }
  if (b.unscaled === 0n) throw divisionByZero();
  return checked(divideToScale(a, b, quotientScale(a, b)));
}

/** Divides and rounds to `scale`. Both operands must be finite, and `b` must not be zero. */
export function divideToScale(a: Decimal, b: Decimal, scale: number): Decimal {
  const shift = scale + b.scale - a.scale;
  return shift >= 0
    ? makeDecimal(divideRounded(a.unscaled * pow10(shift), b.unscaled), scale)
    : makeDecimal(divideRounded(a.unscaled, b.unscaled * pow10(-shift)), scale);
}

/** Returns the quotient truncated toward zero, for SQL's `div()`. */
export function divideTruncated(a: Decimal, b: Decimal): Decimal {
  if (a.kind !== 'finite' || b.kind !== 'finite') return divideDecimals(a, b);
  if (b.unscaled === 0n) throw divisionByZero();
  const scale = Math.max(a.scale, b.scale);
  return checked(makeDecimal(rescale(a, scale).unscaled / rescale(b, scale).unscaled, 0));
}

/** The remainder has the sign of `a`. */
export function moduloDecimals(a: Decimal, b: Decimal): Decimal {
  if (a.kind !== 'finite' || b.kind !== 'finite') {
    if (a.kind === 'nan' || b.kind === 'nan') return DECIMAL_NAN;
    if (isZero(b)) throw divisionByZero();
    return a.kind === 'finite' ? a : DECIMAL_NAN;
  }
  if (b.unscaled === 0n) throw divisionByZero();
  const scale = Math.max(a.scale, b.scale);
  return makeDecimal(rescale(a, scale).unscaled % rescale(b, scale).unscaled, scale);
}

export function negateDecimal(value: Decimal): Decimal {
  if (value.kind === 'finite') return makeDecimal(-value.unscaled, value.scale);
  return ofSpecial(-special(value));
}

export function absDecimal(value: Decimal): Decimal {
  return signOf(value) < 0 ? negateDecimal(value) : value;
}

/** Returns -1, 0 or 1, or NaN if the value is NaN. */
export function signOf(value: Decimal): number {
  if (value.kind === 'finite') return value.unscaled > 0n ? 1 : value.unscaled < 0n ? -1 : 0;
  return Math.sign(special(value));
}

export function isZero(value: Decimal): boolean {
  return value.kind === 'finite' && value.unscaled === 0n;
}

/** Compares two decimals. NaN equals itself and is greater than every other value. */
export function compareDecimals(a: Decimal, b: Decimal): number {
  if (a.kind !== 'finite' || b.kind !== 'finite') return orderOf(a) - orderOf(b);
  let x = a.unscaled;
  let y = b.unscaled;
  if (a.scale < b.scale) x *= pow10(b.scale - a.scale);
  else if (a.scale > b.scale) y *= pow10(a.scale - b.scale);
  return x < y ? -1 : x > y ? 1 : 0;
}

/** The largest power of ten that is exact as a float. */
const EXACT_FLOAT_POWER_MAX = 22;

/** Returns a hash key that is equal exactly for equal values. For example, 1.0 and 1.00 have the same key. */
export function decimalKey(value: Decimal): string {
  if (value.kind !== 'finite') return value.kind;
  const short = stripZeros(value);
  const digits = digitsOfInteger(short.unscaled);
  return short.scale === 0 ? digits : `${digits}e-${short.scale}`;
}

function digitsOfInteger(value: bigint): string {
  const digits = value.toString();
  noteBytes(digits.length, 32);
  return digits;
}

/** Removes trailing zeros after the decimal point. */
export function stripZeros(value: Decimal): Decimal {
  let { unscaled, scale } = value;
  if (unscaled === 0n) return DECIMAL_ZERO;
  // Double the number of zeros removed in each step. Removing thousands of zeros one at a time would take seconds.
  for (let step = 1; scale > 0 && unscaled % 10n === 0n;) {
    if (step > scale || unscaled % pow10(step) !== 0n) step = 1;
    unscaled /= pow10(step);
    scale -= step;
    step *= 2;
  }
  return scale === value.scale ? value : makeDecimal(unscaled, scale);
}

/** Rounds half away from zero to `digits` decimal places. A negative `digits` rounds to tens, hundreds and so on. */
export function roundDecimal(value: Decimal, digits: number): Decimal {
  if (value.kind !== 'finite') return value;
  return roundWith(value, digits, divideRounded);
}

export function truncateDecimal(value: Decimal, digits: number): Decimal {
  if (value.kind !== 'finite') return value;
  return roundWith(value, digits, (a, b) => a / b);
}

export function floorDecimal(value: Decimal): Decimal {
  if (value.kind !== 'finite' || value.scale === 0) return value;
  const divisor = pow10(value.scale);
  const whole = value.unscaled / divisor;
  const isInexact = value.unscaled % divisor !== 0n;
  return decimalOfBigint(isInexact && value.unscaled < 0n ? whole - 1n : whole);
}

export function ceilDecimal(value: Decimal): Decimal {
  return negateDecimal(floorDecimal(negateDecimal(value)));
}

/** Changes the scale of a finite value, rounding if the scale shrinks. */
export function rescale(value: Decimal, scale: number): Decimal {
  if (scale === value.scale) return value;
  return scale > value.scale
    ? makeDecimal(value.unscaled * pow10(scale - value.scale), scale)
    : makeDecimal(divideRounded(value.unscaled, pow10(value.scale - scale)), scale);
}

/** Rounds the value to fit `numeric(precision, scale)`. Throws 22003 if it is too large. */
export function applyNumericModifier(value: Decimal, modifier: number): Decimal {
  if (modifier < 4 || value.kind === 'nan') return value;
  const precision = numericPrecision(modifier);
  const scale = numericScale(modifier);
  if (value.kind !== 'finite') {
    throw new SqlError('22003', 'numeric field overflow', {
      detail: `A field with precision ${precision}, scale ${scale} cannot hold an infinite value.`,
    });
  }
  const rounded = scale === value.scale ? value : roundWith(value, scale, divideRounded);
  const limit = precision - scale;
  const size = rounded.unscaled < 0n ? -rounded.unscaled : rounded.unscaled;
  // The limit as a power of ten of the unscaled value. If the exponent is negative, only zero fits.
  const exponent = limit + rounded.scale;
  if (size !== 0n && (exponent < 0 || size >= pow10(exponent))) {
    const bound = limit === 0 ? '1' : `10^${limit}`;
    throw new SqlError('22003', 'numeric field overflow', {
      detail:
        `A field with precision ${precision}, scale ${scale} ` +
        `must round to an absolute value less than ${bound}.`,
    });
  }
  return rounded;
}

/** Rounds to an integer. Throws 0A000 for NaN and infinities, with `typeName` in the message. */
export function decimalToBigint(value: Decimal, typeName: string): bigint {
  if (value.kind !== 'finite') {
    const what = value.kind === 'nan' ? 'NaN' : 'infinity';
    throw new SqlError('0A000', `cannot convert ${what} to ${typeName}`);
  }
  return rescale(value, 0).unscaled;
}

/** Returns the nearest float8, or an infinity if the value is out of range. */
export function decimalToNumber(value: Decimal): number {
  switch (value.kind) {
    case 'nan':
      return NaN;
    case 'infinity':
      return Infinity;
    case '-infinity':
      return -Infinity;
    case 'finite': {
      const unscaled = Number(value.unscaled);
      if (value.scale === 0) return unscaled;
      // The quotient of two exact floats is rounded correctly, like the parsed text.
      const isExact = Number.isSafeInteger(unscaled) && value.scale <= EXACT_FLOAT_POWER_MAX;
      return isExact ? unscaled / Number(pow10(value.scale)) : Number(formatDecimal(value));
    }
  }
}

/**
 * Returns the decimal exponent of the first significant digit: 0 for 1 to 9.99, and -1 for 0.1 to 0.99. The value must
 * not be zero.
 */
export function leadingExponent(value: Decimal): number {
  const size = value.unscaled < 0n ? -value.unscaled : value.unscaled;
  return size.toString().length - 1 - value.scale;
}

/** Divides and rounds half away from zero. */
export function divideRounded(a: bigint, b: bigint): bigint {
  const quotient = a / b;
  const rest = a % b;
  if (rest === 0n) return quotient;
  const twice = (rest < 0n ? -rest : rest) * 2n;
  if (twice < (b < 0n ? -b : b)) return quotient;
  return a < 0n === b < 0n ? quotient + 1n : quotient - 1n;
}

/**
 * Chooses the scale of a quotient as PostgreSQL does, from the operands' leading base-10,000 digits. The scale gives at
 * least 16 significant digits and covers the scale of each operand, up to `MAX_DISPLAY_SCALE`.
 */
function quotientScale(a: Decimal, b: Decimal): number {
  const first = leadingGroup(a);
  const second = leadingGroup(b);
  let weight = first.weight - second.weight;
  if (first.digit <= second.digit) weight--;
  const scale = Math.max(MIN_SIGNIFICANT_DIGITS - weight * 4, a.scale, b.scale, 0);
  return Math.min(scale, MAX_DISPLAY_SCALE);
}

/** Returns the weight and value of the first non-zero base-10,000 digit. */
export function leadingGroup(value: Decimal): { weight: number; digit: number } {
  if (value.unscaled === 0n) return { weight: 0, digit: 0 };
  const digits = (value.unscaled < 0n ? -value.unscaled : value.unscaled).toString();
  const exponent = digits.length - 1 - value.scale;
  const weight = Math.floor(exponent / 4);
  const count = exponent - weight * 4 + 1;
  return { weight, digit: Number(digits.slice(0, count).padEnd(count, '0')) };
}

function roundWith(
  value: Decimal,
  digits: number,
  divide: (a: bigint, b: bigint) => bigint,
): Decimal {
  const scale = Math.max(-MAX_INTEGER_DIGITS - 1, Math.min(MAX_SCALE, digits));
  if (scale >= value.scale) return rescale(value, scale);
  const quotient = divide(value.unscaled, pow10(value.scale - scale));
  return checked(
    scale >= 0 ? makeDecimal(quotient, scale) : makeDecimal(quotient * pow10(-scale), 0),
  );
}

/** Throws 22003 if the value has too many digits before the point. Values of ordinary size skip the digit count. */
function checked(value: Decimal): Decimal {
  const { unscaled } = value;
  if (unscaled < SMALL && unscaled > MINUS_SMALL) return value;
  const exponent = leadingExponent(value);
  noteSteps(exponent + value.scale);
  if (exponent >= MAX_INTEGER_DIGITS) throw numericOverflow();
  return value;
}

const SMALL = 1n << 256n;
const MINUS_SMALL = -SMALL;

export function numericOverflow(): SqlError {
  return new SqlError('22003', 'value overflows numeric format');
}

/** Maps NaN and infinities to the corresponding floats, and a finite value to its sign. */
function special(value: Decimal): number {
  return value.kind === 'finite' ? signOf(value) : decimalToNumber(value);
}

/**
 * Converts the result of float arithmetic on `special` values back to a decimal. At least one operand must have been
 * NaN or infinite.
 */
function ofSpecial(value: number): Decimal {
  if (Number.isNaN(value)) return DECIMAL_NAN;
  if (value === Infinity) return DECIMAL_INFINITY;
  return value === -Infinity ? DECIMAL_MINUS_INFINITY : DECIMAL_ZERO;
}

function orderOf(value: Decimal): number {
  return value.kind === 'nan'
    ? 2
    : value.kind === 'infinity'
      ? 1
      : value.kind === 'finite'
        ? 0
        : -1;
}

export function numericPrecision(modifier: number): number {
  assert(modifier >= 4, 'numeric has no precision');
  return ((modifier - 4) >> 16) & 0xffff;
}

/** Returns the declared scale, which can be negative. The modifier stores it as an 11-bit signed integer. */
export function numericScale(modifier: number): number {
  assert(modifier >= 4, 'numeric has no scale');
  return (((modifier - 4) & 0x7ff) ^ 1024) - 1024;
}
