/**
 * Maps descriptors to SQL types. Each table or view defines a row type, which has the relation's name and its id as the
 * OID.
 */
import { enumOidOf } from '../../types/enumeration.ts';
import { namedRowType } from '../../types/user-types.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { arrayOf, typeOfOid } from '../../types/type-registry.ts';
import { FIRST_OBJECT_ID } from '../store/catalog-keys.ts';
import type { CatalogNames } from '../catalog-names.ts';
import type { Descriptor, TableDescriptor, ViewDescriptor } from '../descriptors.ts';
import { columnsByName, typeOf } from '../descriptors.ts';
import { systemRelations } from '../system/system-table.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Datum, Row } from '../../types/datum.ts';

const rowTypes = new WeakMap<Descriptor, SqlType>();

export function rowTypeOf(relation: TableDescriptor | ViewDescriptor): SqlType {
  let type = rowTypes.get(relation);
  if (type === undefined) {
    type = newRowType(relation);
    rowTypes.set(relation, type);
  }
  return type;
}

/** Unlike `rowTypeOf`, keeps nothing in memory, which matters to a caller that visits all relations. */
export function newRowType(relation: TableDescriptor | ViewDescriptor): SqlType {
  const { id: oid, schema, name } = relation;
  return namedRowType({ oid, schema, name }, columnsByName(relation));
}

/** A quick test for two versions of a table. It may return false although their row types are equal. */
export function hasSameRowType(before: TableDescriptor, after: TableDescriptor): boolean {
  return (
    before.name === after.name &&
    before.schema === after.schema &&
    before.columns.length === after.columns.length &&
    before.columns.every((column, i) => column === after.columns[i])
  );
}

/** Returns undefined unless the descriptor is that of a type, table or view. */
export function typeOfDescriptor(found: Descriptor | undefined): SqlType | undefined {
  if (found?.kind === 'type') return typeOf(found);
  return found?.kind === 'table' || found?.kind === 'view' ? rowTypeOf(found) : undefined;
}

/** Returns the descriptor's type or its array type, whichever has the given OID. */
export function typeOrArray(found: Descriptor | undefined, oid: number): SqlType | undefined {
  const type = typeOfDescriptor(found);
  return type === undefined || found?.id === oid ? type : arrayOf(type);
}

/** Finds a built-in type, or the row type of a system relation, by OID. */
export function systemTypeOfOid(oid: number): SqlType | undefined {
  const known = typeOfOid(oid);
  const id = enumOidOf(oid);
  if (known !== undefined || id >= FIRST_OBJECT_ID) return known;
  const relation = [...systemRelations()].find((each) => each.id === id);
  return typeOrArray(relation, oid);
}

/**
 * Returns the current definition of the type with this OID (as returned by `typeOid`), or undefined if it was dropped.
 * The plan then depends on that version of the type. May throw `CatalogMiss`.
 */
export function currentType(catalog: CatalogNames, oid: number): SqlType | undefined {
  const id = enumOidOf(oid);
  if (id < FIRST_OBJECT_ID) return systemTypeOfOid(oid);
  const found = catalog.byId(id);
  if (found !== undefined) catalog.dependOn?.(found);
  return typeOrArray(found, oid);
}

/** Converts a table row to a value of the table's row type. */
export function recordOf({ columns }: TableDescriptor, row: Row): Datum {
  if (!columns.some(({ isHidden }) => isHidden)) return listArray(row);
  return listArray(row.filter((_value, i) => columns[i]?.isHidden !== true));
}
