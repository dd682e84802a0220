/** A table as its users know it. */
import type { IndexColumn, IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { ascending } from '../catalog/table-builder.ts';
import { asWritten } from '../catalog/exclusion.ts';

/** Those that are indexes to the user: not the order of the rows of a table without primary key. */
export function indexesOf(table: TableDescriptor): readonly IndexDescriptor[] {
  const others = table.indexes.map(asWritten);
  return table.hasPrimaryKey ? [table.primary, ...others] : others;
}

/** Those of its key, and then those of INCLUDE. */
export function allColumnsOf({
  columns,
  includedIds = [],
}: IndexDescriptor): readonly IndexColumn[] {
  return [...columns, ...includedIds.map(ascending)];
}

export function isPrimary(table: TableDescriptor, index: IndexDescriptor): boolean {
  return index === table.primary || index.isPrimaryKey === true;
}

/** Columns as pg_attribute numbers them, by their ids. */
export function columnNumbers(table: TableDescriptor): ReadonlyMap<number, number> {
  const known = numbers.get(table);
  if (known !== undefined) return known;
  const visible = table.columns.filter((column) => !column.isHidden);
  const found = new Map(visible.map((column, i) => [column.id, i + 1]));
  numbers.set(table, found);
  return found;
}

const numbers = new WeakMap<TableDescriptor, ReadonlyMap<number, number>>();
