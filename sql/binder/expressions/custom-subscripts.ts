/**
 * Binds subscripts of types that define their own subscripting, such as `p[0]`, both for reading and as assignment
 * targets in SET and INSERT.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { datatypeMismatch, notSupported } from '../../errors/sql-error.ts';
import { FUNCTION_GROUPS } from '../../functions/groups/all-groups.ts';
import type { Subscripts } from '../../functions/groups/function-group.ts';
import type { Subscript } from '../../parser/ast/ast.ts';
import { canCoerce } from '../../types/casts/casts.ts';
import { displayName } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { callOf } from '../calls/call-of.ts';
import { coerceArgument } from './coerce.ts';
import type { ExprBinder } from './expr-binder.ts';

const SUBSCRIPTS = new Map(
  FUNCTION_GROUPS.flatMap(({ subscripts = [] }) => subscripts.map((each) => [each.type.oid, each])),
);

/** Returns the type's own subscript implementation, or undefined if it has none. */
export function customSubscriptsOf(type: SqlType): Subscripts | undefined {
  return SUBSCRIPTS.get(type.oid);
}

/**
 * Binds a read of the subscripted part of `whole`. If `part` is given, returns `whole` with that part replaced instead.
 */
export function bindCustomSubscript(
  binder: ExprBinder,
  { type, index: indexType, part: partType, read, write }: Subscripts,
  { whole, part }: { readonly whole: Scalar; readonly part?: Scalar },
  [first, ...others]: readonly Subscript[],
): Scalar {
  const expr = first?.upper ?? first?.lower;
  const name = displayName(type);
  if (expr === undefined || first?.isSlice === true || others.length > 0) {
    throw notSupported(`${name} allows only one subscript`);
  }
  const placed = binder.placed(expr);
  if (!canCoerce(placed.scalar.type, indexType, 'implicit')) {
    const error = datatypeMismatch(`${name} subscript must have type ${displayName(indexType)}`);
    throw error.at(binder.ctx.text, placed.position);
  }
  const index = coerceArgument(binder.ctx, placed, indexType);
  if (part === undefined) return callOf('subscript', partType, [whole, index], read);
  return callOf('write part', whole.type, [whole, index, part], write, false);
}
