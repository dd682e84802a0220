/** Translates a requested order for the input of a relation. */
import { must } from '../../base/assert.ts';
import type { ProjectRel, Rel, SortKeyRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { RequestedOrder } from './access-path.ts';
import {
  isVolatile,
  mayWait,
  relsIn,
  rewriteScalar,
  someScalar,
  usesAny,
} from '../algebra/walk.ts';
import { isVectorIndex } from '../catalog/tables/vector-indexes.ts';
import { isDistance } from './nearest-path.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { withCollationAs } from '../algebra/collated.ts';
import { withoutLosslessCasts } from '../algebra/lossless-casts.ts';

/**
 * Translates a requested order to the input columns of a projection. Returns undefined unless every sort key is a
 * column of the projection, or is approximate. A computed column qualifies only directly above a table, where an
 * expression index may have its order.
 */
export function orderBelow(
  rel: ProjectRel,
  order: RequestedOrder | undefined,
): RequestedOrder | undefined {
  if (order === undefined) return undefined;
  const table = rel.input.kind === 'filter' ? rel.input.input : rel.input;
  const mayPass = (expr: Scalar): boolean =>
    order.keys[0]?.isApproximate ??
    (withoutLosslessCasts(expr).kind === 'column' ||
      (table.kind === 'scan' && !isVolatile(expr) && !mayWait(expr)));
  const passed = new Map(
    rel.items.filter(({ expr }) => mayPass(expr)).map(({ column, expr }) => [column.id, expr]),
  );
  const inputOf = (expr: Scalar): Scalar | undefined =>
    expr.kind === 'column' ? passed.get(expr.id) : undefined;
  const keys: SortKeyRel[] = [];
  for (const key of order.keys) {
    const expr = key.isApproximate
      ? rewriteScalar(key.expr, inputOf)
      : inputOf(withoutLosslessCasts(key.expr));
    if (expr === undefined) return undefined;
    keys.push({ ...key, expr: withCollationAs(key.expr, expr) });
  }
  return { ...order, keys };
}

/**
 * Returns the order to request from `rel` if a vector index may give its rows in approximately the order of the first
 * key. The key's query vector must be the same for all rows of `rel`.
 */
export function approximateOrder(
  rel: Rel,
  { keys: [first], limit }: RequestedOrder,
): RequestedOrder | undefined {
  if (first?.expr.type.name !== 'float8' || limit === undefined) return undefined;
  const order: RequestedOrder = { keys: [{ ...first, isApproximate: true }], limit };
  const { expr } = first;
  if (rel.kind === 'filter') return approximateOrder(rel.input, order);
  if (rel.kind === 'project') {
    // The columns that a subquery refers to are not translated.
    const own = outputIds(rel);
    if (someScalar(expr, (part) => part.kind === 'subquery' && usesAny(part, own)))
      return undefined;
    return approximateOrder(rel.input, must(orderBelow(rel, order))) && order;
  }
  if (!isDistance(expr) || (rel.kind !== 'scan' && rel.kind !== 'join')) return undefined;
  if ([expr.left, expr.right].every((each) => usesAny(each, outputIds(rel)))) return undefined;
  // The rows of several tables are merged by the key, which then cannot wait.
  const isIndexed = (each: Rel): boolean =>
    each.kind === 'scan' &&
    usesAny(expr, outputIds(each)) &&
    (each.tree === undefined ? each.table.indexes.some(isVectorIndex) : !mayWait(expr));
  return relsIn(rel).some(isIndexed) ? order : undefined;
}
