/**
 * Builds calls of internal functions, which implement syntax such as ROW, ARRAY and subscripts and have no catalog
 * entry.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import type { ScalarImpl } from '../../functions/function-types.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { listArray } from '../../types/arrays/array.ts';

/**
 * Builds a call of an immutable internal function. Calls with the same name and arguments count as equal, so `name`
 * must identify the behavior.
 */
export function callOf(
  name: string,
  resultType: SqlType,
  args: readonly Scalar[],
  impl: ScalarImpl,
  isStrict = true,
): Scalar {
  const argTypes = args.map((arg) => arg.type);
  const fn = {
    name,
    argTypes,
    resultType,
    isStrict,
    volatility: 'immutable',
    impl,
  } as const;
  return { kind: 'call', type: resultType, fn, args };
}

export const ROW = 'row';

/** Builds a row of the given type. `values` must already have the types of its fields. */
export function rowOfType(type: SqlType, values: readonly Scalar[]): Scalar {
  return callOf(ROW, type, values, (all) => listArray(all), false);
}
