/**
 * CREATE, ALTER and DROP DATABASE, each in one transaction. CREATE and DROP check their preconditions twice: first
 * against the node's cached roles descriptor, and again after locking it. The lock is taken last, so that long copies
 * and drops do not block each other.
 */
import type { Steps } from '../../../base/steps.ts';
import {
  databaseNamed,
  databasesOf,
  requireDatabase,
  topLevelParts,
  rolesIn,
  withDatabase,
} from '../../catalog/roles/databases.ts';
import { denied, notOwner } from '../../catalog/roles/denials.ts';
import { ownedObject, privilegesOfRole, roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type {
  Database,
  DatabaseParts,
  RolesDescriptor,
} from '../../catalog/roles/roles-descriptor.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { IdMap } from '../../ddl/object-kind.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import type {
  AlterDatabase,
  CreateDatabase,
  DatabaseStatement,
  DropDatabase,
} from '../../parser/ast/ast-databases.ts';
import { withObjectOwner } from '../role/owners.ts';
import { changedOwner, newOwner } from '../../ddl/names/role-names.ts';
import { changedSettings } from '../role/role-settings.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { copyContents, dropContents } from './contents.ts';
import { DatabaseOptions } from './options.ts';
import { subscriptionsIn } from '../../catalog/roles/subscriptions.ts';
import { localeOfCopy, alteredLocale } from './locale-options.ts';

/** Databases are limited because they are all stored in the roles descriptor. */
const DATABASES_MAX = 1000;

export interface DatabasePorts {
  /**
   * Waits a limited time for other sessions to leave a database, and terminates them if `isForced`. Returns the number
   * that remain.
   */
  waitForOtherSessions(database: number, isForced: boolean): Steps<number>;
  dropReplicationSlots(database: number): Steps<void>;
}

export function changeDatabase(
  editor: SchemaEditor,
  ports: DatabasePorts,
  statement: DatabaseStatement,
): Steps<void> {
  switch (statement.kind) {
    case 'create database':
      return createDatabase(editor, ports, statement);
    case 'alter database':
      return alterDatabase(editor, ports, statement);
    case 'drop database':
      return dropDatabase(editor, ports, statement);
  }
}

function* createDatabase(
  editor: SchemaEditor,
  ports: DatabasePorts,
  { name, options: given }: CreateDatabase,
): Steps<void> {
  const options = new DatabaseOptions(editor, given, true);
  const plain = { oid: 0, name, isTemplate: false, allowsConnections: true, connectionLimit: -1 };
  const made = options.appliedTo(plain);
  const source = options.value('template') ?? 'template1';
  const template = checkCreateDatabase(editor, yield* editor.ports.catalog.roles(), name, source);
  yield* requireNoOtherSessions(ports, template.oid, `source database "${source}"`);
  const oid = yield* editor.newObjectId();
  const ids = yield* copyContents(editor, template.oid, oid);
  const roles = yield* editor.lockedRoles();
  checkTemplateUnchanged(template, checkCreateDatabase(editor, roles, name, source));
  const ownerName = options.value('owner');
  const owner =
    ownerName === undefined
      ? editor.ports.user.oid
      : (yield* newOwner(editor, { name: ownerName, position: 0 })).oid;
  const newest = requireDatabase(roles, source);
  const { hasCoord } = newest;
  const locale = yield* localeOfCopy(editor, options, newest);
  const parts = copiedParts(topLevelParts(rolesIn(roles, template.oid)), ids);
  const databases = [...databasesOf(roles), { ...made, oid, parts, hasCoord, locale }];
  yield* editor.writeRoles(withObjectOwner({ ...roles, databases }, 'd', oid, owner));
}

/** Checks that the user may create the database, and returns its template. */
function checkCreateDatabase(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  name: string,
  source: string,
): Database {
  if (!createsDatabases(editor, roles)) throw denied('permission denied to create database');
  const template = databaseNamed(roles, source);
  if (template === undefined) {
    const message = `template database "${source}" does not exist`;
    throw new SqlError(SQLSTATE.INVALID_CATALOG_NAME, message);
  }
  if (!template.isTemplate && !owns(editor, roles, template)) {
    throw denied(`permission denied to copy database "${source}"`);
  }
  checkNewDatabase(roles, name);
  return template;
}

/** Checks that the name is free, and that the cluster has room for another database. */
export function checkNewDatabase(roles: RolesDescriptor, name: string): void {
  requireFreeName(roles, name);
  if (databasesOf(roles).length < DATABASES_MAX) return;
  const message = `a cluster can have at most ${DATABASES_MAX} databases`;
  throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
}

/** Copies the template's object ownership and privileges with renumbered ids. Its settings are not copied. */
function copiedParts({ objects, defaults }: DatabaseParts, ids: IdMap): DatabaseParts {
  const copied = objects.map((each) => {
    return typeof each.of === 'number' ? { ...each, of: ids(each.of) } : each;
  });
  return { objects: copied, defaults, settings: [] };
}

function* dropDatabase(
  editor: SchemaEditor,
  ports: DatabasePorts,
  statement: DropDatabase,
): Steps<void> {
  const { catalog } = editor.ports;
  const database = checkDropDatabase(editor, yield* editor.newestRoles(), statement);
  if (database === undefined) return;
  const { oid, name } = database;
  yield* requireNoOtherSessions(ports, oid, `database "${name}"`, statement.isForced);
  yield* dropContents(editor, oid);
  const roles = yield* editor.lockedRoles();
  const now = checkDropDatabase(editor, roles, statement);
  // Another transaction may have dropped or renamed the database in the meantime.
  checkTemplateUnchanged(database, now);
  yield* ports.dropReplicationSlots(oid);
  yield* catalog.entries.writeComment({ catalog: CLASS.database, object: oid, text: undefined });
  const databases = databasesOf(roles).filter((each) => each.oid !== oid);
  const objects = roles.objects.filter(({ kind, of }) => kind !== 'd' || of !== oid);
  yield* editor.writeRoles({ ...roles, databases, objects });
}

/**
 * Checks that the user may drop the database, and returns it. Returns undefined if it does not exist and the statement
 * has IF EXISTS.
 */
function checkDropDatabase(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  { name, ifExists }: DropDatabase,
): Database | undefined {
  if (ifExists && databaseNamed(roles, name) === undefined) {
    editor.ports.notice('00000', `database "${name}" does not exist, skipping`);
    return undefined;
  }
  const database = requireOwner(editor, roles, name);
  if (database.isTemplate) {
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, 'cannot drop a template database');
  }
  if (database.oid === editor.ports.catalog.database) {
    throw new SqlError(SQLSTATE.OBJECT_IN_USE, 'cannot drop the currently open database');
  }
  requireNoSubscriptions(roles, database);
  if (database.oid !== FIRST_DATABASE) return database;
  throw notSupported(
    `database "${name}" cannot be dropped`,
    'Drop the schemas in the database instead.',
  );
}

