/**
 * Object ownership. The creator of an object owns it, and its initial ACL comes from the creator's default privileges.
 * An object of the bootstrap superuser with the built-in ACL stores neither owner nor ACL.
 */
import type { Steps } from '../../../src/base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { RoleSpec } from '../../parser/ast/ast-roles.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { SchemaEditor } from '../schema-change.ts';
import { TableBuilder } from '../../catalog/table-builder.ts';
import type { Acl, AclKind } from '../../catalog/roles/acl.ts';
import { changedAcl, defaultAcl, sameAcl } from '../../catalog/roles/acl.ts';
import { newOwner } from './role-names.ts';
import type { Owned } from '../../catalog/roles/role-privileges.ts';
import {
  columnsWithOwner,
  withOwner,
  ownedObject,
  ownerOf,
} from '../../catalog/roles/role-privileges.ts';
import type {
  DefaultPrivileges,
  ObjectKind,
  OwnedObject,
  RolesDescriptor,
} from '../../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import { TEMPORARY_SCHEMA } from '../../catalog/temporary/temporary-ids.ts';
import type { Ownable } from '../../catalog/descriptors.ts';

export const DEFAULT_KINDS: Readonly<Record<DefaultPrivileges['kind'], AclKind>> = {
  r: 'r',
  S: 's',
  f: 'f',
  T: 'T',
  n: 'n',
};

/** Returns the owner and initial ACL for an object that the current user creates. */
export function* ownedByUser(
  editor: SchemaEditor,
  kind: DefaultPrivileges['kind'],
  schema: string | undefined,
): Steps<Owned> {
  return yield* ownedBy(editor, editor.ports.user.oid, kind, schema);
}

export function* ownedBy(
  editor: SchemaEditor,
  owner: number,
  kind: DefaultPrivileges['kind'],
  schema: string | undefined,
): Steps<Owned> {
  const known = yield* editor.ports.catalog.roles();
  if (owner === BOOTSTRAP && known.defaults.length === 0) return {};
  // Reading the roles in the transaction makes it conflict with a concurrent DROP ROLE.
  const roles = schema === TEMPORARY_SCHEMA ? known : yield* editor.rolesInTxn();
  const acl = initialAcl(roles, { owner, kind, schema });
  return owned(owner, acl);
}

/**
 * Computes a new object's ACL by adding the per-schema default privileges to the global ones. Returns undefined if the
 * result is the built-in ACL for this kind of object.
 */
function initialAcl(
  { defaults }: RolesDescriptor,
  made: { owner: number; kind: DefaultPrivileges['kind']; schema: string | undefined },
): Acl | undefined {
  const { owner, kind, schema } = made;
  const said = defaults.filter((each) => each.role === owner && each.kind === kind);
  const general = said.find((each) => each.schema === undefined)?.acl;
  const inSchema = said.find((each) => each.schema !== undefined && each.schema === schema)?.acl;
  if (general === undefined && inSchema === undefined) return undefined;
  const builtIn = defaultAcl(DEFAULT_KINDS[kind], owner);
  const acl = (inSchema ?? []).reduce<Acl>((all, item) => {
    const { grantee, grantor, privileges, options } = item;
    const change = { isGrant: true, grantee, grantor, cascade: false };
    const plain = changedAcl(all, owner, { ...change, privileges, isOption: false });
    return options === ''
      ? plain
      : changedAcl(plain, owner, { ...change, privileges: options, isOption: true });
  }, general ?? builtIn);
  return sameAcl(acl, builtIn) ? undefined : acl;
}

/** Builds the ownership fields of a descriptor, omitting the default values. */
export function owned(owner: number, acl: Acl | undefined): Owned {
  return {
    ...(owner === BOOTSTRAP ? {} : { owner }),
    ...(acl === undefined ? {} : { acl }),
  };
}

export function* changeOwner(editor: SchemaEditor, object: Ownable, spec: RoleSpec): Steps<void> {
  const owner = yield* ownerAfter(editor, object, spec);
  if (owner !== undefined) yield* setOwner(editor, object, owner);
}

/**
 * Checks the privileges for an ownership change and returns the new owner's OID. Returns undefined if the role already
 * owns the object.
 */
