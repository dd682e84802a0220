/** DROP and TRUNCATE. */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import { isFixedOid } from '../types/enumeration.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Truncate } from '../parser/ast/ast-change.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import type { Drop } from '../parser/ast/ast-schema.ts';
import type {
  SequenceDescriptor,
  TableDescriptor,
  TypeDescriptor,
} from '../catalog/descriptors.ts';
import type { Dependent } from './dependents.ts';
import { dropDependents } from './dependents.ts';
import { dependentsOfCollation, dropCollation, dropCollations } from './collations.ts';
import { dropTypes } from './user-types.ts';
import { dependentsOf, dropType, usersAsDependents } from './type-dependents.ts';
import { childIdsOf, isPartition, isPartitioned } from '../catalog/inheritance-tree.ts';
import { descendantsOf, removeChildFromParent } from './inheritance-links.ts';
import {
  dropForeignKey,
  referenceAsDependent,
  referencesToAncestors,
  referencesTo,
  updateReferencedTables,
} from './foreign-keys.ts';
import { readersOfExtension, removeExtension } from './extensions.ts';
import { dropOneIndex } from './drop-index.ts';
import { withoutObject } from './roles/owners.ts';
import type { Found } from './schema-names.ts';
import type { SchemaEditor } from './schema-change.ts';
import { writtenName } from './schema-names.ts';
import { defaultAsDependent, usersOf } from './sequence-uses.ts';
import { dropOneView, readersAsDependents } from './view-changes.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { SYSTEM_SCHEMAS } from '../catalog/txn-catalog.ts';
import { tablesOfType } from './typed-tables.ts';
import { kindOf } from '../catalog/table-kinds.ts';
import { dropStatistics } from './column-groups.ts';
import { dependentsOfRoutine } from './routines/routine-changes.ts';
import { removeRoutine, describeRoutine } from './routines/stored-routines.ts';
import type { Ownable } from '../catalog/descriptors.ts';
import { isOwnable } from '../catalog/descriptors.ts';
import { isMultirange } from './range-types.ts';
import { isSearchObject } from '../catalog/search-objects.ts';
import { dependentsOfSearchObject, dropSearchObject, dropSearchObjects } from './search-objects.ts';

export function* dropObjects(editor: SchemaEditor, statement: Drop): Steps<void> {
  if (statement.objectType === 'schema') {
    for (const name of statement.names) yield* dropSchema(editor, statement, name.name);
    return;
  }
  if (statement.objectType === 'type' || statement.objectType === 'domain') {
    yield* dropTypes(editor, statement, (type) => typedTablesOf(editor, type, new Set()));
    return;
  }
  if (statement.objectType === 'statistics') {
    yield* dropStatistics(editor, statement);
    return;
  }
  const { objectType } = statement;
  if (objectType === 'text search configuration' || objectType === 'text search dictionary') {
    yield* dropSearchObjects(editor, objectType, statement);
    return;
  }
  if (statement.objectType === 'collation') {
    yield* dropCollations(editor, statement);
    return;
  }
  const found: { readonly relation: Found; readonly name: string }[] = [];
  for (const name of statement.names) {
    const relation = yield* findRelation(editor, statement, name);
    if (relation === undefined) continue;
    yield* editor.requireDropPrivilege(relation.descriptor, {
      kind: relation.kind,
      name: name.name,
    });
    if (
      statement.concurrently &&
      relation.descriptor.kind === 'table' &&
      isPartitioned(relation.descriptor)
    ) {
      throw notSupported(`cannot drop partitioned index "${name.name}" concurrently`);
    }
    found.push({ relation, name: name.name });
  }
  const gone = new Set(found.map(({ relation }) => relation.descriptor.id));
  for (const { relation, name } of found) {
    yield* dropFound(editor, relation, name, { cascade: statement.cascade, gone });
  }
}

/**
 * Finds a relation to drop and checks its kind. Returns undefined if it does not exist and the statement has IF EXISTS.
 */
