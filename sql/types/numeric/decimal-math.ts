/**
 * Square roots, exponentials, logarithms and powers of `numeric`. Result scales match PostgreSQL: about 16 significant
 * digits, or the scale of the argument if that is larger. The computation uses fixed point with guard digits and rounds
 * once at the end.
 */
import { SqlError, divisionByZero } from '../../errors/sql-error.ts';
import {
  DECIMAL_INFINITY,
  DECIMAL_MINUS_INFINITY,
  DECIMAL_NAN,
  DECIMAL_ONE,
  DECIMAL_ZERO,
  MAX_DISPLAY_SCALE,
  MAX_SCALE,
  MIN_SIGNIFICANT_DIGITS,
  compareDecimals,
  decimalOfBigint,
  decimalToNumber,
  divideRounded,
  divideToScale,
  absDecimal,
  floorDecimal,
  isZero,
  leadingExponent,
  leadingGroup,
  makeDecimal,
  multiplyDecimals,
  pow10,
  rescale,
  roundDecimal,
  signOf,
  stripZeros,
  numericOverflow,
} from './decimal.ts';
import type { Decimal } from './decimal.ts';
import { registerWorkCache, spend } from '../../../base/work-budget.ts';
import { threshold } from '../../../base/thresholds.ts';

const GUARD_DIGITS = 12;
/**
 * `exp()` overflows from this argument up, as in PostgreSQL. Results have at most about 2,600 digits before the point.
 */
const MAX_EXPONENT = 6000;
/** The limit for a rough estimate of the exponent: `MAX_EXPONENT` plus a margin for the estimate's error. */
const MAX_ESTIMATE = MAX_EXPONENT + 20;

export function sqrtDecimal(value: Decimal): Decimal {
  if (value.kind === 'nan' || value.kind === 'infinity') return value;
  if (signOf(value) < 0) {
    throw new SqlError('2201F', 'cannot take square root of a negative number');
  }
  const { weight } = leadingGroup(value);
  const integerDigits = weight >= 0 ? weight * 2 + 1 : 1 - Math.trunc((1 - weight * 4) / 2);
  const scale = clampScale(MIN_SIGNIFICANT_DIGITS - integerDigits, value.scale);
  return sqrtToScale(value, scale);
}

/** Returns the square root of a finite, non-negative value, rounded to `scale`. */
export function sqrtToScale(value: Decimal, scale: number): Decimal {
  // Compute the truncated root with at least one extra digit, which decides the rounding.
  const shifted = rescale(
    makeDecimal(value.unscaled, value.scale),
    Math.max(value.scale, 2 * scale + 2),
  );
  const exponent = shifted.scale % 2 === 0 ? shifted.scale : shifted.scale + 1;
  const root = integerRoot(shifted.unscaled * pow10(exponent - shifted.scale));
  return rescale(makeDecimal(root, exponent / 2), scale);
}

export function expDecimal(value: Decimal): Decimal {
  if (value.kind === 'nan' || value.kind === 'infinity') return value;
  if (value.kind === '-infinity') return DECIMAL_ZERO;
  const approximate = decimalToNumber(value);
  if (Math.abs(approximate) >= MAX_EXPONENT) {
    if (approximate > 0) throw numericOverflow();
    return makeDecimal(0n, clampScale(MAX_DISPLAY_SCALE, value.scale));
  }
  const magnitude = Math.trunc(approximate * Math.LOG10E);
  const scale = clampScale(MIN_SIGNIFICANT_DIGITS - magnitude, value.scale);
  return expToScale(value, scale);
}

export function lnDecimal(value: Decimal): Decimal {
  if (value.kind === 'nan' || value.kind === 'infinity') return value;
  requirePositive(value);
  const scale = clampScale(MIN_SIGNIFICANT_DIGITS - lnWeight(value), value.scale);
  return lnToScale(value, scale);
}

