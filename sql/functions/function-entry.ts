/**
 * Declares scalar and set-returning functions. The compiler checks an implementation against its declared types (see
 * signature.ts). The binder guarantees those types at run time, so this file erases them without a check.
 */
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { EvalContext } from './eval-context.ts';
import type { ScalarImpl, Signature, Volatility } from './function-types.ts';
import type { DeclaredType } from './polymorphic-types.ts';
import { replayRuleOf } from './replay-rules.ts';
import type { Implementation, NullOf, ParameterList, ResultOf } from './signature.ts';
import { assert } from '../../base/assert.ts';

export interface Declaration extends Signature {
  /** How many of the last `argTypes` a call may omit. */
  readonly optionalCount: number;
}

export interface FunctionEntry extends Declaration {
  /** True if the implementation uses `EvalContext.objectNames`. */
  readonly asksForNames: boolean | undefined;
  readonly implFor: (argTypes: readonly SqlType[]) => ScalarImpl;
  /** The operator that gives the same result for the same arguments. */
  readonly operatorSymbol?: string;
}

type Call<Result> = (args: readonly Datum[], ctx: EvalContext) => Result;

export interface SetEntry extends Declaration {
  /** Name of the result column in FROM, if it differs from the function's name or alias. */
  readonly columnName: string | undefined;
  readonly rows: Call<Iterable<Datum>>;
  /** Set if the result columns come from the caller's column definition list. `rows` serves calls without one. */
  readonly rowsAs?: (type: SqlType) => Call<Iterable<Datum>>;
}

/** A function is immutable and strict by default. */
export interface EntryOptions {
  readonly volatility?: Volatility;
  readonly isStrict?: boolean;
  readonly asksForNames?: boolean;
  readonly columnName?: string;
}

/** The argument types of a call. There is at least one if the first parameter is required. */
type CallTypes<A> = A extends readonly [DeclaredType, ...unknown[]]
  ? readonly [SqlType, ...SqlType[]]
  : readonly SqlType[];

/** Declares a scalar function. */
export function entry<
  const A extends ParameterList,
  R extends DeclaredType,
  const O extends EntryOptions,
>(
  name: string,
  parameters: A,
  resultType: R,
  impl: Implementation<A, ResultOf<R>, NullOf<O>>,
  options?: O,
): FunctionEntry {
  const declaration = declare(name, parameters, resultType, options);
  // Plan fragments compare implementations by identity, so every call must get the same one.
  let shared: ScalarImpl | undefined;
  return scalarEntry(declaration, () => (shared ??= scalarImpl(declaration, impl)), options);
}

/** Declares a scalar function whose implementation depends on the argument types of the call. */
export function typedEntry<
  const A extends ParameterList,
  R extends DeclaredType,
  const O extends EntryOptions,
>(
  name: string,
  parameters: A,
  resultType: R,
  implFor: (argTypes: CallTypes<A>) => Implementation<A, ResultOf<R>, NullOf<O>>,
  options?: O,
): FunctionEntry {
  const declaration = declare(name, parameters, resultType, options);
  return scalarEntry(
    declaration,
    (types) => scalarImpl(declaration, implFor(types as CallTypes<A>)),
    options,
  );
}

/** Declares a set-returning function. */
export function setEntry<
  const A extends ParameterList,
  R extends DeclaredType,
  const O extends EntryOptions,
>(
  name: string,
  parameters: A,
  resultType: R,
  rows: Implementation<A, Iterable<ResultOf<R>>, NullOf<O>>,
  options?: O,
): SetEntry {
  const declaration = declare(name, parameters, resultType, options);
  return {
    ...declaration,
    columnName: options?.columnName,
    rows: withReplayRule(declaration, withArgumentArray(declaration, rows)),
  };
}

/**
 * Declares a set-returning function whose row type is chosen by the call. `refuse` throws the error for a call that
 * chooses none.
 */
export function recordSetEntry<const A extends ParameterList, const O extends EntryOptions>(
  name: string,
  parameters: A,
  resultType: DeclaredType,
  rows: {
    readonly of: (row: SqlType) => Implementation<A, Iterable<Datum>, NullOf<O>>;
    readonly refuse: () => never;
  },
  options?: O,
): SetEntry {
  const declaration = declare(name, parameters, resultType, options);
  const rowsAs: SetEntry['rowsAs'] = (row) =>
    withReplayRule(declaration, withArgumentArray(declaration, rows.of(row)));
  return { ...declaration, columnName: undefined, rows: rows.refuse, rowsAs };
}

