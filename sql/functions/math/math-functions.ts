/** Mathematical functions on integers, `numeric` and `double precision`, with PostgreSQL's overloads and errors. */
import { SqlError } from '../../errors/sql-error.ts';
import { compareDecimals } from '../../types/numeric/decimal.ts';
import {
  DECIMAL_NAN,
  DECIMAL_ONE,
  absDecimal,
  addDecimals,
  ceilDecimal,
  decimalOfInteger,
  divideTruncated,
  floorDecimal,
  makeDecimal,
  moduloDecimals,
  rescale,
  roundDecimal,
  signOf,
  stripZeros,
  truncateDecimal,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import {
  expDecimal,
  factorialDecimal,
  lnDecimal,
  logDecimal,
  powerDecimals,
  sqrtDecimal,
} from '../../types/numeric/decimal-math.ts';
import { roundHalfEven } from '../../types/numeric/rounding.ts';
import { FLOAT4, FLOAT8, INT2, INT4, INT8, NUMERIC, TEXT } from '../../types/sql-type.ts';
import {
  checkFloat,
  checkInt2,
  checkInt4,
  checkInt8,
  moduloBigint,
  moduloInt,
  powerFloats,
  squareRoot,
} from './arithmetic.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { TRIGONOMETRIC_FUNCTIONS } from './trigonometric-functions.ts';
import { WIDTH_BUCKET } from './width-bucket.ts';

const DECIMAL_TEN = decimalOfInteger(10);

function float(name: string, compute: (value: number) => number): FunctionEntry {
  return entry(name, [FLOAT8], FLOAT8, (value) => compute(value));
}

function decimal(name: string, compute: (value: Decimal) => Decimal): FunctionEntry {
  return entry(name, [NUMERIC], NUMERIC, (value) => compute(value));
}

function exponential(value: number): number {
  const isFinite = Number.isFinite(value);
  return checkFloat(Math.exp(value), isFinite, !isFinite);
}

function logarithm(compute: (value: number) => number): (value: number) => number {
  return (value) => {
    if (value === 0) throw new SqlError('2201E', 'cannot take logarithm of zero');
    if (value < 0) throw new SqlError('2201E', 'cannot take logarithm of a negative number');
    return compute(value);
  };
}

function gcdOf(a: bigint, b: bigint): bigint {
  let [x, y] = [a < 0n ? -a : a, b < 0n ? -b : b];
  while (y !== 0n) [x, y] = [y, x % y];
  return x;
}

function lcmOf(a: bigint, b: bigint): bigint {
  if (a === 0n || b === 0n) return 0n;
  const product = (a / gcdOf(a, b)) * b;
  return product < 0n ? -product : product;
}

/**
 * Extends an integer operation such as `gcd` to `numeric`. Both operands are brought to the same scale, and `compute`
 * runs on their unscaled values.
 */
function onUnscaled(compute: (a: bigint, b: bigint) => bigint) {
  return (a: Decimal, b: Decimal): Decimal => {
    if (a.kind !== 'finite' || b.kind !== 'finite') return DECIMAL_NAN;
    const scale = Math.max(a.scale, b.scale);
    return makeDecimal(compute(rescale(a, scale).unscaled, rescale(b, scale).unscaled), scale);
  };
}

/** Declares a function of two integers for `int4` and `int8`. */
function integers(
  name: string,
  small: (a: number, b: number) => number,
  large: (a: bigint, b: bigint) => bigint,
): FunctionEntry[] {
  return [
    entry(name, [INT4, INT4], INT4, (a, b) => checkInt4(small(a, b) + 0)),
    entry(name, [INT8, INT8], INT8, (a, b) => checkInt8(large(a, b))),
  ];
}

const INTEGER_FUNCTIONS: readonly FunctionEntry[] = [
  entry('abs', [INT2], INT2, (value) => checkInt2(Math.abs(value))),
  entry('abs', [INT4], INT4, (value) => checkInt4(Math.abs(value))),
  entry('abs', [INT8], INT8, (value) => checkInt8(value < 0n ? -value : value)),
  entry('mod', [INT2, INT2], INT2, (a, b) => checkInt2(moduloInt(a, b) + 0)),
  ...integers('mod', moduloInt, moduloBigint),
  ...integers('gcd', (a, b) => Number(gcdOf(BigInt(a), BigInt(b))), gcdOf),
  ...integers('lcm', (a, b) => Number(lcmOf(BigInt(a), BigInt(b))), lcmOf),
  entry('factorial', [INT8], NUMERIC, (n) => factorialDecimal(n)),
  ...Object.entries({ to_bin: 2, to_oct: 8, to_hex: 16 }).flatMap(([name, base]) => [
    entry(name, [INT4], TEXT, (value) => (value >>> 0).toString(base)),
    entry(name, [INT8], TEXT, (value) => BigInt.asUintN(64, value).toString(base)),
  ]),
];

const NUMERIC_FUNCTIONS: readonly FunctionEntry[] = [
  decimal('abs', absDecimal),
  decimal('ceil', ceilDecimal),
  decimal('ceiling', ceilDecimal),
  decimal('floor', floorDecimal),
  decimal('round', (value) => roundDecimal(value, 0)),
  decimal('trunc', (value) => truncateDecimal(value, 0)),
  decimal('sqrt', sqrtDecimal),
  decimal('exp', expDecimal),
  decimal('ln', lnDecimal),
  decimal('log', (value) => logDecimal(DECIMAL_TEN, value)),
  decimal('log10', (value) => logDecimal(DECIMAL_TEN, value)),
  decimal('trim_scale', (value) => (value.kind === 'finite' ? stripZeros(value) : value)),
  decimal('sign', (value) => {
    const sign = signOf(value);
    return Number.isNaN(sign) ? value : decimalOfInteger(sign);
  }),
  entry('round', [NUMERIC, INT4], NUMERIC, (value, digits) => roundDecimal(value, digits)),
  entry('trunc', [NUMERIC, INT4], NUMERIC, (value, digits) => truncateDecimal(value, digits)),
  entry('mod', [NUMERIC, NUMERIC], NUMERIC, (a, b) => moduloDecimals(a, b)),
  entry('div', [NUMERIC, NUMERIC], NUMERIC, (a, b) => divideTruncated(a, b)),
  entry('log', [NUMERIC, NUMERIC], NUMERIC, (base, value) => logDecimal(base, value)),
  ...['power', 'pow'].map((name) =>
    entry(name, [NUMERIC, NUMERIC], NUMERIC, (base, exponent) => powerDecimals(base, exponent)),
  ),
  entry('gcd', [NUMERIC, NUMERIC], NUMERIC, onUnscaled(gcdOf)),
  entry('lcm', [NUMERIC, NUMERIC], NUMERIC, onUnscaled(lcmOf)),
  entry('scale', [NUMERIC], INT4, (number) => scaleOf(number, (value) => value.scale)),
  entry('min_scale', [NUMERIC], INT4, (number) =>
    scaleOf(number, (value) => stripZeros(value).scale),
  ),
];

function scaleOf(value: Decimal, read: (value: Decimal) => number): number | null {
  return value.kind === 'finite' ? read(value) : null;
}

const FLOAT_FUNCTIONS: readonly FunctionEntry[] = [
  entry('abs', [FLOAT4], FLOAT4, (value) => Math.abs(value)),
  float('abs', Math.abs),
  float('ceil', Math.ceil),
  float('ceiling', Math.ceil),
  float('floor', Math.floor),
  float('round', (value) => (Number.isFinite(value) ? roundHalfEven(value) : value)),
  float('trunc', Math.trunc),
  float('sign', (value) => (value > 0 ? 1 : value < 0 ? -1 : 0)),
  float('sqrt', squareRoot),
  float('cbrt', Math.cbrt),
  float('exp', exponential),
  float('ln', logarithm(Math.log)),
  float('log', logarithm(Math.log10)),
  float('log10', logarithm(Math.log10)),
  ...['power', 'pow'].map((name) =>
    entry(name, [FLOAT8, FLOAT8], FLOAT8, (a, b) => powerFloats(a, b)),
  ),
  entry('pi', [], FLOAT8, () => Math.PI),
  entry('random', [], FLOAT8, (ctx) => ctx.random(), { volatility: 'volatile' }),
];

export const MATH_FUNCTIONS: readonly FunctionEntry[] = [
  ...INTEGER_FUNCTIONS,
  ...NUMERIC_FUNCTIONS,
  ...FLOAT_FUNCTIONS,
  ...TRIGONOMETRIC_FUNCTIONS,
  ...WIDTH_BUCKET,
];

/**
 * Implements `generate_series` for `numeric`: yields `start`, `start + step`, and so on until the value passes `stop`.
 */
export function* decimalSeries(start: Decimal, stop: Decimal, step: Decimal): Iterable<Decimal> {
  for (const [value, what] of [
    [start, 'start'],
    [stop, 'stop'],
    [step, 'step size'],
  ] as const) {
    if (value.kind === 'finite') continue;
    const shown = value.kind === 'nan' ? 'NaN' : 'infinity';
    const verb = what === 'step size' ? 'step size' : `${what} value`;
    throw new SqlError('22023', `${verb} cannot be ${shown}`);
  }
  const direction = signOf(step);
  if (direction === 0) throw new SqlError('22023', 'step size cannot equal zero');
  let value = start;
  while (compareDecimals(value, stop) * direction <= 0) {
    yield value;
    value = addDecimals(value, step);
  }
}

/** Default step of `generate_series` for `numeric`. */
export const DECIMAL_STEP = DECIMAL_ONE;
