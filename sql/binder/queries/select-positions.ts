/**
 * Binds integer constants in GROUP BY, ORDER BY and DISTINCT ON, which are positions in the select list. Other
 * constants are an error there.
 */
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';

export interface SelectPosition {
  readonly number: number;
  readonly position: number;
}

const INT4_MAX = 2147483647;

/**
 * Returns the select list position that `expr` specifies, or undefined if it is not a constant. Throws for a
 * non-integer constant.
 */
export function selectPositionOf(
  ctx: BindContext,
  expr: Expr,
  clause: string,
): SelectPosition | undefined {
  const { position } = expr;
  if (expr.kind === 'unary' && expr.operator === '-' && expr.operand.kind === 'number') {
    const place = selectPositionOf(ctx, expr.operand, clause);
    return place === undefined ? undefined : { number: -place.number, position };
  }
  switch (expr.kind) {
    case 'number': {
      const number = Number(expr.text);
      if (expr.isInteger && number <= INT4_MAX) return { number, position };
      break;
    }
    case 'string':
    case 'bit string':
    case 'boolean':
    case 'null':
      break;
    default:
      return undefined;
  }
  const message = `non-integer constant in ${clause}`;
  throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
}

export function missingItem(ctx: BindContext, place: SelectPosition, clause: string): never {
  const message = `${clause} position ${place.number} is not in select list`;
  throw ctx.error(SQLSTATE.INVALID_COLUMN_REFERENCE, message, place.position);
}
