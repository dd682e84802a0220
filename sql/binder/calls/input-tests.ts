/**
 * Specializes `pg_input_is_valid` and `pg_input_error_info` for a constant type name. In general they may wait for the
 * routines of a domain. But conditions that may wait are evaluated last, and could not guard a cast as in
 * `WHERE pg_input_is_valid(v, 'int') AND v::int > 0`.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { isBuiltInType, resolveAnyType } from '../../catalog/types/type-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { ResolvedFunction } from '../../functions/function-types.ts';
import { inputErrorInfo, isValidInput } from '../../functions/system/type-functions.ts';
import { containsObjectNames } from '../../types/sql-type.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';

/** Returns any other function unchanged. */
export function specializedInputTest(
  ctx: BindContext,
  fn: ResolvedFunction,
  [, typeName]: readonly Scalar[],
): ResolvedFunction {
  if (!fn.name.startsWith('pg_input_')) return fn;
  const { type, isBuiltIn = false } = constantType(ctx, typeName) ?? {};
  const check = type && ctx.checkerOf(type);
  if (type === undefined || check?.routine !== undefined || check?.mayWait === true) {
    ctx.noteRoutineCall('volatile');
    return { ...fn, mayWait: true };
  }
  if (!isBuiltIn || containsObjectNames(type)) return fn;
  const test = fn.name === 'pg_input_is_valid' ? isValidInput : inputErrorInfo;
  return {
    ...fn,
    asksForNames: false,
    impl: ([text], context) => test(text as string, type, context),
  };
}

/** An invalid name is reported only if the call is evaluated. */
function constantType(
  ctx: BindContext,
  name: Scalar | undefined,
): { readonly type: SqlType; readonly isBuiltIn: boolean } | undefined {
  if (name?.kind !== 'constant' || typeof name.value !== 'string') return undefined;
  try {
    const parsed = parseExpression(`NULL::${name.value}`);
    if (parsed.kind !== 'cast') return undefined;
    return {
      type: resolveAnyType(parsed.type, ctx.catalog.type),
      isBuiltIn: isBuiltInType(parsed.type),
    };
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}
