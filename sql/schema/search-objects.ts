/**
 * CREATE, ALTER and DROP TEXT SEARCH CONFIGURATION and DICTIONARY.
 *
 * A configuration cannot be changed while an index or a generated column uses it, because the stored values would no
 * longer match what the configuration produces.
 */
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import { keyName } from '../catalog/namespaces.ts';
import type { ConfigurationDescriptor, SearchDescriptor } from '../catalog/search-objects.ts';
import { asConfiguration, dictionaryOfDescriptor } from '../catalog/search-objects.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Drop, ObjectMove } from '../parser/ast/ast-schema.ts';
import type {
  SearchObjectType,
  SearchOption,
  TextSearchStatement,
} from '../parser/ast/ast-search.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import { dropColumn } from './dependent-columns.ts';
import type { Dependent } from './dependents.ts';
import { dropDependents } from './dependents.ts';
import { dropOneIndex } from './drop-index.ts';
import { changeOwner, ownedByUser } from './roles/owners.ts';
import type { SchemaEditor } from './schema-change.ts';
import { changedMappings, newDictionary, newMappings, withOptions } from './search-definitions.ts';
import { findUserDefined, undefinedSearchObject, builtInOid } from './search-lookup.ts';
import { readersAsDependents, viewsOf } from './view-changes.ts';

export function* changeSearchObject(
  editor: SchemaEditor,
  statement: TextSearchStatement,
): Steps<void> {
  const { objectType, name, action } = statement;
  if (action.kind === 'create') return yield* create(editor, statement, action.options);
  const before = yield* requireSearchObject(editor, objectType, name);
  yield* editor.requireOwner(before);
  const version = before.version + 1;
  if ('name' in action) yield* moveSearchObject(editor, before, action);
  else if ('tokens' in action && before.kind === 'text search configuration') {
    const mappings = yield* changedMappings(editor, before.mappings, action);
    yield* writeIfUnused(editor, { ...before, mappings, version });
  } else if ('options' in action && before.kind === 'text search dictionary') {
    const after = { ...before, ...withOptions(before, action.options), version };
    yield* editor.writeType(after);
    for (const user of yield* configurationsWith(editor, after.id)) {
      const mappings = Object.entries(user.mappings).map(([kind, list]) => {
        return [
          kind,
          list.map((each) => (each.oid === after.id ? dictionaryOfDescriptor(after) : each)),
        ] as const;
      });
      yield* writeIfUnused(editor, {
        ...user,
        mappings: Object.fromEntries(mappings),
        version: user.version + 1,
      });
    }
  }
}

function* create(
  editor: SchemaEditor,
  { objectType: kind, name: written }: TextSearchStatement,
  options: readonly SearchOption[],
): Steps<void> {
  const { name } = written;
  const schema = yield* editor.creationSchema(written);
  const definition =
    kind === 'text search dictionary'
      ? { kind, ...(yield* newDictionary(editor, options)) }
      : { kind, mappings: yield* newMappings(editor, options) };
  if (yield* editor.isNameTaken(schema, keyName(kind, name))) {
    const index = kind === 'text search dictionary' ? 'dict_dictname' : 'config_cfgname';
    const message = `duplicate key value violates unique constraint "pg_ts_${index}_index"`;
    throw new SqlError(SQLSTATE.UNIQUE_VIOLATION, message);
  }
  const id = yield* editor.newObjectId();
  yield* editor.takeName(schema, keyName(kind, name), { kind: 'search', id });
  const { owner } = yield* ownedByUser(editor, 'T', undefined);
  yield* editor.writeType({
    ...definition,
    id,
    schema,
    name,
    version: 1,
    ...(owner !== undefined && { owner }),
  });
}

function* findOwn(
  editor: SchemaEditor,
  kind: SearchObjectType,
  name: QualifiedName,
): Steps<SearchDescriptor | undefined> {
  if ((yield* builtInOid(editor, kind, name)) === undefined)
    return yield* findUserDefined(editor, kind, name);
  throw notSupported(
    `changing ${kind} "${name.name}" is not supported`,
    'Create a user-defined copy, and change the copy instead.',
  );
}

function* requireSearchObject(
  editor: SchemaEditor,
  kind: SearchObjectType,
  name: QualifiedName,
): Steps<SearchDescriptor> {
  const found = yield* findOwn(editor, kind, name);
  if (found === undefined) throw undefinedSearchObject(kind, name);
  return found;
}

function* writeIfUnused(editor: SchemaEditor, after: SearchDescriptor): Steps<void> {
  const [holder] = yield* indexesAndColumnsUsing(editor, after, new Set());
  if (holder !== undefined) {
    const message = `changing ${holder.on} is not supported while ${holder.what} uses it`;
    throw notSupported(message, 'Drop the dependent object, and create it again afterwards.');
  }
  yield* editor.writeType(after);
}

export function* moveSearchObject(
  editor: SchemaEditor,
  before: SearchDescriptor,
  move: ObjectMove,
): Steps<void> {
  if (move.kind === 'owner to') return yield* changeOwner(editor, before, move.name);
  if (move.kind === 'rename') yield* editor.requireCreatePrivilege(before.schema);
  const { kind, id } = before;
  const name = move.kind === 'rename' ? move.name.name : before.name;
  const schema =
    move.kind === 'rename' ? before.schema : yield* editor.schemaToMoveTo(move.name.name);
  if (move.kind === 'set schema' && schema === before.schema) return;
  const [view] = yield* viewsOf(editor, id);
  if (view !== undefined) {
    const message = `renaming a ${kind} that is used by a view is not supported: ${editor.displayName(view)}`;
    throw notSupported(message, 'Drop the view, and create it again afterwards.');
  }
  if (yield* editor.isNameTaken(schema, keyName(kind, name))) {
    const message = `${kind} "${name}" already exists in schema "${schema}"`;
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
  }
  yield* editor.ports.catalog.removeName(before.schema, keyName(kind, before.name));
  yield* editor.takeName(schema, keyName(kind, name), { kind: 'search', id });
  yield* writeIfUnused(editor, { ...before, schema, name, version: before.version + 1 });
}

