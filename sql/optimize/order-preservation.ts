/** Decides whether a projection or a join can deliver a requested row order without a sort, and stop early at a limit. */
import { must } from '../../base/assert.ts';
import type { JoinRel, LimitRel, ProjectRel, Rel, SortKeyRel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import type { RequestedOrder } from './access-path.ts';
import { chooseAccess } from './access-path.ts';
import { conjunctsOf } from './conditions.ts';
import {
  freeColumns,
  mayWait,
  relsIn,
  rewriteScalar,
  someScalar,
  usesAny,
} from '../algebra/walk.ts';
import { DEFAULT_LIMIT, rowsOf } from './cardinality.ts';
import { hasEstimate, isAnalyzed } from './estimate.ts';
import { LOOKUP_COST, canLookUp, pathByKey, scanOf } from './join-look-ups.ts';
import { isVectorIndex } from '../catalog/tables/vector-indexes.ts';
import { chooseNearest, isDistance } from './nearest-path.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { uncollated, withCollationAs } from '../algebra/collated.ts';

/**
 * Translates a requested order to the input columns of a projection. Returns undefined unless every sort key is a
 * column that the projection passes through, or is approximate.
 */
export function orderBelow(
  rel: ProjectRel,
  order: RequestedOrder | undefined,
): RequestedOrder | undefined {
  if (order === undefined) return undefined;
  const passed = new Map(
    rel.items.flatMap(({ column, expr }) =>
      expr.kind === 'column' || order.keys[0]?.isApproximate ? [[column.id, expr] as const] : [],
    ),
  );
  const inputOf = (expr: Scalar): Scalar | undefined =>
    expr.kind === 'column' ? passed.get(expr.id) : undefined;
  const keys: SortKeyRel[] = [];
  for (const key of order.keys) {
    const expr = key.isApproximate
      ? rewriteScalar(key.expr, inputOf)
      : inputOf(uncollated(key.expr));
    if (expr === undefined) return undefined;
    keys.push({ ...key, expr: withCollationAs(key.expr, expr) });
  }
  return { ...order, keys };
}

/** A join is expected to reach a limit early only if at least this fraction of its left rows have a match. */
const MATCHING_MIN = 0.2;

/** Estimates how many rows a LIMIT reads from its input. Returns undefined if it reads all of them. */
export function expectedRows({ limit, offset }: LimitRel): number | undefined {
  if (limit === undefined || (limit.kind === 'constant' && limit.value === null)) return undefined;
  const counts = offset === undefined ? [limit] : [limit, offset];
  const known = counts.reduce(
    (sum, each) => sum + (each.kind === 'constant' ? Number(each.value) : 0),
    0,
  );
  return Math.max(
    1,
    counts.every(({ kind }) => kind === 'constant') ? known : known + DEFAULT_LIMIT,
  );
}

/**
 * Checks whether a relation can return its first rows in order without computing the whole result. Its first table must
 * be readable in that order, and each row must find its matches in the other tables by key.
 */
export function keepsOrder(rel: Rel, order: RequestedOrder): boolean {
  if (order.limit === undefined) return false;
  if (rel.kind === 'join') return joinInOrder(rel, order) !== undefined;
  const found = scanOf(rel);
  if (found === undefined) return false;
  const [first] = order.keys;
  if (first?.isApproximate) return chooseNearest(found.scan, found.conjuncts, first) !== undefined;
  // All sort keys must be columns of the first table, because the matches of one row arrive in no particular order.
  const own = outputIds(found.scan);
  const isOwn = order.keys
    .map(({ expr }) => uncollated(expr))
    .every((expr) => expr.kind === 'column' && own.has(expr.id));
  return isOwn && chooseAccess(found.scan, found.conjuncts, order).isOrdered;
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

/** A join that can stop early if it runs as a lookup join. */
export interface EarlyJoin {
  /** The join, with its sides swapped if necessary. */
  readonly join: JoinRel;
  /** The estimated fraction of the left rows that produce a row. */
  readonly matching: number;
}

/** Returns the lookup join that gives its first rows in the requested order, if there is one. */
export function joinInOrder(rel: JoinRel, { keys, limit }: RequestedOrder): EarlyJoin | undefined {
  if (limit === undefined) return undefined;
  return earlyJoins(rel, limit, keys[0]?.isApproximate).find(({ join, matching }) =>
    keepsOrder(join.left, { keys, limit: limit / matching }),
  );
}

/** Returns the lookup join that gives `limit` rows in any order without reading all of its left side, if there is one. */
export function joinForFirstRows(rel: JoinRel, limit: number): EarlyJoin | undefined {
  return earlyJoins(rel, limit)
    .sort((a, b) => rowsOf(a.join.left) - rowsOf(b.join.left))
    .find(({ join, matching }) => {
      const needed = limit / matching;
      return (
        needed < rowsOf(join.left) &&
        matchingIn(join) >= MATCHING_MIN &&
        (isLateral(join) || canLookUp(join, needed))
      );
    });
}

/**
 * Returns the ways to run a join by lookups in which enough left rows are expected to have a match. Any other way could
 * scan the whole left side before it reaches the limit.
 */
function earlyJoins(rel: JoinRel, limit: number, isApproximate = false): EarlyJoin[] {
  if (isLateral(rel)) return rel.joinKind === 'left' ? [{ join: rel, matching: 1 }] : [];
  const ways =
    rel.joinKind === 'inner' ? [rel, { ...rel, left: rel.right, right: rel.left }] : [rel];
  return ways.filter(isFoundByKey).flatMap((join) => {
    const { scan, conjuncts } = must(scanOf(join.right));
    // A limit that covers the whole left side saves no lookups.
    const readsAll = isAnalyzed(scan) && limit >= rowsOf(join.left);
    if (readsAll && !canLookUp(join, rowsOf(join.left))) return [];
    const isOneKey = conjunctsOf(join.condition).length === 1;
    const isUnfiltered = join.joinKind === 'inner' && isOneKey && conjuncts.length === 0;
    const matching = matchingIn(join);
    const isCertain =
      join.joinKind === 'left' || (isUnfiltered && (join === rel || matching >= MATCHING_MIN));
    if (isCertain) return { join, matching: 1 };
    // A vector index scan turns into a table scan by itself if too few of its rows are wanted.
    if (
      isApproximate &&
      !['right', 'full'].includes(join.joinKind) &&
      (limit / matching) * LOOKUP_COST < rowsOf(join.left)
    )
      return { join, matching };
    const isKnown =
      isOneKey && isAnalyzed(scan) && conjuncts.every((each) => hasEstimate(scan, each));
    const isCheap =
      matching >= MATCHING_MIN && (limit / matching) * LOOKUP_COST < rowsOf(join.left);
    return isKnown && isCheap && !['right', 'full'].includes(join.joinKind)
      ? { join, matching }
      : [];
  });
}

function matchingIn(join: JoinRel): number {
  return Math.min(1, rowsOf(join) / rowsOf(join.left));
}

function isLateral({ left, right }: JoinRel): boolean {
  const given = outputIds(left);
  return [...freeColumns(right)].some((id) => given.has(id));
}

function isFoundByKey({ right, condition }: JoinRel): boolean {
  const found = scanOf(right);
  return found !== undefined && pathByKey(found, conjunctsOf(condition)) !== undefined;
}
