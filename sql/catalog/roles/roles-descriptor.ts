/**
 * The roles descriptor. It holds all roles, their memberships, and the owners and privileges of objects that have no
 * descriptor of their own. It is first stored when a statement changes any of these. Every node caches it, and it is
 * invalidated in the same way as a table descriptor.
 */
import { functionOid } from '../system/function-oids.ts';
import { PUBLIC } from './acl.ts';
import type { Acl, AclKind } from './acl.ts';
import type { Subscription } from './subscriptions.ts';

/**
 * The id of the roles descriptor. It is the OID of `pg_authid` in PostgreSQL, which no other stored descriptor uses.
 */
export const ROLES_ID = 1260;

/** OID of the bootstrap superuser, which owns every object that has no explicit owner. */
export const BOOTSTRAP = 10;
/** No role has this OID, so it has only the privileges of PUBLIC. */
export const NO_ROLE = 0;

export interface Role {
  readonly oid: number;
  readonly name: string;
  readonly isSuperuser: boolean;
  readonly inherits: boolean;
  readonly createsRoles: boolean;
  readonly createsDatabases: boolean;
  readonly canLogin: boolean;
  readonly replicates: boolean;
  readonly bypassesRowSecurity: boolean;
  /** The role's maximum number of connections, or -1 if only the node's limit applies. */
  readonly connectionLimit: number;
  /** The password hash in PostgreSQL's SCRAM-SHA-256 or MD5 format. */
  readonly password?: string | undefined;
  /** The password's expiry time, in microseconds since 2000-01-01 UTC. */
  readonly validUntil?: bigint | undefined;
}

/** Default settings for new sessions (ALTER ROLE ... SET), each as `name=value`. */
export interface RoleSettings {
  /** The role's OID, or 0 for all roles. */
  readonly role: number;
  /** True for IN DATABASE settings, which take precedence over settings for all databases. */
  readonly isOfDatabase: boolean;
  readonly values: readonly string[];
}

export interface Membership {
  readonly role: number;
  readonly member: number;
  readonly grantor: number;
  readonly isAdmin: boolean;
  /** The INHERIT option. If it is absent, the member's INHERIT attribute decides. */
  readonly inherits?: boolean | undefined;
  /** The SET option, which is true if it is absent. */
  readonly canSet?: boolean | undefined;
}

/** The result of ALTER DEFAULT PRIVILEGES, which applies to objects that `role` creates. */
export interface DefaultPrivileges {
  readonly oid: number;
  readonly role: number;
  /** Undefined if the defaults apply in all schemas. */
  readonly schema?: string | undefined;
  /** The object kind as in `pg_default_acl`: relations, sequences, functions, types, schemas or large objects. */
  readonly kind: 'r' | 'S' | 'f' | 'T' | 'n' | 'L';
  readonly acl: Acl;
}

/** The owner and ACL of an object that has no descriptor. An entry is needed only if they differ from the defaults. */
export interface OwnedObject {
  readonly kind: OwnedObjectKind;
  /** The object's OID, or its name if it is a schema. */
  readonly of: string | number;
  readonly owner?: number | undefined;
  readonly acl?: Acl | undefined;
}

/** Database, function, schema, type or extension (`e`). An extension has an owner but no privileges. */
export type OwnedObjectKind = Extract<AclKind, 'd' | 'f' | 'n' | 'T'> | 'e';

/** The data in the roles descriptor that belongs to a single database. */
export interface DatabaseParts {
  readonly objects: readonly OwnedObject[];
  readonly defaults: readonly DefaultPrivileges[];
  readonly settings: readonly RoleSettings[];
}

export interface DatabaseLocale {
  readonly provider: 'libc' | 'icu' | 'builtin';
  /** LC_COLLATE and LC_CTYPE, which have an effect only with the provider `libc`. */
  readonly collate: string;
  readonly ctype: string;
  /** The locale of any other provider. */
  readonly name?: string | undefined;
}

/** A database. Its owner and privileges are stored separately, in an `OwnedObject`. */
export interface Database {
  readonly oid: number;
  readonly name: string;
  readonly isTemplate: boolean;
  readonly allowsConnections: boolean;
  /** The database's maximum number of connections, or -1 if only the node's limit applies. */
  readonly connectionLimit: number;
  /** Absent for `C.UTF-8` (database-locale.ts). */
  readonly locale?: DatabaseLocale | undefined;
  /** True if the coord extension is installed in the database. */
  readonly hasCoord?: boolean | undefined;
  /** The per-database data. Absent for the database that the descriptor's top-level fields describe (databases.ts). */
  readonly parts?: DatabaseParts | undefined;
}

export interface RolesDescriptor {
  readonly kind: 'roles';
  readonly id: typeof ROLES_ID;
  readonly schema: 'pg_catalog';
  readonly name: '';
  readonly version: number;
  /** A random key. It derives the mock SCRAM salt for a user name that has no password. */
  readonly saltKey?: string | undefined;
  /** All roles. A new cluster starts with `PREDEFINED`. */
  readonly roles: readonly Role[];
  readonly members: readonly Membership[];
  readonly settings?: readonly RoleSettings[] | undefined;
  readonly defaults: readonly DefaultPrivileges[];
  readonly objects: readonly OwnedObject[];
  /** All databases. If absent, the cluster has only its initial databases. */
  readonly databases?: readonly Database[] | undefined;
  /** The subscriptions of all databases. */
  readonly subscriptions?: readonly Subscription[] | undefined;
  /** OID of the database that `objects`, `defaults` and `settings` describe. If absent, it is the first database. */
  readonly database?: number | undefined;
  /**
   * The built-in function and operator names that any user-defined routine has ever used, in any database. The list
   * only grows. It is kept here because every node caches this descriptor, so calls of other built-in names need no
   * catalog lookup.
   */
  readonly overloadedNames?: readonly string[] | undefined;
}