export function* ownerAfter(
  editor: SchemaEditor,
  object: Ownable,
  spec: RoleSpec,
): Steps<number | undefined> {
  const role = yield* newOwner(editor, spec);
  if (role.oid === ownerOf(object)) return undefined;
  if (object.kind === 'sequence' && object.ownedBy !== undefined) {
    const table = yield* editor.ports.catalog.descriptorInTxn(object.ownedBy.tableId);
    throw new SqlError(
      SQLSTATE.FEATURE_NOT_SUPPORTED,
      `cannot change owner of sequence "${object.name}"`,
      { detail: `Sequence "${object.name}" is linked to table "${table?.name}".` },
    );
  }
  yield* editor.requireOwner(object);
  if (!(yield* editor.userPrivileges()).isSuperuser) {
    yield* editor.requireCreatePrivilege(object.schema, role.oid);
  }
  return role.oid;
}

export function* alterSchemaOwner(editor: SchemaEditor, name: string, spec: RoleSpec): Steps<void> {
  yield* editor.requireSchema(name);
  yield* editor.requireSchemaOwner(name);
  const role = yield* newOwner(editor, spec);
  yield* editor.requireCreateSchemaPrivilege();
  yield* editor.writeRoles(withObjectOwner(yield* editor.rolesInTxn(), 'n', name, role.oid));
}

export function* setOwner(editor: SchemaEditor, object: Ownable, owner: number): Steps<void> {
  const { owner: to, acl } = withOwner(object, owner);
  const after = { owner: to, acl };
  switch (object.kind) {
    case 'table': {
      const builder = TableBuilder.change(object);
      yield* setTableOwner(editor, object, builder, owner);
      yield* editor.writeTable(builder.finish());
      return;
    }
    case 'sequence':
      yield* editor.changeSequence(object, after);
      return;
    case 'view': {
      const columns = columnsWithOwner(object.columns, ownerOf(object), owner);
      const version = object.version + 1;
      yield* editor.writeView({ ...object, ...after, columns, version }, object);
      return;
    }
    case 'type':
    case 'collation':
    case 'text search configuration':
    case 'text search dictionary':
    case 'routine':
      yield* editor.writeType({ ...object, ...after, version: object.version + 1 });
  }
}

/** Changes the owner of a table and of the sequences that its columns own. */
export function* setTableOwner(
  editor: SchemaEditor,
  before: TableDescriptor,
  builder: TableBuilder,
  owner: number,
): Steps<void> {
  builder.setOwner(owner);
  for (const sequence of yield* editor.sequencesOf(before.columns)) {
    yield* setOwner(editor, sequence, owner);
  }
}

/** Changes the owner of an object that has no descriptor of its own, such as a schema or database. */
export function withObjectOwner(
  roles: RolesDescriptor,
  kind: ObjectKind,
  of: string | number,
  owner: number,
): RolesDescriptor {
  const before = ownedObject(roles, kind, of);
  return withObject(roles, { ...before, ...withOwner(before, owner) });
}

export function withObject(roles: RolesDescriptor, object: OwnedObject): RolesDescriptor {
  const isSame = (each: OwnedObject): boolean => each.kind === object.kind && each.of === object.of;
  const others = roles.objects.filter((each) => !isSame(each));
  const isPlain = object.owner === undefined && object.acl === undefined;
  return { ...roles, objects: isPlain ? others : [...others, object] };
}

/** Removes the ownership and privilege entries of a dropped object. */
export function withoutObject(
  roles: RolesDescriptor,
  kind: ObjectKind,
  of: string | number,
): RolesDescriptor {
  return {
    ...roles,
    objects: roles.objects.filter((each) => each.kind !== kind || each.of !== of),
    defaults: roles.defaults.filter((each) => kind !== 'n' || each.schema !== of),
  };
}

/** Updates a schema's ownership, privileges and default privileges for its new name. */
export function withSchemaName(roles: RolesDescriptor, name: string, to: string): RolesDescriptor {
  const isAbout = (each: OwnedObject): boolean => each.kind === 'n' && each.of === name;
  const isSaid =
    roles.objects.some(isAbout) || roles.defaults.some(({ schema }) => schema === name);
  if (!isSaid) return roles;
  return {
    ...roles,
    objects: roles.objects.map((each) => (isAbout(each) ? { ...each, of: to } : each)),
    defaults: roles.defaults.map((each) => (each.schema === name ? { ...each, schema: to } : each)),
  };
}
