/** Infers transitive equalities. For example, `a = b AND a = 7` implies `b = 7`, which lets an index on `b` be used. */
import { must } from '../../base/assert.ts';
import type { BinaryScalar, ColumnId, ColumnScalar, Scalar } from '../algebra/scalar.ts';
import type { Rel } from '../algebra/rel.ts';
import { outputIds } from '../algebra/rel.ts';
import { isVolatile, mayWait, rewriteScalar, usesAny } from '../algebra/walk.ts';
import { mentionsNondeterministic } from '../algebra/collated.ts';
import { columnUnder, isLosslessCast } from '../algebra/lossless-casts.ts';
import { resolveBinary } from '../functions/operators/operators.ts';
import { findCast } from '../types/casts/casts.ts';
import { isIntegerType, withModifier } from '../types/sql-type.ts';
import { conditionsOf, isEquality } from './conditions.ts';
import { threshold } from '../../base/thresholds.ts';

/** How many levels of joins `equalitiesWithin` follows. It is called for each join of a chain. */
const JOIN_DEPTH_MAX = threshold('implied.JOIN_DEPTH_MAX', 12, 1);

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
      const same = withColumn(equality, from, to);
      if (same === undefined) continue;
      // The loop also visits entries added here, which propagates a value along a chain of equalities.
      known.set(to.id, same);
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
  if (rel.kind !== 'join' || depth === JOIN_DEPTH_MAX.value) return [];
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

/** Restates an equality on the column `id` for a column that equals it. Returns undefined if the types prevent that. */
function withColumn(
  equality: BinaryScalar,
  id: ColumnId,
  to: ColumnScalar,
): BinaryScalar | undefined {
  const { left, right } = equality;
  const [side, value] = columnUnder(left)?.id === id ? [left, right] : [right, left];
  const { type } = must(columnUnder(side));
  const replacedBy = (operand: Scalar): BinaryScalar =>
    rewriteScalar(equality, (part) =>
      part.kind === 'column' && part.id === id ? operand : undefined,
    ) as BinaryScalar;
  if (type.name === to.type.name) return replacedBy(to);
  if (isIntegerType(to.type) && isIntegerType(value.type))
    return {
      ...equality,
      operator: resolveBinary('=', to.type, value.type),
      left: to,
      right: value,
    };
  const cast = findCast(to.type, withModifier(type, -1), 'implicit');
  if (cast === undefined || !isLosslessCast(cast)) return undefined;
  return replacedBy({ kind: 'cast', type: cast.to, operand: to, cast });
}

/** Returns the two columns of a column-to-column equality. */
function pairOf(equality: BinaryScalar): Pair | undefined {
  const { left, right } = equality;
  const [a, b] = [columnUnder(left), columnUnder(right)];
  if (a === undefined || b === undefined) return undefined;
  const isPlain = a === left && b === right && a.type.name === b.type.name;
  return isPlain || !mentionsNondeterministic(equality) ? [a, b] : undefined;
}

function partnersOf(pairs: readonly Pair[]): ReadonlyMap<ColumnId, readonly ColumnScalar[]> {
  const partners = new Map<ColumnId, ColumnScalar[]>();
  const add = ({ id }: ColumnScalar, other: ColumnScalar): void => {
    partners.getOrInsert(id, []).push(other);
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
  const [a, b] = [columnUnder(left), columnUnder(right)];
  if (a !== undefined && own.has(a.id)) return isFixed(right) ? a : undefined;
  if (b !== undefined && own.has(b.id)) return isFixed(left) ? b : undefined;
  return undefined;
}