/**
 * Sets the comment of a text search object. Returns false if the name is not a user-defined configuration or
 * dictionary.
 */
export function* commentOnSearchObject(
  editor: SchemaEditor,
  kind: string,
  name: QualifiedName,
  comment: string | undefined,
): Steps<boolean> {
  const isOne = kind === 'text search configuration' || kind === 'text search dictionary';
  const before = isOne ? yield* findOwn(editor, kind, name) : undefined;
  if (before === undefined) return false;
  yield* editor.requireOwner(before);
  yield* editor.writeType({ ...before, comment, version: before.version + 1 });
  return true;
}

function* configurationsWith(
  editor: SchemaEditor,
  dictionary: number,
): Steps<ConfigurationDescriptor[]> {
  return (yield* editor.ports.catalog.all())
    .flatMap((each) => asConfiguration(each) ?? [])
    .filter(({ mappings }) =>
      Object.values(mappings)
        .flat()
        .some(({ oid }) => oid === dictionary),
    );
}

/**
 * Returns the indexes and generated columns that use the text search object. Skips the tables in `gone`, which are
 * being dropped.
 */
function* indexesAndColumnsUsing(
  editor: SchemaEditor,
  held: SearchDescriptor,
  gone: ReadonlySet<number>,
): Steps<Dependent[]> {
  const on = `${held.kind} ${editor.displayName(held)}`;
  const holds = (
    part: { readonly configurations?: readonly { id: number }[] | undefined } | undefined,
  ): boolean => part?.configurations?.some(({ id }) => id === held.id) === true;
  return (yield* editor.ports.catalog.all()).flatMap((table): Dependent[] => {
    if (table.kind !== 'table' || gone.has(table.id)) return [];
    const indexes = table.indexes.filter(({ columns }) =>
      columns.some(({ expression }) => holds(expression)),
    );
    return [
      ...indexes.map((index) => ({
        what: `index ${editor.displayName({ schema: table.schema, name: index.name })}`,
        on,
        drop: () => dropOneIndex(editor, table, index, true),
      })),
      ...table.columns.filter(holds).map(({ name }) => ({
        what: `column ${name} of table ${editor.displayName(table)}`,
        on,
        drop: () => dropColumn(editor, table, name),
      })),
    ];
  });
}

/**
 * Returns the configurations that map tokens to the dictionary, and their own dependents. `on` is the dictionary's name
 * in messages.
 */
export function* dependentsOfDictionary(
  editor: SchemaEditor,
  oid: number,
  on: string,
  gone: ReadonlySet<number>,
): Steps<Dependent[]> {
  const dependents: Dependent[] = [];
  for (const user of yield* configurationsWith(editor, oid)) {
    if (gone.has(user.id)) continue;
    dependents.push({
      what: `${user.kind} ${editor.displayName(user)}`,
      on,
      drop: () => dropSearchObject(editor, user),
    });
    dependents.push(...(yield* dependentsOfSearchObject(editor, user, gone)));
  }
  return dependents;
}

/** Returns the objects that depend on a text search object. Skips those in `gone`, which are being dropped anyway. */
export function* dependentsOfSearchObject(
  editor: SchemaEditor,
  object: SearchDescriptor,
  gone: ReadonlySet<number>,
): Steps<readonly Dependent[]> {
  const on = `${object.kind} ${editor.displayName(object)}`;
  if (object.kind === 'text search dictionary')
    return yield* dependentsOfDictionary(editor, object.id, on, gone);
  return [
    ...(yield* indexesAndColumnsUsing(editor, object, gone)),
    ...(yield* readersAsDependents(editor, object, on, gone)),
  ];
}

export function* dropSearchObjects(
  editor: SchemaEditor,
  kind: SearchObjectType,
  statement: Drop,
): Steps<void> {
  for (const name of statement.names) {
    const found = yield* findOwn(editor, kind, name);
    if (found === undefined) {
      if (!statement.ifExists) throw undefinedSearchObject(kind, name);
      editor.ports.notice('00000', `${undefinedSearchObject(kind, name).message}, skipping`);
      continue;
    }
    yield* editor.requireDropPrivilege(found);
    const dependents = yield* dependentsOfSearchObject(editor, found, new Set());
    yield* dropDependents(
      editor,
      `${kind} ${editor.displayName(found)}`,
      dependents,
      statement.cascade,
    );
    yield* dropSearchObject(editor, found);
  }
}

export function* dropSearchObject(
  editor: SchemaEditor,
  { kind, id, schema, name }: SearchDescriptor,
): Steps<void> {
  const { catalog, txn, lock } = editor.ports;
  if ((yield* catalog.descriptorInTxn(id)) === undefined) return;
  yield* wait(txn.bumpFence({ tableId: id, version: 0, keepsReads: false }, lock));
  yield* catalog.removeName(schema, keyName(kind, name));
  yield* catalog.remove(id);
}
