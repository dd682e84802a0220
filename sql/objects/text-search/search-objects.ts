/**
 * CREATE, ALTER and DROP TEXT SEARCH CONFIGURATION and DICTIONARY.
 *
 * A configuration cannot be changed while an index or a generated column uses it, because the stored values would no
 * longer match what the configuration produces.
 */
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressOf } from '../../catalog/dependencies.ts';
import { keyName } from '../../catalog/namespaces.ts';
import type {
  ConfigurationDescriptor,
  SearchDescriptor,
} from '../../catalog/types/search-objects.ts';
import { dictionaryOfDescriptor, mapDictionaries } from '../../catalog/types/search-objects.ts';
import { alterObject } from '../../ddl/alter-object.ts';
import { descriptorsReferring, directDependents } from '../../ddl/dependency-graph.ts';
import { describeObject } from '../../ddl/object-kind.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Configuration, Dictionary } from '../../functions/search/configurations.ts';
import { describeDescriptor } from '../common-operations.ts';
import type {
  SearchObjectType,
  SearchOption,
  TextSearchStatement,
} from '../../parser/ast/ast-search.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { ownedByUser } from '../role/owners.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { changedMappings, newDictionary, newMappings, withOptions } from './search-definitions.ts';
import {
  findUserDefined,
  undefinedSearchObject,
  builtInOid,
} from '../../ddl/names/search-lookup.ts';
import { COLUMN_KIND, DEFAULT_KIND } from '../table/columns/kind.ts';

export function* changeSearchObject(
  editor: SchemaEditor,
  statement: TextSearchStatement,
): Steps<void> {
  const { objectType, name, action } = statement;
  if (action.kind === 'create') return yield* create(editor, statement, action.options);
  const before = yield* requireSearchObject(editor, objectType, name);
  yield* editor.requireOwner(before);
  const version = before.version + 1;
  if ('name' in action) yield* alterObject(editor, before, action);
  else if ('tokens' in action && before.kind === 'text search configuration') {
    const mappings = yield* changedMappings(editor, before.mappings, action);
    yield* writeMappings(editor, before, mappings);
  } else if ('options' in action && before.kind === 'text search dictionary') {
    const after = { ...before, ...withOptions(before, action.options), version };
    yield* editor.write(after);
    const current = (each: Dictionary): Dictionary =>
      each.oid === after.id ? dictionaryOfDescriptor(after) : each;
    for (const user of yield* descriptorsReferring(editor, after.id, () => true)) {
      if (user.kind === 'text search configuration')
        yield* writeMappings(editor, user, mapDictionaries(user.mappings, current));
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
  yield* editor.write({
    ...definition,
    id,
    schema,
    name,
    version: 1,
    ...(owner !== undefined && { owner }),
  });
}

export function* findSearchObject(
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
  const found = yield* findSearchObject(editor, kind, name);
  if (found === undefined) throw undefinedSearchObject(kind, name);
  return found;
}

function* writeMappings(
  editor: SchemaEditor,
  before: ConfigurationDescriptor,
  mappings: Configuration,
): Steps<void> {
  yield* rejectIfInStoredValues(editor, before);
  yield* editor.write({ ...before, mappings, version: before.version + 1 });
}

/** Rejects changing a configuration that an index or a generated column uses. */
export function* rejectIfInStoredValues(
  editor: SchemaEditor,
  configuration: ConfigurationDescriptor,
): Steps<void> {
  const user = (yield* directDependents(editor, addressOf(configuration))).find(
    ({ address }) => address.kind === 'index' || address.kind === 'default',
  );
  if (user === undefined) return;
  const column =
    user.address.kind === 'default' ? yield* DEFAULT_KIND.find(editor, user.address) : undefined;
  const what = column ? COLUMN_KIND.describe(editor, column) : describeObject(editor, user);
  throw notSupported(
    `changing ${describeDescriptor(editor, configuration)} is not supported while ${what} uses it`,
    'Drop the dependent object, and create it again afterwards.',
  );
}

export function* searchObjectToDrop(
  editor: SchemaEditor,
  kind: SearchObjectType,
  name: QualifiedName,
  ifExists: boolean,
): Steps<Address | undefined> {
  if (ifExists && (yield* findSearchObject(editor, kind, name)) === undefined) {
    editor.ports.notice('00000', `${undefinedSearchObject(kind, name).message}, skipping`);
    return undefined;
  }
  const found = yield* requireSearchObject(editor, kind, name);
  yield* editor.requireDropPrivilege(found);
  return addressOf(found);
}
