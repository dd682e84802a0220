/** A call of a routine whose arguments are bound. */
import type { Scalar } from '../algebra/scalar.ts';
import type { RoutineCall } from '../catalog/routines.ts';
import type { ResolvedSetFunction, ScalarImpl } from '../functions/function-types.ts';
import type { BindContext } from './bind-context.ts';

export function routineScalar(
  ctx: BindContext,
  call: RoutineCall,
  args: readonly Scalar[],
): Scalar {
  const { isStrict, volatility } = call.routine;
  ctx.runs(volatility);
  const impl: ScalarImpl = (values, evalContext) => evalContext.callRoutine(call, values);
  return {
    kind: 'call',
    type: call.result,
    fn: { ...signatureOf(call, args), isStrict, impl },
    args,
  };
}

export function signatureOf(
  call: RoutineCall,
  args: readonly Scalar[],
): Omit<ResolvedSetFunction, 'rows'> {
  const { schema, name, volatility } = call.routine;
  return {
    // NB: with its schema, so that nobody takes it for one of the system.
    name: `${schema}.${name}`,
    routine: call.routine,
    argTypes: args.map(({ type }) => type),
    argCasts: args.map(() => undefined),
    resultType: call.result,
    volatility,
  };
}
