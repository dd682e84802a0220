/** ALTER DEFAULT PRIVILEGES, which sets the privileges of the objects that a role creates in the future. */
import type { Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterDefaultPrivileges } from '../../parser/ast/ast-roles.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Acl } from '../../catalog/roles/acl.ts';
import { PUBLIC, changedAcl, defaultAcl, sameAcl, sortedAcl } from '../../catalog/roles/acl.ts';
import { lettersOf, withoutMaintain } from './grants.ts';
import { DEFAULT_KINDS } from './owners.ts';
import { granteeOid, requireRole } from '../../ddl/names/role-names.ts';
import type { DefaultPrivileges, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';

const KINDS: Readonly<Record<string, DefaultPrivileges['kind']>> = {
  table: 'r',
  sequence: 'S',
  function: 'f',
  type: 'T',
  schema: 'n',
  'large object': 'L',
};

export function* alterDefaultPrivileges(
  editor: SchemaEditor,
  statement: AlterDefaultPrivileges,
): Steps<void> {
  const roles = yield* editor.newestRoles();
  const rights = yield* editor.userPrivileges();
  const kind = KINDS[statement.target] ?? 'r';
  const to = statement.grantees.map((spec) => granteeOid(editor, roles, spec));
  const { isGrant, isOption } = statement;
  const privileges = kind === 'r' ? withoutMaintain(editor, statement) : statement.privileges;
  if (isGrant && isOption && to.includes(PUBLIC)) {
    const message = 'grant options can only be granted to roles';
    throw new SqlError(SQLSTATE.INVALID_GRANT_OPERATION, message);
  }
  const noun = kind === 'r' ? 'relation' : statement.target;
  const letters = lettersOf(DEFAULT_KINDS[kind], privileges, noun);
  const current = { name: '', who: 'current', position: 0 } as const;
  const specs = statement.roles.length === 0 ? [current] : statement.roles;
  const owners = specs.map((spec) => requireRole(editor, roles, spec).oid);
  if (!owners.every((owner) => rights.hasPrivilegesOf(owner))) {
    const message = 'permission denied to change default privileges';
    throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
  }
  if ((kind === 'n' || kind === 'L') && statement.schemas.length > 0) {
    const message = `cannot use IN SCHEMA clause when using GRANT/REVOKE ON ${noun.toUpperCase()}S`;
    throw new SqlError(SQLSTATE.INVALID_GRANT_OPERATION, message);
  }
  const schemas: (string | undefined)[] = statement.schemas.map(({ name }) => name);
  for (const schema of schemas) yield* editor.requireSchema(schema ?? '');
  for (const role of owners) {
    for (const schema of schemas.length === 0 ? [undefined] : schemas) {
      const place = { role, schema, kind, oid: yield* editor.newObjectId() };
      const grant = (acl: Acl): Acl =>
        to.reduce<Acl>((all, grantee) => {
          const { cascade } = statement;
          const change = {
            isGrant,
            grantee,
            grantor: role,
            privileges: letters,
            isOption,
            cascade,
          };
          return changedAcl(all, role, change);
        }, acl);
      yield* editor.editRoles((before) => changed(before, place, grant));
    }
  }
}

function changed(
  roles: RolesDescriptor,
  place: Omit<DefaultPrivileges, 'acl'>,
  change: (acl: Acl) => Acl,
): RolesDescriptor {
  const { role, schema, kind } = place;
  const known = roles.defaults.find(
    (each) => each.role === role && each.schema === schema && each.kind === kind,
  );
  // Per-schema defaults are added to the global defaults, so they start from an empty ACL.
  const base = schema === undefined ? defaultAcl(DEFAULT_KINDS[kind], role) : [];
  const acl = sortedAcl(change(known?.acl ?? base));
  const others = roles.defaults.filter((each) => each !== known);
  if (sameAcl(acl, base)) return { ...roles, defaults: others };
  return { ...roles, defaults: [...others, { ...place, ...known, acl }] };
}
