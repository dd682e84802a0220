/** Which generated columns of a table rest on which others. */
import type { ColumnDescriptor } from './descriptors.ts';
import { namesIn } from './index-parts.ts';

/** Those of the columns that are computed from this one. */
export function generatedFrom(
  columns: readonly ColumnDescriptor[],
  { name, isHidden }: ColumnDescriptor,
): readonly ColumnDescriptor[] {
  if (isHidden) return [];
  return columns.filter(
    ({ generatedSql: sql }) => sql !== undefined && namesIn(sql).includes(name),
  );
}

/** The DETAIL of an error that refuses a value for it. */
export function generatedDetail({ name }: ColumnDescriptor): { readonly detail: string } {
  return { detail: `Column "${name}" is a generated column.` };
}