/** Expands optional parameters into one overload for each number of arguments, starting with the fewest. */
export function overloadsOf<T extends Declaration>(declaration: T): readonly T[] {
  const { argTypes, optionalCount } = declaration;

  return Array.from({ length: optionalCount + 1 }, (_, given) => {
    return {
      ...declaration,
      argTypes: argTypes.slice(0, argTypes.length - optionalCount + given),
      optionalCount: 0,
    };
  });
}

function declare(
  name: string,
  parameters: ParameterList,
  resultType: DeclaredType,
  options: EntryOptions = {},
): Declaration {
  const argTypes: DeclaredType[] = [];
  let variadicType: DeclaredType | undefined;
  let optionalCount = 0;
  for (const parameter of parameters) {
    if (typeof parameter === 'string' || 'oid' in parameter) {
      assert(
        optionalCount === 0 && variadicType === undefined,
        'required parameters must come first',
      );
      argTypes.push(parameter);
    } else if ('optional' in parameter) {
      argTypes.push(parameter.optional);
      optionalCount++;
    } else {
      variadicType = parameter.variadic;
    }
  }
  const { isStrict = true, volatility = 'immutable' } = options;
  return { name, argTypes, variadicType, optionalCount, resultType, isStrict, volatility };
}

function scalarEntry(
  { name, argTypes, variadicType, optionalCount, resultType, isStrict, volatility }: Declaration,
  implFor: FunctionEntry['implFor'],
  options: EntryOptions | undefined,
): FunctionEntry {
  const asksForNames = options?.asksForNames;
  return {
    name,
    argTypes,
    variadicType,
    optionalCount,
    resultType,
    isStrict,
    volatility,
    asksForNames,
    implFor,
  };
}

/** An implementation of any signature. */
type Untyped<Result> = (...args: unknown[]) => Result;

function scalarImpl(declaration: Declaration, typed: unknown): ScalarImpl {
  const { argTypes, variadicType } = declaration;
  const plain = withArgumentArray<Datum>(declaration, typed);
  const impl = withReplayRule(declaration, plain);
  if (impl !== plain || variadicType !== undefined) return impl;
  return Object.assign(impl, { positional: typed as Untyped<Datum>, arity: argTypes.length });
}

/** Adapts an implementation to callers that hold the arguments in an array. */
function withArgumentArray<Result>(
  { argTypes: { length }, variadicType }: Declaration,
  typed: unknown,
): Call<Result> {
  const impl = typed as Untyped<Result>;
  if (variadicType !== undefined) {
    if (length === 0) return impl;
    if (length === 1) return (args, ctx) => impl(args[0], args.slice(1), ctx);
    return (args, ctx) => impl(...args.slice(0, length), args.slice(length), ctx);
  }
  switch (length) {
    case 0:
      return (_, ctx) => impl(ctx);
    case 1:
      return (args, ctx) => impl(args[0], ctx);
    case 2:
      return (args, ctx) => impl(args[0], args[1], ctx);
    case 3:
      return (args, ctx) => impl(args[0], args[1], args[2], ctx);
    case 4:
      return (args, ctx) => impl(args[0], args[1], args[2], args[3], ctx);
    default:
      return (args, ctx) => {
        const all: unknown[] = [];
        for (let i = 0; i < length; i++) all.push(args[i]);
        return impl(...all, ctx);
      };
  }
}

/** Enforces the function's rule (TXN-13). The session itself keeps track of the values that a replay reuses. */
function withReplayRule<Result>(declaration: Declaration, impl: Call<Result>): Call<Result> {
  const rule = replayRuleOf(declaration);
  const { snapshot, replay } = rule;
  if (
    replay === 'reuses'
      ? snapshot !== 'held'
      : replay === 'runs again' && snapshot === 'independent'
  )
    return impl;
  return (args, ctx) => {
    ctx.beforeCall?.(declaration.name, rule);
    const result = impl(args, ctx);
    ctx.afterCall?.(rule);
    return result;
  };
}
