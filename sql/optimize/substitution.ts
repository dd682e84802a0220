/** Replaces the columns of a projection by their expressions, so that an operator can move below the projection. */
import type { ProjectItem, Rel, SetRel } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { freeColumns, mapInputs, mapScalars, rewriteScalar, termCount } from '../algebra/walk.ts';
import { columnScalar } from '../binder/bind-context.ts';
import { ownCollation } from '../types/text/collation.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * Maximum size, in terms, to which substitution may grow an expression. Nested subqueries that each select `a + a`
 * would double the size at every level.
 */
const GROWN_TERMS_MAX = threshold('substitution.GROWN_TERMS_MAX', 10_000, 2);

type Values = ReadonlyMap<ColumnId, Scalar>;

export function isPassedThrough({ column, expr }: ProjectItem): boolean {
  return expr.kind === 'column' && expr.id === column.id;
}

export function passedThrough(rel: Rel): ProjectItem[] {
  return outputColumns(rel).map((column) => ({ column, expr: columnScalar(column) }));
}

/** Defines the columns of a set operation by those of one of its inputs. */
export function branchItems(rel: SetRel, input: Rel): ProjectItem[] {
  const given = outputColumns(input);
  return rel.columns.map((column, i) => ({ column, expr: columnScalar(given[i] ?? column) }));
}

export function substitution(items: readonly ProjectItem[]): (scalar: Scalar) => Scalar {
  const values = valuesOf(items);
  return (scalar) => (values.size === 0 ? scalar : inScalar(scalar, values));
}

/** Substitutes the outer references of a lateral relation. */
export function substituteOuter(rel: Rel, items: readonly ProjectItem[]): Rel {
  return inRel(rel, valuesOf(items));
}

function valuesOf(items: readonly ProjectItem[]): Values {
  const computed = items.filter((item) => !isPassedThrough(item));
  return new Map(computed.map(({ column, expr }) => [column.id, expr]));
}

function inScalar(scalar: Scalar, values: Values): Scalar {
  return rewriteScalar(
    scalar,
    (part) => {
      const value = part.kind === 'column' ? values.get(part.id) : undefined;
      if (value === undefined) return undefined;
      // The type of a column has the derived collation, which the type of its expression may lack.
      const isSame = ownCollation(part.type)?.oid === ownCollation(value.type)?.oid;
      return isSame ? value : { kind: 'collate', type: part.type, operand: value };
    },
    (query) => inRel(query, values),
  );
}

function inRel(rel: Rel, values: Values): Rel {
  if (![...freeColumns(rel)].some((id) => values.has(id))) return rel;
  const inside = mapInputs(rel, (input) => inRel(input, values));
  return mapScalars(inside, (scalar) => inScalar(scalar, values));
}

/**
 * Checks that substituting `items` has not grown an expression too much. An expression of any size may include each
 * item once, because that growth is linear in the size of the statement.
 */
export function staysSmall(before: Scalar, after: Scalar, items: readonly ProjectItem[]): boolean {
  if (termCount(after, GROWN_TERMS_MAX.value) <= GROWN_TERMS_MAX.value) return true;
  const limit = items.reduce((sum, { expr }) => sum + termCount(expr), termCount(before));
  return termCount(after, limit) <= limit;
}
