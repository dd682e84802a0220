/**
 * Binds calls of the constructor functions of user-defined range and multirange types. A constructor has the name of
 * its type.
 */
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { undefinedFunction } from '../../errors/sql-error.ts';
import { constructorsOf } from '../../functions/groups/ranges.ts';
import { chooseOverload } from '../../functions/resolve-overload.ts';
import { withVariadicArray } from '../../functions/variadic.ts';
import type { FunctionCall } from '../../parser/ast/ast.ts';
import { displayName, multirangeTypeOf } from '../../types/type-registry.ts';
import { callOf } from './call-of.ts';
import { coerceArgument } from '../expressions/coerce.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { isSystemFunctionName } from './routine-calls.ts';

/** Returns undefined if no range or multirange type has the called name. */
export function bindRangeConstructor(binder: ExprBinder, call: FunctionCall): Scalar | undefined {
  const { ctx } = binder;
  const { schema, name, position } = call;
  if (isSystemFunctionName(name) || call.argNames.some(Boolean)) return undefined;
  const exists = schema === undefined || ctx.catalog.hasSchema?.(schema) !== false;
  const type = exists ? ctx.catalog.type(schema, name) : undefined;
  if (type?.subtype === undefined || type.domain !== undefined) return undefined;
  const multirange = type.name === 'range' ? must(multirangeTypeOf(type)) : type;
  const entries = constructorsOf(multirange).filter((entry) => entry.name === name);
  const placed = call.args.map((arg) => binder.placed(arg));
  const given = placed.map(({ scalar }) => scalar.type);
  const choice = chooseOverload(call.isVariadic ? entries.map(withVariadicArray) : entries, given);
  if (choice.kind !== 'found') {
    throw undefinedFunction(`${name}(${given.map(displayName).join(', ')})`).at(ctx.text, position);
  }
  ctx.notes?.type(call, type);
  const { overload, argTypes } = choice;
  const args = placed.map((arg, i) => coerceArgument(ctx, arg, must(argTypes[i])));
  return callOf(`${name} ${type.oid}`, type, args, overload.implFor(argTypes), overload.isStrict);
}
