/** CREATE, ALTER and DROP ROLE, and granting and revoking role membership. */
import type { Steps } from '../../../base/steps.ts';
import { addressAt } from '../../catalog/dependencies.ts';
import { requireDatabase, rolesIn } from '../../catalog/roles/databases.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { privilegesOfRole, roleNamed } from '../../catalog/roles/role-privileges.ts';
import type { Membership, Role, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { BOOTSTRAP, DATABASE_OWNER, PREDEFINED } from '../../catalog/roles/roles-descriptor.ts';
import { dropAll } from '../../ddl/drop.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  AlterRole,
  CreateRole,
  DropRole,
  GrantRole,
  RoleOption,
  RoleSpec,
  MembershipOptions,
} from '../../parser/ast/ast-roles.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { passwordToStore } from './passwords.ts';
import { requireRole, newRoleName, noRole } from '../../ddl/names/role-names.ts';
import { changedSettings } from './role-settings.ts';
import { describeUse, usesElsewhere, usesOfRole } from './role-uses.ts';
import { denied } from '../../catalog/roles/denials.ts';
import { largeObjectUses, markRoleDropped } from '../large-object/statements.ts';

const DEFAULT_ATTRIBUTES = {
  isSuperuser: false,
  createsRoles: false,
  createsDatabases: false,
  replicates: false,
  inherits: true,
  canLogin: false,
  bypassesRowSecurity: false,
  connectionLimit: -1,
};
const USES_SHOWN_MAX = 100;

// -- CREATE and ALTER ----------------------------------------------------------------------------------------------

export function* createRole(editor: SchemaEditor, statement: CreateRole): Steps<void> {
  const name = newRoleName(editor, statement.role);
  const newest = yield* editor.newestRoles();
  const options = optionsByName(editor, statement.options);
  const changes = yield* attributesOf(editor, options);
  const privileges = yield* editor.userPrivileges();
  const role: Role = {
    ...DEFAULT_ATTRIBUTES,
    canLogin: statement.word === 'user',
    ...changes,
    oid: 0,
    name,
  };
  // Migrations often catch the error for an existing role. It must not leave the roles in their read set.
  checkCreation(privileges, newest, role);
  const roles = yield* editor.lockedRoles();
  checkCreation(privileges, roles, role);
  const oid = yield* editor.newObjectId();
  let after: RolesDescriptor = { ...roles, roles: [...roles.roles, { ...role, oid }] };
  const add = (of: readonly RoleSpec[], members: readonly RoleSpec[], isAdmin: boolean): void => {
    const options = isAdmin ? { admin: true } : {};
    const change = { isGrant: true, isAlterGroup: false, options, grantor: editor.ports.user.oid };
    after = changedMembers(editor, after, { ...change, roles: of, members });
  };
  const self = { name, position: 0 };
  add(options.get('in role')?.roles ?? [], [self], false);
  add([self], options.get('admin')?.roles ?? [], true);
  add([self], options.get('role')?.roles ?? [], false);
  yield* editor.writeRoles(after);
}

function checkCreation(privileges: RolePrivileges, roles: RolesDescriptor, role: Role): void {
  if (!privileges.isSuperuser) {
    if (role.isSuperuser) throw denied('must be superuser to create superusers');
    if (role.replicates) throw denied('must be superuser to create replication users');
    if (role.bypassesRowSecurity) throw denied('must be superuser to create bypassrls users');
    if (!createsRoles(privileges, roles)) throw denied('permission denied to create role');
  }
  if (roleNamed(roles, role.name) !== undefined)
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `role "${role.name}" already exists`);
}

function createsRoles(privileges: RolePrivileges, roles: RolesDescriptor): boolean {
  return (
    privileges.isSuperuser ||
    roles.roles.some(({ oid, createsRoles: can }) => can && oid === privileges.oid)
  );
}

/**
 * Throws 42501 unless the user may administer the role. That requires CREATEROLE, or superuser status if the role is a
 * superuser.
 */
export function requireRoleAdmin(
  privileges: RolePrivileges,
  roles: RolesDescriptor,
  role: Role,
): void {
  if (role.isSuperuser && !privileges.isSuperuser) throw denied('must be superuser');
  if (!createsRoles(privileges, roles)) throw denied('must have CREATEROLE privilege');
}

/** Indexes the options by name. Throws 42601 for a repeated option. */
function optionsByName(
  editor: SchemaEditor,
  options: readonly RoleOption[],
): ReadonlyMap<string, RoleOption> {
  const byName = new Map<string, RoleOption>();
  for (const option of options) {
    if (byName.has(option.name)) {
      editor.ports.at(option.position, () => {
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'conflicting or redundant options');
      });
    }
    byName.set(option.name, option);
  }
  return byName;
}