/** Returns the logarithm of `value` to the given base. The result has at least the scale of each argument. */
export function logDecimal(base: Decimal, value: Decimal): Decimal {
  if (base.kind !== 'finite' || value.kind !== 'finite') {
    if (base.kind === 'nan' || value.kind === 'nan') return DECIMAL_NAN;
    if (signOf(base) > 0 && signOf(value) > 0) {
      if (base.kind === 'finite') return DECIMAL_INFINITY;
      return value.kind === 'finite' ? DECIMAL_ZERO : DECIMAL_NAN;
    }
  }
  requirePositive(base);
  requirePositive(value);
  const weightBase = lnWeight(base);
  const weightValue = lnWeight(value);
  const resultWeight = weightValue - weightBase;
  const scale = Math.min(
    Math.max(MIN_SIGNIFICANT_DIGITS - resultWeight, base.scale, value.scale, 0),
    MAX_DISPLAY_SCALE,
  );
  const working = scale + GUARD_DIGITS + Math.abs(weightBase) + Math.abs(weightValue);
  const lnBase = lnToScale(base, working);
  if (isZero(lnBase)) throw divisionByZero();
  return divideToScale(lnToScale(value, working), lnBase, scale);
}

function isWholeNumber(value: Decimal): boolean {
  return value.kind !== 'finite' || compareDecimals(value, floorDecimal(value)) === 0;
}

function complexPower(): SqlError {
  return new SqlError(
    '2201F',
    'a negative number raised to a non-integer power yields a complex result',
  );
}

export function powerDecimals(base: Decimal, exponent: Decimal): Decimal {
  if (base.kind !== 'finite' || exponent.kind !== 'finite') return powerSpecial(base, exponent);
  if (isZero(base) && signOf(exponent) < 0) {
    throw new SqlError('2201F', 'zero raised to a negative power is undefined');
  }
  const isWhole = isWholeNumber(exponent);
  if (signOf(base) < 0 && !isWhole) throw complexPower();
  if (isZero(base)) {
    return isZero(exponent)
      ? rescale(
          DECIMAL_ONE,
          clampScale(MIN_SIGNIFICANT_DIGITS, Math.max(base.scale, exponent.scale)),
        )
      : makeDecimal(0n, MIN_SIGNIFICANT_DIGITS);
  }
  if (isWhole) {
    const whole = rescale(exponent, 0).unscaled;
    if (whole >= -2147483648n && whole <= 2147483647n) {
      return powerInteger(base, Number(whole));
    }
  }
  return powerGeneral(base, exponent);
}

export function factorialDecimal(n: bigint): Decimal {
  if (n < 0n) throw new SqlError('22003', 'factorial of a negative number is undefined');
  if (n > 32177n) throw numericOverflow();
  spend(Number(n) * 16);
  return decimalOfBigint(productOf(1n, n));
}

/**
 * Multiplies the integers in a range by binary splitting. Operands of similar length make the multiplications much
 * faster.
 */
function productOf(from: bigint, to: bigint): bigint {
  if (from >= to) return from === to ? from : 1n;
  const middle = (from + to) / 2n;
  return productOf(from, middle) * productOf(middle + 1n, to);
}

/** Charges the work budget for `count` multiplications or divisions of numbers that have `digits` digits. */
function chargeWork(digits: number, count: number): void {
  spend((count * digits ** 1.5) / 400);
}

function powerInteger(base: Decimal, exponent: number): Decimal {
  const magnitude = exponent * log10Of(base);
  if (magnitude > 131072 + 1) throw numericOverflow();
  const scale = clampScale(MIN_SIGNIFICANT_DIGITS, base.scale);
  if (exponent === 0) return rescale(DECIMAL_ONE, scale);
  if (magnitude < -MAX_DISPLAY_SCALE - MIN_SIGNIFICANT_DIGITS) return makeDecimal(0n, scale);
  // Use exponentiation by squaring, with enough digits that the accumulated error stays below the last digit of the
  // result.
  const digits = scale + Math.max(0, Math.ceil(Math.abs(magnitude))) + GUARD_DIGITS + 8;
  chargeWork(digits, 8);
  let result = DECIMAL_ONE;
  let factor = stripZeros(base);
  for (let rest = Math.abs(exponent); rest > 0; rest = Math.floor(rest / 2)) {
    if (rest % 2 === 1) result = trimDigits(multiplyDecimals(result, factor), digits);
    if (rest > 1) factor = trimDigits(multiplyDecimals(factor, factor), digits);
  }
  if (exponent > 0) return roundDecimal(result, scale);
  return divideToScale(DECIMAL_ONE, result, scale);
}

