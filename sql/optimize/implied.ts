/** Infers transitive equalities. For example, `a = b AND a = 7` implies `b = 7`, which lets an index on `b` be used. */
import type { BinaryScalar, ColumnId, ColumnScalar, Scalar } from '../algebra/scalar.ts';
import type { Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { isVolatile, mayWait, rewriteScalar, usesAny } from '../algebra/walk.ts';
import { conditionsOf, isEquality } from './conditions.ts';

/** How many levels of joins `equalitiesWithin` follows. It is called for each join of a chain. */
const JOIN_DEPTH_MAX = 12;

/**
 * Returns the new equalities that the given conditions imply. `own` holds the relation's own columns. Any other column
 * is an outer reference and is treated as a constant.
 */
export function impliedBy(conjuncts: readonly Scalar[], own: ReadonlySet<ColumnId>): Scalar[] {
  const equalities = conjuncts.filter(isEquality);
  const pairs = equalities.map(pairOf).filter((pair) => pair !== undefined);
  if (pairs.length === 0) return [];
  const known = new Map<ColumnId, BinaryScalar>();
  for (const equality of equalities) {
    const column = knownColumn(equality, own);
    if (column !== undefined) known.set(column.id, equality);
  }
  const partners = partnersOf(pairs);
  const implied: Scalar[] = [];
  for (const [from, equality] of known) {
    for (const to of partners.get(from) ?? []) {
      if (known.has(to.id) || !own.has(to.id)) continue;
      const same = rewriteScalar(equality, (part) => {
        return part.kind === 'column' && part.id === from ? to : undefined;
      });
      // The loop also visits entries added here, which propagates a value along a chain of equalities.
      known.set(to.id, same as BinaryScalar);
      implied.push(same);
    }
  }
  return implied;
}

/**
 * Returns the equalities that hold in the result of a tree of joins, given conditions on that result. One for a
 * null-extended column is true unless the column is NULL. For example, `a LEFT JOIN b ON a.x = b.y WHERE a.x = 7` gives
 * `b.y = 7`. A further join on `b.y = c.z` can use it, because that equality rejects NULL.
 */
export function equalitiesWithin(
  rel: Rel,
  conjuncts: readonly Scalar[],
  own: ReadonlySet<ColumnId>,
  depth = 0,
): Scalar[] {
  if (rel.kind !== 'join' || depth === JOIN_DEPTH_MAX) return [];
  if (rel.joinKind === 'right' || rel.joinKind === 'full') return [];
  const below = equalitiesWithin(rel.left, conjuncts, own, depth + 1);
  const on = conditionsOf(rel.condition).filter(isEquality);
  if (rel.joinKind === 'inner')
    return [...below, ...equalitiesWithin(rel.right, conjuncts, own, depth + 1), ...on];
  if (rel.joinKind !== 'left' || conjuncts.length === 0) return below;
  const right = outputIds(rel.right);
  const implied = impliedBy([...on, ...conjuncts, ...below], own);
  return [...below, ...implied.filter((c) => usesAny(c, right))];
}

type Pair = readonly [ColumnScalar, ColumnScalar];

/**
 * Returns the two columns of a column-to-column equality. They must have the same type, so that one can replace the
 * other under any operator.
 */
function pairOf({ left, right }: BinaryScalar): Pair | undefined {
  if (left.kind !== 'column' || right.kind !== 'column') return undefined;
  return left.type.name === right.type.name ? [left, right] : undefined;
}

function partnersOf(pairs: readonly Pair[]): ReadonlyMap<ColumnId, readonly ColumnScalar[]> {
  const partners = new Map<ColumnId, ColumnScalar[]>();
  const add = ({ id }: ColumnScalar, other: ColumnScalar): void => {
    const list = partners.get(id);
    if (list === undefined) partners.set(id, [other]);
    else list.push(other);
  };
  for (const [a, b] of pairs) {
    add(a, b);
    add(b, a);
  }
  return partners;
}

/** Returns the column that the equality compares with a constant or an outer reference. */
function knownColumn(
  { left, right }: BinaryScalar,
  own: ReadonlySet<ColumnId>,
): ColumnScalar | undefined {
  const isFixed = (scalar: Scalar): boolean =>
    !isVolatile(scalar) && !mayWait(scalar) && !usesAny(scalar, own);
  if (left.kind === 'column' && own.has(left.id)) return isFixed(right) ? left : undefined;
  if (right.kind === 'column' && own.has(right.id)) return isFixed(left) ? right : undefined;
  return undefined;
}
