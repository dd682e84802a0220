/**
 * Roles, who is a member of which, and what is said of owners and privileges of all that has no descriptor of its own:
 * one descriptor, which is there from the first statement about a role on. All nodes keep it at hand, and hear of its
 * changes as of those of a table.
 */
import { functionOid } from '../system/function-oids.ts';
import { PUBLIC } from './acl.ts';
import type { Acl, AclKind } from './acl.ts';

/** PostgreSQL's number of pg_authid, which no descriptor has. */
export const ROLES_ID = 1260;

/** The role that may do everything, and owns what has no other owner. */
export const BOOTSTRAP = 10;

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
  /** -1: as many as the node takes. */
  readonly connectionLimit: number;
  /** SCRAM-SHA-256 or MD5, as PostgreSQL keeps it. */
  readonly password?: string | undefined;
  /** Of the password: microseconds since 2000-01-01 UTC. */
  readonly validUntil?: bigint | undefined;
}

/** What sessions begin with: `name=value`, for each. */
export interface RoleSettings {
  /** 0: of all. */
  readonly role: number;
  /** IN DATABASE: it comes before what is said of all databases. */
  readonly isOfDatabase: boolean;
  readonly values: readonly string[];
}

export interface Membership {
  readonly role: number;
  readonly member: number;
  readonly grantor: number;
  readonly isAdmin: boolean;
}

/** ALTER DEFAULT PRIVILEGES, for what `role` makes. */
export interface DefaultPrivileges {
  readonly oid: number;
  readonly role: number;
  /** Undefined: in any schema. */
  readonly schema?: string | undefined;
  /** As pg_default_acl has it: relations, sequences, functions, types, schemas. */
  readonly kind: 'r' | 'S' | 'f' | 'T' | 'n';
  readonly acl: Acl;
}

/** Something without descriptor of which the owner or the privileges are not those it begins with. */
export interface OwnedObject {
  readonly kind: ObjectKind;
  /** A schema's name; of others the OID. */
  readonly of: string | number;
  readonly owner?: number | undefined;
  readonly acl?: Acl | undefined;
}

/** Database, function, schema, type; `e` is an extension, which has no privileges. */
export type ObjectKind = Extract<AclKind, 'd' | 'f' | 'n' | 'T'> | 'e';

/** What is said of one database alone. */
export interface DatabaseParts {
  readonly objects: readonly OwnedObject[];
  readonly defaults: readonly DefaultPrivileges[];
  readonly settings: readonly RoleSettings[];
}

/** Its owner and privileges are those of an `OwnedObject`. */
export interface Database {
  readonly oid: number;
  readonly name: string;
  readonly isTemplate: boolean;
  readonly allowsConnections: boolean;
  /** -1: as many as the node takes. */
  readonly connectionLimit: number;
  /** It has the extension pg_stat_statements. */
  readonly countsStatements?: boolean | undefined;
  /** Missing: the roles are about this one (databases.ts). */
  readonly parts?: DatabaseParts | undefined;
}

export interface RolesDescriptor {
  readonly kind: 'roles';
  readonly id: typeof ROLES_ID;
  readonly schema: 'pg_catalog';
  readonly name: '';
  readonly version: number;
  /** Random. The salt that a name without password is answered with follows from it. */
  readonly saltKey?: string | undefined;
  /** Those that were made, or changed; the others are `PREDEFINED`. */
  readonly roles: readonly Role[];
  readonly members: readonly Membership[];
  readonly settings?: readonly RoleSettings[] | undefined;
  readonly defaults: readonly DefaultPrivileges[];
  readonly objects: readonly OwnedObject[];
  /** Missing: those that a cluster begins with. */
  readonly databases?: readonly Database[] | undefined;
  /** The OID of the one that `objects`, `defaults` and `settings` are about; missing: the first. */
  readonly database?: number | undefined;
  /**
   * Names of built-in functions and operators that a user-defined routine has had, in any database. The list only grows.
   * It is kept here because every node has this descriptor, so calls of other built-in names need no catalog lookup.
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
const MONITOR = 3373;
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

const FIRST_MEMBERS: readonly Membership[] = [READ_ALL_SETTINGS, READ_ALL_STATS, SCAN_TABLES].map(
  (role) => ({ role, member: MONITOR, grantor: BOOTSTRAP, isAdmin: false }),
);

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

/** Functions that not everybody may call, unless a GRANT says so: not in `RolesDescriptor`, so that new ones count too. */
export const LIMITED_FUNCTIONS: readonly OwnedObject[] = [
  forMonitors('pg_ls_tmpdir()'),
  forMonitors('pg_ls_tmpdir(26)'),
  forSuperusers('pg_hba_file_rules()'),
  forSuperusers('pg_reload_conf()'),
  ...['', '26', '26,26', '26,26,20'].map((types) =>
    forSuperusers(`pg_stat_statements_reset(${types})`),
  ),
];

export const TEMPLATE1 = 1;
export const TEMPLATE0 = 4;

/** Others may connect, and no more, unless a GRANT says so. */
export const FIRST_TEMPLATES: readonly OwnedObject[] = [TEMPLATE1, TEMPLATE0].map((of) => {
  const own = { grantee: BOOTSTRAP, grantor: BOOTSTRAP, privileges: 'CTc', options: '' };
  return { kind: 'd', of, acl: [{ ...own, grantee: PUBLIC, privileges: 'c' }, own] };
});

/** As long as nobody has said anything. */
export const FIRST_ROLES: RolesDescriptor = {
  kind: 'roles',
  id: ROLES_ID,
  schema: 'pg_catalog',
  name: '',
  version: 0,
  roles: PREDEFINED,
  members: FIRST_MEMBERS,
  defaults: [],
  objects: [
    schema('pg_catalog', BOOTSTRAP),
    schema('public', DATABASE_OWNER),
    schema('information_schema', BOOTSTRAP),
  ],
};
