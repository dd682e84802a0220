/** Builds the calls behind system columns. They are strict, and by default stable, because most depend on the session. */
import type { ScalarImpl, Volatility } from '../functions/function-types.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { CallScalar, Scalar } from './scalar.ts';

export function sessionCall(
  name: string,
  type: SqlType,
  given: Scalar | readonly Scalar[],
  impl: ScalarImpl,
  volatility: Volatility = 'stable',
): CallScalar {
  const args = [given].flat();
  const signature = { argTypes: args.map((arg) => arg.type), resultType: type };
  const fn = { name, ...signature, isStrict: true, volatility, impl };
  return { kind: 'call', type, fn, args };
}
