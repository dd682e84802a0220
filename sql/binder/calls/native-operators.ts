/**
 * Resolves the operators of extensions (sql/extensions/native-routines.ts). The catalog is searched only if no built-in
 * operator accepts the operands, so an installed extension does not slow down other expressions.
 */
import { must } from '../../../base/assert.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { nativeRoutine } from '../../extensions/all-extensions.ts';
import type { BinaryOperator } from '../../functions/function-types.ts';
import { plainCall } from '../../parser/ast/nodes.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { operatorOf, resolveBinary } from '../../functions/operators/operators.ts';
import { chooseOverload } from '../../functions/resolve-overload.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { candidatesOf, haveSameArguments } from './routine-choice.ts';

type Operands = readonly [SqlType, SqlType];

/** Like `resolveBinary`, but also finds the operators of extensions that have no operand of an extension type. */
export function resolveOperator(
  ctx: BindContext,
  symbol: string,
  given: Operands,
  position: number,
): BinaryOperator {
  let found: BinaryOperator;
  try {
    found = resolveBinary(symbol, given[0], given[1]);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const routines = ctx.catalog.routines?.(undefined, symbol).filter(nativeRoutine) ?? [];
    const choice = chooseOverload(
      candidatesOf(ctx, routines, plainCall(undefined, symbol, [], position), 2),
      given,
    );
    if (choice.kind !== 'found' || error.sqlState !== SQLSTATE.UNDEFINED_FUNCTION)
      throw error.at(ctx.text, position);
    const { routine } = choice.overload;
    ctx.notes?.operator(position, routine);
    return binaryOperatorOf({ routine, types: choice.argTypes, result: routine.result }, given);
  }
  ctx.observer?.call('operator', symbol, [found.leftType, found.rightType]);
  if (ctx.notes !== undefined) noteOperator(ctx, found, position);
  return found;
}

/** Records the dependency of stored SQL on an operator that was found without the catalog. */
function noteOperator(
  ctx: BindContext,
  { symbol, leftType, rightType }: BinaryOperator,
  position: number,
): void {
  const argTypes = [leftType, rightType];
  const isOfTrigrams = leftType.name === 'text' && /%|<->/.test(symbol);
  if (!isOfTrigrams && !argTypes.some((type) => isFixedOid((type.element ?? type).oid))) return;
  const routine = ctx.catalog
    .routines?.(undefined, symbol)
    .find(
      (each) =>
        nativeRoutine(each) && haveSameArguments({ argTypes: inputTypes(each) }, { argTypes }),
    );
  if (routine !== undefined) ctx.notes?.operator(position, routine);
}

function binaryOperatorOf(
  { routine, types, result }: RoutineCall,
  given: Operands,
): BinaryOperator {
  return operatorOf({ ...must(nativeRoutine(routine)?.infix), resultType: result }, types, given);
}

/** Applies a native operator to operands that already have its types. */
export function nativeOperation(call: RoutineCall, operands: readonly Scalar[]): Scalar {
  const { routine, result: type } = call;
  const [left, right] = [must(operands[0]), operands[1]];
  if (right !== undefined)
    return {
      kind: 'binary',
      type,
      operator: binaryOperatorOf(call, [left.type, right.type]),
      left,
      right,
    };
  const { symbol, impl } = must(nativeRoutine(routine)?.prefix);
  const { isStrict, volatility } = routine;
  const operator = { symbol, argType: left.type, resultType: type, isStrict, volatility, impl };
  return { kind: 'unary', type, operator, operand: left };
}
