/**
 * The shapes of operators, functions and aggregates, as the binder resolves them and the executor calls them. All
 * implementations are plain synchronous functions on datums; `isStrict` ones are never called with a NULL argument
 * (their result is then NULL).
 */
import type { Work } from '../../src/base/work.ts';
import type { Cast } from '../types/casts.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { StepFloats, StepNumbers } from './aggregate-steps.ts';
import type { EvalContext } from './eval-context.ts';
import type { OfSortedGroup } from './ordered-sets.ts';
import type { DeclaredType } from './open-types.ts';
import type { RoutineDescriptor } from '../catalog/routines.ts';

export type Volatility = 'immutable' | 'stable' | 'volatile';

export type BinaryImpl = (left: Datum, right: Datum, ctx: EvalContext) => Datum;
export type UnaryImpl = (value: Datum, ctx: EvalContext) => Datum;
export type ScalarImpl = (args: readonly Datum[], ctx: EvalContext) => Datum;

/** An operator chosen for two operand types. `leftType` says what an untyped operand (parameter, literal) becomes. */
export interface BinaryOperator {
  readonly symbol: string;
  readonly leftType: SqlType;
  readonly rightType: SqlType;
  readonly resultType: SqlType;
  /** To be applied to the operand first; undefined when it already has the operator's type. */
  readonly leftCast: Cast | undefined;
  readonly rightCast: Cast | undefined;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
  readonly impl: BinaryImpl;
  /** Equals `impl` if `resolveBinary` found the operator and the binder has not replaced its implementation. */
  readonly builtInImpl?: BinaryImpl;
}

export interface UnaryOperator {
  readonly symbol: string;
  readonly argType: SqlType;
  readonly resultType: SqlType;
  readonly argCast: Cast | undefined;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
  readonly impl: UnaryImpl;
}

/** An overload as the catalogs list it. */
export interface Signature {
  readonly name: string;
  readonly argTypes: readonly DeclaredType[];
  readonly variadicType?: DeclaredType | undefined;
  readonly resultType: DeclaredType;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
}

/** A function chosen for a call. `argTypes[i]` is what argument i must be, `argCasts[i]` how it gets there. */
export interface ResolvedFunction {
  readonly name: string;
  /** Of one that a user has made: its call may have to wait. */
  readonly routine?: RoutineDescriptor | undefined;
  /** It uses `EvalContext.objectNames`. */
  readonly asksForNames?: boolean | undefined;
  readonly argTypes: readonly SqlType[];
  readonly argCasts: readonly (Cast | undefined)[];
  readonly resultType: SqlType;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
  readonly impl: ScalarImpl;
  /** Equals `impl` if `resolveFunction` finds this implementation by `name` and `argTypes`. */
  readonly builtInImpl?: ScalarImpl | undefined;
}

/** A set-returning function, called in FROM or in a select list: one column. */
export interface ResolvedSetFunction {
  readonly name: string;
  readonly routine?: RoutineDescriptor | undefined;
  readonly argTypes: readonly SqlType[];
  readonly argCasts: readonly (Cast | undefined)[];
  /** A row comes apart into columns in FROM. */
  readonly resultType: SqlType;
  /** In FROM, if it is not that of the function or its alias. */
  readonly columnName?: string | undefined;
  /** It is no function, but a volatile expression beside some: its argument, computed anew for each of their steps. */
  readonly isBeside?: boolean;
  /** Of a function whose rows have the columns that are defined where it is called. */
  readonly rowsAs?: ((type: SqlType) => ResolvedSetFunction['rows']) | undefined;
  readonly volatility: Volatility;
  /** Strict: with a NULL argument there are no rows. Lazy; stop iterating when enough. */
  rows(args: readonly Datum[], ctx: EvalContext): Iterable<Datum>;
}

/**
 * An aggregate. The state is opaque to the caller and may be changed in place by `step`, which returns it (or its
 * successor). `isStrict`: rows with a NULL among the arguments are to be left out by the caller. DISTINCT, ORDER BY
 * and FILTER are the executor's. `merge` folds a partial state into another and returns it.
 */
export interface ResolvedAggregate {
  readonly name: string;
  readonly argTypes: readonly SqlType[];
  readonly argCasts: readonly (Cast | undefined)[];
  readonly resultType: SqlType;
  readonly isStrict: boolean;
  /** The result has all values in it, in their order; the state grows with each. */
  readonly keepsRows: boolean;
  /** Of one with WITHIN GROUP: instead of `step` and `final`, when all rows of a group are there. */
  readonly ofSorted?:
    { readonly isHypothetical: boolean; readonly result: OfSortedGroup } | undefined;
  /** See `AggregateSteps`. */
  readonly stepFloats: StepFloats<unknown> | undefined;
  readonly stepNumbers?: StepNumbers<unknown> | undefined;
  readonly finish?: ((state: unknown, ctx: EvalContext) => Work<Datum>) | undefined;
  init(): unknown;
  step(state: unknown, args: readonly Datum[]): unknown;
  merge(state: unknown, other: unknown): unknown;
  final(state: unknown, ctx: EvalContext): Datum;
}