function* findRelation(
  editor: SchemaEditor,
  { objectType, ifExists }: Drop,
  name: QualifiedName,
): Steps<Found | undefined> {
  const found = yield* editor.find(name);
  if (found === undefined) {
    const what = `${objectType} "${writtenName(name)}" does not exist`;
    if (!ifExists) {
      const isIndex = objectType === 'index';
      const code = isIndex ? SQLSTATE.UNDEFINED_OBJECT : SQLSTATE.UNDEFINED_TABLE;
      throw yield* editor.notFoundError(name, new SqlError(code, what));
    }
    const { schema } = name;
    const hasSchema = schema === undefined || (yield* editor.ports.catalog.hasSchema(schema));
    const missing = hasSchema
      ? `${objectType} "${name.name}" does not exist`
      : `schema "${schema}" does not exist`;
    editor.ports.notice('00000', `${missing}, skipping`);
    return undefined;
  }
  if (found.kind !== objectType) throw wrongType(found, objectType, name.name);
  return found;
}

interface DropOptions {
  readonly cascade: boolean;
  /** Ids of all relations that the statement drops. They do not count as dependents of each other. */
  readonly gone: ReadonlySet<number>;
}

function* dropFound(
  editor: SchemaEditor,
  found: Found,
  name: string,
  how: DropOptions,
): Steps<void> {
  const { descriptor } = found;
  if (descriptor.kind === 'sequence') yield* dropOneSequence(editor, descriptor, how);
  else if (descriptor.kind === 'view') yield* dropOneView(editor, descriptor, how);
  else if (found.kind !== 'index') yield* dropOneTable(editor, descriptor, how);
  else {
    const index = descriptor.indexes.find((other) => other.name === name);
    if (index === undefined || index.isConstraint) {
      throw new SqlError(
        SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
        `cannot drop index ${name} because constraint ${name} on table ${descriptor.name} requires it`,
        { hint: `You can drop constraint ${name} on table ${descriptor.name} instead.` },
      );
    }
    yield* dropOneIndex(editor, descriptor, index, how.cascade);
  }
}

/** Drops a table and its partitions. Inheritance children are dependents, so dropping them requires CASCADE. */
function* dropOneTable(
  editor: SchemaEditor,
  { id }: TableDescriptor,
  how: DropOptions,
): Steps<void> {
  // An earlier drop in the same statement may already have removed the table.
  const table = yield* editor.ports.catalog.descriptorInTxn(id);
  if (table?.kind !== 'table') return;
  const tables = [table, ...(yield* descendantsOf(editor, table))];
  const gone = new Set([...how.gone, ...tables.map((each) => each.id)]);
  const dependents: Dependent[] = [];
  for (const each of tables) {
    yield* editor.ports.yieldIfDue();
    dependents.push(...(yield* dependentsOfTable(editor, each, gone)));
    if (each === table || isPartition(each) || how.gone.has(each.id)) continue;
    const parent = tables.find((other) => childIdsOf(other).includes(each.id)) ?? table;
    const [what, on] = [`table ${editor.displayName(each)}`, `table ${editor.displayName(parent)}`];
    dependents.push({ what, on, drop: () => dropAlone(editor, each.id, gone) });
  }
  const target = `${kindOf(table)} ${editor.displayName(table)}`;
  for (const { from, key } of yield* referencesToAncestors(editor, table)) {
    if (gone.has(from.id) || gone.has(key.referencedTableId)) continue;
    const drop = (): Steps<void> => dropForeignKey(editor, { from, key });
    dependents.push({ ...referenceAsDependent(editor, { from, key }, target, undefined), drop });
  }
  yield* dropDependents(editor, target, dependents, how.cascade);
  for (const each of tables) yield* dropAlone(editor, each.id, gone);
}

export function dropWithDependents(editor: SchemaEditor, table: TableDescriptor): Steps<void> {
  return dropOneTable(editor, table, { cascade: true, gone: new Set() });
}

