/**
 * The functions that implement an aggregate (initial state, transition, merge and final), generic in the state type.
 */
import type { Work } from '../../../base/work.ts';
import type { Datum } from '../../types/datum.ts';
import type { EvalContext } from '../eval-context.ts';
import type { ResolvedAggregate, Signature } from '../function-types.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { NullOf, ResultOf, ValueOf } from '../signature.ts';
import type { EntryOptions } from '../function-entry.ts';
import type { WideDecimals } from '../math/wide-decimals.ts';
import type { DeclaredType } from '../polymorphic-types.ts';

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

/** Like `StepNumbers` for a column of wide decimals. It adds the value of the row `places[i]` to `states[i]`. */
export type StepDecimals<S> = (
  states: readonly S[],
  column: WideDecimals,
  rows: { readonly places: Int32Array; readonly count: number },
) => void;

/** Accumulates rows into a state `S`. `V` is the type of the arguments. */
export interface Transitions<S, V> {
  readonly init: () => S;
  readonly step: (state: S, value: V, second: V) => S;
  readonly stepNumbers?: StepNumbers<S>;
  readonly stepDecimals?: StepDecimals<S>;
  /** Returns the first fields of an equivalent state whose others are null. Needed if some fields are not datums. */
  readonly partial?: (state: S) => readonly Datum[];
  readonly merge: (state: S, other: S) => S;
  /**
   * Runs `step` over many rows, given as one array per argument. Floating-point aggregates define it. Window frames
   * then add their rows in order instead of merging partial states, so that they round exactly as in PostgreSQL.
   */
  readonly stepFloats?: StepFloats<S>;
}

export interface AggregateSteps<S, V = Datum, Result = Datum> extends Transitions<S, V> {
  /** A version of `final` that can yield, for results that may take long to compute. */
  readonly finish?: (state: S, ctx: EvalContext) => Work<Result>;
  readonly final: (state: S, ctx: EvalContext) => Result;
}

export interface AggregateEntry extends Signature {
  readonly stepsFor: (argTypes: readonly SqlType[]) => AggregateSteps<unknown>;
  readonly ofSorted?: ResolvedAggregate['ofSorted'];
}

/** The steps that fit a signature. Both arguments of a two-argument aggregate have the same TypeScript type. */
type StepsOf<S, A, R, O> = AggregateSteps<S, ValueOf<A> | NullOf<O>, ResultOf<R>>;

/** Declares an aggregate. Pass a function as `steps` if they depend on the argument types of the call. */
export function aggregate<
  S,
  A extends DeclaredType,
  R extends DeclaredType,
  const O extends EntryOptions,
>(
  name: string,
  argTypes: readonly A[],
  resultType: R,
  steps:
    | StepsOf<S, A, R, O>
    | ((argTypes: readonly [SqlType, ...SqlType[]]) => StepsOf<S, A, R, O>),
  options?: O,
): AggregateEntry {
  const stepsFor = (
    typeof steps === 'function' ? steps : () => steps
  ) as AggregateEntry['stepsFor'];
  return {
    name,
    argTypes,
    resultType,
    isStrict: options?.isStrict ?? true,
    volatility: 'immutable',
    stepsFor,
  };
}

/** Builds the steps of an aggregate that folds its inputs with `combine`. */
export function folding<T>(
  combine: (a: T, b: T) => T | null,
): AggregateSteps<{ value: T | null }, T, T | null> {
  const step = (state: { value: T | null }, value: T | null): { value: T | null } => {
    if (value !== null) state.value = state.value === null ? value : combine(state.value, value);
    return state;
  };
  return {
    init: () => ({ value: null }),
    step,
    merge: (state, other) => step(state, other.value),
    final: (state) => state.value,
  };
}