function predefined(oid: number, name: string): Role {
  const cannot = { isSuperuser: false, createsRoles: false, createsDatabases: false };
  return {
    oid,
    name,
    ...cannot,
    inherits: true,
    canLogin: false,
    replicates: false,
    bypassesRowSecurity: false,
    connectionLimit: -1,
  };
}

export const DATABASE_OWNER = 6171;
export const READ_ALL_DATA = 6181;
export const WRITE_ALL_DATA = 6182;
export const SIGNAL_BACKEND = 4200;
export const CHECKPOINT = 4544;
export const READ_ALL_SETTINGS = 3374;
export const READ_ALL_STATS = 3375;
export const MONITOR = 3373;
const SCAN_TABLES = 3377;

export const PREDEFINED: readonly Role[] = [
  {
    ...predefined(BOOTSTRAP, 'postgres'),
    isSuperuser: true,
    createsRoles: true,
    createsDatabases: true,
    canLogin: true,
    replicates: true,
    bypassesRowSecurity: true,
  },
  predefined(MONITOR, 'pg_monitor'),
  predefined(READ_ALL_SETTINGS, 'pg_read_all_settings'),
  predefined(READ_ALL_STATS, 'pg_read_all_stats'),
  predefined(SCAN_TABLES, 'pg_stat_scan_tables'),
  predefined(SIGNAL_BACKEND, 'pg_signal_backend'),
  predefined(CHECKPOINT, 'pg_checkpoint'),
  predefined(4569, 'pg_read_server_files'),
  predefined(4570, 'pg_write_server_files'),
  predefined(4571, 'pg_execute_server_program'),
  predefined(DATABASE_OWNER, 'pg_database_owner'),
  predefined(READ_ALL_DATA, 'pg_read_all_data'),
  predefined(WRITE_ALL_DATA, 'pg_write_all_data'),
];

const INITIAL_MEMBERSHIPS: readonly Membership[] = [
  READ_ALL_SETTINGS,
  READ_ALL_STATS,
  SCAN_TABLES,
].map((role) => ({ role, member: MONITOR, grantor: BOOTSTRAP, isAdmin: false }));

function schema(name: string, owner: number): OwnedObject {
  const own = { grantee: owner, grantor: owner, privileges: 'UC', options: '' };
  const acl = [own, { ...own, grantee: PUBLIC, privileges: 'U' }];
  return { kind: 'n', of: name, ...(owner === BOOTSTRAP ? {} : { owner }), acl };
}

function forMonitors(signature: string): OwnedObject {
  const own = { grantee: BOOTSTRAP, grantor: BOOTSTRAP, privileges: 'X', options: '' };
  return { kind: 'f', of: functionOid(signature), acl: [own, { ...own, grantee: MONITOR }] };
}

function forSuperusers(signature: string): OwnedObject {
  const own = { grantee: BOOTSTRAP, grantor: BOOTSTRAP, privileges: 'X', options: '' };
  return { kind: 'f', of: functionOid(signature), acl: [own] };
}

const BACKUP_SIGNATURE = 'pg_backup_start(25,16)';
/** EXECUTE on this function is the privilege to take backups. */
export const BACKUP_FUNCTION = functionOid(BACKUP_SIGNATURE);

/**
 * The default ACLs of built-in functions that PUBLIC may not call. They are not stored in `RolesDescriptor`, so
 * functions added here are restricted in existing clusters too.
 */
export const LIMITED_FUNCTIONS: readonly OwnedObject[] = [
  forMonitors('pg_ls_tmpdir()'),
  forMonitors('pg_ls_tmpdir(26)'),
  forMonitors('pg_ls_waldir()'),
  forSuperusers(BACKUP_SIGNATURE),
  forSuperusers('pg_hba_file_rules()'),
  forSuperusers('pg_reload_conf()'),
  forSuperusers('pg_stat_reset_conflicts()'),
  forSuperusers('pg_stat_reset_queries()'),
  forMonitors('quorate_check_catalog()'),
  forSuperusers('quorate_check_large_values()'),
  ...['', '26', '26,26', '26,26,20'].map((types) =>
    forSuperusers(`pg_stat_statements_reset(${types})`),
  ),
];

export const TEMPLATE1 = 1;
export const TEMPLATE0 = 4;

/** The default ACLs of the template databases. PUBLIC may only connect. */
export const INITIAL_TEMPLATE_ACLS: readonly OwnedObject[] = [TEMPLATE1, TEMPLATE0].map((of) => {
  const own = { grantee: BOOTSTRAP, grantor: BOOTSTRAP, privileges: 'CTc', options: '' };
  return { kind: 'd', of, acl: [{ ...own, grantee: PUBLIC, privileges: 'c' }, own] };
});

/** The roles descriptor of a new cluster, used until one is stored. */
export const INITIAL_ROLES: RolesDescriptor = {
  kind: 'roles',
  id: ROLES_ID,
  schema: 'pg_catalog',
  name: '',
  version: 0,
  roles: PREDEFINED,
  members: INITIAL_MEMBERSHIPS,
  defaults: [],
  objects: [
    schema('pg_catalog', BOOTSTRAP),
    schema('public', DATABASE_OWNER),
    schema('information_schema', BOOTSTRAP),
  ],
};
