/** CREATE INDEX and CREATE SCHEMA. */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import { CLASS } from '../../../catalog/system/oids.ts';
import type { CreateIndex, CreateSchema } from '../../../parser/ast/ast-schema.ts';
import { tableWithId } from '../partitions/inheritance-links.ts';
import { dropWhenAbandoned, noteBuild } from './index-build.ts';
import { indexConditionOf, indexColumnsOf, namesOfElements } from './index-columns.ts';
import { requireFreeSchemaName } from '../../schema/rename-schema.ts';
import { newOwner } from '../../../ddl/names/role-names.ts';
import { ownedBy, withObject } from '../../role/owners.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { methodOf, methodParts, checkVectorMethod, trainingOf } from './index-methods.ts';
import { indexOptionsOf } from './index-options.ts';
import { childIdsOf, isPartitioned } from '../../../catalog/partitions/inheritance-tree.ts';
import { notSupported } from '../../../errors/sql-error.ts';
import { requireExecuteOnIndex } from '../../../ddl/execute-privileges.ts';
import { isVectorIndex } from '../../../catalog/tables/vector-indexes.ts';

export function* createIndex(editor: SchemaEditor, statement: CreateIndex): Steps<void> {
  let table = yield* editor.requireTableOrMaterializedView(statement.table);
  const method = methodOf(statement);
  yield* editor.requireOwner(table);
  if (isVectorIndex(statement)) yield* checkVectorMethod(editor, statement);
  editor.requireNotInUse(table, 'CREATE INDEX');
  if (statement.concurrently && isPartitioned(table)) {
    throw notSupported(`cannot create index on partitioned table "${table.name}" concurrently`);
  }
  const { schema } = table;
  if (statement.name !== undefined && (yield* dropUnfinishedIndex(editor, schema, statement.name)))
    table = yield* tableWithId(editor, table.id);
  if (statement.name !== undefined && (yield* editor.isRelationNameTaken(schema, statement.name))) {
    if (!statement.ifNotExists) yield* editor.requireFreeName(schema, statement.name);
    editor.ports.notice('42P07', `relation "${statement.name}" already exists, skipping`);
    return;
  }
  const builder = TableBuilder.change(table);
  const columns = yield* indexColumnsOf(editor, table, statement.elements, method);
  const condition = yield* indexConditionOf(editor, table, statement.where);
  const names = namesOfElements(statement.elements);
  const included = statement.include.map((column) => column.name);
  const parts = { table: table.name, columns: [...names, ...included], label: 'idx' };
  const name = statement.name ?? (yield* editor.freeName(schema, parts));
  const { isUnique } = statement;
  const { rows, buildLater } = editor.ports;
  const isBuilding = buildLater !== undefined && (yield* rows.isLarge(table));
  let index = builder.addIndex({
    name,
    isUnique,
    columns,
    ...condition,
    isConstraint: false,
    lacksParts:
      (statement.only && isPartitioned(table) && childIdsOf(table).length > 0) || undefined,
    ...indexOptionsOf(table, statement),
    ...methodParts(table, columns, method, statement.storage),
    ...(isBuilding ? { isBuilding } : {}),
  });
  yield* requireExecuteOnIndex(editor, table, index);
  yield* editor.takeName(schema, name, { kind: 'index', id: table.id });
  if (isVectorIndex(index)) {
    const training = yield* trainingOf(editor, table, index);
    index = builder.changeIndex(name, (each) => ({ ...each, training }));
  }
  const after = builder.finish();
  yield* editor.write(after);
  if (buildLater === undefined || !isBuilding) yield* rows.fillIndex(after, index);
  else {
    const build = { tableId: table.id, indexId: index.id };
    yield* noteBuild(editor, build);
    const { indexes } = yield* tableWithId(editor, table.id);
    buildLater({ ...build, name, oid: must(indexes.find(({ id }) => id === index.id)?.oid) });
  }
}

/**
 * Frees the name if an unfinished index has it, and returns true in that case. Such an index may never become valid, so
 * it must not satisfy IF NOT EXISTS.
 */
function* dropUnfinishedIndex(editor: SchemaEditor, schema: string, name: string): Steps<boolean> {
  if (!(yield* editor.isRelationNameTaken(schema, name))) return false;
  const entry = yield* editor.catalog.nameInTxn(schema, name);
  if (entry?.kind !== 'index') return false;
  const table = yield* tableWithId(editor, entry.id);
  const index = table.indexes.find((each) => each.name === name);
  if (index?.isBuilding !== true) return false;
  yield* editor.requireOwner(table, { kind: 'index', name });
  yield* dropWhenAbandoned(editor, table, index);
  editor.ports.notice('00000', `replacing index "${name}", whose build was interrupted`);
  return true;
}

/** Creates a schema. Does not run the schema elements that the statement may contain. */
export function* createSchema(
  editor: SchemaEditor,
  statement: CreateSchema,
): Steps<{ readonly name: string; readonly owner: number }> {
  const { authorization } = statement;
  const owner = authorization === undefined ? undefined : yield* newOwner(editor, authorization);
  const isNamed = authorization !== undefined && authorization.who === undefined;
  const name = statement.name ?? (isNamed ? authorization.name : owner?.name) ?? '';
  const { catalog } = editor.ports;
  const made = { name, owner: owner?.oid ?? editor.ports.user.oid };
  yield* editor.requireCreateSchemaPrivilege();
  if (statement.ifNotExists && (yield* catalog.entries.hasSchema(name))) {
    editor.ports.notice('42P06', `schema "${name}" already exists, skipping`);
    return made;
  }
  yield* requireFreeSchemaName(editor, name);
  const oid = yield* editor.newObjectId();
  yield* catalog.entries.writeSchema({ name, oid });
  const target = { catalog: CLASS.schema, object: oid, column: 0 };
  editor.ports.journal?.commands.push({ tag: 'CREATE SCHEMA', target });
  const kept = yield* ownedBy(editor, made.owner, 'n', undefined);
  if (kept.owner === undefined && kept.acl === undefined) return made;
  yield* editor.editRoles((roles) => withObject(roles, { kind: 'n', of: name, ...kept }));
  return made;
}
