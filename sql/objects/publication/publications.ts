/** CREATE, ALTER and DROP PUBLICATION, and what other statements must do for publications. */
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressOf } from '../../catalog/dependencies.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import type { PublicationDescriptor, PublishedSchema } from '../../catalog/publications.ts';
import {
  coversSchema,
  NO_SCHEMA,
  PUBLISHED_OPERATIONS,
  undefinedPublication,
} from '../../catalog/publications.ts';
import { moveObject, alterObject } from '../../ddl/alter-object.ts';
import { edgesAround } from '../../ddl/dependency-graph.ts';
import { dependOnRole } from '../../ddl/names/role-names.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type {
  AlterPublication,
  CreatePublication,
  ObjectsChange,
} from '../../parser/ast/ast-publication.ts';
import { owned } from '../role/owners.ts';
import { resolveSchemas, withEntries } from './entries.ts';
import { requireFreePublicationName } from './kind.ts';
import { optionsOf, VIA_ROOT } from './options.ts';

export function* createPublication(
  editor: SchemaEditor,
  statement: CreatePublication,
): Steps<void> {
  const { isForAllTables, tables } = statement;
  const { name } = statement.name;
  yield* editor.requireDatabasePrivilege('C');
  if (isForAllTables) yield* requireSuperuser(editor, 'create FOR ALL TABLES publication');
  yield* requireFreePublicationName(editor, name);
  const options = optionsOf(editor, statement.options);
  const schemas = yield* resolveSchemas(editor, statement.schemas);
  if (schemas.length > 0)
    yield* requireSuperuser(editor, 'create FOR TABLES IN SCHEMA publication');
  dependOnRole(editor, yield* editor.roles(), editor.ports.user.oid);
  const id = yield* editor.newObjectId();
  yield* editor.takeName(NO_SCHEMA, keyName('publication', name), { kind: 'publication', id });
  const empty: PublicationDescriptor = {
    kind: 'publication',
    id,
    schema: NO_SCHEMA,
    name,
    version: 1,
    ...owned(editor.ports.user.oid, undefined),
    operations: PUBLISHED_OPERATIONS,
    isForAllTables,
    isViaRoot: false,
    ...options,
    tables: [],
    schemas: [],
  };
  yield* editor.write(yield* withEntries(editor, empty, { kind: 'add', tables }, schemas));
}

export function* alterPublication(
  editor: SchemaEditor,
  { name, change }: AlterPublication,
): Steps<void> {
  const before = yield* findPublication(editor, name.name);
  if (before === undefined) throw undefinedPublication(name.name);
  if (change.kind === 'owner to')
    return yield* alterObject(editor, before, { ...change, kind: 'owner to' });
  yield* editor.requireOwner(before);
  const next = { ...before, version: before.version + 1 };
  switch (change.kind) {
    case 'rename':
      return yield* moveObject(editor, before, { schema: NO_SCHEMA, name: change.name.name });
    case 'options': {
      const after = { ...next, ...optionsOf(editor, change.options) };
      if (before.isViaRoot && !after.isViaRoot) yield* requireNoRootRules(editor, before);
      return yield* editor.write(after);
    }
    default:
      return yield* editor.write(yield* withChangedObjects(editor, next, change));
  }
}

function* withChangedObjects(
  editor: SchemaEditor,
  publication: PublicationDescriptor,
  change: ObjectsChange,
): Steps<PublicationDescriptor> {
  const schemas = yield* resolveSchemas(editor, change.schemas);
  if (schemas.length > 0 && change.kind !== 'drop')
    yield* requireSuperuser(editor, 'add or set schemas');
  if (!publication.isForAllTables) return yield* withEntries(editor, publication, change, schemas);
  const what = schemas.length > 0 ? 'Schemas' : 'Tables';
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `publication "${publication.name}" is defined as FOR ALL TABLES`,
    { detail: `${what} cannot be added to or dropped from FOR ALL TABLES publications.` },
  );
}

/** The row filter and the column list of a partitioned table apply only while changes are sent as that table. */
function* requireNoRootRules(
  editor: SchemaEditor,
  { name, tables }: PublicationDescriptor,
): Steps<void> {
  for (const { tableId, filter, columnIds } of tables) {
    const table = (filter ?? columnIds) && (yield* editor.descriptor(tableId));
    if (table?.kind !== 'table' || !isPartitioned(table)) continue;
    const what = filter === undefined ? 'column list' : 'WHERE clause';
    throw new SqlError(
      SQLSTATE.INVALID_PARAMETER_VALUE,
      `cannot set parameter "${VIA_ROOT}" to false for publication "${name}"`,
      {
        detail: `The publication contains a ${what} for partitioned table "${table.name}", which is not allowed when "${VIA_ROOT}" is false.`,
      },
    );
  }
}

function* requireSuperuser(editor: SchemaEditor, action: string): Steps<void> {
  if ((yield* editor.userPrivileges()).isSuperuser) return;
  throw new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, `must be superuser to ${action}`);
}

function* findPublication(
  { catalog }: SchemaEditor,
  name: string,
): Steps<PublicationDescriptor | undefined> {
  const entry = yield* catalog.nameInTxn(NO_SCHEMA, keyName('publication', name));
  const found = entry && (yield* catalog.descriptorInTxn(entry.id));
  return found?.kind === 'publication' ? found : undefined;
}

/** Resolves a publication, and checks that the user owns it. Returns undefined if `ifExists` excuses its absence. */
export function* publicationAddress(
  editor: SchemaEditor,
  name: string,
  ifExists: boolean,
): Steps<Address | undefined> {
  const found = yield* findPublication(editor, name);
  if (found !== undefined) yield* editor.requireOwner(found);
  else if (ifExists) editor.ports.notice('00000', `publication "${name}" does not exist, skipping`);
  else throw undefinedPublication(name);
  return found && addressOf(found);
}

export function* renamePublishedSchema(
  editor: SchemaEditor,
  name: string,
  to: Omit<PublishedSchema, 'oid'>,
): Steps<void> {
  for (const each of yield* editor.catalog.scans.descriptorsIn(NO_SCHEMA, 'publication')) {
    if (!coversSchema(each, name)) continue;
    const schemas = each.schemas.map((entry) =>
      entry.name === name ? { ...entry, ...to } : entry,
    );
    yield* editor.write({ ...each, schemas, version: each.version + 1 });
  }
}

/** For SET UNLOGGED. A table that is published through its schema, its parent or FOR ALL TABLES just stops being so. */
export function* requireNotListed(editor: SchemaEditor, table: TableDescriptor): Steps<void> {
  const edges = yield* edgesAround(editor, table.id);
  if (!edges.some(({ from }) => from.kind === 'published table')) return;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `cannot change table "${table.name}" to unlogged because it is part of a publication`,
    { detail: 'Unlogged relations cannot be replicated.' },
  );
}
