/** The DROP statement: resolves the names, checks the privileges, and drops the objects as one set. */
import type { Steps } from '../../base/steps.ts';
import type { Address } from '../catalog/dependencies.ts';
import { isPartitioned } from '../catalog/partitions/inheritance-tree.ts';
import { SYSTEM_SCHEMAS } from '../catalog/store/catalog-entries.ts';
import { dropAll } from '../ddl/drop.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { eventTriggerAddress } from './event-trigger/event-triggers.ts';
import { schemaAddress } from './schema/kind.ts';
import type { Drop } from '../parser/ast/ast-schema.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import { collationToDrop } from './collation/collations.ts';
import { statisticsAddress } from './statistics/column-groups.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import type { Found } from '../ddl/names/schema-names.ts';
import { addressOfFound, writtenName } from '../ddl/names/schema-names.ts';
import { searchObjectToDrop } from './text-search/search-objects.ts';
import { typeToDrop } from './type/user-types.ts';
import { publicationAddress } from './publication/publications.ts';

export function* dropObjects(editor: SchemaEditor, statement: Drop): Steps<void> {
  const found: Address[] = [];
  for (const name of statement.names) {
    const { schema } = name;
    if (
      statement.ifExists &&
      schema !== undefined &&
      !(yield* editor.catalog.entries.hasSchema(schema))
    ) {
      editor.ports.notice('00000', `schema "${schema}" does not exist, skipping`);
      continue;
    }
    const address = yield* objectToDrop(editor, statement, name);
    if (address !== undefined) found.push(address);
  }
  yield* dropAll(editor, found, statement);
}

/** Returns undefined if the object does not exist and the statement has IF EXISTS. */
function objectToDrop(
  editor: SchemaEditor,
  statement: Drop,
  name: QualifiedName,
): Steps<Address | undefined> {
  const { objectType, ifExists } = statement;
  switch (objectType) {
    case 'schema':
      return schemaToDrop(editor, name.name, ifExists);
    case 'type':
    case 'domain':
      return typeToDrop(editor, statement, name);
    case 'statistics':
      return statisticsAddress(editor, name, ifExists);
    case 'text search configuration':
    case 'text search dictionary':
      return searchObjectToDrop(editor, objectType, name, ifExists);
    case 'publication':
      return publicationAddress(editor, name.name, ifExists);
    case 'event trigger':
      return eventTriggerAddress(editor, name.name, ifExists);
    case 'collation':
      return collationToDrop(editor, name, ifExists);
    default:
      return relationToDrop(editor, statement, name);
  }
}

function* relationToDrop(
  editor: SchemaEditor,
  statement: Drop,
  name: QualifiedName,
): Steps<Address | undefined> {
  const found = yield* findRelation(editor, statement, name);
  if (found === undefined) return undefined;
  const { kind, descriptor } = found;
  yield* editor.requireDropPrivilege(descriptor, { kind, name: name.name });
  if (statement.concurrently && descriptor.kind === 'table' && isPartitioned(descriptor))
    throw notSupported(`cannot drop partitioned index "${name.name}" concurrently`);
  return addressOfFound(found, name.name);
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
    if ((yield* editor.findType(name.schema, name.name))?.attributes !== undefined)
      throw wrongType('type', objectType, name.name);
    const what = `${objectType} "${writtenName(name)}" does not exist`;
    if (!ifExists) {
      const isIndex = objectType === 'index';
      const code = isIndex ? SQLSTATE.UNDEFINED_OBJECT : SQLSTATE.UNDEFINED_TABLE;
      throw yield* editor.notFoundError(name, new SqlError(code, what));
    }
    editor.ports.notice('00000', `${objectType} "${name.name}" does not exist, skipping`);
    return undefined;
  }
  if (found.kind !== objectType) throw wrongType(found.kind, objectType, name.name);
  return found;
}

function* schemaToDrop(
  editor: SchemaEditor,
  name: string,
  ifExists: boolean,
): Steps<Address | undefined> {
  if (ifExists && !(yield* editor.catalog.entries.hasSchema(name))) {
    editor.ports.notice('00000', `schema "${name}" does not exist, skipping`);
    return undefined;
  }
  yield* editor.requireSchema(name);
  yield* editor.requireSchemaOwner(name);
  if (!SYSTEM_SCHEMAS.includes(name)) return yield* schemaAddress(editor, name);
  throw new SqlError(
    SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
    `cannot drop schema ${name} because it is required by the database system`,
  );
}

function wrongType(kind: string, wanted: string, name: string): SqlError {
  const article = (word: string): string => (/^[aeiou]/.test(word) ? `an ${word}` : `a ${word}`);
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name}" is not ${article(wanted)}`, {
    hint: `Use DROP ${kind.toUpperCase()} to remove ${article(kind)}.`,
  });
}