function powerGeneral(base: Decimal, exponent: Decimal): Decimal {
  const isNegative = signOf(base) < 0;
  const size = isNegative ? makeDecimal(-base.unscaled, base.scale) : base;
  // PostgreSQL estimates the result from a low-precision logarithm. Do the same, because the estimate decides the scale
  // of results near a power of ten.
  const digitsOfLn = Math.max(0, 8 - lnWeight(size));
  const estimate = multiplyDecimals(lnToScale(size, digitsOfLn), exponent);
  const product = decimalToNumber(roundDecimal(estimate, digitsOfLn));
  if (product > MAX_ESTIMATE) throw numericOverflow();
  if (product < -MAX_ESTIMATE) return makeDecimal(0n, MAX_DISPLAY_SCALE);
  const approximate = product * 0.434294481903252;
  const wanted = MIN_SIGNIFICANT_DIGITS - Math.trunc(approximate);
  const scale = Math.min(Math.max(wanted, base.scale, exponent.scale, 0), MAX_DISPLAY_SCALE);
  if (approximate < -MAX_DISPLAY_SCALE) return makeDecimal(0n, scale);
  const digits =
    Math.max(leadingExponent(exponent), 0) +
    scale +
    Math.ceil(Math.abs(approximate)) +
    GUARD_DIGITS;
  const power = multiplyDecimals(lnToScale(size, digits), exponent);
  if (decimalToNumber(power) >= MAX_EXPONENT) throw numericOverflow();
  const result = expToScale(power, scale);
  return isNegative && isOdd(exponent) ? makeDecimal(-result.unscaled, result.scale) : result;
}

/** Computes a power with a NaN or infinite operand, following the rules of C's `pow`. */
function powerSpecial(base: Decimal, exponent: Decimal): Decimal {
  if (isZero(exponent) || compareDecimals(base, DECIMAL_ONE) === 0) return DECIMAL_ONE;
  if (base.kind === 'nan' || exponent.kind === 'nan') return DECIMAL_NAN;
  if (isZero(base) && signOf(exponent) < 0) {
    throw new SqlError('2201F', 'zero raised to a negative power is undefined');
  }
  if (base.kind === '-infinity' && !isWholeNumber(exponent)) throw complexPower();
  const size = compareDecimals(absDecimal(base), DECIMAL_ONE);
  if (size === 0) return DECIMAL_ONE;
  if (size > 0 !== signOf(exponent) > 0) return DECIMAL_ZERO;
  const isNegative = base.kind === '-infinity' && exponent.kind === 'finite' && isOdd(exponent);
  return isNegative ? DECIMAL_MINUS_INFINITY : DECIMAL_INFINITY;
}

function isOdd(whole: Decimal): boolean {
  return rescale(whole, 0).unscaled % 2n !== 0n;
}

/**
 * Returns e^value, rounded to `scale`. It halves the argument until it is small, sums the Taylor series, and squares
 * once per halving.
 */
function expToScale(value: Decimal, scale: number): Decimal {
  const magnitude = Math.ceil(Math.abs(decimalToNumber(value)) * Math.LOG10E);
  let halvings = 0;
  for (let size = Math.abs(decimalToNumber(value)); size > 0.01; size /= 2) halvings++;
  const working = scale + magnitude + halvings + GUARD_DIGITS;
  chargeWork(working, working / 2);
  const one = pow10(working);
  const exact = rescale(value, Math.max(value.scale, working));
  const x = divideRounded(exact.unscaled, pow10(exact.scale - working) << BigInt(halvings));
  let term = one;
  let sum = one;
  for (let n = 1n; term !== 0n; n++) {
    term = (term * x) / (one * n);
    sum += term;
  }
  for (let i = 0; i < halvings; i++) sum = (sum * sum) / one;
  return rescale(makeDecimal(sum, working), scale);
}

