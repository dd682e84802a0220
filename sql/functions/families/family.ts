/** What can be done with the values of some types: their operators and functions, which are listed in one place. */
import type { SqlType } from '../../types/sql-type.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { BinaryImpl, ScalarImpl, UnaryImpl, Volatility } from '../function-types.ts';
import type { DeclaredType } from '../open-types.ts';
import type { SetEntry } from '../set-functions.ts';
import type { Datum } from '../../types/datum.ts';
import type { AggregateSteps } from '../aggregate-steps.ts';

export interface InfixOperator {
  readonly symbol: string;
  /** Left, right, result. */
  readonly types: readonly [DeclaredType, DeclaredType, DeclaredType];
  readonly implFor: (left: SqlType, right: SqlType) => BinaryImpl;
  readonly volatility?: Volatility;
  readonly isStrict?: boolean;
}

interface PrefixOperator {
  readonly symbol: string;
  /** Operand, result. */
  readonly types: readonly [SqlType, SqlType];
  readonly impl: UnaryImpl;
}

interface Aggregate {
  readonly name: string;
  /** Argument, result. */
  readonly types: readonly [DeclaredType, DeclaredType];
  readonly stepsFor: (type: SqlType) => AggregateSteps<unknown>;
}

/** One subscript behind a value of `type`. */
export interface Subscripts {
  readonly type: SqlType;
  readonly index: SqlType;
  readonly part: SqlType;
  /** Of the value and the index, neither of which is NULL. */
  readonly read: ScalarImpl;
  /** Of the value, the index and the new part, any of which may be. */
  readonly write: ScalarImpl;
}

export interface Family {
  readonly operators?: readonly InfixOperator[];
  readonly prefixOperators?: readonly PrefixOperator[];
  readonly functions?: readonly FunctionEntry[];
  readonly sets?: readonly SetEntry[];
  readonly aggregates?: readonly Aggregate[];
  readonly subscripts?: readonly Subscripts[];
  /** The types that `min` and `max` take. */
  readonly extremes?: readonly SqlType[];
}

export function infix(
  symbol: string,
  types: InfixOperator['types'],
  impl: BinaryImpl,
  volatility: Volatility = 'immutable',
): InfixOperator {
  return { symbol, types, implFor: () => impl, volatility };
}

/** An aggregate that makes one value of two, again and again. */
export function folding(combine: (a: Datum, b: Datum) => Datum): AggregateSteps<unknown> {
  const step = (state: { value: Datum }, value: Datum): { value: Datum } => {
    if (value !== null) state.value = state.value === null ? value : combine(state.value, value);
    return state;
  };
  const steps: AggregateSteps<{ value: Datum }> = {
    init: () => ({ value: null }),
    step,
    merge: (state, other) => step(state, other.value),
    final: (state) => state.value,
  };
  return steps as AggregateSteps<unknown>;
}
