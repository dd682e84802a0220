/**
 * Floating-point sums and the statistics derived from them. Results must round as in PostgreSQL, which adds one row at
 * a time. Window frames are therefore summed from scratch instead of merged from partial states (see `stepFloats`).
 */
import type { AggregateSteps, StepFloats, Transitions } from './aggregate-steps.ts';
import { addFloats, singleFloat } from '../math/arithmetic.ts';

export function floatSum(isSingle: boolean): AggregateSteps<FloatSum, number, number | null> {
  const fit = isSingle ? singleFloat : (value: number): number => value;
  const steps: Omit<AggregateSteps<FloatSum, number, number | null>, 'stepFloats'> = {
    // Start at -0, so that a sum of only -0 values is -0.
    init: () => ({ count: 0, sum: -0 }),
    step: (state, value) => {
      state.sum = fit(addFloats(state.sum, value));
      state.count++;
      return state;
    },
    merge: (state, other) => {
      state.sum = fit(addFloats(state.sum, other.sum));
      state.count += other.count;
      return state;
    },
    final: (state) => (state.count === 0 ? null : state.sum),
  };
  return {
    ...steps,
    stepFloats: (state, values, from, to) => {
      const [column = []] = values;
      let { sum } = state;
      if (isSingle) for (let i = from; i < to; i++) sum = Math.fround(sum + (column[i] ?? 0));
      else for (let i = from; i < to; i++) sum += column[i] ?? 0;
      if (!Number.isFinite(sum)) return oneByOne(steps.step)(state, values, from, to);
      state.sum = sum;
      state.count += to - from;
      return state;
    },
  };
}

interface FloatSum {
  count: number;
  sum: number;
}

/** Count, sum, and sum of squared deviations from the mean. Like PostgreSQL, this uses the Youngs-Cramer algorithm. */
export interface FloatStats extends FloatSum {
  squares: number;
}

const STATS: Transitions<FloatStats, number> = {
  init: () => ({ count: 0, sum: 0, squares: 0 }),
  step: (state, x) => {
    state.count++;
    state.sum = addFloats(state.sum, x);
    if (state.count > 1) {
      const deviation = x * state.count - state.sum;
      state.squares += (deviation * deviation) / (state.count * (state.count - 1));
    } else if (!Number.isFinite(x)) {
      state.squares = NaN;
    }
    return state;
  },
  merge: (state, other) => {
    if (other.count === 0) return state;
    if (state.count === 0) return Object.assign(state, other);
    const n = state.count + other.count;
    const deviation = state.sum / state.count - other.sum / other.count;
    state.squares += other.squares + (state.count * other.count * deviation * deviation) / n;
    state.sum += other.sum;
    state.count = n;
    return state;
  },
};

export const FLOAT_STATS: Transitions<FloatStats, number> = {
  ...STATS,
  stepFloats: (state, values, from, to) => {
    const [column = []] = values;
    let { count, sum, squares } = state;
    for (let i = from; i < to; i++) {
      const x = column[i] ?? 0;
      count++;
      sum += x;
      if (count === 1) continue;
      const deviation = x * count - sum;
      squares += (deviation * deviation) / (count * (count - 1));
    }
    if (!Number.isFinite(sum)) return oneByOne(STATS.step)(state, values, from, to);
    return Object.assign(state, { count, sum, squares });
  },
};

/**
 * Builds the slow path of `stepFloats`, which calls `step` for each row and so handles overflow errors and infinities
 * exactly.
 */
export function oneByOne<S>(step: Transitions<S, number>['step']): StepFloats<S> {
  return (before, [first = [], second = []], from, to) => {
    let state = before;
    for (let i = from; i < to; i++) state = step(state, first[i] ?? 0, second[i] ?? 0);
    return state;
  };
}