const FLAGS = [
  ['superuser', 'isSuperuser'],
  ['createrole', 'createsRoles'],
  ['replication', 'replicates'],
  ['createdb', 'createsDatabases'],
  ['login', 'canLogin'],
  ['bypassrls', 'bypassesRowSecurity'],
  ['inherit', 'inherits'],
] as const;

function* attributesOf(
  editor: SchemaEditor,
  options: ReadonlyMap<string, RoleOption>,
): Steps<Partial<Role>> {
  if (options.has('sysid')) editor.ports.notice('00000', 'SYSID can no longer be specified');
  const changes: { -readonly [K in keyof Role]?: Role[K] } = {};
  for (const [name, field] of FLAGS) {
    const option = options.get(name);
    if (option !== undefined) changes[field] = option.isOn;
  }
  const limit = options.get('connection limit');
  if (limit !== undefined) {
    changes.connectionLimit = Number(limit.value);
    if (!Number.isInteger(changes.connectionLimit) || changes.connectionLimit < -1) {
      const message = `invalid connection limit: ${limit.value}`;
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
    }
  }
  const until = options.get('valid until');
  if (until !== undefined) changes.validUntil = editor.ports.timestampOf(until.value ?? '');
  const password = options.get('password');
  if (password !== undefined) changes.password = yield* passwordToStore(editor, password.value);
  return changes;
}

export function* alterRole(editor: SchemaEditor, statement: AlterRole): Steps<void> {
  const { role: spec, change } = statement;
  const roles = yield* editor.rolesInTxn();
  if (change.kind === 'setting') {
    yield* alterSetting(editor, roles, spec, change);
    return;
  }
  if (spec === undefined) throw notSupported('ALTER ROLE ALL supports only SET and RESET');
  const role = requireRole(editor, roles, spec);
  if (isReserved(role)) {
    const isRename = change.kind === 'rename';
    throw new SqlError(SQLSTATE.RESERVED_NAME, `role name "${role.name}" is reserved`, {
      detail: isRename
        ? 'Role names starting with "pg_" are reserved.'
        : 'Cannot alter reserved roles.',
    });
  }
  const privileges = yield* editor.userPrivileges();
  const after =
    change.kind === 'rename'
      ? renamed(editor, { roles, privileges, role }, change.name)
      : yield* withOptions(editor, { roles, privileges, role }, change.options);
  yield* editor.writeRoles(after);
}

interface RoleChange {
  readonly roles: RolesDescriptor;
  readonly privileges: RolePrivileges;
  readonly role: Role;
}

function* withOptions(
  editor: SchemaEditor,
  { roles, privileges, role }: RoleChange,
  list: readonly RoleOption[],
): Steps<RolesDescriptor> {
  const options = optionsByName(editor, list);
  if (!privileges.isSuperuser) checkAlteration(privileges, roles, role, options);
  const changes = yield* attributesOf(editor, options);
  if (role.oid === BOOTSTRAP && changes.isSuperuser === false) {
    throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, 'permission denied to alter role', {
      detail: 'The bootstrap superuser must have the SUPERUSER attribute.',
    });
  }
  const after = replaced(roles, { ...role, ...changes });
  const members = options.get('role');
  if (members === undefined) return after;
  return changedMembers(editor, after, {
    isGrant: members.isOn,
    isAlterGroup: false,
    options: {},
    roles: [{ name: role.name, position: 0 }],
    members: members.roles,
    grantor: editor.ports.user.oid,
  });
}

function checkAlteration(
  privileges: RolePrivileges,
  roles: RolesDescriptor,
  role: Role,
  options: ReadonlyMap<string, RoleOption>,
): void {
  const changes = (name: string, has: boolean): boolean => has || options.has(name);
  if (changes('superuser', role.isSuperuser)) {
    throw denied('must be superuser to alter superuser roles or change superuser attribute');
  }
  if (changes('replication', role.replicates)) {
    throw denied('must be superuser to alter replication roles or change replication attribute');
  }
  if (options.has('bypassrls')) throw denied('must be superuser to change bypassrls attribute');
  if (createsRoles(privileges, roles)) return;
  const isOwnPassword = role.oid === privileges.oid && [...options.keys()].join() === 'password';
  if (!isOwnPassword) throw denied('permission denied');
}

