/**
 * The index of an exclusion constraint. Each column has an operator. The columns are reordered so that conflicting rows
 * can be found by an index search: columns with `=` come first, then those with `&&`.
 */
import type { IndexColumn, IndexDescriptor } from '../descriptors.ts';

export function isExclusion({ columns }: IndexDescriptor): boolean {
  return columns[0]?.exclusion !== undefined;
}

/** Checks whether the index's constraint is verified after the rows are written (see sql/exec/constraints/key-rechecks.ts). */
export function isCheckedAfterwards(index: IndexDescriptor): boolean {
  return index.timing !== undefined || isExclusion(index);
}

export function inSearchOrder(columns: readonly IndexColumn[]): IndexColumn[] {
  const rank = ({ exclusion }: IndexColumn): number =>
    ['&&', '='].indexOf(exclusion?.operator ?? '');
  return columns.toSorted((a, b) => rank(b) - rank(a));
}

/** Returns the index with its columns in the order that the user wrote them, for display. */
export function asWritten(index: IndexDescriptor): IndexDescriptor {
  if (!isExclusion(index)) return index;
  const place = ({ exclusion }: IndexColumn): number => exclusion?.place ?? 0;
  return { ...index, columns: index.columns.toSorted((a, b) => place(a) - place(b)) };
}
