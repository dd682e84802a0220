/**
 * CREATE, ALTER and DROP COLLATION. A column's type embeds a copy of its collation, so renaming a collation changes
 * every table that uses it. No stored data depends on a collation's rules (ADR 0025).
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import { SYSTEM_COLLATIONS, collationFor } from '../catalog/collations.ts';
import type { CollationDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { collationOfDescriptor } from '../catalog/descriptors.ts';
import { collationIdsOf } from '../catalog/index-parts.ts';
import { keyName } from '../catalog/namespaces.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type {
  AlterCollation,
  CreateCollation,
  Drop,
  StorageParameter,
} from '../parser/ast/ast-schema.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import { checkLocale } from '../types/text/collation.ts';
import { TEXT } from '../types/sql-type.ts';
import { dropColumn } from './dependent-columns.ts';
import type { Dependent } from './dependents.ts';
import { dropDependents } from './dependents.ts';
import { dropOneIndex } from './drop-index.ts';
import { findCollation } from './find-collation.ts';
import { changeOwner, ownedByUser } from './roles/owners.ts';
import type { SchemaEditor } from './schema-change.ts';
import { writtenName } from './schema-names.ts';
import { readersAsDependents, viewsOf } from './view-changes.ts';

const OPTIONS = new Set([
  'locale',
  'lc_collate',
  'lc_ctype',
  'provider',
  'deterministic',
  'version',
]);

export function* createCollation(editor: SchemaEditor, statement: CreateCollation): Steps<void> {
  const { name } = statement.name;
  const schema = yield* editor.creationSchema(statement.name);
  const locale = yield* localeOf(editor, statement);
  if (yield* editor.isNameTaken(schema, keyName('collation', name))) {
    const message = `collation "${name}" already exists`;
    if (!statement.ifNotExists) throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    editor.ports.notice('42710', `${message}, skipping`);
    return;
  }
  const id = yield* editor.newObjectId();
  yield* editor.takeName(schema, keyName('collation', name), { kind: 'collation', id });
  const { owner } = yield* ownedByUser(editor, 'T', undefined);
  const owned = owner === undefined ? {} : { owner };
  yield* editor.writeType({ kind: 'collation', id, schema, name, version: 1, locale, ...owned });
}

function* localeOf(
  editor: SchemaEditor,
  { from, options }: CreateCollation,
): Steps<string | undefined> {
  if (from !== undefined) {
    const found = yield* findCollation(editor, from);
    if (found.name !== 'default') return found.locale;
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, 'collation "default" cannot be copied');
  }
  const given = read(editor, options);
  const provider = given.get('provider') ?? 'libc';
  if (provider !== 'icu' && provider !== 'libc') {
    throw wrongDefinition(`unrecognized collation provider: ${provider}`);
  }
  const isDeterministic = /^(true|on|1|yes)$/i.test(given.get('deterministic') ?? 'true');
  if (!isDeterministic && provider === 'libc') {
    throw notSupported('nondeterministic collations not supported with this provider');
  }
  if (!isDeterministic) {
    const hint = 'Use citext, or a unique index on lower(...).';
    throw notSupported('nondeterministic collations are not supported', hint);
  }
  const locale = given.get('locale');
  if (provider === 'icu') {
    if (locale === undefined) throw wrongDefinition('parameter "locale" must be specified');
    checkLocale(locale);
    return locale;
  }
  for (const part of ['lc_collate', 'lc_ctype']) {
    const value = given.get(part) ?? locale;
    if (value === undefined) throw wrongDefinition(`parameter "${part}" must be specified`);
    if (collationFor(value, TEXT).locale !== undefined) {
      throw notSupported(`locale "${value}" is not supported`);
    }
  }
  return undefined;
}

function read(
  editor: SchemaEditor,
  options: readonly StorageParameter[],
): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  const redundant = 'conflicting or redundant options';
  for (const { name, value, position } of options) {
    editor.ports.at(position, () => {
      if (!OPTIONS.has(name)) {
        const message = `collation attribute "${name}" not recognized`;
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, message);
      }
      if (found.has(name)) throw new SqlError(SQLSTATE.SYNTAX_ERROR, redundant);
    });
    found.set(name, value ?? 'true');
  }
  if (found.has('locale') && (found.has('lc_collate') || found.has('lc_ctype'))) {
    const detail = 'LOCALE cannot be specified together with LC_COLLATE or LC_CTYPE.';
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, redundant, { detail });
  }
  return found;
}

function wrongDefinition(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
}

function* requireCollation(editor: SchemaEditor, name: QualifiedName): Steps<CollationDescriptor> {
  const made = yield* editor.findCollation(name.schema, name.name);
  if (made !== undefined) return made;
  const isOfSystem = name.schema === undefined || name.schema === 'pg_catalog';
  if (isOfSystem && SYSTEM_COLLATIONS.has(name.name)) {
    throw notSupported(`changing collation "${name.name}" is not supported`);
  }
  throw yield* editor.notFoundError(name, undefinedCollation(name));
}

function undefinedCollation(name: QualifiedName): SqlError {
  const message = `collation "${writtenName(name)}" for encoding "UTF8" does not exist`;
  return new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

export function* alterCollation(
  editor: SchemaEditor,
  { name, change }: AlterCollation,
): Steps<void> {
  const before = yield* requireCollation(editor, name);
  yield* editor.requireOwner(before);
  switch (change.kind) {
    case 'refresh version':
      editor.ports.notice('00000', 'version has not changed');
      return;
    case 'owner to':
      yield* changeOwner(editor, before, change.name);
      return;
    case 'rename':
      yield* editor.requireCreatePrivilege(before.schema);
      yield* move(editor, before, { schema: before.schema, name: change.name.name });
      return;
    case 'set schema': {
      const schema = yield* editor.schemaToMoveTo(change.name.name);
      if (schema !== before.schema) yield* move(editor, before, { schema, name: before.name });
    }
  }
}

function* move(
  editor: SchemaEditor,
  before: CollationDescriptor,
  to: { readonly schema: string; readonly name: string },
): Steps<void> {
  const [view] = yield* viewsOf(editor, before.id);
  if (view !== undefined) {
    const message = `renaming a collation that is used by a view is not supported: ${editor.displayName(view)}`;
    throw notSupported(message, 'Drop the view, and create it again afterwards.');
  }
  if (yield* editor.isNameTaken(to.schema, keyName('collation', to.name))) {
    const message = `collation "${to.name}" already exists in schema "${to.schema}"`;
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
  }
  const { id, version } = before;
  yield* editor.ports.catalog.removeName(before.schema, keyName('collation', before.name));
  yield* editor.takeName(to.schema, keyName('collation', to.name), { kind: 'collation', id });
  const after = { ...before, ...to, version: version + 1 };
  yield* editor.writeType(after);
  for (const table of yield* usersOf(editor, before)) {
    const builder = TableBuilder.change(table);
    const collation = collationOfDescriptor(after);
    builder.columns = builder.columns.map((column) => {
      const isOfIt = column.type.collation?.oid === id;
      return isOfIt ? { ...column, type: { ...column.type, collation } } : column;
    });
    yield* editor.writeTable(builder.finish());
  }
}

export function* commentOnCollation(
  editor: SchemaEditor,
  name: QualifiedName,
  comment: string | undefined,
): Steps<boolean> {
  const before = yield* editor.findCollation(name.schema, name.name);
  if (before === undefined) return false;
  yield* editor.requireOwner(before);
  yield* editor.writeType({ ...before, comment, version: before.version + 1 });
  return true;
}

function* usersOf(editor: SchemaEditor, { id }: CollationDescriptor): Steps<TableDescriptor[]> {
  return (yield* editor.ports.catalog.all()).filter((each): each is TableDescriptor => {
    if (each.kind !== 'table') return false;
    const isOfIndex = each.indexes.flatMap(collationIdsOf).includes(id);
    return isOfIndex || each.columns.some(({ type }) => type.collation?.oid === id);
  });
}

export function* dropCollations(editor: SchemaEditor, statement: Drop): Steps<void> {
  for (const name of statement.names) {
    const found = yield* editor.findCollation(name.schema, name.name);
    if (found === undefined && statement.ifExists) {
      const message = `collation "${writtenName(name)}" does not exist, skipping`;
      editor.ports.notice('00000', message);
      continue;
    }
    const collation = found ?? (yield* requireCollation(editor, name));
    yield* editor.requireDropPrivilege(collation);
    const dependents = yield* dependentsOfCollation(editor, collation);
    const target = `collation ${editor.displayName(collation)}`;
    yield* dropDependents(editor, target, dependents, statement.cascade);
    yield* dropCollation(editor, collation);
  }
}

/**
 * Returns the views, indexes and columns that depend on the collation. `gone` contains the ids of tables that are being
 * dropped anyway.
 */
