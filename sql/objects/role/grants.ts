/**
 * GRANT and REVOKE of object privileges. A user who has the privileges of the object's owner grants in the owner's
 * name.
 */
import type { Steps } from '../../../base/steps.ts';
import { SqlError, notSupported, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Grant, GrantChange, Privilege } from '../../parser/ast/ast-roles.ts';
import type { Identifier, QualifiedName } from '../../parser/ast/ast.ts';
import { databaseWithOid, requireDatabase } from '../../catalog/roles/databases.ts';
import type {
  RelationDescriptor,
  TableDescriptor,
  ViewDescriptor,
} from '../../catalog/descriptors.ts';
import { asRelation, columnsByName } from '../../catalog/descriptors.ts';
import { findFunction } from '../routine/function-lookup.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import { systemRelationInPath } from '../../catalog/system/system-table.ts';
import { NO_TYPES, resolveTypeName } from '../../catalog/types/type-names.ts';
import type { Acl, AclKind } from '../../catalog/roles/acl.ts';
import {
  PUBLIC,
  allPrivileges,
  changedAcl,
  common,
  optionsOf,
  privilegeLetter,
  privilegeName,
  union,
  without,
} from '../../catalog/roles/acl.ts';
import { SYSTEM_SCHEMAS } from '../../catalog/store/catalog-entries.ts';
import { withObject } from './owners.ts';
import type { Owned, RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { aclOf, ownedObject, ownerOf } from '../../catalog/roles/role-privileges.ts';
import { granteeOid, requireRole } from '../../ddl/names/role-names.ts';
import type { OwnedObjectKind, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { findRoutine, routinesIn } from '../routine/named-routines.ts';
import { replaceRoutine } from '../routine/stored-routines.ts';
import { changeSequence } from '../sequence/stored-sequences.ts';
import { changeLargeObjectAcl } from '../large-object/statements.ts';
import { memberOfBuiltIn } from '../extension/built-in-members.ts';

/** The name of each object kind in error messages. */
const NOUNS: Readonly<Record<AclKind, string>> = {
  c: 'column',
  r: 'table',
  s: 'sequence',
  d: 'database',
  f: 'function',
  l: 'language',
  L: 'large object',
  n: 'schema',
  t: 'tablespace',
  T: 'type',
};

/** A GRANT or REVOKE with its grantees resolved to OIDs. */
interface Change extends GrantChange {
  readonly to: readonly number[];
  readonly rights: RolePrivileges;
}

/** The object of a GRANT or REVOKE. */
interface Target {
  readonly kind: AclKind;
  /** The name of the object or, for a column, of its relation. */
  readonly name: string;
  readonly column?: string;
  readonly owned: Owned;
  /**
   * For a table, the ACLs of its columns, and for a column, the ACL of its table. They count when deciding whether the
   * user has any privilege on the object.
   */
  readonly other?: Acl | undefined;
}

export function* grantPrivileges(editor: SchemaEditor, statement: Grant): Steps<void> {
  const { grantedBy, target } = statement;
  const roles = yield* editor.newestRoles();
  if (
    grantedBy !== undefined &&
    requireRole(editor, roles, grantedBy).oid !== editor.ports.user.oid
  ) {
    throw new SqlError(SQLSTATE.FEATURE_NOT_SUPPORTED, 'grantor must be current user');
  }
  const privileges = yield* editor.userPrivileges();
  const complete = (): Change => ({
    ...statement,
    ...grantees(editor, roles, statement),
    rights: privileges,
  });
  switch (target.kind) {
    case 'table':
    case 'sequence': {
      const relations = yield* relationsOf(editor, statement);
      const given =
        target.kind === 'table' ? withoutMaintain(editor, statement) : statement.privileges;
      const change = { ...complete(), privileges: given };
      for (const relation of relations) yield* grantOnRelation(editor, relation, change);
      return;
    }
    case 'type':
    case 'domain':
      yield* grantOnTypes(editor, target.names, complete);
      return;
    case 'large object':
      for (const { name } of target.names) {
        yield* changeLargeObjectAcl(editor, name, (owned) => {
          const granted = { kind: 'L', name: `large object ${owned.oid}`, owned } as const;
          return aclAfterChange(editor, granted, complete(), lettersOf('L', statement.privileges));
        });
      }
      return;
    case 'database': {
      const named = target.names.map(({ name }) => {
        const { oid } = requireDatabase(roles, name);
        editor.dependOn(roles, `database ${oid}`, (now) => databaseWithOid(now, oid) !== undefined);
        return [oid, name] as const;
      });
      yield* grantOnObjects(editor, 'd', named, complete());
      return;
    }
    case 'schema': {
      for (const { name } of target.names) yield* editor.requireSchema(name);
      const schemas = target.names.map(({ name }) => [name, name] as const);
      yield* grantOnObjects(editor, 'n', schemas, complete());
      return;
    }
    case 'function':
    case 'procedure':
    case 'routine': {
      for (const { name } of target.names) {
        if (SYSTEM_SCHEMAS.includes(yield* editor.requireSchema(name))) {
          throw notSupported(
            `changing privileges on all functions in schema ${name} is not supported`,
          );
        }
      }
      const own = yield* routinesIn(
        editor,
        target.names.map(({ name }) => name),
        target.kind,
      );
      const functions: (readonly [number, string])[] = [];
      for (const { name, args } of target.functions) {
        const routine = yield* findRoutine(editor, target.kind, { name, args });
        if (routine !== undefined) {
          own.push(routine);
          continue;
        }
        const parts = name.schema === undefined ? [name.name] : [name.schema, name.name];
        const found = yield* findFunction(editor, {
          objectType: target.kind,
          name: parts,
          on: undefined,
          args,
        });
        const member = yield* memberOfBuiltIn(editor, name.name, found);
        if (member === undefined) functions.push([found, name.name]);
        else own.push(member);
      }
      const change = complete();
      for (const routine of own) {
        const granted = { kind: 'f', name: routine.name, owned: routine } as const;
        const acl = aclAfterChange(editor, granted, change, lettersOf('f', change.privileges));
        yield* replaceRoutine(editor, routine, { acl });
      }
      yield* grantOnObjects(editor, 'f', functions, change);
      return;
    }
    default:
      throw notSupported(`privileges on a ${target.kind} are not supported`);
  }
}

function grantees(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  { grantees: specs, isGrant, isOption }: GrantChange,
): Pick<Change, 'to'> {
  const to = specs.map((spec) => granteeOid(editor, roles, spec));
  if (isGrant && isOption && to.includes(PUBLIC)) {
    const message = 'grant options can only be granted to roles';
    throw new SqlError(SQLSTATE.INVALID_GRANT_OPERATION, message);
  }
  return { to };
}

// -- Relations -----------------------------------------------------------------------------------------------------

function* relationsOf(
  editor: SchemaEditor,
  { target }: Grant,
): Steps<readonly RelationDescriptor[]> {
  const { catalog, searchPath } = editor.ports;
  const isSequence = target.kind === 'sequence';
  if (target.isInSchema) {
    const schemas: string[] = [];
    for (const { name } of target.names) schemas.push(yield* editor.requireSchema(name));
    const all = (yield* catalog.scans.all()).map(asRelation).filter((each) => each !== undefined);
    return all.filter(
      ({ schema, kind }) => schemas.includes(schema) && (kind === 'sequence') === isSequence,
    );
  }
  const found: RelationDescriptor[] = [];
  for (const name of target.names) {
    const relation = yield* editor.find(name);
    if (relation === undefined) {
      if (systemRelationInPath(searchPath, name.schema, name.name) !== undefined) {
        throw notSupported('changing privileges on system catalogs is not supported');
      }
      throw yield* editor.notFoundError(name, undefinedTable(writtenName(name)));
    }
    if (relation.kind === 'index') throw wrongKind(`"${name.name}" is an index`);
    if (isSequence && relation.kind !== 'sequence') {
      throw wrongKind(`"${name.name}" is not a sequence`);
    }
    found.push(relation.descriptor);
  }
  return found;
}

function wrongKind(message: string): SqlError {
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
}

function* grantOnRelation(
  editor: SchemaEditor,
  relation: RelationDescriptor,
  change: Change,
): Steps<void> {
  const isSequence = relation.kind === 'sequence';
  const ofColumns = change.privileges.filter(({ columns }) => columns.length > 0);
  const ofAll = change.privileges.filter(({ columns }) => columns.length === 0);
  const kind = isSequence ? 's' : 'r';
  const letters = relationLetters(editor, relation, ofAll);
  const columnAcls = columnsByName(relation).flatMap(({ acl }) => acl ?? []);
  const target = { kind, name: relation.name, owned: relation, other: columnAcls } as const;
  const acl = letters === '' ? relation.acl : aclAfterChange(editor, target, change, letters);
  const after = { ...relation, acl };
  if (isSequence) {
    yield* changeSequence(editor, relation, { acl });
    return;
  }
  const wanted = new Map<string, string>();
  for (const { name, columns, position } of ofColumns) {
    const each = lettersOf('c', [{ name, columns: [], position }]);
    for (const column of columns) {
      requireColumn(relation, column);
      wanted.set(column.name, union(wanted.get(column.name) ?? '', each));
    }
  }
  // Revoking a privilege on a table also revokes it on each column.
  const lost = change.isGrant ? '' : common(letters, allPrivileges('c'));
  const columns = (after as TableDescriptor).columns.map((column) => {
    const each = wanted.get(column.name) ?? '';
    const all = column.acl === undefined ? each : each + without(lost, each);
    if (all === '') return column;
    const own = { owner: relation.owner, acl: column.acl };
    const at = {
      kind: 'c',
      name: relation.name,
      column: column.name,
      owned: own,
      other: aclOf('r', relation),
    } as const;
    const next = aclAfterChange(editor, at, change, all);
    return { ...column, acl: next.length === 0 ? undefined : next };
  });
  yield* writeNextVersion(editor, { ...after, columns } as typeof relation);
}

function requireColumn(relation: RelationDescriptor, { name }: Identifier): void {
  if (columnsByName(relation).some((column) => column.name === name)) return;
  const message = `column "${name}" of relation "${relation.name}" does not exist`;
  throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
}

/**
 * Returns the ACL letters for privileges on a relation. GRANT ... ON TABLE also accepts a sequence, and skips
 * privileges that sequences do not have with a warning.
 */
function relationLetters(
  editor: SchemaEditor,
  relation: RelationDescriptor,
  privileges: readonly Privilege[],
): string {
  if (privileges.length === 0) return '';
  const [only] = privileges;
  const kind = relation.kind === 'sequence' ? 's' : 'r';
  if (only?.name === 'all') return allPrivileges(kind);
  const known = allPrivileges('r') + allPrivileges('s');
  const letters = privileges.map(({ name }) => letterOf(name, known, 'relation')).join('');
  const other = without(letters, allPrivileges(kind));
  if (other === '') return letters;
  if (kind === 'r') throw invalidPrivilege(other, 'table');
  const message = `sequence "${relation.name}" only supports USAGE, SELECT, and UPDATE privileges`;
  editor.ports.warn(SQLSTATE.INVALID_GRANT_OPERATION, message);
  return without(letters, other);
}

// -- Other objects -------------------------------------------------------------------------------------------------

function* grantOnTypes(
  editor: SchemaEditor,
  names: readonly QualifiedName[],
  complete: () => Change,
): Steps<void> {
  const builtIn: (readonly [number, string])[] = [];
  const own = [];
  for (const name of names) {
    const type = yield* editor.findType(name.schema, name.name);
    if (type !== undefined) own.push(type);
    else {
      const written = { ...name, modifiers: [], arrayDimensions: 0, intervalFields: undefined };
      const found = resolveTypeName(written, NO_TYPES);
      builtIn.push([found.oid, name.name]);
    }
  }
  const change = complete();
  for (const type of own) {
    const target = { kind: 'T', name: type.name, owned: type } as const;
    const acl = aclAfterChange(editor, target, change, lettersOf('T', change.privileges));
    yield* editor.write({ ...type, acl, version: type.version + 1 });
  }
  yield* grantOnObjects(editor, 'T', builtIn, change);
}

function* grantOnObjects(
  editor: SchemaEditor,
  kind: Exclude<OwnedObjectKind, 'e'>,
  objects: readonly (readonly [of: string | number, name: string])[],
  change: Change,
): Steps<void> {
  const letters = lettersOf(kind, change.privileges);
  for (const [of, name] of objects) {
    const roles = yield* editor.roles();
    const target = { kind, name, owned: ownedObject(roles, kind, of) };
    const allowed = allowedChange(editor, target, change, letters);
    const { grantor, privileges } = allowed;
    editor.dependOn(roles, `grantor ${grantor} ${privileges} ${kind} ${of}`, (now) => {
      const owned = ownedObject(now, kind, of);
      const options = optionsOf(aclOf(kind, owned), ownerOf(owned), grantor);
      return ownerOf(owned) === grantor || common(privileges, options) === privileges;
    });
    yield* editor.editRoles((before) => {
      const owned = ownedObject(before, kind, of);
      return withObject(before, { ...owned, acl: aclWith({ kind, owned }, change, allowed) });
    });
  }
}

// -- Privileges ----------------------------------------------------------------------------------------------------

/** Returns the privileges on tables without MAINTAIN, which dumps of PostgreSQL 17 contain and no ACL can store. */
export function withoutMaintain(
  { ports }: SchemaEditor,
  { privileges, isGrant }: GrantChange,
): readonly Privilege[] {
  const others = privileges.filter(
    ({ name, columns }) => name !== 'maintain' || columns.length > 0,
  );
  if (isGrant && others.length < privileges.length) {
    const message =
      'privilege MAINTAIN was not granted, because only the owner can maintain a table';
    ports.warn(SQLSTATE.PRIVILEGE_NOT_GRANTED, message);
  }
  return others;
}

/**
 * Converts a privilege list to ACL letters. Throws 0LP01 for a privilege that does not apply to this kind of object.
 */
export function lettersOf(
  kind: AclKind,
  privileges: readonly Privilege[],
  noun = NOUNS[kind],
): string {
  if (privileges.some(({ columns }) => columns.length > 0)) {
    const message = 'column privileges are only valid for relations';
    throw new SqlError(SQLSTATE.INVALID_GRANT_OPERATION, message);
  }
  if (privileges[0]?.name === 'all') return allPrivileges(kind);
  return privileges.map(({ name }) => letterOf(name, allPrivileges(kind), noun)).join('');
}

function letterOf(name: string, known: string, noun: string): string {
  const letter = privilegeLetter(name);
  if (letter === undefined) {
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, `unrecognized privilege type "${name}"`);
  }
  if (known.includes(letter)) return letter;
  throw invalidPrivilege(letter, noun);
}

function invalidPrivilege(letters: string, noun: string): SqlError {
  const message = `invalid privilege type ${privilegeName(letters[0] ?? '')} for ${noun}`;
  return new SqlError(SQLSTATE.INVALID_GRANT_OPERATION, message);
}

/** Returns the target's ACL after the change, limited to the privileges that the user may grant or revoke. */
function aclAfterChange(editor: SchemaEditor, target: Target, change: Change, wanted: string): Acl {
  return aclWith(target, change, allowedChange(editor, target, change, wanted));
}

/** The privileges that the user may grant or revoke, and the role that is recorded as their grantor. */
interface AllowedChange {
  readonly grantor: number;
  readonly privileges: string;
}

function allowedChange(
  editor: SchemaEditor,
  target: Target,
  change: Change,
  wanted: string,
): AllowedChange {
  const { kind, owned } = target;
  const { rights: privileges } = change;
  const acl = aclOf(kind, owned);
  const owner = ownerOf(owned);
  const grantor = privileges.owns(owned) ? owner : bestGrantor(acl, owner, privileges, wanted);
  const allowed = privileges.owns(owned) ? wanted : common(wanted, optionsOf(acl, owner, grantor));
  if (allowed !== wanted) warnOfSkippedPrivileges(editor, target, change, allowed);
  return { grantor, privileges: allowed };
}

function aclWith(
  { kind, owned }: Pick<Target, 'kind' | 'owned'>,
  { to, isGrant, isOption, cascade }: Change,
  { grantor, privileges }: AllowedChange,
): Acl {
  return to.reduce<Acl>(
    (all, grantee) => {
      const each = { isGrant, grantee, grantor, privileges, isOption, cascade };
      return privileges === '' ? all : changedAcl(all, ownerOf(owned), each);
    },
    aclOf(kind, owned),
  );
}

/**
 * Chooses the grantor: among the roles whose privileges the user has, the one with grant options for the most
 * privileges in `wanted`.
 */
function bestGrantor(acl: Acl, owner: number, privileges: RolePrivileges, wanted: string): number {
  let best = privileges.oid;
  const countOf = (role: number): number => common(wanted, optionsOf(acl, owner, role)).length;
  for (const { grantee } of acl) {
    if (
      grantee !== PUBLIC &&
      privileges.hasPrivilegesOf(grantee) &&
      countOf(grantee) > countOf(best)
    ) {
      best = grantee;
    }
  }
  return best;
}

/**
 * Warns that some privileges could not be granted or revoked. Throws 42501 instead if the user has no privilege at all
 * on the object.
 */
function warnOfSkippedPrivileges(
  editor: SchemaEditor,
  { kind, name, column, owned, other }: Target,
  { rights, isGrant, privileges }: Change,
  allowed: string,
): void {
  const isNothing = allowed === '';
  const has = rights.privileges(kind, owned) + rights.grantedBy(other ?? []);
  if (isNothing && has === '') {
    const message = `permission denied for ${NOUNS[kind === 'c' ? 'r' : kind]} ${name}`;
    throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
  }
  if (!isNothing && privileges[0]?.name === 'all') return;
  const howMany = isNothing ? 'no' : 'not all';
  const done = isGrant ? 'were granted' : 'could be revoked';
  const code = isGrant ? SQLSTATE.PRIVILEGE_NOT_GRANTED : SQLSTATE.PRIVILEGE_NOT_REVOKED;
  const shown = column === undefined ? `"${name}"` : `column "${column}" of relation "${name}"`;
  editor.ports.warn(code, `${howMany} privileges ${done} for ${shown}`);
}

function writeNextVersion(
  editor: SchemaEditor,
  relation: TableDescriptor | ViewDescriptor,
): Steps<void> {
  return editor.write({ ...relation, version: relation.version + 1 });
}
