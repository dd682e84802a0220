/**
 * Decides which roles are subject to a table's row security policies, and lists the objects that the policies depend
 * on.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  PolicyCondition,
  PolicyDescriptor,
  RowSecurity,
  TableDescriptor,
} from '../descriptors.ts';
import type { RolePrivileges } from '../roles/role-privileges.ts';
import { pastOf, privilegesThen } from '../roles/past-privileges.ts';

export const NO_ROW_SECURITY: RowSecurity = { isEnabled: false, isForced: false, policies: [] };

/** Returns the settings to store, or undefined if they are all defaults. */
export function storedRowSecurity(security: RowSecurity): RowSecurity | undefined {
  const { isEnabled, isForced, policies } = security;
  return isEnabled || isForced || policies.length > 0 ? security : undefined;
}

/** Checks whether policies apply to a role now or, for a table of an old snapshot, applied then (ACCESS-2). */
export function isSubjectToPolicies(
  table: TableDescriptor,
  privileges: RolePrivileges | undefined,
): privileges is RolePrivileges {
  return doPoliciesApply(table, privileges) || pastPoliciesOf(table, privileges) !== undefined;
}

/** Returns the table and the role as of an old snapshot, if the table's policies applied to the role then. */
export function pastPoliciesOf(
  table: TableDescriptor,
  now: RolePrivileges | undefined,
): { readonly table: TableDescriptor; readonly privileges: RolePrivileges } | undefined {
  const past = pastOf(table);
  if (past?.relation.kind !== 'table' || now === undefined || now.isSuperuser) return undefined;
  const privileges = privilegesThen(past, now);
  return doPoliciesApply(past.relation, privileges)
    ? { table: past.relation, privileges }
    : undefined;
}

/**
 * Checks whether the table's own policies apply to a role. Superusers and roles with BYPASSRLS are exempt, and so is the
 * owner unless row security is forced. Undefined `privileges` means unrestricted access.
 */
export function doPoliciesApply(
  table: TableDescriptor,
  privileges: RolePrivileges | undefined,
): boolean {
  const { rowSecurity } = table;
  if (rowSecurity?.isEnabled !== true || privileges === undefined) return false;
  if (privileges.isSuperuser || privileges.bypassesRowSecurity) return false;
  return rowSecurity.isForced || !privileges.owns(table);
}

/**
 * Checks whether the table's policies filter a role's reads and writes. Fails with 42501 if they would but
 * `row_security` is off.
 */
export function isFilteredByRowSecurity(
  table: TableDescriptor,
  privileges: RolePrivileges | undefined,
  { isRowSecurityOn }: { readonly isRowSecurityOn: boolean },
): privileges is RolePrivileges {
  if (!isSubjectToPolicies(table, privileges)) return false;
  if (isRowSecurityOn) return true;
  const message = `query would be affected by row-level security policy for table "${table.name}"`;
  const hint =
    "To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY.";
  const isOwner = privileges.owns(table);
  throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message, isOwner ? { hint } : {});
}

export function conditionsIn({ using, check }: PolicyDescriptor): readonly PolicyCondition[] {
  return [using, check].filter((each) => each !== undefined);
}

/** Returns the distinct ids of the other objects that the table's policies name. */
export function readByPolicies({ id, rowSecurity }: TableDescriptor): readonly number[] {
  const uses = (rowSecurity?.policies ?? []).flatMap(conditionsIn).flatMap((each) => each.uses);
  const ids = new Set(uses.map(({ relationId }) => relationId));
  ids.delete(id);
  return [...ids];
}
