/**
 * The facts about a referenced table that the catalog rows of a foreign key contain. Most changes to a table leave them
 * as they are, so the rows of the many tables that may reference it need not be rebuilt.
 */
import { must } from '../../base/assert.ts';
import type { Descriptor, ForeignKeyDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { isPlainIndex, referencedIndex } from '../catalog/descriptors.ts';
import { isShownAsUnique } from '../catalog/tables/exclusion.ts';
import { columnNumbers } from './table-parts.ts';

export interface ReferencedKey {
  readonly tableId: number;
  readonly indexOid: number | undefined;
  /** The `attnum` of each referenced column. */
  readonly numbers: readonly number[];
}

export function referencedKey(table: TableDescriptor, key: ForeignKeyDescriptor): ReferencedKey {
  const numbers = columnNumbers(table);
  return {
    tableId: table.id,
    indexOid: referencedIndex(table, key.referencedColumnIds, key.hasPeriod)?.oid,
    numbers: key.referencedColumnIds.map((id) => must(numbers.get(id))),
  };
}

/** Returns true only if `referencedKey` has the same results for both versions of a table. */
export function haveSameKeys(one: Descriptor | undefined, other: Descriptor | undefined): boolean {
  return one?.kind === 'table' && other?.kind === 'table' && keysText(one) === keysText(other);
}

function keysText(table: TableDescriptor): string {
  const numbers = columnNumbers(table);
  const keys = [table.primary, ...table.indexes].filter(isShownAsUnique);
  const facts = keys.map((key) => {
    const columns = key.columns.map(({ columnId }) => [columnId, numbers.get(columnId)]);
    return [key.oid, key.isBuilding, key.lacksParts, isPlainIndex(key), columns];
  });
  return JSON.stringify([table.hasPrimaryKey, facts]);
}
