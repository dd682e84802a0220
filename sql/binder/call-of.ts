/** Calls that no name stands for: of what the grammar has signs of its own for. */
import type { Scalar } from '../algebra/scalar.ts';
import type { ScalarImpl } from '../functions/function-types.ts';
import type { SqlType } from '../types/sql-type.ts';
import { listArray } from '../types/array.ts';

/** Two calls are the same if their names and arguments are. */
export function callOf(
  name: string,
  resultType: SqlType,
  args: readonly Scalar[],
  impl: ScalarImpl,
  isStrict = true,
): Scalar {
  const argTypes = args.map((arg) => arg.type);
  const argCasts = args.map(() => undefined);
  const fn = {
    name,
    argTypes,
    argCasts,
    resultType,
    isStrict,
    volatility: 'immutable',
    impl,
  } as const;
  return { kind: 'call', type: resultType, fn, args };
}

export const ROW = 'row';

/** `values` have the types of the fields. */
export function rowOfType(type: SqlType, values: readonly Scalar[]): Scalar {
  return callOf(ROW, type, values, (all) => listArray(all), false);
}
