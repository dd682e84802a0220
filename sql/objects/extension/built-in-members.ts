/**
 * The members of the extensions in sql/extensions/built-in.ts stand for built-in functions. A call can reach such a
 * function without its member, for example as `pg_catalog.crypt`, so the function must have the member's privileges.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Owned } from '../../catalog/roles/role-privileges.ts';
import { ownedObject } from '../../catalog/roles/role-privileges.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { functionOf } from '../../catalog/system/function-rows.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { isBuiltInMember } from '../../extensions/all-extensions.ts';
import { withObject } from '../role/owners.ts';

function builtInOid(member: RoutineDescriptor): number | undefined {
  return isBuiltInMember(member) ? functionOf(member.name, inputTypes(member)) : undefined;
}

export function* privilegesOfBuiltIn(
  editor: SchemaEditor,
  member: RoutineDescriptor,
): Steps<Owned> {
  const oid = builtInOid(member);
  return oid === undefined ? {} : { acl: ownedObject(yield* editor.roles(), 'f', oid).acl };
}

/** Call this when a routine changes, or without `after` when it is dropped. */
export function* copyPrivilegesToBuiltIn(
  editor: SchemaEditor,
  before: RoutineDescriptor,
  after?: Owned,
): Steps<void> {
  const of = before.acl === after?.acl ? undefined : builtInOid(before);
  if (of !== undefined)
    yield* editor.editRoles((roles) => withObject(roles, { kind: 'f', of, acl: after?.acl }));
}
