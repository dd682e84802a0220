/** CREATE and DROP EXTENSION, for the extensions in sql/extensions. */
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressAt } from '../../catalog/dependencies.ts';
import { notOwner, denied } from '../../catalog/roles/denials.ts';
import { ownedObject } from '../../catalog/roles/role-privileges.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { ExtensionEntry } from '../../catalog/store/catalog-entries.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { dropAll } from '../../ddl/drop.ts';
import { requireNoFencedTables } from '../table/fenced-tables.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Extension } from '../../extensions/extension.ts';
import { installMembers } from './install-members.ts';
import { requireUpgraded } from '../../errors/upgraded.ts';
import { EXTENSIONS } from '../../extensions/all-extensions.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { extensionOfFunction } from '../../functions/extension-functions.ts';
import type { CreateExtension, DropExtension } from '../../parser/ast/ast-schema.ts';
import { forgetPrivileges, withObject } from '../role/owners.ts';
import { dependOnRole } from '../../ddl/names/role-names.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { installStatStatements, PG_STAT_STATEMENTS } from './stat-statements-extension.ts';
import { checkCoordInstall, installCoord, setHasCoord } from './coord-extension.ts';
import { createTypeOfExtension } from '../type/user-types.ts';
import { schemasIn } from '../schema/kind.ts';
import { additionOf } from '../../catalog/releases/additions.ts';

/** The extension that always counts as installed, as in PostgreSQL. */
export const ALWAYS_INSTALLED = 'plpgsql';

export function* createExtension(editor: SchemaEditor, statement: CreateExtension): Steps<void> {
  const { name, version, schema, ifNotExists } = statement;
  const { catalog, user } = editor.ports;
  const known = EXTENSIONS.get(name);
  if (known === undefined) {
    throw new SqlError(SQLSTATE.FEATURE_NOT_SUPPORTED, `extension "${name}" is not available`, {
      hint: `The available extensions are: ${[...EXTENSIONS.keys()].join(', ')}.`,
    });
  }
  const exists =
    name === ALWAYS_INSTALLED ||
    (yield* catalog.entries.extensions()).some((each) => each.name === name);
  if (exists) {
    const message = `extension "${name}" already exists`;
    if (!ifNotExists) throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    editor.ports.notice('42710', `${message}, skipping`);
    return;
  }
  if (version !== undefined && !covers(known.version, version)) {
    throw new SqlError(
      SQLSTATE.INVALID_PARAMETER_VALUE,
      `extension "${name}" has no installation script nor update path for version "${version}"`,
      { hint: `The built-in version is ${known.version}.` },
    );
  }
  requireUpgraded(editor.ports.clusterVersion(), additionOf('extension', name));
  for (const required of known.requires ?? []) yield* requireExtension(editor, required, statement);
  yield* checkInstallPrivilege(editor, known);
  if (name === COORD) yield* checkCoordInstall(editor, schema);
  const wanted = { name, schema, catalog: undefined, position: 0 };
  const home = name === COORD ? COORD : yield* editor.schemaFor(wanted);
  for (const type of known.types ?? []) yield* createTypeOfExtension(editor, home, type);
  const oid = yield* editor.newObjectId();
  yield* catalog.entries.writeExtension({ name, schema: home, oid });
  if (known.isBuiltIn) yield* invalidateOverloads(editor, name);
  yield* installMembers(editor, known, { name, schema: home, oid });
  if (name === PG_STAT_STATEMENTS)
    yield* installStatStatements(editor, { name, schema: home, oid });
  if (name === COORD) yield* installCoord(editor, { name, schema: home, oid });
  yield* catalog.entries.writeComment({
    catalog: CLASS.extension,
    object: oid,
    text: known.comment,
  });
  if (user.oid === BOOTSTRAP) return;
  dependOnRole(editor, yield* editor.roles(), user.oid);
  yield* editor.editRoles((roles) => withObject(roles, { kind: 'e', of: oid, owner: user.oid }));
}

