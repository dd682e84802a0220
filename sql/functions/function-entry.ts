/**
 * Declares overloads of scalar functions, one entry per overload. Most have a fixed implementation. A few, such as
 * `concat` and `pg_typeof`, build one for the argument types of each call.
 */
import type { SqlType } from '../types/sql-type.ts';
import type { ScalarImpl, Volatility } from './function-types.ts';
import type { DeclaredType } from './polymorphic-types.ts';
import { isReplayableFunction } from './replayable-functions.ts';

export interface FunctionEntry {
  readonly name: string;
  readonly argTypes: readonly DeclaredType[];
  readonly variadicType?: DeclaredType;
  readonly resultType: DeclaredType;
  readonly isStrict: boolean;
  readonly volatility: Volatility;
  /** True if the implementation uses `EvalContext.objectNames`. */
  readonly asksForNames?: boolean | undefined;
  readonly implFor: (argTypes: readonly SqlType[]) => ScalarImpl;
}

interface EntryOptions {
  readonly volatility?: Volatility;
  readonly isStrict?: boolean;
  readonly variadicType?: DeclaredType;
  readonly asksForNames?: boolean;
}

/** Declares an overload, which is immutable and strict unless `options` specify otherwise. */
export function entry(
  name: string,
  argTypes: readonly DeclaredType[],
  resultType: DeclaredType,
  impl: ScalarImpl,
  options: EntryOptions = {},
): FunctionEntry {
  return typedEntry(name, argTypes, resultType, () => impl, options);
}

/** Declares an overload whose implementation depends on the argument types of the call. */
export function typedEntry(
  name: string,
  argTypes: readonly DeclaredType[],
  resultType: DeclaredType,
  implFor: (argTypes: readonly SqlType[]) => ScalarImpl,
  options: EntryOptions = {},
): FunctionEntry {
  const isReplayable = options.volatility !== 'volatile' || isReplayableFunction(name);
  return {
    name,
    argTypes,
    resultType,
    isStrict: options.isStrict ?? true,
    volatility: options.volatility ?? 'immutable',
    implFor: isReplayable ? implFor : (types) => forbiddingReplay(name, implFor(types)),
    asksForNames: options.asksForNames,
    ...(options.variadicType === undefined ? {} : { variadicType: options.variadicType }),
  };
}

function forbiddingReplay(name: string, impl: ScalarImpl): ScalarImpl {
  const reason = `it called ${name}()`;
  return (args, ctx) => {
    ctx.forbidReplay?.(reason);
    return impl(args, ctx);
  };
}
