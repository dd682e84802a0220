/** The types that descriptors stand for. The rows of a table or view are a type of its name, whose OID is its id. */
import { enumOidOf } from '../types/enumeration.ts';
import { namedRowType } from '../types/made-types.ts';
import type { SqlType } from '../types/sql-type.ts';
import { arrayOf, typeOfOid } from '../types/sql-type.ts';
import { FIRST_OBJECT_ID } from './catalog-keys.ts';
import type { CatalogNames } from './catalog-names.ts';
import type { Descriptor, TableDescriptor, ViewDescriptor } from './descriptors.ts';
import { columnsByName, typeOf } from './descriptors.ts';
import { systemRelations } from './system/system-table.ts';
import { listArray } from '../types/array.ts';
import type { Datum, Row } from '../types/datum.ts';

const rowTypes = new WeakMap<Descriptor, SqlType>();

export function rowTypeOf(relation: TableDescriptor | ViewDescriptor): SqlType {
  let type = rowTypes.get(relation);
  if (type === undefined) {
    const { id: oid, schema, name } = relation;
    type = namedRowType({ oid, schema, name }, columnsByName(relation));
    rowTypes.set(relation, type);
  }
  return type;
}

/** Undefined for what is no type and has no rows. */
export function typeOfDescriptor(found: Descriptor | undefined): SqlType | undefined {
  if (found?.kind === 'type') return typeOf(found);
  return found?.kind === 'table' || found?.kind === 'view' ? rowTypeOf(found) : undefined;
}

/** The type of the descriptor, or an array of it: whichever has the OID. */
export function typeOrArray(found: Descriptor | undefined, oid: number): SqlType | undefined {
  const type = typeOfDescriptor(found);
  return type === undefined || found?.id === oid ? type : arrayOf(type);
}

/** Of the types that are always there, and of the rows of the system's relations. */
export function systemTypeOfOid(oid: number): SqlType | undefined {
  const known = typeOfOid(oid);
  const id = enumOidOf(oid);
  if (known !== undefined || id >= FIRST_OBJECT_ID) return known;
  const relation = [...systemRelations()].find((each) => each.id === id);
  return typeOrArray(relation, oid);
}

/**
 * The type that `typeOid` has given this OID, as it is now; undefined where it is gone. The plan that is made with it is
 * old when the type changes. Throws `CatalogMiss`.
 */
export function currentType(catalog: CatalogNames, oid: number): SqlType | undefined {
  const id = enumOidOf(oid);
  if (id < FIRST_OBJECT_ID) return systemTypeOfOid(oid);
  const found = catalog.byId(id);
  if (found !== undefined) catalog.dependOn?.(found);
  return typeOrArray(found, oid);
}

/** A table's row as a value of its type. */
export function recordOf({ columns }: TableDescriptor, row: Row): Datum {
  return listArray(row.filter((_value, i) => columns[i]?.isHidden !== true));
}
