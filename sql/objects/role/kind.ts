/**
 * Roles as catalog objects. All databases share them, so what depends on a role is not in the graph of one database. As
 * in PostgreSQL, those dependencies are kept apart (role-uses.ts), and DROP ROLE has no CASCADE.
 */
import { withoutSettingsOf } from '../../catalog/roles/databases.ts';
import { roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type { Role } from '../../catalog/roles/roles-descriptor.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { ObjectKind } from '../../ddl/object-kind.ts';
import { rejectIfRoleInUse } from './role-changes.ts';
import { noDependencies } from '../common-operations.ts';

export const ROLE_KIND: ObjectKind<Role> = {
  *find({ catalog }, { id }) {
    return roleWithOid(yield* catalog.roles(), id);
  },
  catalogAddress: ({ id }) => [CLASS.role, id],
  describe: (_editor, { name }) => `role ${name}`,
  impliedDependencies: noDependencies,
  setComment: ({ catalog }, { oid }, text) =>
    catalog.entries.writeComment({ catalog: CLASS.role, object: oid, text }),

  *drop(editor, role) {
    const { oid } = role;
    const roles = yield* editor.rolesInTxn();
    yield* rejectIfRoleInUse(editor, roles, role);
    yield* ROLE_KIND.setComment(editor, role, undefined);
    yield* editor.writeRoles({
      ...withoutSettingsOf(roles, oid),
      roles: roles.roles.filter((each) => each.oid !== oid),
      members: roles.members.filter((each) => each.role !== oid && each.member !== oid),
    });
  },
};
