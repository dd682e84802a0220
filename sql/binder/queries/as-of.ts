/**
 * Binds AS OF SYSTEM TIME, which sets the time at which the tables of a SELECT are read. The clause applies to
 * everything inside its SELECT and to the WITH clause before it. Its expression, a timestamp or an interval before now,
 * is evaluated once before the statement begins.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import { hasSubquery, isVolatile, mayWait } from '../../algebra/walk.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AsOf, QueryBody } from '../../parser/ast/ast.ts';
import { displayName } from '../../types/type-registry.ts';
import { TEXT, TIMESTAMPTZ } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { tryCoerce } from '../expressions/coerce.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import { Scope } from '../scope.ts';

const CLAUSE = 'AS OF SYSTEM TIME';

/** Calls `bind` with the AS OF SYSTEM TIME clause of `body` in effect, if it has one. */
export function bindAsOf<T>(ctx: BindContext, body: QueryBody, bind: () => T): T {
  const clause = body.kind === 'select' ? body.asOf : undefined;
  if (clause === undefined) return bind();
  if (ctx.notes !== undefined) {
    const hint = 'Put AS OF SYSTEM TIME in the query that reads the view.';
    throw ctx.refused(`${CLAUSE} in a view is not supported`, clause.position, hint);
  }
  bindTime(ctx, clause);
  return ctx.readingAsOf(clause.index, bind);
}

/**
 * Binds the time expression of the clause. The result is an `interval`, a `timestamptz`, or a `text` that contains
 * either.
 */
export function bindTime(ctx: BindContext, { time, position }: AsOf): Scalar {
  const placed = new ExpressionBinder(ctx, new Scope().in(CLAUSE)).placed(time);
  const { scalar } = placed;
  if (hasSubquery(scalar)) throw ctx.refused(`cannot use subquery in ${CLAUSE}`, position);
  if (isVolatile(scalar) || mayWait(scalar)) {
    throw ctx.refused(`volatile functions are not allowed in ${CLAUSE}`, position);
  }
  if (scalar.type.name === 'interval') return scalar;
  const isMoment = ['timestamptz', 'timestamp', 'date'].includes(scalar.type.name);
  const bound = tryCoerce(ctx, placed, isMoment ? TIMESTAMPTZ : TEXT, 'implicit');
  if (bound !== undefined) return bound;
  throw ctx.error(
    SQLSTATE.DATATYPE_MISMATCH,
    `argument of ${CLAUSE} must be a time or an interval, not type ${displayName(scalar.type)}`,
    placed.position,
  );
}
