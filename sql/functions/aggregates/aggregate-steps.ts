/**
 * The functions that implement an aggregate (initial state, transition, merge and final), generic in the state type.
 */
import type { Work } from '../../../src/base/work.ts';
import type { Datum } from '../../types/datum.ts';
import type { EvalContext } from '../eval-context.ts';

export type StepFloats<S> = (
  state: S,
  values: readonly (readonly number[])[],
  from: number,
  to: number,
) => S;

/** The values of many rows as exact floats. NULL is NaN, and a decimal is its unscaled integer. */
export interface Numbers {
  readonly values: Float64Array;
  /** The number of digits after the decimal point. */
  readonly scale: number;
  /** The scale that each decimal has as a datum, if that is not always `scale`. */
  readonly scales: Uint8Array | undefined;
  /** An upper bound on the absolute values. */
  readonly bound: number;
}

/** The powers of ten that are safe integers, by exponent. */
export const POWERS_OF_TEN: readonly number[] = Array.from({ length: 16 }, (_, i) =>
  Number(`1e${i}`),
);

/** The sum of two integers up to this magnitude is exact in a float. */
export const STEPPED_NUMBER_MAX = 2 ** 52;

/**
 * Vectorized transition function: adds the i-th number to `states[i]` in place, for the first `count` numbers. Their
 * magnitudes are at most `STEPPED_NUMBER_MAX`.
 */
export type StepNumbers<S> = (states: readonly S[], numbers: Numbers, count: number) => void;

export interface AggregateSteps<S> {
  readonly init: () => S;
  readonly step: (state: S, value: Datum, second: Datum) => S;
  readonly stepNumbers?: StepNumbers<S>;
  readonly merge: (state: S, other: S) => S;
  /**
   * Runs `step` over many rows, given as one array per argument. Floating-point aggregates define it. Window frames
   * then add their rows in order instead of merging partial states, so that they round exactly as in PostgreSQL.
   */
  readonly stepFloats?: StepFloats<S>;
  /** A version of `final` that can yield, for results that may take long to compute. */
  readonly finish?: (state: S, ctx: EvalContext) => Work<Datum>;
  readonly final: (state: S, ctx: EvalContext) => Datum;
}
