/** Finds the dependencies of generated columns on the other columns of their table. */
import type { ColumnDescriptor, TableDescriptor } from '../descriptors.ts';
import { namesIn } from './index-parts.ts';

/** Returns the generated columns among `columns` that are computed from the given column. */
export function generatedFrom(
  columns: readonly ColumnDescriptor[],
  { name, isHidden }: ColumnDescriptor,
): readonly ColumnDescriptor[] {
  if (isHidden) return [];
  return columns.filter(
    ({ generatedSql: sql }) => sql !== undefined && namesIn(sql).includes(name),
  );
}

/** Returns the DETAIL for an error that rejects a value for a generated column. */
export function generatedDetail({ name }: ColumnDescriptor): { readonly detail: string } {
  return { detail: `Column "${name}" is a generated column.` };
}

export function hasVirtualColumns({ columns }: Pick<TableDescriptor, 'columns'>): boolean {
  return columns.some(({ isVirtual }) => isVirtual);
}
