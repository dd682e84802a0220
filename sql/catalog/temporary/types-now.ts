/**
 * Tables hold what their columns' types say, and who changes a type writes them anew: but not the temporary ones of other
 * sessions, which he does not know. These catch up when they are next looked up.
 */
import { notSupported } from '../../errors/sql-error.ts';
import { isSameLayout, madeName, madeTypesIn, withTypeNow } from '../../types/made-types.ts';
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import { typeOfDescriptor } from '../row-types.ts';
import { isTemporaryId } from './temporary-ids.ts';

/** Of the types that others may change, the outer ones first. */
export function sharedTypeIds({ columns }: TableDescriptor): number[] {
  const ids = madeTypesIn(columns.map(({ type }) => type)).flatMap(
    (type) => madeName(type)?.oid ?? [],
  );
  return [...new Set(ids)].filter((id) => !isTemporaryId(id));
}

/** The same object where they are as it has them. */
export function withTypesNow(
  table: TableDescriptor,
  types: readonly (Descriptor | undefined)[],
): TableDescriptor {
  const maps = types
    .flatMap((each) => typeOfDescriptor(each) ?? [])
    .map((type) => withTypeNow(type));
  const columns = table.columns.map((column) => {
    const type = maps.reduce((before, map) => map(before), column.type);
    return type === column.type || JSON.stringify(type) === JSON.stringify(column.type)
      ? column
      : { ...column, type };
  });
  const isSame = columns.every((column, i) => column === table.columns[i]);
  return isSame ? table : { ...table, columns, version: table.version + 1 };
}

/** Keys and kept values of a composite type have the fields of the time when they were written. */
export function mustKeepLayout(before: TableDescriptor, after: TableDescriptor): void {
  const changed = after.columns.find(
    ({ type }, i) => !isSameLayout(before.columns[i]?.type ?? type, type),
  );
  if (changed === undefined) return;
  throw notSupported(
    `another session has changed the fields of column "${changed.name}" of temporary table "${after.name}"`,
    'Drop the table, and make it again.',
  );
}
