/**
 * Derives the TypeScript type of an implementation from its declared SQL signature. For example, `[TEXT, INT4]` with
 * the result `BOOL` requires `(a: string, b: number, ctx: EvalContext) => boolean | null`.
 */
import type { ArrayValue, Value } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { EvalContext } from './eval-context.ts';
import type { DeclaredType } from './polymorphic-types.ts';

interface Optional<D> {
  readonly optional: D;
}

interface Variadic<D> {
  readonly variadic: D;
}

/** Marks a trailing parameter that a call may omit. The implementation then receives undefined. */
export function optional<const D extends DeclaredType>(type: D): Optional<D> {
  return { optional: type };
}

/** Marks the last parameter as taking one or more arguments. The implementation receives them as one array. */
export function variadic<const D extends DeclaredType>(type: D): Variadic<D> {
  return { variadic: type };
}

export type Parameter = DeclaredType | Optional<DeclaredType> | Variadic<DeclaredType>;

/** The parameters must be a tuple, because their number decides the position of the context. */
export type ParameterList = readonly [] | readonly [Parameter, ...Parameter[]];

/** The non-NULL datums of a declared type. */
export type ValueOf<D> =
  D extends SqlType<infer T>
    ? T
    : D extends 'anyenum'
      ? string
      : D extends `${string}multirange`
        ? ArrayValue<ArrayValue>
        : D extends 'anyarray' | 'anycompatiblearray' | `${string}range`
          ? ArrayValue
          : Value;

/** What an implementation may return for a declared type. The elements of an array are not checked. */
export type ResultOf<D> = ValueOf<D> | AnyArrayFor<ValueOf<D>> | null;

type AnyArrayFor<T> = T extends ArrayValue ? ArrayValue : never;

/** `null` if the options say `isStrict: false`, so that the implementation must accept NULL arguments. */
export type NullOf<Options> = Options extends { readonly isStrict: infer S }
  ? false extends S
    ? null
    : never
  : never;

type ArgumentOf<P, Null> =
  P extends Optional<infer D>
    ? ValueOf<D> | Null | undefined
    : P extends Variadic<infer D>
      ? readonly (ValueOf<D> | Null)[]
      : ValueOf<P> | Null;

type ArgumentsOf<A extends ParameterList, Null> = { [I in keyof A]: ArgumentOf<A[I], Null> };

/** A function that takes one argument for each parameter in `A`, followed by the evaluation context. */
export type Implementation<A extends ParameterList, Result, Null = never> = (
  ...args: [...ArgumentsOf<A, Null>, ctx: EvalContext]
) => Result;
