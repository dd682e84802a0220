/**
 * The error function and the gamma function. Their series are summed in fixed point with 128 fractional bits, because
 * floating point would lose the last digits. Every `bigint` in this file is such a number, except for counters.
 */
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { FLOAT8 } from '../../types/sql-type.ts';
import { lazy } from '../../../base/lazy.ts';
import { SqlError } from '../../errors/sql-error.ts';

const ONE = 1n << 128n;
/** Below this, an argument has no exact fixed-point form, and the first term of each series is enough. */
const TINY = 2 ** -70;
/** The coefficients of Stirling's series, as fractions. They give 80 bits from 40 on. */
// prettier-ignore
const STIRLING = [[1n, 12n], [-1n, 360n], [1n, 1260n], [-1n, 1680n], [1n, 1188n], [-691n, 360360n], [1n, 156n]] as const;

const fixed = (x: number): bigint => BigInt(Math.round(x * 2 ** 128));
const float = (x: bigint): number => Number(x) / 2 ** 128;
const times = (a: bigint, b: bigint): bigint => (a * b) >> 128n;
const over = (a: bigint, b: bigint): bigint => (a << 128n) / b;

const ln2 = lazy(() => lnNearOne(2n * ONE));
/** The second term is the rounding error of `Math.PI`. */
const lnRootPi = lazy(() => ln(fixed(Math.PI) + fixed(1.2246467991473532e-16)) / 2n);
const rootPi = lazy(() => expNearZero(lnRootPi()));

/** `x` must be between 1 and 2. */
function lnNearOne(x: bigint): bigint {
  const ratio = over(x - ONE, x + ONE);
  const square = times(ratio, ratio);
  let sum = 0n;
  for (let n = 1n, power = ratio; power > 0n; n += 2n, power = times(power, square))
    sum += power / n;
  return 2n * sum;
}

function ln(x: bigint): bigint {
  const exponent = BigInt(x.toString(2).length - 129);
  return lnNearOne(x >> exponent) + exponent * ln2();
}

function expNearZero(x: bigint): bigint {
  let sum = 0n;
  for (let n = 1n, term = ONE; term !== 0n; term = times(term, x) / n++) sum += term;
  return sum;
}

function exp(x: bigint): number {
  const exponent = Number(x / ln2());
  // One power of two could overflow or underflow although the result does not.
  const half = Math.trunc(exponent / 2);
  return float(expNearZero(x % ln2())) * 2 ** half * 2 ** (exponent - half);
}

/** The Maclaurin series, for arguments between -4 and 4. */
function erfSeries(x: bigint): bigint {
  const square = times(x, x);
  let sum = 0n;
  for (let n = 0n, term = ONE; term !== 0n; term = -times(term, square) / ++n)
    sum += term / (2n * n + 1n);
  return (2n * x * sum) / rootPi();
}

function erf(x: number): number {
  if (Math.abs(x) < TINY) return x * float(over(2n * ONE, rootPi()));
  return Math.abs(x) < 4 ? float(erfSeries(fixed(x))) : Math.sign(x) * (1 - erfc(Math.abs(x)));
}

function erfc(x: number): number {
  if (Number.isNaN(x)) return x;
  if (x <= -4) return 2 - erfc(-x);
  if (x > 28) return 0;
  const z = fixed(x);
  if (x < 4) return float(ONE - erfSeries(z));
  // Laplace's continued fraction.
  let fraction = z;
  for (let n = 50n; n > 0n; n--) fraction = z + over((n * ONE) / 2n, fraction);
  return exp(-times(z, z) - lnRootPi() - ln(fraction));
}

/** Returns the logarithm of the absolute value. It takes one step for each integer between `x` and 40. */
function lnGamma(x: number): bigint {
  let z = fixed(x);
  let product = ONE;
  for (; z < 40n * ONE; z += ONE) product = times(product, z < 0n ? -z : z);
  const square = times(z, z);
  const series = STIRLING.reduceRight((sum, [a, b]) => (a * ONE) / b + over(sum, square), 0n);
  return times(z - ONE / 2n, ln(z)) - z + lnRootPi() + ln2() / 2n + over(series, z) - ln(product);
}

function gamma(x: number): number {
  if (x > 200 || (x <= 0 && Math.floor(x) === x)) return Infinity;
  if (x < -200) return 0;
  if (Math.abs(x) < TINY) return 1 / x;
  return (x < 0 && Math.floor(x) % 2 !== 0 ? -1 : 1) * exp(lnGamma(x));
}

function lgamma(x: number): number {
  if (x <= 0 && Number.isInteger(x)) return Infinity;
  if (x === 1 || x === 2) return 0;
  if (Math.abs(x) < TINY) return -Math.log(Math.abs(x));
  if (x > 1 / TINY) return x * (Math.log(x) - 1);
  if (x > -200) return float(lnGamma(x));
  // Euler's reflection formula.
  const sine = Math.abs(x * Math.sin(Math.PI * (x - Math.round(x))));
  return float(fixed(Math.log(Math.PI / sine)) - lnGamma(-x));
}

function inRange(result: number, mayBeZero: boolean): number {
  if (Number.isFinite(result) && (mayBeZero || result !== 0)) return result;
  throw new SqlError('22003', `value out of range: ${result === 0 ? 'underflow' : 'overflow'}`);
}

export const SPECIAL_FUNCTIONS: readonly FunctionEntry[] = [
  entry('erf', [FLOAT8], FLOAT8, erf),
  entry('erfc', [FLOAT8], FLOAT8, erfc),
  entry('gamma', [FLOAT8], FLOAT8, (x) => (x < Infinity ? inRange(gamma(x), false) : x)),
  entry('lgamma', [FLOAT8], FLOAT8, (x) =>
    Number.isFinite(x) ? inRange(lgamma(x), true) : Math.abs(x),
  ),
];
