/**
 * Defines a function group: the operators, functions and aggregates of some related types, declared together in one
 * place.
 */
import type { SqlType } from '../../types/sql-type.ts';
import type { FunctionEntry, SetEntry } from '../function-entry.ts';
import type { ScalarImpl } from '../function-types.ts';
import type { Value } from '../../types/datum.ts';
import type { AggregateEntry } from '../aggregates/aggregate-steps.ts';
import { entry } from '../function-entry.ts';
import type { InfixOperator, PrefixOperator } from '../operators/operator-entry.ts';

/** Support for a single subscript on a non-array type, such as `point[0]`. */
export interface Subscripts {
  readonly type: SqlType;
  readonly index: SqlType;
  readonly part: SqlType;
  readonly read: ScalarImpl;
  readonly write: ScalarImpl;
}

/** Declares subscripts. `types` are those of the value, the index and the part. Only `write` is called with NULLs. */
export function subscripts<T extends Value, I extends Value, P extends Value>(
  [type, index, part]: readonly [SqlType<T>, SqlType<I>, SqlType<P>],
  read: (value: T, index: I) => P | null,
  write: (value: T | null, index: I | null, part: P | null) => T | null,
): Subscripts {
  return {
    type,
    index,
    part,
    read: entry('subscript', [type, index], part, read).implFor([]),
    write: entry('subscript', [type, index, part], type, write, { isStrict: false }).implFor([]),
  };
}

export interface FunctionGroup {
  readonly operators?: readonly InfixOperator[];
  readonly prefixOperators?: readonly PrefixOperator[];
  readonly functions?: readonly FunctionEntry[];
  readonly sets?: readonly SetEntry[];
  readonly aggregates?: readonly AggregateEntry[];
  readonly subscripts?: readonly Subscripts[];
  /** Types for which the `min` and `max` aggregates are defined. */
  readonly extremes?: readonly SqlType[];
}
