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
import { must } from '../../../base/assert.ts';
import { edgesAround } from '../../ddl/dependency-graph.ts';
import { isExtensionFunction } from '../../functions/extension-functions.ts';

function builtInOid(member: RoutineDescriptor): number | undefined {
  return isBuiltInMember(member) ? functionOf(member.name, inputTypes(member)) : undefined;
}

/** Returns the member that stands for a built-in function, if its extension is installed. */
export function* memberOfBuiltIn(
  editor: SchemaEditor,
  name: string,
  oid: number,
): Steps<RoutineDescriptor | undefined> {
  if (!isExtensionFunction(name)) return undefined;
  return (yield* editor.catalog.scans.all())
    .filter((each) => each.kind === 'routine')
    .find((each) => each.name === name && builtInOid(each) === oid);
}

/**
 * Checks whether a new function may take a member's place. Older releases, and therefore their dumps, allow a function
 * with the signature of a built-in extension's. The member must be unused, and the user must own the extension.
 */
export function* isDisplaceable(editor: SchemaEditor, member: RoutineDescriptor): Steps<boolean> {
  const { id, acl, extensionOid } = member;
  if (!isBuiltInMember(member) || acl !== undefined) return false;
  const extension = ownedObject(yield* editor.roles(), 'e', must(extensionOid));
  if (!(yield* editor.userPrivileges()).owns(extension)) return false;
  return (yield* edgesAround(editor, id)).every(({ from }) => from.id === id);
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
  if (of === undefined) return;
  // The function stays callable, so the extension's owner must not lift a superuser's REVOKE by dropping the member.
  if (after !== undefined || (yield* editor.userPrivileges()).isSuperuser)
    yield* editor.editRoles((roles) => withObject(roles, { kind: 'f', of, acl: after?.acl }));
}
