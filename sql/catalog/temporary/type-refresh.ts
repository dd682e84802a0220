/**
 * Refreshes the types embedded in temporary tables. Altering a type rewrites the descriptors of all tables that embed
 * it, but cannot reach the temporary tables of other sessions. Those tables are updated when they are next looked up.
 */
import { notSupported } from '../../errors/sql-error.ts';
import type { Domain } from '../../types/sql-type.ts';
import { isSameLayout, userTypeName, userTypesIn, typeReplacer } from '../../types/user-types.ts';
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import { typeOfDescriptor } from '../types/row-types.ts';
import { isTemporaryId } from './temporary-ids.ts';

/**
 * Returns the ids of the permanent user-defined types in a table's columns, outermost first. Other sessions may alter
 * these types.
 */
export function sharedTypeIds({ columns }: TableDescriptor): number[] {
  const ids = userTypesIn(columns.map(({ type }) => type)).flatMap(
    (type) => userTypeName(type)?.oid ?? [],
  );
  return [...new Set(ids)].filter((id) => !isTemporaryId(id));
}

/** Updates the table's columns to the current definitions in `types`. Returns `table` itself if nothing changes. */
export function withCurrentTypes(
  table: TableDescriptor,
  types: readonly (Descriptor | undefined)[],
): TableDescriptor {
  const maps = types
    .flatMap((each) => typeOfDescriptor(each) ?? [])
    .map((type) => typeReplacer(type));
  const columns = table.columns.map((column) => {
    const type = maps.reduce((before, map) => map(before), column.type);
    return type === column.type || JSON.stringify(type) === JSON.stringify(column.type)
      ? column
      : { ...column, type };
  });
  const isSame = columns.every((column, i) => column === table.columns[i]);
  return isSame ? table : { ...table, columns, version: table.version + 1 };
}

/**
 * Rejects a change to the fields of a composite column, because stored keys and values still have the old field layout.
 */
export function requireSameLayout(before: TableDescriptor, after: TableDescriptor): void {
  const changed = after.columns.find(
    ({ type }, i) => !isSameLayout(before.columns[i]?.type ?? type, type),
  );
  if (changed === undefined) return;
  throw notSupported(
    `another session has changed the fields of column "${changed.name}" of temporary table "${after.name}"`,
    'Drop the temporary table and create it again.',
  );
}

/**
 * Rejects a new domain constraint, because the other session could not validate the table's rows. A value that already
 * has its domain is not checked again, so it could reach a permanent table.
 */
export function requireNoNewConstraints(before: TableDescriptor, after: TableDescriptor): void {
  const known = new Map(domainsOf(before).map((domain) => [domain.oid, domain]));
  const stricter = domainsOf(after).find((domain) => isStricter(domain, known.get(domain.oid)));
  if (stricter === undefined) return;
  throw notSupported(
    `another session has added a constraint to domain "${stricter.name}" of temporary table "${after.name}"`,
    'Drop the temporary table and create it again.',
  );
}

function domainsOf({ columns }: TableDescriptor): Domain[] {
  return userTypesIn(columns.map(({ type }) => type)).flatMap(({ domain }) => domain ?? []);
}

function isStricter(domain: Domain, before = domain): boolean {
  const validated = ({ checks }: Domain): Set<number> =>
    new Set(checks.filter((each) => each.isNotValidated !== true).map(({ oid }) => oid));
  return (
    (domain.isNotNull && !before.isNotNull) || !validated(domain).isSubsetOf(validated(before))
  );
}
