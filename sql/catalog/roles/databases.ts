/**
 * The databases of the cluster. They are listed in the roles descriptor, which every node caches.
 *
 * That descriptor also holds per-database data: privileges on schemas and functions, default privileges, and settings.
 * Its top-level fields describe one database, which is the first database in the stored form and the session's database
 * in a session. The data of each other database is in the `parts` of its entry. `rolesIn` switches the descriptor from
 * one database to another.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { FIRST_DATABASE, FIRST_DATABASE_NAMES } from '../../functions/system/databases.ts';
import type { Database, DatabaseParts, RoleSettings, RolesDescriptor } from './roles-descriptor.ts';
import { INITIAL_ROLES, TEMPLATE0, TEMPLATE1 } from './roles-descriptor.ts';

const OPEN = { isTemplate: false, allowsConnections: true, connectionLimit: -1 };
const UNTOUCHED: DatabaseParts = { objects: INITIAL_ROLES.objects, defaults: [], settings: [] };
const NO_PARTS: DatabaseParts = { objects: [], defaults: [], settings: [] };

/** The databases of a new cluster, used until one is created or altered. */
const INITIAL_DATABASES: readonly Database[] = [
  { ...OPEN, oid: TEMPLATE1, name: 'template1', isTemplate: true, parts: UNTOUCHED },
  {
    ...OPEN,
    oid: TEMPLATE0,
    name: 'template0',
    isTemplate: true,
    allowsConnections: false,
    parts: UNTOUCHED,
  },
  { ...OPEN, oid: FIRST_DATABASE, name: FIRST_DATABASE_NAMES[0] },
];

export function databasesOf({ databases }: RolesDescriptor): readonly Database[] {
  return databases ?? INITIAL_DATABASES;
}

export function databaseWithOid(roles: RolesDescriptor, oid: number): Database | undefined {
  return databasesOf(roles).find((database) => database.oid === oid);
}

export function databaseNamed(roles: RolesDescriptor, name: string): Database | undefined {
  if (FIRST_DATABASE_NAMES.some((each) => each === name)) {
    return databaseWithOid(roles, FIRST_DATABASE);
  }
  return databasesOf(roles).find((database) => database.name === name);
}

/** Returns the named database. Fails with 3D000 if it does not exist. */
export function requireDatabase(roles: RolesDescriptor, name: string): Database {
  const found = databaseNamed(roles, name);
  if (found !== undefined) return found;
  throw new SqlError(SQLSTATE.INVALID_CATALOG_NAME, `database "${name}" does not exist`);
}

/** Returns the OID of the database that the descriptor's top-level fields describe. */
export function describedDatabase({ database }: RolesDescriptor): number {
  return database ?? FIRST_DATABASE;
}

/** Extracts the per-database data from the descriptor's top-level fields. */
export function topLevelParts({
  objects,
  defaults,
  settings = [],
}: RolesDescriptor): DatabaseParts {
  return {
    objects: objects.filter(({ kind }) => kind !== 'd'),
    defaults,
    settings: settings.filter(({ isOfDatabase }) => isOfDatabase),
  };
}

/** Returns the roles descriptor with its top-level fields switched to the database `oid`. */
export function rolesIn(roles: RolesDescriptor, oid: number): RolesDescriptor {
  const from = describedDatabase(roles);
  if (from === oid) return roles;
  const parts = databaseWithOid(roles, oid)?.parts ?? NO_PARTS;
  const ofAll = (roles.settings ?? []).filter(({ isOfDatabase }) => !isOfDatabase);
  return {
    ...roles,
    database: oid === FIRST_DATABASE ? undefined : oid,
    objects: [...parts.objects, ...roles.objects.filter(({ kind }) => kind === 'd')],
    defaults: parts.defaults,
    settings: [...ofAll, ...parts.settings],
    databases: databasesOf(roles).map((each) => {
      if (each.oid === from) return { ...each, parts: topLevelParts(roles) };
      return each.oid === oid ? { ...each, parts: undefined } : each;
    }),
  };
}

/** Removes a role's settings in all databases. */
export function withoutSettingsOf(roles: RolesDescriptor, role: number): RolesDescriptor {
  const isKept = (settings: RoleSettings): boolean => settings.role !== role;
  const databases = roles.databases?.map((each) => {
    const { parts } = each;
    return { ...each, parts: parts && { ...parts, settings: parts.settings.filter(isKept) } };
  });
  return { ...roles, settings: roles.settings?.filter(isKept), databases };
}

export function withDatabase(roles: RolesDescriptor, changed: Database): RolesDescriptor {
  const databases = databasesOf(roles).map((each) => (each.oid === changed.oid ? changed : each));
  return { ...roles, databases };
}