function requireNoSubscriptions(roles: RolesDescriptor, { oid, name }: Database): void {
  const count = subscriptionsIn(roles, oid).length;
  if (count === 0) return;
  const message = `database "${name}" is being used by logical replication subscription`;
  throw new SqlError(SQLSTATE.OBJECT_IN_USE, message, {
    detail: count === 1 ? 'There is 1 subscription.' : `There are ${count} subscriptions.`,
  });
}

function* alterDatabase(
  editor: SchemaEditor,
  ports: DatabasePorts,
  { name, change }: AlterDatabase,
): Steps<void> {
  if (change.kind === 'rename') {
    yield* renameDatabase(editor, ports, name, change.to);
    return;
  }
  const options = new DatabaseOptions(editor, 'options' in change ? change.options : [], false);
  const roles = yield* editor.rolesInTxn();
  const database = requireOwner(editor, roles, name);
  switch (change.kind) {
    case 'options': {
      const changed = {
        ...options.appliedTo(database),
        locale: yield* alteredLocale(editor, options, database),
      };
      if (!changed.allowsConnections && database.oid === editor.ports.catalog.database) {
        const message = 'cannot disallow connections for current database';
        throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
      }
      yield* editor.writeRoles(withDatabase(roles, changed));
      return;
    }
    case 'setting': {
      const place = { role: 0, isOfDatabase: true };
      const about = rolesIn(roles, database.oid);
      yield* editor.writeRoles(changedSettings(editor, about, place, change.setting));
      return;
    }
    case 'owner': {
      const role = yield* changedOwner(editor, change.owner);
      if (role === undefined) return;
      if (!createsDatabases(editor, roles)) {
        throw denied('permission denied to change owner of database');
      }
      yield* editor.writeRoles(withObjectOwner(roles, 'd', database.oid, role.oid));
      return;
    }
    case 'refresh':
      editor.ports.notice('00000', 'version has not changed');
  }
}

function* renameDatabase(
  editor: SchemaEditor,
  ports: DatabasePorts,
  name: string,
  to: string,
): Steps<void> {
  const roles = yield* editor.rolesInTxn();
  const database = requireOwner(editor, roles, name);
  if (!createsDatabases(editor, roles)) throw denied('permission denied to rename database');
  requireFreeName(roles, to);
  if (database.oid === editor.ports.catalog.database) {
    throw notSupported('current database cannot be renamed');
  }
  if (database.oid === FIRST_DATABASE) {
    const hint = 'Copy it with CREATE DATABASE ... TEMPLATE.';
    throw notSupported(`database "${name}" cannot be renamed`, hint);
  }
  yield* requireNoOtherSessions(ports, database.oid, `database "${name}"`);
  yield* editor.writeRoles(withDatabase(roles, { ...database, name: to }));
}

/**
 * Throws 40001 if the name no longer refers to the same database as when the statement began, so that the statement is
 * retried.
 */
function checkTemplateUnchanged(before: Database, now: Database | undefined): void {
  if (now?.oid === before.oid) return;
  const message = `database "${before.name}" was changed concurrently`;
  throw new SqlError(SQLSTATE.SERIALIZATION_FAILURE, message);
}

function* requireNoOtherSessions(
  ports: DatabasePorts,
  oid: number,
  shown: string,
  isForced = false,
): Steps<void> {
  const count = yield* ports.waitForOtherSessions(oid, isForced);
  if (count === 0) return;
  const others = count === 1 ? 'is 1 other session' : `are ${count} other sessions`;
  throw new SqlError(SQLSTATE.OBJECT_IN_USE, `${shown} is being accessed by other users`, {
    detail: `There ${others} using the database.`,
  });
}

function requireFreeName(roles: RolesDescriptor, name: string): void {
  if (databaseNamed(roles, name) === undefined) return;
  throw new SqlError(SQLSTATE.DUPLICATE_DATABASE, `database "${name}" already exists`);
}

function createsDatabases({ ports }: SchemaEditor, roles: RolesDescriptor): boolean {
  const role = roleWithOid(roles, ports.user.oid);
  return role !== undefined && (role.isSuperuser || role.createsDatabases);
}

function owns({ ports }: SchemaEditor, roles: RolesDescriptor, { oid }: Database): boolean {
  return privilegesOfRole(roles, ports.user.oid).owns(ownedObject(roles, 'd', oid));
}

function requireOwner(editor: SchemaEditor, roles: RolesDescriptor, name: string): Database {
  const database = requireDatabase(roles, name);
  if (owns(editor, roles, database)) return database;
  throw notOwner('database', name);
}
