/**
 * Finds the columns that a bound tree reads, for privilege checks. Every column reference counts, whatever syntax
 * produced it. The binder marks the exceptions with `implicit`, so a forgotten mark denies a statement instead of
 * leaking data.
 */
import type { Rel, RelColumn } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { columnsIn, inputsOf, operandsOf, scalarsOf } from '../../algebra/walk.ts';

/**
 * An expression that may carry the `implicit` mark. The mark is a field, so that it survives the copies made by
 * rewrites.
 */
type Marked = Scalar & { readonly readsInstead?: readonly ColumnId[] };

/**
 * Marks an expression that the user did not write, such as a policy or the condition of a view. Its outer column
 * references do not count as reads. If the expression computes a column that the statement names, pass it as `column`,
 * and that column counts as read instead.
 */
export function implicit(scalar: Scalar, column?: RelColumn): Scalar {
  const marked: Marked = { ...scalar, readsInstead: column === undefined ? [] : [column.id] };
  return marked;
}

export function addScalarReads(scalar: Marked, reads: Set<ColumnId>): void {
  const { readsInstead } = scalar;
  if (readsInstead === undefined) {
    addExplicitReads(scalar, reads);
    return;
  }
  // Subqueries inside an implicit expression still need privileges on their own tables.
  const all = new Set<ColumnId>();
  addExplicitReads(scalar, all);
  const outside = columnsIn(scalar);
  for (const id of all) if (!outside.has(id)) reads.add(id);
  for (const id of readsInstead) reads.add(id);
}

function addExplicitReads(scalar: Scalar, reads: Set<ColumnId>): void {
  if (scalar.kind === 'column') reads.add(scalar.id);
  if (scalar.kind === 'subquery') addQueryReads(scalar.query, reads);
  for (const operand of operandsOf(scalar)) addScalarReads(operand, reads);
}

/** Adds the reads of a query whose result is used, so its output columns count too. */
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

/**
 * Returns the expressions whose columns count as read by this relation. A column that is only passed through counts
 * where it is used.
 */
function evaluatedBy(rel: Rel): readonly Scalar[] {
  switch (rel.kind) {
    case 'project':
      return rel.items.flatMap(({ column, expr }) =>
        expr.kind === 'column' && expr.id === column.id ? [] : expr,
      );
    case 'aggregate':
      // Skip the columns that the binder added to GROUP BY because they depend on a grouped primary key.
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

/** Returns the inputs whose columns a relation uses by position, without any expression. */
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
