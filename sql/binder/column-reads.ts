/**
 * Which columns a bound tree reads, for the purpose of privileges. Every reference to a column counts, whatever syntax
 * produced it. The binder marks the exceptions with `implicit`, so a missing mark denies a statement and never leaks.
 */
import type { Rel, RelColumn } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { columnsIn, inputsOf, operandsOf, scalarsOf } from '../algebra/walk.ts';

/** The mark is a field, so that it survives the copies that rewriting makes. */
type Marked = Scalar & { readonly readsInstead?: readonly ColumnId[] };

/**
 * Marks an expression that the statement did not write, such as a policy or the condition of a view. The columns that it
 * takes from outside do not count as read. `column`: the statement names that column, and the expression computes it.
 */
export function implicit(scalar: Scalar, column?: RelColumn): Scalar {
  const marked: Marked = { ...scalar, readsInstead: column === undefined ? [] : [column.id] };
  return marked;
}

export function addScalarReads(scalar: Marked, reads: Set<ColumnId>): void {
  const { readsInstead } = scalar;
  if (readsInstead === undefined) {
    addOwnReads(scalar, reads);
    return;
  }
  // Its subqueries still need privileges on their own tables.
  const all = new Set<ColumnId>();
  addOwnReads(scalar, all);
  const outside = columnsIn(scalar);
  for (const id of all) if (!outside.has(id)) reads.add(id);
  for (const id of readsInstead) reads.add(id);
}

function addOwnReads(scalar: Scalar, reads: Set<ColumnId>): void {
  if (scalar.kind === 'column') reads.add(scalar.id);
  if (scalar.kind === 'subquery') addQueryReads(scalar.query, reads);
  for (const operand of operandsOf(scalar)) addScalarReads(operand, reads);
}

/** The reads of a query whose result is used: its output columns count too. */
export function addQueryReads(rel: Rel, reads: Set<ColumnId>): void {
  for (const { id } of outputColumns(rel)) reads.add(id);
  addRelReads(rel, reads);
}

function addRelReads(rel: Rel, reads: Set<ColumnId>): void {
  for (const scalar of evaluatedBy(rel)) addScalarReads(scalar, reads);
  const used = inputsUsedWhole(rel);
  for (const input of inputsOf(rel)) {
    if (used.includes(input)) addQueryReads(input, reads);
    else addRelReads(input, reads);
  }
}

/** Leaves out the columns that a relation only passes on. Whatever uses them further up reads them. */
function evaluatedBy(rel: Rel): readonly Scalar[] {
  switch (rel.kind) {
    case 'project':
      return rel.items.flatMap(({ column, expr }) =>
        expr.kind === 'column' && expr.id === column.id ? [] : expr,
      );
    case 'aggregate':
      // GROUP BY a primary key adds the table's other columns, which are written nowhere.
      return scalarsOf(rel).filter(
        (each) =>
          each.kind !== 'column' ||
          each.position >= 0 ||
          !rel.groupBy.some(({ expr }) => expr === each),
      );
    default:
      return scalarsOf(rel);
  }
}

/** The inputs whose columns a relation takes by position, without an expression. */
function inputsUsedWhole(rel: Rel): readonly Rel[] {
  switch (rel.kind) {
    case 'set operation':
    case 'recursion':
      return inputsOf(rel);
    case 'with':
      return rel.queries.map((query) => query.rel);
    case 'distinct':
      return rel.on === undefined ? [rel.input] : [];
    default:
      return [];
  }
}
