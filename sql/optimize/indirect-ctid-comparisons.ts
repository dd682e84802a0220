/**
 * Checks the `tid` values that may be compared with a row's `ctid` indirectly, as in `SELECT ctid FROM t EXCEPT SELECT
 * saved FROM kept`. Such a comparison uses the numbers and not the keys (ctid-comparisons.ts). A saved number may be
 * older than the row's current one, and the row would then wrongly appear to be missing from `kept`.
 *
 * The origin of values is not traced. If a statement numbers rows, all its comparisons of `tid` values are checked.
 */
import { isCtid, orderedTid, orderedTids } from '../algebra/ctid.ts';
import type { Rel } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import type { BinaryScalar, Scalar } from '../algebra/scalar.ts';
import { mapInputs, mapScalars, rewriteScalar, someInRel, someScalar } from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { resolveBinary } from '../functions/operators/operators.ts';
import { TID } from '../types/modules/positions.ts';
import { BOOL } from '../types/sql-type.ts';

/** Must run after `rewriteCtidComparisons` has run on the statement and on all its subqueries. */
export function checkIndirectCtidComparisons(rel: Rel): Rel {
  return someInRel(rel, (scalar) => someScalar(scalar, isCtid)) ? checkedRel(rel) : rel;
}

function isTid({ type }: Pick<Scalar, 'type'>): boolean {
  return type.oid === TID.oid;
}

function checkedRel(given: Rel): Rel {
  const rel = mapScalars(mapInputs(given, checkedRel), checkedScalar);
  if (rel.kind !== 'set operation' || (rel.operator === 'union' && rel.isAll)) return rel;
  return mapInputs(rel, withCheckedOutput);
}

function checkedScalar(scalar: Scalar): Scalar {
  return rewriteScalar(scalar, checkedComparison, checkedRel);
}

function checkedComparison(scalar: Scalar): Scalar | undefined {
  switch (scalar.kind) {
    case 'binary':
    case 'is distinct':
      return comparesTids(scalar) ? withCheckedSides(scalar) : undefined;
    case 'in': {
      if (!isTid(scalar.operand)) return undefined;
      const items = scalar.items.map(checkedTid);
      return { ...scalar, operand: checkedTid(scalar.operand), items, isLong: false };
    }
    case 'quantified': {
      if (!isTid(scalar.left)) return undefined;
      const right = orderedTids(checkedScalar(scalar.right));
      return { ...scalar, left: checkedTid(scalar.left), right };
    }
    case 'subquery': {
      if (!scalar.comparisons.some(comparesTids)) return undefined;
      const comparisons = scalar.comparisons.map((each) =>
        comparesTids(each) ? withCheckedSides(each) : { ...each, left: checkedScalar(each.left) },
      );
      return { ...scalar, query: checkedRel(scalar.query), comparisons };
    }
    default:
      return undefined;
  }
}

type Sides = Pick<BinaryScalar, 'left' | 'right'>;

/** A direct comparison with `ctid` has been checked already. */
function comparesTids({ left, right }: Sides): boolean {
  return [left, right].every((side) => isTid(side) && !isCtid(side));
}

function withCheckedSides<T extends Sides>(scalar: T): T {
  return { ...scalar, left: checkedTid(scalar.left), right: checkedTid(scalar.right) };
}

function checkedTid(tid: Scalar): Scalar {
  return orderedTid(checkedScalar(tid));
}

/** Adds a filter for each `tid` column. It passes every row, unless the check fails. */
function withCheckedOutput(rel: Rel): Rel {
  let input = rel;
  for (const right of outputColumns(rel).filter(isTid).map(columnScalar)) {
    const sides = { operator: resolveBinary('=', TID, TID), left: orderedTid(right), right };
    const condition: Scalar = { kind: 'is distinct', type: BOOL, negated: true, ...sides };
    input = { kind: 'filter', input, condition };
  }
  return input;
}