function renamed(
  editor: SchemaEditor,
  { roles, privileges, role }: RoleChange,
  spec: RoleSpec,
): RolesDescriptor {
  const { ports } = editor;
  const { user } = ports;
  const isCurrentUser =
    role.oid === user.sessionOid ? 'session' : role.oid === user.oid ? 'current' : undefined;
  if (isCurrentUser !== undefined) {
    throw new SqlError(SQLSTATE.FEATURE_NOT_SUPPORTED, `${isCurrentUser} user cannot be renamed`);
  }
  const name = newRoleName(editor, spec);
  if (roleNamed(roles, name) !== undefined) {
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, `role "${name}" already exists`);
  }
  if (role.isSuperuser && !privileges.isSuperuser) {
    throw denied('must be superuser to rename superusers');
  }
  if (!createsRoles(privileges, roles)) throw denied('permission denied to rename role');
  // An MD5 password is salted with the role's name, so a rename invalidates it.
  const isLost = role.password?.startsWith('md5') === true;
  if (isLost) ports.notice('00000', 'MD5 password cleared because of role rename');
  return replaced(roles, { ...role, name, password: isLost ? undefined : role.password });
}

function isReserved({ oid, name }: Role): boolean {
  return oid !== BOOTSTRAP && name.startsWith('pg_');
}

function replaced(roles: RolesDescriptor, role: Role): RolesDescriptor {
  return { ...roles, roles: roles.roles.map((each) => (each.oid === role.oid ? role : each)) };
}

function* alterSetting(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  spec: RoleSpec | undefined,
  { database, setting }: Extract<AlterRole['change'], { kind: 'setting' }>,
): Steps<void> {
  const privileges = yield* editor.userPrivileges();
  const role = spec === undefined ? undefined : requireRole(editor, roles, spec);
  const about =
    database === undefined ? roles : rolesIn(roles, requireDatabase(roles, database).oid);
  if (role === undefined) {
    if (!privileges.isSuperuser) throw denied('must be superuser to alter settings globally');
  } else if (role.isSuperuser) {
    if (!privileges.isSuperuser) throw denied('must be superuser to alter superusers');
  } else if (!createsRoles(privileges, roles) && role.oid !== privileges.oid) {
    throw denied('permission denied');
  }
  const place = { role: role?.oid ?? 0, isOfDatabase: database !== undefined };
  yield* editor.writeRoles(changedSettings(editor, about, place, setting));
}

// -- DROP ----------------------------------------------------------------------------------------------------------

export function* dropRole(editor: SchemaEditor, statement: DropRole): Steps<void> {
  const { ports } = editor;
  const { user } = ports;
  const privileges = yield* editor.userPrivileges();
  const cached = yield* editor.roles();
  let roles = yield* editor.newestRoles();
  // A statement that drops nothing depends only on the absence of its roles.
  const names = statement.roles.map(({ name }) => name);
  const dropsNothing = (now: RolesDescriptor): boolean =>
    names.every((name) => roleNamed(now, name) === undefined);
  if (!createsRoles(privileges, roles)) throw denied('permission denied to drop role');
  if (!editor.dependOn(roles, `absent ${JSON.stringify(names)}`, dropsNothing))
    roles = yield* editor.lockedRoles();
  else if (!dropsNothing(cached)) {
    // An earlier attempt has committed without invalidating the caches, so other nodes may still accept the role.
    yield* editor.writeRoles(yield* editor.lockedRoles());
  }
  for (const spec of statement.roles) {
    if (spec.who !== undefined || spec.name === 'public') {
      const message = 'cannot use special role specifier in DROP ROLE';
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
    }
    const role = roleNamed(roles, spec.name);
    if (role === undefined) {
      if (!statement.ifExists) throw noRole(spec.name);
      ports.notice('00000', `role "${spec.name}" does not exist, skipping`);
      continue;
    }
    const { oid, name } = role;
    const isCurrentUser =
      oid === user.oid ? 'current' : oid === user.sessionOid ? 'session' : undefined;
    if (isCurrentUser !== undefined) {
      throw new SqlError(SQLSTATE.OBJECT_IN_USE, `${isCurrentUser} user cannot be dropped`);
    }
    if (role.isSuperuser && !privileges.isSuperuser) {
      throw denied('must be superuser to drop superusers');
    }
    if (PREDEFINED.some((each) => each.oid === oid)) {
      throw new SqlError(
        SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
        `cannot drop role ${name} because it is required by the database system`,
      );
    }
    yield* dropAll(editor, [addressAt('role', oid)], { cascade: false });
    yield* markRoleDropped(editor, roles, oid);
    roles = yield* editor.rolesInTxn();
  }
}

