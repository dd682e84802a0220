/** Converts between the address of an object, as used in `pg_depend`, and its type and names, by asking all kinds. */
import { databasesOf } from '../../catalog/roles/databases.ts';
import {
  accessMethodRows,
  languageRows,
  tablespaceRows,
} from '../../catalog/system/built-in-rows.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { FindAddress, Identify, ObjectNaming } from '../introspection.ts';
import { introspectionsOf } from '../introspection.ts';
import { globalNaming, wrongNameCount } from '../object-naming.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';

function namedRows(rows: Iterable<SystemRow>, column: string): { oid: number; name: string }[] {
  return Array.from(rows, (row) => ({ oid: row.oid as number, name: row[column] as string }));
}

/** The objects that are not of any kind in the registry. */
const OTHER_NAMINGS = [
  globalNaming(
    'database',
    CLASS.database,
    ({ roles }) => databasesOf(roles),
    SQLSTATE.INVALID_CATALOG_NAME,
  ),
  globalNaming('tablespace', CLASS.tablespace, () => namedRows(tablespaceRows(), 'spcname')),
  globalNaming('language', CLASS.language, () => namedRows(languageRows(), 'lanname')),
  globalNaming('access method', CLASS.accessMethod, () => namedRows(accessMethodRows(), 'amname')),
];

function namingsOf({ kinds }: SchemaSnapshot): readonly ObjectNaming[] {
  return [...introspectionsOf(kinds), ...OTHER_NAMINGS];
}

export const identify: Identify = (schema, shown, address) => {
  if (address.catalog === CLASS.defaultAcl)
    throw notSupported('object addresses of default privileges are not supported');
  for (const { identities } of namingsOf(schema)) {
    const found = identities[address.catalog]?.(schema, shown, address);
    if (found !== undefined) return found;
  }
  return undefined;
};

export const findAddress: FindAddress = (schema, known, wanted) => {
  const { kind, names } = wanted;
  if (names.length === 0) throw wrongNameCount('at least 1');
  const find = namingsOf(schema).find(({ addresses }) => Object.hasOwn(addresses, kind))?.addresses[
    kind
  ];
  if (find === undefined) throw notSupported(`object type "${kind}" is not supported`);
  return find(schema, known, wanted);
};
