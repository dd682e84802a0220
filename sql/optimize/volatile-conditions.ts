/**
 * A volatile function in the condition of a change must see the rows that the statement has written before
 * (sql/plan/changes/row-by-row.ts). A join may read a whole input first, so this pass moves such conditions above the
 * semi-joins and anti-joins of the source. Pushdown already leaves them above other joins.
 */
import type { Rel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { mapInputs, relSeesOwnWrites, seesOwnWrites } from '../algebra/walk.ts';
import { conjunctsOf } from './conditions.ts';
import { filtered, split } from './push-filters.ts';

export function raiseVolatileConditions(rel: Rel): Rel {
  return relSeesOwnWrites(rel) ? inChanges(rel, false) : rel;
}

function inChanges(rel: Rel, isInSource: boolean): Rel {
  const isSource = isInSource || rel.kind === 'change';
  if (!isSource || !isSemiOrAnti(rel)) return mapInputs(rel, (input) => inChanges(input, isSource));
  const { rest, raised } = withoutVolatile(rel);
  return filtered(rest, raised);
}

function isSemiOrAnti(rel: Rel): rel is Extract<Rel, { kind: 'join' }> {
  return rel.kind === 'join' && (rel.joinKind === 'semi' || rel.joinKind === 'anti');
}

function withoutVolatile(rel: Rel): { readonly rest: Rel; readonly raised: readonly Scalar[] } {
  if (isSemiOrAnti(rel)) {
    const { rest: left, raised } = withoutVolatile(rel.left);
    return { rest: raised.length === 0 ? rel : { ...rel, left }, raised };
  }
  if (rel.kind !== 'filter') return { rest: rel, raised: [] };
  const { rest, raised } = withoutVolatile(rel.input);
  const { yes, no } = split(conjunctsOf(rel.condition), seesOwnWrites);
  return { rest: filtered(rest, no), raised: [...raised, ...yes] };
}
