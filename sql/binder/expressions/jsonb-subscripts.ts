/** Binds `jsonb` subscripts such as `j['a'][0]`, both for reading and as assignment targets in SET and INSERT. */
import type { Scalar } from '../../algebra/scalar.ts';
import { SqlError, datatypeMismatch } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { follow } from '../../functions/json/json-path.ts';
import { assignPath } from '../../functions/json/jsonb-set.ts';
import type { Subscript } from '../../parser/ast/ast.ts';
import { canCoerce } from '../../types/casts/casts.ts';
import type { Datum } from '../../types/datum.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { parseJsonb } from '../../types/json/jsonb-writer.ts';
import { INT4, JSONB, TEXT, isUnknown } from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import { callOf } from '../calls/call-of.ts';
import { coerceArgument } from './coerce.ts';
import type { ExprBinder } from './expr-binder.ts';
import { startOf } from '../start-of.ts';

export function bindJsonSubscripts(
  binder: ExprBinder,
  operand: Scalar,
  subscripts: readonly Subscript[],
): Scalar {
  const args = [operand, ...subscripts.map((subscript) => bindStep(binder, subscript))];
  return callOf('jsonb subscript', JSONB, args, ([value = null, ...steps]) => {
    return follow(JsonbNode.of(value), steps.map(String))?.datum ?? null;
  });
}

/**
 * Returns an expression for `whole` with `part` assigned at the subscript path. A NULL `whole` becomes an array if the
 * first subscript is an integer, and an object otherwise.
 */
export function bindJsonAssignment(
  binder: ExprBinder,
  whole: Scalar,
  subscripts: readonly Subscript[],
  part: Scalar,
): Scalar {
  const steps = subscripts.map((subscript) => bindStep(binder, subscript));
  const empty = JsonbNode.of(parseJsonb(steps[0]?.type.name === 'int4' ? '[]' : '{}'));
  const nodeOf = (value: Datum): JsonbNode | undefined =>
    value === null ? undefined : JsonbNode.of(value);
  return callOf(
    'write jsonb',
    JSONB,
    [whole, part, ...steps],
    ([value = null, given = null, ...path]) => {
      if (path.includes(null)) {
        const message = 'jsonb subscript in assignment must not be null';
        throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
      }
      return assignPath(nodeOf(value) ?? empty, path.map(String), nodeOf(given));
    },
    false,
  );
}

/** Binds one subscript. Its type must be coercible to either integer or text, but not to both. */
function bindStep(binder: ExprBinder, { isSlice, lower, upper }: Subscript): Scalar {
  const { ctx } = binder;
  const expr = upper ?? lower;
  if (isSlice || expr === undefined) {
    const error = datatypeMismatch('jsonb subscript does not support slices');
    throw expr === undefined ? error : error.at(ctx.text, startOf(expr));
  }
  const placed = binder.placed(expr);
  const { type } = placed.scalar;
  if (isUnknown(type)) return coerceArgument(ctx, placed, TEXT);
  const [wanted, other] = [INT4, TEXT].filter((each) => canCoerce(type, each, 'implicit'));
  if (wanted !== undefined && other === undefined) return coerceArgument(ctx, placed, wanted);
  const message = `subscript type ${displayName(type)} is not supported`;
  throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, placed.position, {
    hint: `jsonb subscript must be coercible to ${wanted === undefined ? 'either integer or text' : 'only one type, integer or text'}.`,
  });
}
