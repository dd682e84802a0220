/**
 * Defines a function group: the operators, functions and aggregates of some related types, declared together in one
 * place.
 */
import type { SqlType } from '../../types/sql-type.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { BinaryImpl, ScalarImpl, UnaryImpl, Volatility } from '../function-types.ts';
import type { DeclaredType } from '../polymorphic-types.ts';
import type { SetEntry } from '../set-functions.ts';
import type { Datum } from '../../types/datum.ts';
import type { AggregateSteps } from '../aggregates/aggregate-steps.ts';

export interface InfixOperator {
  readonly symbol: string;
  /** Types of the left operand, the right operand and the result. */
  readonly types: readonly [DeclaredType, DeclaredType, DeclaredType];
  readonly implFor: (left: SqlType, right: SqlType) => BinaryImpl;
  readonly volatility?: Volatility;
  readonly isStrict?: boolean;
}

interface PrefixOperator {
  readonly symbol: string;
  /** Types of the operand and the result. */
  readonly types: readonly [SqlType, SqlType];
  readonly impl: UnaryImpl;
}

interface Aggregate {
  readonly name: string;
  /** Types of the argument and the result. */
  readonly types: readonly [DeclaredType, DeclaredType];
  readonly stepsFor: (type: SqlType) => AggregateSteps<unknown>;
}

/** Support for a single subscript on a non-array type, such as `point[0]`. */
export interface Subscripts {
  readonly type: SqlType;
  readonly index: SqlType;
  readonly part: SqlType;
  /** Takes the value and the index, neither of which is NULL. */
  readonly read: ScalarImpl;
  /** Takes the value, the index and the new part, any of which may be NULL. */
  readonly write: ScalarImpl;
}

export interface FunctionGroup {
  readonly operators?: readonly InfixOperator[];
  readonly prefixOperators?: readonly PrefixOperator[];
  readonly functions?: readonly FunctionEntry[];
  readonly sets?: readonly SetEntry[];
  readonly aggregates?: readonly Aggregate[];
  readonly subscripts?: readonly Subscripts[];
  /** Types for which the `min` and `max` aggregates are defined. */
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

/** Builds an aggregate that folds the non-NULL inputs with `combine`. */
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
