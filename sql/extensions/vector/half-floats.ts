/** IEEE 754 half-precision numbers. Node.js 20 has no `Float16Array`. */
import { lazy } from '../../../base/lazy.ts';

/** The smallest magnitude that rounds to infinity. */
export const HALF_OVERFLOW = 65_520;

/** The value of each 16-bit pattern. */
export const halfValues = lazy(() =>
  new Float32Array(1 << 16).map((_, bits) => {
    const sign = bits & 0x8000 ? -1 : 1;
    const exponent = (bits >> 10) & 31;
    const fraction = bits & 1023;
    if (exponent === 31) return fraction === 0 ? sign * Infinity : NaN;
    return (
      (sign * (exponent === 0 ? fraction : (1024 + fraction) * (1 << (exponent - 1)))) / (1 << 24)
    );
  }),
);

const single = new Float32Array(1);
const singleBits = new Int32Array(single.buffer);

/** Rounds a single-precision number that is not NaN to the nearest half, with ties to even. */
export function halfBits(value: number): number {
  single[0] = value;
  const bits = singleBits[0] ?? 0;
  const sign = (bits >>> 16) & 0x8000;
  if (Math.abs(value) >= HALF_OVERFLOW) return sign | 0x7c00;
  const exponent = ((bits >> 23) & 255) - 113;
  const dropped = 13 + Math.max(0, -exponent);
  if (dropped > 24) return sign;
  const digits = (bits & 0x7f_ffff) | 0x80_0000;
  const rounded = (digits + (1 << (dropped - 1)) - 1 + ((digits >> dropped) & 1)) >> dropped;
  // The leading digit, and any carry from rounding, add to the exponent.
  return sign | ((Math.max(0, exponent) << 10) + rounded);
}
