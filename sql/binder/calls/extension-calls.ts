/** The calls that concern extensions, other than those of native routines. */
import type { Scalar } from '../../algebra/scalar.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { isExtensionTypeName } from '../../extensions/all-extensions.ts';
import { chooseOverload } from '../../functions/resolve-overload.ts';
import type { FunctionCall } from '../../parser/ast/ast.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import { isUnknown, typeOid } from '../../types/sql-type.ts';
import { isStringCategory } from '../../types/type-registry.ts';
import { coerceExplicit } from '../expressions/coerce.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { candidatesOf, haveSameArguments } from './routine-choice.ts';

/** Binds a function-style cast of a string, such as `ltree('a.b')`. Returns undefined for any other call. */
export function bindExtensionCast(binder: ExprBinder, call: FunctionCall): Scalar | undefined {
  const { ctx } = binder;
  const { schema, name, args, position } = call;
  const [only] = args;
  if (only === undefined || args.length > 1 || !isExtensionTypeName(name)) return undefined;
  const type = ctx.catalog.type(schema, name);
  if (type === undefined || !isFixedOid(typeOid(type))) return undefined;
  const given = binder.peek(only).type;
  if (!isUnknown(given) && !isStringCategory(given)) return undefined;
  const candidates = candidatesOf(ctx, ctx.catalog.routines?.(schema, name) ?? [], call, 1);
  if (candidates.some((each) => haveSameArguments(each, { argTypes: [given] }))) return undefined;
  ctx.notes?.type(call, type);
  return coerceExplicit(ctx, binder.placed(only), type, position);
}

/** Makes stored SQL depend on the member of an extension that stands for the built-in function that it calls. */
export function noteBuiltInMember(
  binder: ExprBinder,
  call: FunctionCall,
  members: readonly RoutineDescriptor[],
): void {
  const candidates = candidatesOf(binder.ctx, members, { ...call, argNames: [] }, call.args.length);
  if (candidates.length === 0) return;
  const choice = chooseOverload(
    candidates,
    call.args.map((arg) => binder.peek(arg).type),
  );
  if (choice.kind === 'found') binder.ctx.notes?.routine(call, choice.overload.routine);
}
