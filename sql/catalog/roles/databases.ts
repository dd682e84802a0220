/**
 * The databases of the cluster. They are listed in the descriptor of the roles, which all nodes keep at hand. What that says
 * of schemas, functions, default privileges and settings is about one database: as it is stored about the first, as a
 * session has it about the session's own. The same of the others lies in their entries, where `rolesIn` puts it.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { FIRST_DATABASE, FIRST_DATABASE_NAMES } from '../../functions/databases.ts';
import type { Database, DatabaseParts, RoleSettings, RolesDescriptor } from './roles-descriptor.ts';
import { FIRST_ROLES, TEMPLATE0, TEMPLATE1 } from './roles-descriptor.ts';

const OPEN = { isTemplate: false, allowsConnections: true, connectionLimit: -1 };
const UNTOUCHED: DatabaseParts = { objects: FIRST_ROLES.objects, defaults: [], settings: [] };
const NO_PARTS: DatabaseParts = { objects: [], defaults: [], settings: [] };

/** As long as nobody has made or changed one. */
const FIRST_DATABASES: readonly Database[] = [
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
  return databases ?? FIRST_DATABASES;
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

/** 3D000 for one that is not there. */
export function mustDatabase(roles: RolesDescriptor, name: string): Database {
  const found = databaseNamed(roles, name);
  if (found !== undefined) return found;
  throw new SqlError(SQLSTATE.INVALID_CATALOG_NAME, `database "${name}" does not exist`);
}

/** The OID of the one that the roles are about. */
export function ownDatabase({ database }: RolesDescriptor): number {
  return database ?? FIRST_DATABASE;
}

/** What the roles say of their own database alone. */
export function ownParts({ objects, defaults, settings = [] }: RolesDescriptor): DatabaseParts {
  return {
    objects: objects.filter(({ kind }) => kind !== 'd'),
    defaults,
    settings: settings.filter(({ isOfDatabase }) => isOfDatabase),
  };
}

/** The same roles, about another database. */
export function rolesIn(roles: RolesDescriptor, oid: number): RolesDescriptor {
  const from = ownDatabase(roles);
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
      if (each.oid === from) return { ...each, parts: ownParts(roles) };
      return each.oid === oid ? { ...each, parts: undefined } : each;
    }),
  };
}

/** In all databases. */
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