function* dependentsOfTable(
  editor: SchemaEditor,
  table: TableDescriptor,
  gone: ReadonlySet<number>,
): Steps<readonly Dependent[]> {
  editor.requireNotInUse(table, 'DROP TABLE');
  const dependents: Dependent[] = [];
  for (const sequence of yield* editor.sequencesOf(table.columns)) {
    for (const user of yield* usersOf(editor, sequence)) {
      if (!gone.has(user.table.id)) dependents.push(defaultAsDependent(editor, user, sequence));
    }
  }
  const target = `${kindOf(table)} ${editor.displayName(table)}`;
  for (const reference of yield* referencesTo(editor, table)) {
    if (gone.has(reference.from.id)) continue;
    dependents.push(referenceAsDependent(editor, reference, target, undefined));
  }
  dependents.push(...(yield* readersAsDependents(editor, table, target, gone)));
  dependents.push(...(yield* usersAsDependents(editor, table, gone)));
  for (const sequence of yield* editor.sequencesOf(table.columns)) {
    const readers = yield* readersAsDependents(
      editor,
      sequence,
      `sequence ${editor.displayName(sequence)}`,
      gone,
    );
    dependents.push(
      ...readers.filter(({ what }) => dependents.every((each) => each.what !== what)),
    );
  }
  return dependents;
}

function* dropAlone(editor: SchemaEditor, id: number, gone: ReadonlySet<number>): Steps<void> {
  const table = yield* editor.ports.catalog.descriptorInTxn(id);
  if (table?.kind !== 'table') return;
  yield* editor.dropTable(table);
  yield* updateReferencedTables(editor, table.foreignKeys, { ...table, foreignKeys: [] });
  for (const parentId of table.family?.parentIds ?? []) {
    if (!gone.has(parentId)) yield* removeChildFromParent(editor, parentId, id);
  }
}

function* typedTablesOf(
  editor: SchemaEditor,
  type: TypeDescriptor,
  gone: ReadonlySet<number>,
): Steps<readonly Dependent[]> {
  const tables = type.attributes === undefined ? [] : yield* tablesOfType(editor, type.id);
  return tables
    .filter(({ id }) => !gone.has(id))
    .map((table) => ({
      what: `table ${editor.displayName(table)}`,
      on: `type ${editor.displayName(type)}`,
      drop: () => dropOneTable(editor, table, { cascade: true, gone }),
    }));
}

function* dropOneSequence(
  editor: SchemaEditor,
  sequence: SequenceDescriptor,
  { cascade, gone }: DropOptions,
): Steps<void> {
  const target = `sequence ${editor.displayName(sequence)}`;
  const users = (yield* usersOf(editor, sequence)).filter(({ table }) => !gone.has(table.id));
  const owner = users.find(({ column }) => column.identity !== undefined);
  if (owner !== undefined) {
    const column = `column ${owner.column.name} of table ${editor.displayName(owner.table)}`;
    throw new SqlError(
      SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
      `cannot drop ${target} because ${column} requires it`,
      { hint: `You can drop ${column} instead.` },
    );
  }
  const dependents = users.map((user) => defaultAsDependent(editor, user, sequence));
  dependents.push(...(yield* readersAsDependents(editor, sequence, target, gone)));
  yield* dropDependents(editor, target, dependents, cascade);
  yield* editor.disown(sequence);
  yield* editor.dropSequence(sequence);
}

/**
 * Drops objects of any kind as one set, so they may depend on each other. The caller must have checked the privileges.
 */
export function* dropTogether(
  editor: SchemaEditor,
  objects: readonly Ownable[],
  cascade: boolean,
): Steps<void> {
  const gone = new Set(objects.map(({ id }) => id));
  for (const { id } of objects.filter((object) => needsExplicitDrop(object, gone))) {
    // An earlier drop may have changed or removed this object.
    const object = yield* editor.ports.catalog.descriptorInTxn(id);
    if (object === undefined || !isOwnable(object)) continue;
    const dependents = yield* dependentsOfNonRelation(editor, object, gone);
    yield* dropDependents(editor, describeObject(editor, object), dependents, cascade);
    yield* dropOne(editor, object, { cascade, gone });
  }
}

