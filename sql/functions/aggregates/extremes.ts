/** Aggregate steps for `min` and `max`. */
import { must } from '../../../base/assert.ts';
import { datumOf, formOf, numberOf, scaleOf } from '../math/exact-floats.ts';
import type { NumberForm } from '../math/exact-floats.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { Datum, Value } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { AggregateSteps, StepNumbers } from './aggregate-steps.ts';
import { POWERS_OF_TEN } from './aggregate-steps.ts';

interface Best<T> {
  value: T | null;
}

/** `sign` is 1 for `max` and -1 for `min`. */
export function extreme<T extends Value>(
  type: SqlType,
  sign: 1 | -1,
): AggregateSteps<Best<T>, T, T | null> {
  const compare = comparatorFor(type);
  // Among equal values the last one wins (1.50 after 1.5), except for character(n), where the first does.
  const isLast = type.name !== 'bpchar';
  const step = <V extends Datum>(state: Best<V>, value: V): Best<V> => {
    const order = state.value === null ? 1 : compare(value, state.value) * sign;
    if (order > 0 || (order === 0 && isLast)) state.value = value;
    return state;
  };
  const form = formOf(type);
  return {
    init: () => ({ value: null }),
    step,
    ...(form && { stepNumbers: numberSteps(form, sign, step) }),
    merge: (state, other) => (other.value === null ? state : step(state, other.value)),
    final: (state) => state.value,
  };
}

/** Skips the numbers that cannot change their state, and passes the others to `step` as datums. */
function numberSteps(
  form: NumberForm,
  sign: number,
  step: (state: Best<Datum>, value: Datum) => unknown,
): StepNumbers<Best<Datum>> {
  return (states, { values, scale, scales }, count) => {
    let state: Best<Datum> | undefined;
    /** The state's value in the scale of `values`, or NaN if it is NULL or has no such form. */
    let best = NaN;
    let bestScale = 0;
    for (let i = 0; i < count; i++) {
      // An integer product can be -0 in floating-point arithmetic.
      const value = form === 'float' ? (values[i] ?? NaN) : (values[i] ?? NaN) + 0;
      if (Number.isNaN(value)) continue;
      if (states[i] !== state) {
        state = must(states[i]);
        bestScale = scaleOf(form, state.value);
        best = (numberOf(form, state.value) ?? NaN) * (POWERS_OF_TEN[scale - bestScale] ?? NaN);
      }
      const own = scales?.[i] ?? scale;
      if (sign * value < sign * best || (Object.is(value, best) && own === bestScale)) continue;
      step(must(state), datumOf(form, value / (POWERS_OF_TEN[scale - own] ?? NaN), own));
      state = undefined;
    }
  };
}
