/** Builds the scalar expression for a call of a user-defined routine from arguments that are already bound. */
import type { Scalar } from '../../algebra/scalar.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { ResolvedSetFunction, ScalarImpl } from '../../functions/function-types.ts';
import { nativeRoutine } from '../../extensions/all-extensions.ts';
import type { BindContext } from '../bind-context.ts';
import { isVolatile, someScalar } from '../../algebra/walk.ts';

export function routineScalar(
  ctx: BindContext,
  call: RoutineCall,
  args: readonly Scalar[],
): Scalar {
  const { isStrict, volatility } = call.routine;
  const native = nativeRoutine(call.routine)?.scalar?.implFor(call.types);
  if (native !== undefined) {
    const fn = { ...signatureOf(call, args), routine: undefined, isStrict, impl: native };
    return { kind: 'call', type: call.result, fn, args };
  }
  ctx.noteRoutineCall(volatility);
  // Inside a routine, statement parameters are the routine's variables, so their values can change.
  const varies = ({ kind }: Scalar): boolean =>
    kind === 'column' ||
    kind === 'subquery' ||
    kind === 'tested' ||
    (kind === 'parameter' && ctx.variables !== undefined);
  const isInvariant =
    volatility === 'immutable' && args.every((arg) => !isVolatile(arg) && !someScalar(arg, varies));
  const isReusable =
    (call.isInPolicy === true || ctx.isInPastPolicy) &&
    volatility !== 'volatile' &&
    !args.some(isVolatile);
  const made = isInvariant || isReusable ? { ...call, isInvariant, isReusable } : call;
  const impl: ScalarImpl = (values, evalContext) => evalContext.callRoutine(made, values);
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
    // The name is schema-qualified, so that it cannot be mistaken for the name of a built-in function.
    name: `${schema}.${name}`,
    routine: call.routine,
    operatorSymbol: nativeRoutine(call.routine)?.scalar?.operatorSymbol,
    argTypes: args.map(({ type }) => type),
    resultType: call.result,
    volatility,
  };
}
