/**
 * Rounding that matches PostgreSQL. Floats round half to even, like C's `rint`. Microseconds round half away from zero.
 */

export function roundHalfEven(value: number): number {
  const floor = Math.floor(value);
  const rest = value - floor;
  if (rest < 0.5) return floor;
  const rounded = rest > 0.5 || floor % 2 !== 0 ? floor + 1 : floor;
  // The sign of a zero is kept: -0.3 rounds to -0.
  return rounded === 0 && value < 0 ? -0 : rounded;
}

/**
 * Rounds microseconds to `precision` fractional digits of a second. A precision outside 0 to 5 leaves the value
 * unchanged.
 */
export function roundMicros(micros: bigint, precision: number): bigint {
  if (precision < 0 || precision >= 6) return micros;
  const unit = 10n ** BigInt(6 - precision);
  const half = unit / 2n;
  return micros >= 0n ? ((micros + half) / unit) * unit : -((-micros + half) / unit) * unit;
}
