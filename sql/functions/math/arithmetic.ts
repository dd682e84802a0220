/**
 * Integer and floating-point arithmetic with PostgreSQL's checks: integer out of range (22003), division by zero for
 * every type (22012), and float overflow and underflow. Integer division truncates toward zero, and the remainder has
 * the sign of the dividend.
 */
import { SqlError, divisionByZero, outOfRange } from '../../errors/sql-error.ts';

const INT4_MAX = 2147483647;
const INT4_MIN = -2147483648;
const INT8_MAX = 9223372036854775807n;
const INT8_MIN = -9223372036854775808n;

export function checkInt2(value: number): number {
  if (value > 32767 || value < -32768) throw outOfRange('smallint');
  return value;
}

export function checkInt4(value: number): number {
  if (value > INT4_MAX || value < INT4_MIN) throw outOfRange('integer');
  return value;
}

export function checkInt8(value: bigint): bigint {
  if (value > INT8_MAX || value < INT8_MIN) throw outOfRange('bigint');
  return value;
}

export function divideInt(a: number, b: number): number {
  if (b === 0) throw divisionByZero();
  return Math.trunc(a / b) + 0;
}

export function moduloInt(a: number, b: number): number {
  if (b === 0) throw divisionByZero();
  return (a % b) + 0;
}

export function divideBigint(a: bigint, b: bigint): bigint {
  if (b === 0n) throw divisionByZero();
  return a / b;
}

export function moduloBigint(a: bigint, b: bigint): bigint {
  if (b === 0n) throw divisionByZero();
  return a % b;
}

/**
 * Throws on overflow (a non-finite result from finite operands) and on underflow (a zero result, unless `mayBeZero`).
 */
export function checkFloat(result: number, areFinite: boolean, mayBeZero: boolean): number {
  if (!Number.isFinite(result) && areFinite) {
    throw new SqlError('22003', 'value out of range: overflow');
  }
  if (result === 0 && !mayBeZero) throw new SqlError('22003', 'value out of range: underflow');
  return result;
}

/** Rounds a result computed in double precision to float4, checking for overflow and underflow. */
export function singleFloat(value: number): number {
  return checkFloat(Math.fround(value), Number.isFinite(value), value === 0);
}

export function addFloats(a: number, b: number): number {
  return checkFloat(a + b, Number.isFinite(a) && Number.isFinite(b), true);
}

export function subtractFloats(a: number, b: number): number {
  return checkFloat(a - b, Number.isFinite(a) && Number.isFinite(b), true);
}

export function multiplyFloats(a: number, b: number): number {
  return checkFloat(a * b, Number.isFinite(a) && Number.isFinite(b), a === 0 || b === 0);
}

export function divideFloats(a: number, b: number): number {
  if (b === 0 && !Number.isNaN(a)) throw divisionByZero();
  const areFinite = Number.isFinite(a) && Number.isFinite(b);
  return checkFloat(a / b, areFinite, a === 0 || !Number.isFinite(b));
}

export function powerFloats(a: number, b: number): number {
  if (a === 0 && b < 0) {
    throw new SqlError('2201F', 'zero raised to a negative power is undefined');
  }
  if (a < 0 && Number.isFinite(b) && !Number.isInteger(b)) {
    throw new SqlError(
      '2201F',
      'a negative number raised to a non-integer power yields a complex result',
    );
  }
  // Unlike C, JavaScript returns NaN for `1 ** NaN` and `1 ** Infinity`.
  if (a === 1 || (a === -1 && Math.abs(b) === Infinity)) return 1;
  const areFinite = Number.isFinite(a) && Number.isFinite(b);
  if (isExactPower(a, b)) return checkFloat(Number(BigInt(a) ** BigInt(b)), true, false);
  return checkFloat(a ** b, areFinite, a === 0 || !areFinite);
}

/** Whether to compute the power exactly with bigints. JavaScript's `**` can be off by a few units in the last place. */
function isExactPower(a: number, b: number): boolean {
  return a !== 0 && Number.isSafeInteger(a) && Number.isInteger(b) && b >= 0 && b <= 1100;
}

export function squareRoot(value: number): number {
  if (value < 0) throw new SqlError('2201F', 'cannot take square root of a negative number');
  return Math.sqrt(value);
}
