/**
 * The index of an exclusion constraint. Each column has an operator. The columns are reordered so that conflicting rows
 * can be found by an index search: columns with `=` come first, then those with `&&`.
 */
import type { IndexColumn, IndexDescriptor, TableDescriptor } from '../descriptors.ts';

export function isExclusion({ columns }: IndexDescriptor): boolean {
  return columns[0]?.exclusion !== undefined;
}

/** Checks whether the index's constraint is verified after the rows are written (see sql/exec/constraints/key-rechecks.ts). */
export function isCheckedAfterwards(index: IndexDescriptor): boolean {
  return index.timing !== undefined || isExclusion(index);
}

/** Checks whether the index belongs to an EXCLUDE constraint, and not to a temporal key. */
export function isWrittenAsExclude(index: IndexDescriptor): boolean {
  return isExclusion(index) && !index.isTemporal;
}

/** Checks whether the system catalogs show the index as unique, even if it is not stored like a unique index. */
export function isShownAsUnique(index: IndexDescriptor): boolean {
  return index.isUnique || (isCheckedAfterwards(index) && !isWrittenAsExclude(index));
}

/** Returns the table's primary key, which may be temporal, unless it is deferrable. */
export function immediatePrimaryKey(table: TableDescriptor): IndexDescriptor | undefined {
  if (table.hasPrimaryKey) return table.primary;
  return table.indexes.find(
    ({ isPrimaryKey, timing }) => isPrimaryKey === true && timing === undefined,
  );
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
