/** A table's indexes and column numbers as users see them, without the internal details. */
import type { IndexColumn, IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { attributeNumber } from '../catalog/tables/attribute-numbers.ts';
import { ascending } from '../catalog/tables/table-builder.ts';
import { asWritten } from '../catalog/tables/exclusion.ts';
import { RecentMemo } from '../../base/cache/recent-memo.ts';

/**
 * Returns the indexes that are visible to the user. This excludes the internal primary index of a table without a
 * primary key.
 */
export function indexesOf(table: TableDescriptor): readonly IndexDescriptor[] {
  const others = table.indexes.map(asWritten);
  return table.hasPrimaryKey ? [table.primary, ...others] : others;
}

/** Returns an index's key columns followed by its INCLUDE columns. */
export function allColumnsOf({
  columns,
  includedIds = [],
}: IndexDescriptor): readonly IndexColumn[] {
  return [...columns, ...includedIds.map(ascending)];
}

export function isPrimary(table: TableDescriptor, index: IndexDescriptor): boolean {
  return index === table.primary || index.isPrimaryKey === true;
}

/** Maps the id of each visible column to its `pg_attribute.attnum`. */
export function columnNumbers(table: TableDescriptor): ReadonlyMap<number, number> {
  const known = numbers.get(table);
  if (known !== undefined) return known;
  const visible = table.columns.filter((column) => !column.isHidden);
  const found = new Map(visible.map((column, i) => [column.id, attributeNumber(table, i)]));
  numbers.set(table, found);
  return found;
}

const numbers = new RecentMemo<TableDescriptor, ReadonlyMap<number, number>>();
