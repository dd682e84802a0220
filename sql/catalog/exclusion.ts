/**
 * The index of an exclusion constraint. Each of its columns has an operator; they are not in the order in which they were
 * written, but in one by which rows in conflict are found: first those of `=`, then those of `&&`.
 */
import type { IndexColumn, IndexDescriptor } from './descriptors.ts';

export function isExclusion({ columns }: IndexDescriptor): boolean {
  return columns[0]?.exclusion !== undefined;
}

/** Whether rows are looked at when they have been written: see sql/exec/key-rechecks.ts. */
export function isCheckedAfterwards(index: IndexDescriptor): boolean {
  return index.timing !== undefined || isExclusion(index);
}

export function inSearchOrder(columns: readonly IndexColumn[]): IndexColumn[] {
  const rank = ({ exclusion }: IndexColumn): number =>
    ['&&', '='].indexOf(exclusion?.operator ?? '');
  return columns.toSorted((a, b) => rank(b) - rank(a));
}

/** Any index, as it is to be shown. */
export function asWritten(index: IndexDescriptor): IndexDescriptor {
  if (!isExclusion(index)) return index;
  const place = ({ exclusion }: IndexColumn): number => exclusion?.place ?? 0;
  return { ...index, columns: index.columns.toSorted((a, b) => place(a) - place(b)) };
}