export function* rejectIfRoleInUse(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  role: Role,
): Steps<void> {
  const uses = yield* usesOfRole(editor, roles, role.oid);
  const elsewhere = yield* usesElsewhere(editor, roles, role.oid);
  const large = yield* largeObjectUses(editor, role.oid, {
    shownMax: USES_SHOWN_MAX - uses.length,
  });
  if (uses.length + large.count === 0 && elsewhere.length === 0) return;
  const lines: string[] = [];
  for (const use of uses.slice(0, USES_SHOWN_MAX)) lines.push(yield* describeUse(editor, use));
  lines.push(...large.lines);
  const others = uses.length + large.count - lines.length;
  if (others > 0) {
    lines.push(`and ${others} other ${others === 1 ? 'object' : 'objects'}`);
  }
  throw new SqlError(
    SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
    `role "${role.name}" cannot be dropped because some objects depend on it`,
    { detail: [...lines, ...elsewhere].join('\n') },
  );
}

// -- Membership ----------------------------------------------------------------------------------------------------

export function* grantRole(editor: SchemaEditor, statement: GrantRole): Steps<void> {
  const roles = yield* editor.rolesInTxn();
  const { user } = editor.ports;
  const { grantedBy } = statement;
  const grantor = grantedBy === undefined ? user.oid : requireRole(editor, roles, grantedBy).oid;
  const privileges = yield* editor.userPrivileges();
  if (grantor !== user.oid && !privileges.isSuperuser)
    throw denied('must be superuser to set grantor');
  yield* editor.writeRoles(changedMembers(editor, roles, { ...statement, grantor }));
}

type MemberChange = Pick<
  GrantRole,
  'isGrant' | 'isAlterGroup' | 'options' | 'roles' | 'members'
> & { readonly grantor: number };

function changedMembers(
  editor: SchemaEditor,
  before: RolesDescriptor,
  change: MemberChange,
): RolesDescriptor {
  let after = before;
  for (const spec of change.roles) {
    const role = requireRole(editor, after, spec);
    checkAdmin(privilegesOfRole(before, editor.ports.user.oid), before, role);
    for (const member of change.members.map((each) => requireRole(editor, after, each))) {
      const { isGrant } = change;
      after = isGrant
        ? withMember(editor, after, { role, member, change })
        : withoutMember(editor, after, { role, member, change });
    }
  }
  return after;
}

function checkAdmin(privileges: RolePrivileges, roles: RolesDescriptor, role: Role): void {
  if (privileges.isSuperuser) return;
  if (role.isSuperuser) throw denied('must be superuser to alter superusers');
  if (createsRoles(privileges, roles) || privileges.isAdminOf(role.oid)) return;
  throw denied(`must have admin option on role "${role.name}"`);
}

interface MemberToChange {
  readonly role: Role;
  readonly member: Role;
  readonly change: MemberChange;
}

function withMember(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  { role, member, change }: MemberToChange,
): RolesDescriptor {
  const [outer, inner] = [role.oid, member.oid];
  if (outer === DATABASE_OWNER)
    throw notSupported(`role "${role.name}" cannot have explicit members`);
  if (inner === DATABASE_OWNER)
    throw notSupported(`role "${member.name}" cannot be a member of any role`);
  if (privilegesOfRole(roles, outer).reaches(inner)) {
    const message = `role "${role.name}" is a member of role "${member.name}"`;
    throw new SqlError(SQLSTATE.INVALID_GRANT_OPERATION, message);
  }
  const isSame = (each: Membership): boolean => each.role === outer && each.member === inner;
  const known = roles.members.find(isSame);
  const { grantor, options } = change;
  const made = withMembershipOptions(
    { role: outer, member: inner, isAdmin: false, ...known, grantor },
    options,
  );
  if (
    known?.isAdmin === made.isAdmin &&
    known.inherits === made.inherits &&
    known.canSet === made.canSet
  ) {
    const message = `role "${member.name}" is already a member of role "${role.name}"`;
    editor.ports.notice('00000', message);
    return roles;
  }
  return { ...roles, members: [...roles.members.filter((each) => !isSame(each)), made] };
}

function withoutMember(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  { role, member, change }: MemberToChange,
): RolesDescriptor {
  const { members } = roles;
  const at = members.findIndex((each) => each.role === role.oid && each.member === member.oid);
  const known = members[at];
  if (known === undefined) {
    const message = `role "${member.name}" is not a member of role "${role.name}"`;
    editor.ports.warn(SQLSTATE.WARNING, message);
    return roles;
  }
  const left =
    Object.keys(change.options).length > 0
      ? members.with(at, withMembershipOptions(known, change.options))
      : members.toSpliced(at, 1);
  return { ...roles, members: left };
}

function withMembershipOptions(before: Membership, options: MembershipOptions): Membership {
  const { admin = before.isAdmin, inherit = before.inherits, set = before.canSet } = options;
  return { ...before, isAdmin: admin, inherits: inherit, canSet: set };
}