export function* dependentsOfCollation(
  editor: SchemaEditor,
  collation: CollationDescriptor,
  gone: ReadonlySet<number> = new Set(),
): Steps<readonly Dependent[]> {
  const on = `collation ${editor.displayName(collation)}`;
  const views = yield* readersAsDependents(editor, collation, on, gone);
  const tables = (yield* usersOf(editor, collation)).filter(({ id }) => !gone.has(id));
  const columns = tables.flatMap((table) =>
    table.columns
      .filter(({ type }) => type.collation?.oid === collation.id)
      .map(({ name }) => ({
        what: `column ${name} of table ${editor.displayName(table)}`,
        on,
        drop: () => dropColumn(editor, table, name),
      })),
  );
  const indexes: Dependent[] = [];
  for (const table of tables) {
    for (const index of table.indexes) {
      if (!collationIdsOf(index).includes(collation.id)) continue;
      const what = `index ${editor.displayName({ schema: table.schema, name: index.name })}`;
      indexes.push({ what, on, drop: () => dropOneIndex(editor, table, index, true) });
    }
  }
  return [...views, ...indexes, ...columns];
}

export function* dropCollation(editor: SchemaEditor, collation: CollationDescriptor): Steps<void> {
  const { catalog, txn, lock } = editor.ports;
  const fence = { tableId: collation.id, version: 0, keepsReads: false };
  yield* wait(txn.bumpFence(fence, lock));
  yield* catalog.removeName(collation.schema, keyName('collation', collation.name));
  yield* catalog.remove(collation.id);
}
