/**
 * The interface through which the expression binder's modules call each other without import cycles, and helpers that
 * they share.
 */
import type { BinaryScalar, Scalar } from '../../algebra/scalar.ts';
import type { SortKeyRel } from '../../algebra/rel.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { resolveBinary } from '../../functions/operators/operators.ts';
import type { Expr, SortItem } from '../../parser/ast/ast.ts';
import { incomparable, isComparable } from '../../types/compare.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { resolveOperator } from '../calls/native-operators.ts';
import type { Placed } from './coerce.ts';
import { collatedOperator, sortedBy } from './collations.ts';
import { coerceArgument, resolveUnknownAsText } from './coerce.ts';
import type { Scope } from '../scope.ts';
import { startOf } from '../start-of.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { withOidNames } from '../named-oids.ts';
import { C_ORDER, activeCollation } from '../../types/text/collation.ts';
import { withCollation } from '../../algebra/collated.ts';

export interface ExprBinder {
  readonly ctx: BindContext;
  readonly scope: Scope;
  bind(expr: Expr): Scalar;
  placed(expr: Expr): Placed;
  /**
   * Binds an expression ahead of time. The next `bind` of it returns this result, so that it is not registered twice.
   */
  peek(expr: Expr): Scalar;
  /** Returns a binder for another scope, and optionally another context. */
  within(scope: Scope, ctx?: BindContext): ExprBinder;
}

/** Resolves a binary operator for the operand types, and coerces the operands to it. */
export function bindOperator(
  ctx: BindContext,
  symbol: string,
  operands: { readonly left: Placed; readonly right: Placed },
  position: number,
): BinaryScalar {
  const { left, right } = operands;
  const found = resolveOperator(ctx, symbol, [left.scalar.type, right.scalar.type], position);
  const coerced = [
    coerceArgument(ctx, left, found.leftType),
    coerceArgument(ctx, right, found.rightType),
  ] as const;
  const { operator, operands: ordered } = collatedOperator(ctx, found, coerced);
  const isPrinting = operator.resultType.name === 'text';
  return {
    kind: 'binary',
    type: operator.resultType,
    operator,
    left: isPrinting ? withOidNames(ordered[0]) : ordered[0],
    right: isPrinting ? withOidNames(ordered[1]) : ordered[1],
  };
}

/**
 * Throws if the type has no equality operator (for grouping and DISTINCT) or no ordering (for sorting). `json` is such
 * a type.
 */
export function requireComparable(
  ctx: BindContext,
  type: SqlType,
  position: number,
  what: 'an equality operator' | 'an ordering operator' = 'an equality operator',
): void {
  if (isComparable(type)) return;
  const isOrder = what === 'an ordering operator';
  const hint = isOrder ? 'Use an explicit ordering operator or modify the query.' : undefined;
  throw incomparable(what, type, hint).at(ctx.text, position);
}

export function bindSortItem(binder: ExprBinder, item: SortItem, bound?: Scalar): SortKeyRel {
  const position = item.expr.position;
  const scalar = bound ?? binder.bind(item.expr);
  const { usingOperator = '<' } = item;
  const isDescending = item.descending || usingOperator.includes('>');
  const isByCodePoints = usingOperator === '~<~' || usingOperator === '~>~';
  if (usingOperator !== '<' && usingOperator !== '>') {
    resolveBinary(usingOperator, scalar.type, scalar.type);
    if (!isByCodePoints) {
      const message = `operator ${usingOperator} is not a valid ordering operator`;
      const hint = 'Ordering operators must be "<" or ">" members of btree operator families.';
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message, { hint });
    }
  }
  const value = resolveUnknownAsText(binder.ctx, { scalar, position });
  requireComparable(binder.ctx, scalar.type, startOf(item.expr), 'an ordering operator');
  return {
    expr: isByCodePoints
      ? withCollation(value, activeCollation(value.type) && C_ORDER)
      : sortedBy(binder.ctx, value),
    isDescending,
    isNullsFirst: item.nullsFirst ?? isDescending,
  };
}
