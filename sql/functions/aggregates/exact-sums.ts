/**
 * Aggregate steps for counts and for exact sums. They never round, so the result does not depend on the order of the
 * rows or on how partial states are merged.
 */
import { must } from '../../../base/assert.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { DECIMAL_ZERO, addDecimals, makeDecimal } from '../../types/numeric/decimal.ts';
import type { AggregateSteps, Transitions } from './aggregate-steps.ts';
import { POWERS_OF_TEN, STEPPED_NUMBER_MAX } from './aggregate-steps.ts';
import { NULL_SCALE, WideSum } from '../math/wide-decimals.ts';
import type { Datum } from '../../types/datum.ts';

interface Count {
  count: number;
}

export const COUNT: AggregateSteps<Count, Datum, bigint> = {
  init: () => ({ count: 0 }),
  step: (state) => {
    state.count++;
    return state;
  },
  stepNumbers: (states, { values }, count) => {
    for (let i = 0; i < count; i++) if (!Number.isNaN(values[i])) must(states[i]).count++;
  },
  merge: (state, other) => {
    state.count += other.count;
    return state;
  },
  final: (state) => BigInt(state.count),
};

/**
 * State of an integer sum. Values accumulate in the float `low`, which is carried into the bigint `high` before it can
 * exceed 2^53 and lose precision.
 */
interface IntSum {
  low: number;
  high: bigint;
  count: number;
}

const CARRY = STEPPED_NUMBER_MAX;

function addInt(state: IntSum, value: number): IntSum {
  state.low += value;
  state.count++;
  if (state.low > CARRY || state.low < -CARRY) {
    state.high += BigInt(state.low);
    state.low = 0;
  }
  return state;
}

export const INT_SUM: Transitions<IntSum, number> = {
  init: () => ({ low: 0, high: 0n, count: 0 }),
  step: (state, value) => addInt(state, value),
  stepNumbers: (states, { values }, count) => {
    for (let i = 0; i < count; i++) {
      const value = values[i] ?? NaN;
      if (!Number.isNaN(value)) addInt(must(states[i]), value);
    }
  },
  merge: (state, other) => {
    state.high += intSumOf(other);
    state.count += other.count;
    return state;
  },
};

/** Sums `bigint` values directly into the `high` part of an `IntSum`. */
export const BIG_SUM: Transitions<IntSum, bigint> = {
  ...INT_SUM,
  step: (state, value) => {
    state.high += value;
    state.count++;
    return state;
  },
};

export function intSumOf({ high, low }: IntSum): bigint {
  return high + BigInt(low);
}

/**
 * State of a `numeric` sum. Values that arrive as vectors of unscaled integers accumulate in the float `low`, which is
 * carried into `high` when it gets large or the scale changes. Vectors of wide decimals accumulate in `wide`.
 */
interface DecimalSum {
  high: Decimal;
  low: number;
  lowScale: number;
  count: number;
  wide: WideSum | null;
}

export const DECIMAL_SUM: Transitions<DecimalSum, Decimal> = {
  init: () => ({ high: DECIMAL_ZERO, low: 0, lowScale: 0, count: 0, wide: null }),
  step: (state, value) => {
    state.high = addDecimals(state.high, value);
    state.count++;
    return state;
  },
  stepNumbers: (states, { values, scale, scales }, count) => {
    for (let i = 0; i < count; i++) {
      const value = values[i] ?? NaN;
      if (Number.isNaN(value)) continue;
      const state = must(states[i]);
      // The sum must get the largest scale among its own values, which may be below the scale of the vector.
      const own =
        scales === undefined ? scale : Math.max(scales[i] ?? 0, Math.min(state.lowScale, scale));
      if (state.lowScale !== own || Math.abs(state.low) > CARRY) {
        state.high = narrowSumOf(state);
        state.low = 0;
        state.lowScale = own;
      }
      state.low += own === scale ? value : value / (POWERS_OF_TEN[scale - own] ?? NaN);
      state.count++;
    }
  },
  stepDecimals: (states, column, { places, count }) => {
    for (let i = 0; i < count; i++) {
      const row = places[i] ?? 0;
      if (column.scales[row] === NULL_SCALE) continue;
      const state = must(states[i]);
      (state.wide ??= new WideSum()).add(column, row);
      state.count++;
    }
  },
  partial: (state) => [decimalSumOf(state), 0, 0, state.count],
  merge: (state, other) => {
    state.high = addDecimals(state.high, decimalSumOf(other));
    state.count += other.count;
    return state;
  },
};

export function decimalSumOf(state: DecimalSum): Decimal {
  const sum = narrowSumOf(state);
  return state.wide === null ? sum : addDecimals(sum, state.wide.total());
}

function narrowSumOf({ high, low, lowScale }: DecimalSum): Decimal {
  return low === 0 && lowScale === 0 ? high : addDecimals(high, makeDecimal(BigInt(low), lowScale));
}