/**
 * Returns true if the object must be dropped explicitly. Returns false for system objects, and for objects that are
 * dropped with their owner, such as an owned sequence.
 */
function needsExplicitDrop(object: Ownable, gone: ReadonlySet<number>): boolean {
  if (isFixedOid(object.id)) return false;
  if (object.kind === 'sequence') return object.ownedBy === undefined;
  if (object.kind === 'type') return !isMultirange(object);
  if (object.kind === 'view') return object.extensionOid === undefined;
  return object.kind !== 'table' || !gone.has(object.family?.places?.[0]?.parentId ?? 0);
}

function describeObject(editor: SchemaEditor, object: Ownable): string {
  if (object.kind === 'routine') return describeRoutine(editor, object);
  return `${kindOf(object)} ${editor.displayName(object)}`;
}

/**
 * Drops one object. The dependents of a relation are handled here. For any other object the caller must already have
 * dropped them (see `dependentsOfNonRelation`).
 */
function dropOne(editor: SchemaEditor, object: Ownable, how: DropOptions): Steps<void> {
  if (object.kind === 'type') return dropType(editor, object);
  if (object.kind === 'routine') return removeRoutine(editor, object);
  if (isSearchObject(object)) return dropSearchObject(editor, object);
  if (object.kind === 'collation') return dropCollation(editor, object);
  const found: Found = { kind: object.kind, schema: object.schema, descriptor: object };
  return dropFound(editor, found, object.name, how);
}

function* dependentsOfNonRelation(
  editor: SchemaEditor,
  object: Ownable,
  gone: ReadonlySet<number>,
): Steps<readonly Dependent[]> {
  if (object.kind === 'type') {
    const others = yield* dependentsOf(editor, object, gone);
    return [...others, ...(yield* typedTablesOf(editor, object, gone))];
  }
  if (object.kind === 'routine') return yield* dependentsOfRoutine(editor, object, gone);
  if (isSearchObject(object)) return yield* dependentsOfSearchObject(editor, object, gone);
  return object.kind === 'collation' ? yield* dependentsOfCollation(editor, object, gone) : [];
}

function* dropSchema(editor: SchemaEditor, statement: Drop, name: string): Steps<void> {
  const { catalog, txn } = editor.ports;
  if (!(yield* catalog.hasSchema(name))) {
    const message = `schema "${name}" does not exist`;
    if (!statement.ifExists) throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, message);
    editor.ports.notice('00000', `${message}, skipping`);
    return;
  }
  yield* editor.requireSchemaOwner(name);
  if (SYSTEM_SCHEMAS.includes(name)) {
    throw new SqlError(
      SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
      `cannot drop schema ${name} because it is required by the database system`,
    );
  }
  const all = (yield* catalog.all()).filter(isOwnable);
  const objects = all.filter((object) => object.schema === name);
  const gone = new Set(objects.map(({ id }) => id));
  const how = { cascade: true, gone };
  const on = `schema ${name}`;
  const extensions = (yield* catalog.extensions()).filter((each) => each.schema === name);
  const dependents = objects
    .filter((object) => needsExplicitDrop(object, gone))
    .map((object): Dependent => {
      return { what: describeObject(editor, object), on, drop: () => dropOne(editor, object, how) };
    });
  for (const extension of extensions) {
    const drop = (): Steps<void> => removeExtension(editor, extension);
    dependents.push({ what: `extension ${extension.name}`, on, drop });
    dependents.push(...(yield* readersOfExtension(editor, extension, gone)));
  }
  for (const object of objects)
    dependents.push(...(yield* dependentsOfNonRelation(editor, object, gone)));
  yield* dropDependents(editor, `schema ${name}`, dependents, statement.cascade);
  // Scanning the schema's names makes this transaction conflict with one that concurrently creates an object in the
  // schema.
  const cursor = txn.scan(catalog.keys.namesIn(name), undefined, { limit: 1 });
  yield* wait(cursor.next());
  cursor.close();
  yield* catalog.removeSchema(name);
  const roles = yield* editor.rolesInTxn();
  const left = withoutObject(roles, 'n', name);
  const isSame =
    left.objects.length === roles.objects.length && left.defaults.length === roles.defaults.length;
  if (!isSame) yield* editor.writeRoles(left);
}

