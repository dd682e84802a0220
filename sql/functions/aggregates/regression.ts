/**
 * Two-argument statistical aggregates: covariance, correlation and linear regression. The first argument is the
 * dependent variable. As in PostgreSQL, sums of squared deviations are maintained with the Youngs-Cramer algorithm.
 */
import { SqlError } from '../../errors/sql-error.ts';
import type { AggregateSteps } from './aggregate-steps.ts';
import { oneByOne } from './float-aggregates.ts';

interface Pairs {
  count: number;
  sumX: number;
  sumY: number;
  squaresX: number;
  squaresY: number;
  products: number;
}

function step(state: Pairs, y: number, x: number): Pairs {
  const before = { ...state };
  state.count++;
  state.sumX += x;
  state.sumY += y;
  if (before.count === 0) {
    if (!Number.isFinite(x)) state.squaresX = state.products = NaN;
    if (!Number.isFinite(y)) state.squaresY = state.products = NaN;
    return state;
  }
  const offX = x * state.count - state.sumX;
  const offY = y * state.count - state.sumY;
  const scale = 1 / (state.count * before.count);
  state.squaresX += offX * offX * scale;
  state.squaresY += offY * offY * scale;
  state.products += offX * offY * scale;
  return checked(state, before, x, y);
}

/**
 * Throws an overflow error if finite inputs produced an infinite sum. If an input was infinite, the affected sums of
 * squares and products become NaN instead.
 */
function checked(state: Pairs, before: Pairs, x: number, y: number): Pairs {
  const isInfinite = (...values: number[]): boolean =>
    values.some((value) => Math.abs(value) === Infinity);
  const isLostX = isInfinite(state.sumX, state.squaresX) && !isInfinite(before.sumX, x);
  const isLostY = isInfinite(state.sumY, state.squaresY) && !isInfinite(before.sumY, y);
  const areFinite = !isInfinite(before.sumX, x, before.sumY, y);
  if (isLostX || isLostY || (isInfinite(state.products) && areFinite)) {
    throw new SqlError('22003', 'value out of range: overflow');
  }
  if (isInfinite(state.squaresX)) state.squaresX = NaN;
  if (isInfinite(state.squaresY)) state.squaresY = NaN;
  if (isInfinite(state.products)) state.products = NaN;
  return state;
}

function merge(state: Pairs, other: Pairs): Pairs {
  if (other.count === 0) return state;
  if (state.count === 0) return Object.assign(state, other);
  const count = state.count + other.count;
  const offX = state.sumX / state.count - other.sumX / other.count;
  const offY = state.sumY / state.count - other.sumY / other.count;
  const weight = (state.count * other.count) / count;
  state.squaresX += other.squaresX + weight * offX * offX;
  state.squaresY += other.squaresY + weight * offY * offY;
  state.products += other.products + weight * offX * offY;
  state.sumX += other.sumX;
  state.sumY += other.sumY;
  state.count = count;
  return state;
}

/** Builds an aggregate whose result is NULL for fewer than `least` pairs. */
function steps(
  final: (state: Pairs) => number | null,
  least = 1,
): AggregateSteps<Pairs, number, number | null> {
  return {
    init: () => ({ count: 0, sumX: 0, sumY: 0, squaresX: 0, squaresY: 0, products: 0 }),
    step,
    merge,
    stepFloats: oneByOne(step),
    final: (state) => (state.count < least ? null : final(state)),
  };
}

/** The regression aggregates by name. All return `double precision`. */
export const REGRESSION: readonly (readonly [
  name: string,
  steps: AggregateSteps<Pairs, number, number | null>,
])[] = [
  ['covar_pop', steps((s) => s.products / s.count)],
  ['covar_samp', steps((s) => s.products / (s.count - 1), 2)],
  [
    'corr',
    steps((s) =>
      s.squaresX === 0 || s.squaresY === 0 ? null : s.products / Math.sqrt(s.squaresX * s.squaresY),
    ),
  ],
  ['regr_avgx', steps((s) => s.sumX / s.count)],
  ['regr_avgy', steps((s) => s.sumY / s.count)],
  ['regr_sxx', steps((s) => s.squaresX)],
  ['regr_syy', steps((s) => s.squaresY)],
  ['regr_sxy', steps((s) => s.products)],
  ['regr_slope', steps((s) => (s.squaresX === 0 ? null : s.products / s.squaresX))],
  [
    'regr_intercept',
    steps((s) =>
      s.squaresX === 0 ? null : (s.sumY - (s.sumX * s.products) / s.squaresX) / s.count,
    ),
  ],
  [
    'regr_r2',
    steps((s) => {
      if (s.squaresX === 0) return null;
      return s.squaresY === 0 ? 1 : (s.products * s.products) / (s.squaresX * s.squaresY);
    }),
  ],
];
