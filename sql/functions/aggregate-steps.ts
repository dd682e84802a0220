/** What an aggregate does, typed by its state. */
import type { Work } from '../../src/base/work.ts';
import type { Datum } from '../types/datum.ts';
import type { EvalContext } from './eval-context.ts';

export type StepFloats<S> = (
  state: S,
  values: readonly (readonly number[])[],
  from: number,
  to: number,
) => S;

/** The values of many rows, exact as floats: NULL is NaN, and a decimal its digits without the point. */
export interface Numbers {
  readonly values: Float64Array;
  /** Digits behind the point. */
  readonly scale: number;
  /** None is further from 0. */
  readonly bound: number;
}

/** Two numbers that are no further from 0 have an exact sum. */
export const STEPPED_NUMBER_MAX = 2 ** 52;

/** Each of `count` numbers, within `STEPPED_NUMBER_MAX`, is a step of the state in its place, which is changed. */
export type StepNumbers<S> = (states: readonly S[], numbers: Numbers, count: number) => void;

export interface AggregateSteps<S> {
  readonly init: () => S;
  readonly step: (state: S, value: Datum, second: Datum) => S;
  readonly stepNumbers?: StepNumbers<S>;
  readonly merge: (state: S, other: S) => S;
  /**
   * `step` for many rows, by argument: of aggregates that round, so that frames of a window, to have the digits that
   * PostgreSQL gives them, are added up row by row and not merged from parts.
   */
  readonly stepFloats?: StepFloats<S>;
  /** `final`, where that may take long. */
  readonly finish?: (state: S, ctx: EvalContext) => Work<Datum>;
  readonly final: (state: S, ctx: EvalContext) => Datum;
}
