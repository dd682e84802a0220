/**
 * Types of operators, functions and aggregates, as the binder resolves them and the executor calls them. Every
 * implementation is a synchronous function on datums. A strict one (`isStrict`) is never called with a NULL argument:
 * the result is then NULL.
 */
import type { Work } from '../../base/work.ts';
import type { Cast } from '../types/casts/casts.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { StepDecimals, StepFloats, StepNumbers } from './aggregates/aggregate-steps.ts';
import type { EvalContext } from './eval-context.ts';
import type { OrderedSetImpl } from './aggregates/ordered-sets.ts';
import type { DeclaredType } from './polymorphic-types.ts';

export type Volatility = 'immutable' | 'stable' | 'volatile';

export type BinaryImpl = (left: Datum, right: Datum, ctx: EvalContext) => Datum;
export type UnaryImpl = (value: Datum, ctx: EvalContext) => Datum;
export interface ScalarImpl {
  (args: readonly Datum[], ctx: EvalContext): Datum;
  /** The positional form of a built-in function, which takes `arity` arguments and then the context. */
  readonly positional?: (...args: unknown[]) => Datum;
  readonly arity?: number;
}

/**
 * An operator resolved for two operand types. An untyped operand (a parameter or literal) is coerced to `leftType` or
 * `rightType`.
 */
export interface BinaryOperator {
  readonly symbol: string;
  readonly leftType: SqlType;
  readonly rightType: SqlType;
  readonly resultType: SqlType;
  /** Cast to apply to the operand first, or undefined if the operand already has the operator's type. */
  readonly leftCast: Cast | undefined;
  readonly rightCast: Cast | undefined;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
  readonly impl: BinaryImpl;
  /** Equals `impl` if `resolveBinary` found the operator and the binder has not replaced its implementation. */
  readonly builtInImpl?: BinaryImpl;
  /** True if `impl` is the built-in operator in the collation of `leftType` (collated-calls.ts). */
  readonly isCollated?: boolean;
}

export interface UnaryOperator {
  readonly symbol: string;
  readonly argType: SqlType;
  readonly resultType: SqlType;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
  readonly impl: UnaryImpl;
}

/** An overload as the system catalogs list it. */
export interface Signature {
  readonly name: string;
  readonly argTypes: readonly DeclaredType[];
  readonly variadicType?: DeclaredType | undefined;
  readonly resultType: DeclaredType;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
}

/** A user-defined function. sql/algebra/evaluation-types.ts adds the rest of its descriptor. */
export interface CalledRoutine {
  readonly volatility: Volatility;
}

/** A function resolved for a call. `argTypes[i]` is the type that argument i must have. */
export interface ResolvedFunction {
  readonly name: string;
  /** The clauses of an SQL/JSON call, as JSON text. Calls with different options are different functions. */
  readonly options?: string | undefined;
  /** Set for a user-defined function, whose call may have to wait. */
  readonly routine?: CalledRoutine | undefined;
  /** True for the check of a domain whose constraints may have to wait. */
  readonly mayWait?: boolean | undefined;
  /** True if the implementation uses `EvalContext.objectNames`. */
  readonly asksForNames?: boolean | undefined;
  readonly argTypes: readonly SqlType[];
  readonly resultType: SqlType;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
  readonly impl: ScalarImpl;
  /** If set, the call returns this when the evaluation of its only argument fails for a value. */
  readonly resultOnError?: Datum;
  /** Equals `impl` if `resolveFunction` finds this implementation by `name` and `argTypes`. */
  readonly builtInImpl?: ScalarImpl | undefined;
  /** For a function of an extension, the operator that gives the same result for the same arguments. */
  readonly operatorSymbol?: string | undefined;
  /** True if `impl` is the built-in function in the collation of its first argument type (collated-calls.ts). */
  readonly isCollated?: boolean;
}

/** A set-returning function resolved for a call in FROM or in a select list. It returns one datum per row. */
export interface ResolvedSetFunction {
  readonly name: string;
  readonly options?: ResolvedFunction['options'];
  readonly operatorSymbol?: ResolvedFunction['operatorSymbol'];
  readonly isCollated?: boolean;
  readonly routine?: CalledRoutine | undefined;
  readonly argTypes: readonly SqlType[];
  /** In FROM, a composite result type is expanded into columns. */
  readonly resultType: SqlType;
  /** Name of the result column in FROM, if it differs from the function's name or alias. */
  readonly columnName?: string | undefined;
  /**
   * True for a pseudo-function that wraps a volatile expression next to set-returning functions in a select list. Its
   * argument is evaluated again for each output row.
   */
  readonly isBeside?: boolean;
  /**
   * Set for a function whose result columns come from the caller's column definition list. Returns `rows` for that row
   * type.
   */
  readonly rowsAs?: ((type: SqlType) => ResolvedSetFunction['rows']) | undefined;
  readonly volatility: Volatility;
  /**
   * Yields the rows lazily, so the caller may stop early. If the function is strict, a NULL argument produces no rows.
   */
  rows(args: readonly Datum[], ctx: EvalContext): Iterable<Datum>;
}

/**
 * An aggregate resolved for a call. Its state is opaque to the caller. `step` may modify the state in place, and
 * returns the state to use next. `merge` folds a partial state into another and returns the result.
 *
 * If `isStrict` is set, the caller must skip rows that have a NULL argument. The executor handles DISTINCT, ORDER BY
 * and FILTER.
 */
export interface ResolvedAggregate {
  readonly name: string;
  readonly argTypes: readonly SqlType[];
  readonly resultType: SqlType;
  readonly isStrict: boolean;
  /** True if the result contains all input values in order, as for `array_agg`, so the state grows with each row. */
  readonly keepsRows: boolean;
  /**
   * Set for an aggregate with WITHIN GROUP. It replaces `step` and `final`, and runs once all rows of a group are
   * sorted.
   */
  readonly ofSorted?:
    | { readonly isHypothetical: boolean; readonly result: OrderedSetImpl }
    | undefined;
  /** Batch form of `step` for aggregates that round. If it is set, window frames are not merged from partial states. */
  readonly stepFloats: StepFloats<unknown> | undefined;
  readonly stepNumbers?: StepNumbers<unknown> | undefined;
  readonly stepDecimals?: StepDecimals<unknown> | undefined;
  readonly partial?: ((state: unknown) => readonly Datum[]) | undefined;
  readonly finish?: ((state: unknown, ctx: EvalContext) => Work<Datum>) | undefined;
  init(): unknown;
  step(state: unknown, args: readonly Datum[]): unknown;
  merge(state: unknown, other: unknown): unknown;
  final(state: unknown, ctx: EvalContext): Datum;
}
