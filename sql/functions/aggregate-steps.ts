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

export interface AggregateSteps<S> {
  readonly init: () => S;
  readonly step: (state: S, value: Datum, second: Datum) => S;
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