/** Returns ln(value), rounded to `scale`. It adds the logarithm of the mantissa to a multiple of ln 10. */
function lnToScale(value: Decimal, scale: number): Decimal {
  const working = scale + GUARD_DIGITS;
  // value = m * 10^exponent with m in [1, 10).
  const exponent = leadingExponent(value);
  let m = makeDecimal(value.unscaled, value.scale + exponent);
  if (m.scale < 0) m = makeDecimal(m.unscaled * pow10(-m.scale), 0);
  const mantissa = divideRounded(m.unscaled * pow10(working), pow10(m.scale));
  const sum = lnFixed(mantissa, working) + BigInt(exponent) * lnTen(working);
  return rescale(makeDecimal(sum, working), scale);
}

/**
 * Returns ln of a fixed-point number between 1 and 10. It takes square roots until x is near 1, then sums the series
 * for 2 atanh((x-1)/(x+1)).
 */
function lnFixed(x: bigint, working: number): bigint {
  chargeWork(working, working / 2);
  const one = pow10(working);
  let value = x;
  let roots = 0;
  while (value - one > one / 10n || one - value > one / 10n) {
    value = integerRoot(value * one);
    roots++;
  }
  const ratio = ((value - one) * one) / (value + one);
  const square = (ratio * ratio) / one;
  let power = ratio;
  let sum = 0n;
  for (let n = 1n; power !== 0n; n += 2n) {
    sum += power / n;
    power = (power * square) / one;
  }
  return (sum * 2n) << BigInt(roots);
}

const lnTenCache = new Map<number, bigint>();
const CACHED_MAX = threshold('decimal-math.CACHED_MAX', 64, 1);
registerWorkCache(() => lnTenCache.clear());

function lnTen(working: number): bigint {
  const known = lnTenCache.get(working);
  if (known !== undefined) return known;
  const extra = working + 6;
  const value = divideRounded(lnFixed(10n * pow10(extra), extra), pow10(6));
  if (lnTenCache.size > CACHED_MAX.value) lnTenCache.clear();
  lnTenCache.set(working, value);
  return value;
}

/** Returns the largest integer whose square does not exceed the value. */
export function integerRoot(value: bigint): bigint {
  if (value < 2n) return value;
  const bits = value.toString(16).length * 4;
  chargeWork(bits / 3, 4);
  // The root of the upper half gives half of the digits, after which Newton's method needs two or three steps.
  const shift = BigInt(bits >> 2);
  let guess =
    bits <= 256 ? 1n << BigInt(bits >> 1) : (integerRoot(value >> (2n * shift)) + 1n) << shift;
  for (;;) {
    const next = (guess + value / guess) >> 1n;
    if (next >= guess) return guess;
    guess = next;
  }
}

/** Returns the decimal exponent of the first digit of ln(value), estimated as PostgreSQL does. */
function lnWeight(value: Decimal): number {
  const number = decimalToNumber(value);
  if (number >= 0.9 && number <= 1.1) {
    const offset = makeDecimal(value.unscaled - pow10(value.scale), value.scale);
    return isZero(offset) ? 0 : leadingExponent(offset);
  }
  const ln = Math.abs(log10Of(value) * Math.LN10);
  return Math.trunc(Math.log10(ln));
}

/** Returns log10 of the absolute value of a non-zero number, even outside the range of floats. */
function log10Of(value: Decimal): number {
  const digits = (value.unscaled < 0n ? -value.unscaled : value.unscaled).toString();
  return (
    Math.log10(Number(`${digits.slice(0, 1)}.${digits.slice(1, 18)}`)) + leadingExponent(value)
  );
}

/**
 * Rounds to `digits` decimal places. A value below 1 gets more places, so that it keeps `digits` significant digits.
 */
function trimDigits(value: Decimal, digits: number): Decimal {
  if (isZero(value)) return value;
  const scale = Math.min(MAX_SCALE, digits - Math.min(0, leadingExponent(value)));
  return value.scale > scale ? rescale(value, scale) : value;
}

function clampScale(wanted: number, shown: number): number {
  return Math.min(Math.max(wanted, shown, 0), MAX_DISPLAY_SCALE);
}

function requirePositive(value: Decimal): void {
  if (isZero(value)) throw new SqlError('2201E', 'cannot take logarithm of zero');
  if (signOf(value) < 0) throw new SqlError('2201E', 'cannot take logarithm of a negative number');
}
