/**
 * `random(min, max)` and `random_normal`. After `setseed()` they return PostgreSQL's sequence, except for `numeric`
 * ranges of more than 13 digits.
 */
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { FLOAT8, INT4, INT8, NUMERIC } from '../../types/sql-type.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import type { RandomContext } from '../eval-context.ts';
import { makeDecimal, rescale } from '../../types/numeric/decimal.ts';
import { invalidParameterValue } from '../../errors/sql-error.ts';

/** Uses rejection sampling, which is unbiased. Each attempt succeeds with a probability above one half. */
function between(min: bigint, max: bigint, ctx: RandomContext): bigint {
  if (min > max)
    throw invalidParameterValue('lower bound must be less than or equal to upper bound');
  if (min === max) return min;
  const bits = (max - min).toString(2).length;
  const length = Math.ceil(bits / 64);
  for (;;) {
    const words = Array.from({ length }, () => ctx.randomBits().toString(16).padStart(16, '0'));
    const value = min + (BigInt(`0x${words.join('')}`) >> BigInt(length * 64 - bits));
    if (value <= max) return value;
  }
}

function decimalBetween(lower: Decimal, upper: Decimal, ctx: RandomContext): Decimal {
  for (const [name, { kind }] of Object.entries({ lower, upper })) {
    if (kind !== 'finite')
      throw invalidParameterValue(`${name} bound cannot be ${kind === 'nan' ? 'NaN' : 'infinity'}`);
  }
  const scale = Math.max(lower.scale, upper.scale);
  return makeDecimal(
    between(rescale(lower, scale).unscaled, rescale(upper, scale).unscaled, ctx),
    scale,
  );
}

/** The Box-Muller transform. */
function normal(mean: number, deviation: number, ctx: RandomContext): number {
  const radius = Math.sqrt(-2 * Math.log(1 - ctx.random()));
  return deviation * (radius * Math.sin(2 * Math.PI * (1 - ctx.random()))) + mean;
}

const VOLATILE = { volatility: 'volatile' } as const;

export const RANDOM_FUNCTIONS: readonly FunctionEntry[] = [
  entry(
    'random',
    [INT4, INT4],
    INT4,
    (min, max, ctx) => Number(between(BigInt(min), BigInt(max), ctx)),
    VOLATILE,
  ),
  entry('random', [INT8, INT8], INT8, between, VOLATILE),
  entry('random', [NUMERIC, NUMERIC], NUMERIC, decimalBetween, VOLATILE),
  entry('random_normal', [], FLOAT8, (ctx) => normal(0, 1, ctx), VOLATILE),
  entry('random_normal', [FLOAT8], FLOAT8, (mean, ctx) => normal(mean, 1, ctx), VOLATILE),
  entry('random_normal', [FLOAT8, FLOAT8], FLOAT8, normal, VOLATILE),
];
