/**
 * Replaces a correlated subquery without a table by its expression. GraphQL servers write one for each object, as in
 * `row_to_json((SELECT e FROM (SELECT t.a, t.b) e))`. An uncorrelated subquery stays, because it runs only once.
 */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import {
  columnsIn,
  hasSubquery,
  mapScalars,
  mayBeObserved,
  mayWait,
  rewriteScalar,
  scalarsOf,
} from '../algebra/walk.ts';
import { isEmptyRow } from './merge-subqueries.ts';
import { isRewriteOn } from './rewrites.ts';

/** The subqueries of `rel` must be optimized already, which merges their projections. */
export function inlineTablelessSubqueries(rel: Rel): Rel {
  if (rel.kind !== 'project' && rel.kind !== 'aggregate') return rel;
  if (!scalarsOf(rel).some(hasSubquery) || !isRewriteOn('inline tableless subqueries')) return rel;
  // Next to a volatile call, a costly expression could no longer be offloaded.
  if (scalarsOf(rel).some(mayBeObserved)) return rel;
  return mapScalars(rel, (scalar) => rewriteScalar(scalar, expressionOf));
}

function expressionOf(scalar: Scalar): Scalar | undefined {
  if (scalar.kind !== 'subquery' || scalar.mode !== 'scalar') return undefined;
  const { query, type } = scalar;
  if (query.kind !== 'project' || query.items.length > 1 || !isEmptyRow(query.input))
    return undefined;
  const expr = query.items[0]?.expr;
  if (expr === undefined || mayWait(expr) || columnsIn(expr).size === 0) return undefined;
  return expr.type.oid === type.oid && expr.type.collation === type.collation ? expr : undefined;
}
