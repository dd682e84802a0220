/**
 * CREATE and DROP EXTENSION. All supported extensions are built in. The catalog records which ones are installed,
 * because dumps and clients expect that. Only an extension's types and views are actually created and dropped with it,
 * except for `coord`, which has a schema of its own (coord-extension.ts).
 */
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressAt } from '../../catalog/dependencies.ts';
import { notOwner } from '../../catalog/roles/denials.ts';
import { ownedObject } from '../../catalog/roles/role-privileges.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import type { ExtensionEntry } from '../../catalog/store/catalog-entries.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { dropAll } from '../../ddl/drop.ts';
import { requireNoFencedTables } from '../table/fenced-tables.ts';
import { SqlError } from '../../errors/sql-error.ts';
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

interface Extension {
  /** The version of PostgreSQL's extension that this one corresponds to. */
  readonly version: string;
  readonly comment: string;
}

export const EXTENSIONS: ReadonlyMap<string, Extension> = new Map([
  ['btree_gin', { version: '1.3', comment: 'support for indexing common datatypes in GIN' }],
  ['btree_gist', { version: '1.7', comment: 'support for indexing common datatypes in GiST' }],
  ['citext', { version: '1.6', comment: 'data type for case-insensitive character strings' }],
  [COORD, { version: '1.0', comment: 'watches, leases, locks with fencing, and the keys of etcd' }],
  ['hstore', { version: '1.8', comment: 'data type for sets of key-value pairs' }],
  [
    PG_STAT_STATEMENTS,
    { version: '1.10', comment: 'execution counts and timings of SQL statements' },
  ],
  [
    'pg_trgm',
    {
      version: '1.6',
      comment: 'text similarity measurement and index searching based on trigrams',
    },
  ],
  ['pgcrypto', { version: '1.3', comment: 'cryptographic functions' }],
  ['plpgsql', { version: '1.0', comment: 'PL/pgSQL procedural language' }],
  [
    'tablefunc',
    {
      version: '1.0',
      comment:
        'pivot tables (crosstab), tree traversal (connectby) and normally distributed random numbers',
    },
  ],
  ['unaccent', { version: '1.1', comment: 'text search dictionary that removes accents' }],
  ['uuid-ossp', { version: '1.1', comment: 'generate universally unique identifiers (UUIDs)' }],
]);
/** The extension that always counts as installed, as in PostgreSQL. */
const ALWAYS_INSTALLED = 'plpgsql';

export function* createExtension(
  editor: SchemaEditor,
  { name, version, schema, ifNotExists }: CreateExtension,
): Steps<void> {
  const { catalog, user } = editor.ports;
  const known = EXTENSIONS.get(name);
  if (known === undefined) {
    throw new SqlError(SQLSTATE.FEATURE_NOT_SUPPORTED, `extension "${name}" is not available`, {
      hint: `The available extensions are: ${[...EXTENSIONS.keys()].join(', ')}.`,
    });
  }
  const exists =
    name === ALWAYS_INSTALLED || (yield* catalog.extensions()).some((each) => each.name === name);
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
  if (name === COORD) yield* checkCoordInstall(editor, schema);
  try {
    yield* editor.requireCreateSchemaPrivilege();
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    throw error.with({
      message: `permission denied to create extension "${name}"`,
      hint: 'Must have CREATE privilege on current database to create this extension.',
    });
  }
  const wanted = { name, schema, catalog: undefined, position: 0 };
  const home = name === COORD ? COORD : yield* editor.schemaFor(wanted);
  yield* createTypeOfExtension(editor, home, name);
  const oid = yield* editor.newObjectId();
  yield* catalog.writeExtension({ name, schema: home, oid });
  yield* invalidateOverloads(editor, name);
  if (name === PG_STAT_STATEMENTS)
    yield* installStatStatements(editor, { name, schema: home, oid });
  if (name === COORD) yield* installCoord(editor, { name, schema: home, oid });
  yield* catalog.writeComment({ catalog: CLASS.extension, object: oid, text: known.comment });
  if (user.oid === BOOTSTRAP) return;
  dependOnRole(editor, yield* editor.roles(), user.oid);
  yield* editor.editRoles((roles) => withObject(roles, { kind: 'e', of: oid, owner: user.oid }));
}

/**
 * Invalidates cached plans that chose between a function of the extension and a user-defined function of the same name.
 */
function* invalidateOverloads(editor: SchemaEditor, extension: string): Steps<void> {
  const { catalog } = editor.ports;
  for (const { name: schema } of yield* catalog.withoutReadSet(schemasIn(catalog))) {
    for (const { id, name } of yield* catalog.withoutReadSet(
      catalog.descriptorsIn(schema, 'overloads'),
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
function covers(builtIn: string, wanted: string): boolean {
  const [major, minor] = builtIn.split('.');
  const parts = /^(\d+)\.(\d+)$/.exec(wanted);
  return parts?.[1] === major && Number(parts?.[2]) <= Number(minor);
}

export function* dropExtension(
  editor: SchemaEditor,
  { names, ifExists, cascade }: DropExtension,
): Steps<void> {
  const { catalog } = editor.ports;
  const known = yield* catalog.extensions();
  const dropped: Address[] = [];
  for (const name of names) {
    const found = known.find((each) => each.name === name);
    if (found !== undefined) {
      const owned = ownedObject(yield* catalog.roles(), 'e', found.oid);
      if (!(yield* editor.userPrivileges()).owns(owned)) throw notOwner('extension', name);
      dropped.push(addressAt('extension', found.oid));
      continue;
    }
    const message = `extension "${name}" does not exist`;
    if (!ifExists) throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
    editor.ports.notice('00000', `${message}, skipping`);
  }
  yield* dropAll(editor, dropped, { cascade });
}

/** Removes an extension whose members have been dropped. */
export function* removeExtension(editor: SchemaEditor, extension: ExtensionEntry): Steps<void> {
  const { catalog } = editor.ports;
  if (extension.name === COORD) yield* setHasCoord(editor, false);
  if (extension.name === COORD) yield* requireNoFencedTables(editor);
  yield* catalog.removeExtension(extension.name);
  yield* invalidateOverloads(editor, extension.name);
  yield* catalog.writeComment({
    catalog: CLASS.extension,
    object: extension.oid,
    text: undefined,
  });
  yield* forgetPrivileges(editor, 'e', extension.oid);
}
