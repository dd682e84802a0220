/** The privileges that a role has on a relation and on its columns. */
import type { RelationDescriptor } from '../descriptors.ts';
import { columnsByName } from '../descriptors.ts';
import { systemPrivileges } from '../system/system-privileges.ts';
import { isSystemRelation } from '../system/system-table.ts';
import { kindOf } from '../tables/table-kinds.ts';
import { permissionDenied } from './denials.ts';
import type { RolePrivileges } from './role-privileges.ts';
import { deniedThen, pastOf, privilegesThen } from './past-privileges.ts';

/**
 * Checks whether the role has the privilege on all of the named columns or, if none is named, on any column. For a
 * relation of an old snapshot, it must also have had it at that time (ACCESS-2).
 */
export function hasPrivilege(
  privileges: RolePrivileges,
  relation: RelationDescriptor,
  letter: string,
  names: readonly string[],
): boolean {
  return (
    isGranted(privileges, relation, letter, names) &&
    wasGranted(privileges, relation, letter, names)
  );
}

function wasGranted(
  privileges: RolePrivileges,
  relation: RelationDescriptor,
  letter: string,
  names: readonly string[],
): boolean {
  const past = pastOf(relation);
  if (past === undefined || privileges.isSuperuser) return true;
  if (!past.isAdmitted) return false;
  return isGranted(privilegesThen(past, privileges), past.relation, letter, names);
}

function isGranted(
  privileges: RolePrivileges,
  relation: RelationDescriptor,
  letter: string,
  names: readonly string[],
): boolean {
  if (relationPrivileges(privileges, relation).includes(letter)) return true;
  const granted = columnsByName(relation).flatMap(({ name, acl }) => {
    return acl !== undefined && privileges.grantedBy(acl).includes(letter) ? [name] : [];
  });
  return names.length === 0 ? granted.length > 0 : names.every((name) => granted.includes(name));
}

/** Throws 42501 unless `hasPrivilege` is true. */
export function requirePrivilege(
  privileges: RolePrivileges,
  relation: RelationDescriptor,
  letter: string,
  names: readonly string[],
): void {
  if (hasPrivilege(privileges, relation, letter, names)) return;
  const denial = permissionDenied(kindOf(relation), relation.name);
  const past = pastOf(relation);
  if (past === undefined || !isGranted(privileges, relation, letter, names)) throw denial;
  throw deniedThen(past, denial);
}

/** Returns the ACL letters of the role's privileges on the relation as a whole. */
export function relationPrivileges(
  privileges: RolePrivileges,
  relation: RelationDescriptor,
): string {
  if (isSystemRelation(relation)) return systemPrivileges(relation, privileges);
  return privileges.privileges(relation.kind === 'sequence' ? 's' : 'r', relation);
}