/**
 * Runs TRUNCATE by giving each table a new version with new, empty indexes. A transaction that read the old version
 * cannot commit afterwards.
 */
export function* truncate(editor: SchemaEditor, statement: Truncate): Steps<void> {
  const tables = yield* tablesToEmpty(editor, statement);
  yield* editor.ports.truncating(tables, () => empty(editor, tables, statement));
}

function* empty(
  editor: SchemaEditor,
  tables: readonly TableDescriptor[],
  statement: Truncate,
): Steps<void> {
  const { catalog } = editor.ports;
  for (const { id } of tables) {
    // Read the table again, because a TRUNCATE trigger may have changed it.
    const table = yield* catalog.descriptorInTxn(id);
    if (table?.kind !== 'table') continue;
    const builder = TableBuilder.change(table);
    builder.renewIndexes();
    yield* editor.writeTable(builder.finish());
    yield* editor.discard(table, [table.primary, ...table.indexes]);
    if (!statement.restartIdentity) continue;
    for (const sequence of yield* editor.sequencesOf(table.columns)) {
      yield* editor.restartSequence(sequence);
    }
  }
}

/**
 * Returns the tables to truncate. CASCADE adds the tables that reference them by foreign key. Without CASCADE, such a
 * reference throws 0A000.
 */
function* tablesToEmpty(
  editor: SchemaEditor,
  { tables, cascade }: Truncate,
): Steps<readonly TableDescriptor[]> {
  const found = new Map<number, TableDescriptor>();
  for (const name of tables) {
    const table = yield* editor.requireTable(name);
    yield* editor.requirePrivilege(table, 'D', []);
    if (name.only === true && isPartitioned(table)) {
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, 'cannot truncate only a partitioned table', {
        hint: 'Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly.',
      });
    }
    const below = name.only === true ? [] : yield* descendantsOf(editor, table);
    for (const each of [table, ...below]) found.set(each.id, each);
  }
  // The loop also visits the tables that it adds to the map.
  for (const table of found.values()) {
    const references = [
      ...(yield* referencesTo(editor, table)),
      ...(yield* referencesToAncestors(editor, table)),
    ];
    for (const { from } of references) {
      if (found.has(from.id)) continue;
      if (!cascade) {
        throw notSupported(
          'cannot truncate a table referenced in a foreign key constraint',
          `Truncate table "${from.name}" at the same time, or use TRUNCATE ... CASCADE.`,
        ).with({ detail: `Table "${from.name}" references "${table.name}".` });
      }
      yield* editor.requirePrivilege(from, 'D', []);
      for (const each of [
        from,
        ...(isPartitioned(from) ? yield* descendantsOf(editor, from) : []),
      ]) {
        editor.ports.notice('00000', `truncate cascades to table "${each.name}"`);
        found.set(each.id, each);
      }
    }
  }
  for (const table of found.values()) editor.requireNotInUse(table, 'TRUNCATE');
  return [...found.values()];
}

function wrongType(found: Found, wanted: string, name: string): SqlError {
  const article = (word: string): string => (/^[aeiou]/.test(word) ? `an ${word}` : `a ${word}`);
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name}" is not ${article(wanted)}`, {
    hint: `Use DROP ${found.kind.toUpperCase()} to remove ${article(found.kind)}.`,
  });
}
