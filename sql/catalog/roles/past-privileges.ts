/**
 * The privileges of an earlier time (ACCESS-2). A role may read an old snapshot only if it may read the data now, and
 * also might at the time of the snapshot. Otherwise a GRANT would expose the values that were removed before it.
 *
 * snapshot-privileges.ts gives each descriptor of an old snapshot its current privileges, and records its past here.
 */
import { ChangedRights } from '../../../base/kv/kv-errors.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { Descriptor, RelationDescriptor, ViewDescriptor } from '../descriptors.ts';
import { describedDatabase } from './databases.ts';
import type { RolePrivileges } from './role-privileges.ts';
import { ownedObject, privilegesOfRole } from './role-privileges.ts';
import type { RolesDescriptor } from './roles-descriptor.ts';

/** The roles at a snapshot, for one session. */
export interface PastRoles {
  readonly roles: RolesDescriptor;
  /** False if the session could not have connected to the database then, or could not have assumed its role. */
  readonly isAdmitted: boolean;
  /** True if the snapshot cannot advance, as after AS OF SYSTEM TIME. */
  readonly isHistorical: boolean;
}

interface PastRelation extends PastRoles {
  /** The relation as it was stored at the snapshot. */
  readonly relation: RelationDescriptor;
}

export interface SessionRoles {
  readonly sessionUser: { readonly oid: number; readonly isSuperuser: boolean };
  readonly clientUser: { readonly oid: number };
}

const ROLE_INQUIRY = /\bpg_has_role\b/i;
const PRIVILEGE_INQUIRY =
  /\bhas_(any_column|column|database|function|largeobject|schema|sequence|table|type)_privilege\b/i;

const PAST = new WeakMap<Descriptor, PastRelation>();
/** The views and routines whose definition at the snapshot may have shown less than the one that the reader gets. */
const REDEFINED = new WeakSet<Descriptor>();

export function notePast(readable: Descriptor, past: PastRelation): void {
  PAST.set(readable, past);
}

/** Returns undefined for a descriptor that is not from an old snapshot, or that a superuser reads. */
export function pastOf(readable: Descriptor): PastRelation | undefined {
  return PAST.get(readable);
}

export function noteRedefined(readable: Descriptor): void {
  REDEFINED.add(readable);
}

export function isRedefined(readable: Descriptor): boolean {
  return REDEFINED.has(readable);
}

/** Returns whether SQL text names a function that answers from the current roles or privileges. */
export function hasInquiry(sql: string): boolean {
  return ROLE_INQUIRY.test(sql) || PRIVILEGE_INQUIRY.test(sql);
}

/** An inquiry about a privilege always counts, because the object that it names is known only at run time. */
export function hasChangedInquiry(sql: string, past: PastRoles, caller: RolePrivileges): boolean {
  if (caller.isSuperuser) return false;
  if (PRIVILEGE_INQUIRY.test(sql)) return true;
  return ROLE_INQUIRY.test(sql) && !privilegesThen(past, caller).hasSameMemberships(caller);
}

/**
 * Returns whether a function in the text of a policy or view may answer differently than at the snapshot. A function
 * runs with its current definition, and an inquiry answers from the current roles.
 */
export function callsChangedFunction(
  { sql, uses = [] }: Pick<ViewDescriptor, 'sql' | 'uses'>,
  past: PastRoles,
  caller: RolePrivileges | undefined,
  names: { byId(id: number): Descriptor | undefined },
): boolean {
  if (caller === undefined) return false;
  if (hasChangedInquiry(sql, past, caller)) return true;
  return uses.some(({ relationId }) => {
    const used = names.byId(relationId);
    return used?.kind === 'routine' && isRedefined(used);
  });
}

/** Returns false only if `callsChangedFunction` cannot apply to the view. The use of a function lists no columns. */
export function mayCallRoutine({ sql, uses = [] }: ViewDescriptor): boolean {
  return uses.some(({ columns }) => columns.length === 0) || PRIVILEGE_INQUIRY.test(sql);
}

export function privilegesThen({ roles }: PastRoles, { oid }: RolePrivileges): RolePrivileges {
  return privilegesOfRole(roles, oid);
}

/** Returns false if the session relies on a CONNECT privilege or a SET ROLE that only the roles of `now` allow. */
export function wasAdmitted(
  then: RolesDescriptor,
  now: RolesDescriptor,
  session: SessionRoles,
): boolean {
  const { sessionUser, clientUser } = session;
  if (sessionUser.isSuperuser) return true;
  const admits = (roles: RolesDescriptor): boolean => {
    const privileges = privilegesOfRole(roles, sessionUser.oid);
    const database = ownedObject(roles, 'd', describedDatabase(roles));
    return privileges.has('d', database, 'c') && privileges.canSetRole(clientUser.oid);
  };
  return admits(then) || !admits(now);
}

/**
 * Returns the error for a privilege that the role has now, but lacked at its snapshot. An ordinary transaction can get
 * a newer snapshot instead, by a retry or a replay.
 */
export function deniedThen(
  { isHistorical }: Pick<PastRoles, 'isHistorical'>,
  denial: SqlError,
  detail = 'The role did not have the privilege at the requested time.',
): Error {
  if (!isHistorical) return new ChangedRights();
  return denial.with({ detail, hint: 'Read a later time, or read it as a superuser.' });
}

export function redefinedSince(past: Pick<PastRoles, 'isHistorical'>, denial: SqlError): Error {
  return deniedThen(
    past,
    denial,
    'Its definition, or something that it depends on, has changed since the requested time.',
  );
}
