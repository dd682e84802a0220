/**
 * Declares operators. As for functions (function-entry.ts), the compiler checks an implementation against the declared
 * types. The executor calls it directly with the operands.
 */
import type { SqlType } from '../../types/sql-type.ts';
import type { BinaryImpl, UnaryImpl, Volatility } from '../function-types.ts';
import type { NullOf, ResultOf, ValueOf } from '../signature.ts';
import type { EvalContext } from '../eval-context.ts';
import type { EntryOptions, FunctionEntry } from '../function-entry.ts';
import { assert } from '../../../base/assert.ts';
import { entry } from '../function-entry.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import type { Value } from '../../types/datum.ts';

export interface InfixOperator {
  readonly symbol: string;
  readonly argTypes: readonly [DeclaredType, DeclaredType];
  readonly resultType: DeclaredType;
  readonly volatility: Volatility;
  readonly isStrict: boolean;
  readonly implFor: (left: SqlType, right: SqlType) => BinaryImpl;
}

export interface PrefixOperator {
  readonly symbol: string;
  readonly argTypes: readonly [SqlType];
  readonly resultType: SqlType;
  readonly impl: UnaryImpl;
}

/** Declares a strict binary operator. `types` are those of the left operand, the right operand and the result. */
export function infix<L extends DeclaredType, R extends DeclaredType, Result extends DeclaredType>(
  symbol: string,
  types: readonly [L, R, Result],
  impl: (left: ValueOf<L>, right: ValueOf<R>, ctx: EvalContext) => ResultOf<Result>,
  volatility: Volatility = 'immutable',
): InfixOperator {
  return typedInfix(symbol, types, () => impl, { volatility });
}

/** Declares a binary operator whose implementation depends on the operand types. */
export function typedInfix<
  L extends DeclaredType,
  R extends DeclaredType,
  Result extends DeclaredType,
  const O extends EntryOptions,
>(
  symbol: string,
  types: readonly [L, R, Result],
  implFor: (
    left: SqlType,
    right: SqlType,
  ) => (
    left: ValueOf<L> | NullOf<O>,
    right: ValueOf<R> | NullOf<O>,
    ctx: EvalContext,
  ) => ResultOf<Result>,
  options?: O,
): InfixOperator {
  return {
    symbol,
    argTypes: [types[0], types[1]],
    resultType: types[2],
    volatility: options?.volatility ?? 'immutable',
    isStrict: options?.isStrict ?? true,
    implFor: implFor as InfixOperator['implFor'],
  };
}

/** Declares a strict, immutable prefix operator. `types` are those of the operand and the result. */
export function prefix<A extends Value, Result extends Value>(
  symbol: string,
  types: readonly [SqlType<A>, SqlType<Result>],
  impl: (value: NoInfer<A>, ctx: EvalContext) => ResultOf<SqlType<Result>>,
): PrefixOperator {
  return { symbol, argTypes: [types[0]], resultType: types[1], impl: impl as UnaryImpl };
}

/** Declares a function that does the same as an operator. */
export function functionOfOperator(
  name: string,
  { argTypes, resultType, implFor, isStrict, volatility }: InfixOperator,
): FunctionEntry {
  const [left, right] = argTypes;
  assert(typeof left !== 'string' && typeof right !== 'string', 'the operator is polymorphic');
  return entry(name, [left, right], resultType, implFor(left, right), { isStrict, volatility });
}
