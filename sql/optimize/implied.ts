/** What equalities say together: `a = b AND a = 7` also means `b = 7`, by which an index may find the rows of b. */
import type { BinaryScalar, ColumnId, ColumnScalar, Scalar } from '../algebra/scalar.ts';
import { columnsIn, isVolatile, mayWait, rewriteScalar } from '../algebra/walk.ts';
import { isEquality } from './conditions.ts';

/** Conditions that follow from the given ones and are not among them. `own`: columns that are no values from outside. */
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
      // NB: the map grows while it is gone through: what is known of one goes on to its partners.
      known.set(to.id, same as BinaryScalar);
      implied.push(same);
    }
  }
  return implied;
}

type Pair = readonly [ColumnScalar, ColumnScalar];

/** Of one type, so that what an operator says of one it says of the other. */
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

/** The column that is compared with a value from outside. */
function knownColumn(
  { left, right }: BinaryScalar,
  own: ReadonlySet<ColumnId>,
): ColumnScalar | undefined {
  const isFixed = (scalar: Scalar): boolean =>
    !isVolatile(scalar) && !mayWait(scalar) && [...columnsIn(scalar)].every((id) => !own.has(id));
  if (left.kind === 'column' && own.has(left.id)) return isFixed(right) ? left : undefined;
  if (right.kind === 'column' && own.has(right.id)) return isFixed(left) ? right : undefined;
  return undefined;
}
