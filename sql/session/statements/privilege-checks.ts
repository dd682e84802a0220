/**
 * Privilege checks for statements that have no plan: COPY, LOCK TABLE, maintenance and range commands. They fail with
 * 42501.
 */
import type { RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { notOwner, permissionDenied } from '../../catalog/roles/denials.ts';
import { requirePrivilege, relationPrivileges } from '../../catalog/roles/relation-privileges.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { ownedObject, privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import { CHECKPOINT, MONITOR } from '../../catalog/roles/roles-descriptor.ts';
import { isFilteredByRowSecurity } from '../../catalog/tables/row-security.ts';
import { functionOf } from '../../catalog/system/function-rows.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { PrivilegeContext, SessionWith } from '../state/session-context.ts';

/** Returns the user's privileges, or undefined for a superuser. */
function nonSuperuserPrivileges({ settings, roles }: PrivilegeContext): RolePrivileges | undefined {
  const { oid, isSuperuser } = settings.config.user;
  return isSuperuser ? undefined : privilegesOfRole(roles, oid);
}

/** Checks INSERT (`a`) or SELECT (`r`) on the columns in `ordinals`. If there are none, any column will do. */
export function requireColumnPrivilege(
  ctx: PrivilegeContext,
  table: TableDescriptor,
  letter: 'a' | 'r',
  ordinals: readonly number[],
): void {
  const privileges = nonSuperuserPrivileges(ctx);
  const names = ordinals.map((ordinal) => table.columns[ordinal]?.name ?? '');
  if (privileges !== undefined) requirePrivilege(privileges, table, letter, names);
}

/**
 * Checks EXECUTE on a built-in function at run time. The function calls this itself, because a default or a check may
 * call it for any user.
 */
export function requireExecutePrivilege(
  ctx: PrivilegeContext,
  name: string,
  types: readonly SqlType[],
): void {
  const privileges = nonSuperuserPrivileges(ctx);
  const oid = functionOf(name, types);
  if (oid !== undefined && privileges?.mayCall(oid) === false)
    throw permissionDenied('function', name);
}

/**
 * Returns whether row security policies filter the table for this user. Fails with 42501 if they would and
 * `row_security` is off.
 */
export function isFilteredForSession(ctx: PrivilegeContext, table: TableDescriptor): boolean {
  return isFilteredByRowSecurity(table, nonSuperuserPrivileges(ctx), ctx.settings.config);
}

export function mayReadAllRows(ctx: PrivilegeContext, table: TableDescriptor): boolean {
  const privileges = nonSuperuserPrivileges(ctx);
  if (privileges === undefined) return true;
  return (
    privileges.canUse(table.schema) &&
    relationPrivileges(privileges, table).includes('r') &&
    !isFilteredByRowSecurity(table, privileges, { isRowSecurityOn: true })
  );
}

/**
 * Checks a role's privilege for LOCK TABLE. ACCESS SHARE requires SELECT, and every stronger mode requires a privilege
 * that modifies the relation.
 */
export function requireLockPrivilege(
  ctx: PrivilegeContext,
  relation: RelationDescriptor,
  mode: string,
  roleOid: number | undefined,
): void {
  if (roleOid === undefined) return;
  const isUser = roleOid === ctx.settings.config.user.oid;
  const privileges = isUser ? nonSuperuserPrivileges(ctx) : privilegesOfRole(ctx.roles, roleOid);
  if (privileges === undefined || privileges.isSuperuser) return;
  const changing = mode === 'row exclusive' ? 'awdD' : 'wdD';
  const enough = mode === 'access share' ? 'r' : changing;
  const has = relationPrivileges(privileges, relation);
  if (!Array.from(enough).some((letter) => has.includes(letter))) {
    throw permissionDenied(relation.kind, relation.name);
  }
}

export function requireOwner(ctx: PrivilegeContext, relation: RelationDescriptor): void {
  if (!owns(ctx, relation)) throw notOwner(relation.kind, relation.name);
}

export function owns(ctx: PrivilegeContext, relation: RelationDescriptor): boolean {
  return nonSuperuserPrivileges(ctx)?.owns(relation) !== false;
}

export function ownsDatabase(ctx: PrivilegeContext & SessionWith<'shared.catalogCache'>): boolean {
  const database = ownedObject(ctx.roles, 'd', ctx.shared.catalogCache.database);
  return nonSuperuserPrivileges(ctx)?.owns(database) !== false;
}

/**
 * Returns whether the user owns the relation or the database. Otherwise warns that VACUUM or ANALYZE skips the
 * relation.
 */
export function mayMaintain(
  ctx: PrivilegeContext & SessionWith<'warn' | 'shared.catalogCache'>,
  relation: RelationDescriptor,
  command: 'vacuum' | 'analyze',
): boolean {
  if (owns(ctx, relation) || ownsDatabase(ctx)) return true;
  const who = 'only table or database owner';
  ctx.warn(SQLSTATE.WARNING, `skipping "${relation.name}" --- ${who} can ${command} it`);
  return false;
}

export function requireCheckpointPrivilege(ctx: PrivilegeContext): void {
  if (nonSuperuserPrivileges(ctx)?.hasPrivilegesOf(CHECKPOINT) !== false) return;
  throw notSuperuser('or have privileges of pg_checkpoint to do CHECKPOINT');
}

export function requireMonitorPrivilege(ctx: PrivilegeContext): void {
  if (nonSuperuserPrivileges(ctx)?.hasPrivilegesOf(MONITOR) !== false) return;
  throw notSuperuser("or have privileges of pg_monitor to see the cluster's status").with({
    hint: 'A superuser can allow it with GRANT pg_monitor TO role_name.',
  });
}

/** Requires a superuser for commands on ranges, nodes and backups, which have no matching privilege in PostgreSQL. */
export function requireSuperuser(ctx: PrivilegeContext, why = 'to move ranges'): void {
  if (nonSuperuserPrivileges(ctx) !== undefined) throw notSuperuser(why);
}

function notSuperuser(why: string): SqlError {
  return new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, `must be superuser ${why}`);
}