function* requireExtension(
  editor: SchemaEditor,
  name: string,
  statement: CreateExtension,
): Steps<void> {
  if ((yield* editor.catalog.entries.extensions()).some((each) => each.name === name)) return;
  if (statement.cascade !== true) {
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `required extension "${name}" is not installed`, {
      hint: 'Use CREATE EXTENSION ... CASCADE to install required extensions too.',
    });
  }
  editor.ports.notice('00000', `installing required extension "${name}"`);
  yield* createExtension(editor, { ...statement, name, version: undefined });
}

function* checkInstallPrivilege(editor: SchemaEditor, { name, isTrusted }: Extension): Steps<void> {
  const message = `permission denied to create extension "${name}"`;
  if (!isTrusted && !(yield* editor.userPrivileges()).isSuperuser)
    throw denied(message).with({ hint: 'Must be superuser to create this extension.' });
  try {
    yield* editor.requireCreateSchemaPrivilege();
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const hint = 'Must have CREATE privilege on current database to create this extension.';
    throw error.with({ message, hint });
  }
}

/**
 * Invalidates cached plans that chose between a function of the extension and a user-defined function of the same name.
 */
function* invalidateOverloads(editor: SchemaEditor, extension: string): Steps<void> {
  const { catalog } = editor.ports;
  for (const { name: schema } of yield* catalog.withoutReadSet(schemasIn(catalog))) {
    for (const { id, name } of yield* catalog.withoutReadSet(
      catalog.scans.descriptorsIn(schema, 'overloads'),
    )) {
      if (extensionOfFunction(name) !== extension) continue;
      const overloads = yield* catalog.descriptorInTxn(id);
      if (overloads?.kind === 'overloads')
        yield* editor.write({ ...overloads, version: overloads.version + 1 });
    }
  }
}

/**
 * Returns true if the built-in version includes `wanted`: it has the same major number and at least its minor number.
 */
export function covers(builtIn: string, wanted: string): boolean {
  const [major, minor] = builtIn.split('.');
  const parts = /^(\d+)\.(\d+)(\.\d+)?$/.exec(wanted);
  return parts?.[1] === major && Number(parts?.[2]) <= Number(minor);
}

export function* dropExtension(
  editor: SchemaEditor,
  { names, ifExists, cascade }: DropExtension,
): Steps<void> {
  const dropped: Address[] = [];
  for (const name of names) {
    const found = yield* findOwnedExtension(editor, name);
    if (found !== undefined) dropped.push(addressAt('extension', found.oid));
    else if (ifExists)
      editor.ports.notice('00000', `${undefinedExtension(name).message}, skipping`);
    else throw undefinedExtension(name);
  }
  yield* dropAll(editor, dropped, { cascade });
}

/** Returns an installed extension, after checking that the user owns it. */
export function* findOwnedExtension(
  editor: SchemaEditor,
  name: string,
): Steps<ExtensionEntry | undefined> {
  const found = (yield* editor.catalog.entries.extensions()).find((each) => each.name === name);
  if (found === undefined) return undefined;
  const owned = ownedObject(yield* editor.catalog.roles(), 'e', found.oid);
  if (!(yield* editor.userPrivileges()).owns(owned)) throw notOwner('extension', name);
  return found;
}

export function undefinedExtension(name: string): SqlError {
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, `extension "${name}" does not exist`);
}

/** Removes an extension whose members have been dropped. */
export function* removeExtension(editor: SchemaEditor, extension: ExtensionEntry): Steps<void> {
  const { catalog } = editor.ports;
  if (extension.name === COORD) yield* setHasCoord(editor, false);
  if (extension.name === COORD) yield* requireNoFencedTables(editor);
  yield* catalog.entries.removeExtension(extension.name);
  yield* invalidateOverloads(editor, extension.name);
  yield* catalog.entries.writeComment({
    catalog: CLASS.extension,
    object: extension.oid,
    text: undefined,
  });
  yield* forgetPrivileges(editor, 'e', extension.oid);
}
