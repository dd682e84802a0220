/**
 * Trigonometric functions in radians and degrees, and hyperbolic functions. The degree variants give exact results
 * where the answer is a simple number, such as `sind(30)` = 0.5. They reduce the angle to [0, 90] and scale the result
 * by the computed value at 30, 45 or 60 degrees.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { FLOAT8 } from '../../types/sql-type.ts';
import { divideFloats, multiplyFloats } from './arithmetic.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';

type Compute = (value: number) => number;

const RADIANS = 0.017453292519943295;

const SIN_30 = Math.sin(30 * RADIANS);
const ONE_MINUS_COS_60 = 1 - Math.cos(60 * RADIANS);
const ASIN_HALF = Math.asin(0.5);
const ACOS_HALF = Math.acos(0.5);
const ATAN_ONE = Math.atan(1);

/** Wraps `compute` with a domain check that throws 22003 for an input outside [`min`, `max`]. */
function within(min: number, max: number, compute: Compute): Compute {
  return (value) => {
    if (value < min || value > max) throw new SqlError('22003', 'input is out of range');
    return compute(value);
  };
}

function ofFinite(compute: Compute): Compute {
  return within(-Number.MAX_VALUE, Number.MAX_VALUE, compute);
}

/** Returns the sine of an angle from 0 to 30 degrees. The result is exact at 30. */
function smallSine(degrees: number): number {
  return Math.sin(degrees * RADIANS) / SIN_30 / 2;
}

/** Returns the cosine of an angle from 0 to 60 degrees. The result is exact at 60. */
function smallCosine(degrees: number): number {
  return 1 - (1 - Math.cos(degrees * RADIANS)) / ONE_MINUS_COS_60 / 2;
}

/** Returns the sine of an angle from 0 to 90 degrees. */
function quarterSine(degrees: number): number {
  return degrees <= 30 ? smallSine(degrees) : smallCosine(90 - degrees);
}

function quarterCosine(degrees: number): number {
  return quarterSine(90 - degrees);
}

const TAN_45 = quarterSine(45) / quarterCosine(45);
const COT_45 = quarterCosine(45) / quarterSine(45);

/** Reduces an angle to the first quadrant, and returns the signs of the original angle's sine and cosine. */
function toFirstQuadrant(value: number): { degrees: number; sine: 1 | -1; cosine: 1 | -1 } {
  const turn = value % 360;
  // Avoid `Math.abs`, so that a negative multiple of 360 stays -0.
  const size = turn < 0 ? -turn : turn;
  const isLowerHalf = size > 180;
  const half = isLowerHalf ? 360 - size : size;
  const isLeft = half > 90;
  return {
    degrees: isLeft ? 180 - half : half,
    sine: turn < 0 === isLowerHalf ? 1 : -1,
    cosine: isLeft ? -1 : 1,
  };
}

function sineOfDegrees(value: number): number {
  const { degrees, sine } = toFirstQuadrant(value);
  return sine * quarterSine(degrees);
}

function cosineOfDegrees(value: number): number {
  const { degrees, cosine } = toFirstQuadrant(value);
  return cosine * quarterCosine(degrees);
}

/** Returns the tangent of an angle in degrees. Adding 0 turns a result of -0 into 0. */
function tangentOfDegrees(value: number): number {
  const { degrees, sine, cosine } = toFirstQuadrant(value);
  return sine * cosine * (quarterSine(degrees) / quarterCosine(degrees) / TAN_45) + 0;
}

function cotangentOfDegrees(value: number): number {
  const { degrees, sine, cosine } = toFirstQuadrant(value);
  return sine * cosine * (quarterCosine(degrees) / quarterSine(degrees) / COT_45) + 0;
}

function arcSineInDegrees(value: number): number {
  if (value < 0) return -arcSineInDegrees(-value);
  if (value <= 0.5) return (Math.asin(value) / ASIN_HALF) * 30;
  return 90 - (Math.acos(value) / ACOS_HALF) * 60;
}

function arcCosineInDegrees(value: number): number {
  if (value < 0) return 90 + arcSineInDegrees(-value);
  if (value <= 0.5) return 90 - (Math.asin(value) / ASIN_HALF) * 30;
  return (Math.acos(value) / ACOS_HALF) * 60;
}

function float(name: string, compute: Compute): FunctionEntry {
  return entry(name, [FLOAT8], FLOAT8, (value) => compute(value));
}

function ofTwo(name: string, compute: (y: number, x: number) => number): FunctionEntry {
  return entry(name, [FLOAT8, FLOAT8], FLOAT8, (y, x) => compute(y, x));
}

export const TRIGONOMETRIC_FUNCTIONS: readonly FunctionEntry[] = [
  float('degrees', (value) => divideFloats(value, RADIANS)),
  float('radians', (value) => multiplyFloats(value, RADIANS)),
  float('sin', ofFinite(Math.sin)),
  float('cos', ofFinite(Math.cos)),
  float('tan', ofFinite(Math.tan)),
  float(
    'cot',
    ofFinite((value) => 1 / Math.tan(value)),
  ),
  float('asin', within(-1, 1, Math.asin)),
  float('acos', within(-1, 1, Math.acos)),
  float('atan', Math.atan),
  ofTwo('atan2', Math.atan2),
  float('sind', ofFinite(sineOfDegrees)),
  float('cosd', ofFinite(cosineOfDegrees)),
  float('tand', ofFinite(tangentOfDegrees)),
  float('cotd', ofFinite(cotangentOfDegrees)),
  float('asind', within(-1, 1, arcSineInDegrees)),
  float('acosd', within(-1, 1, arcCosineInDegrees)),
  float('atand', (value) => (Math.atan(value) / ATAN_ONE) * 45),
  ofTwo('atan2d', (y, x) => (Math.atan2(y, x) / ATAN_ONE) * 45),
  float('sinh', Math.sinh),
  float('cosh', Math.cosh),
  float('tanh', Math.tanh),
  float('asinh', Math.asinh),
  float('acosh', within(1, Infinity, Math.acosh)),
  float('atanh', within(-1, 1, Math.atanh)),
];
