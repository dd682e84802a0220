/**
 * REINDEX and CLUSTER. REINDEX rebuilds an index from the table's rows under a new id, ignoring the old entries. The
 * rows themselves are stored in primary key order, so the primary key needs no rebuild and CLUSTER moves no rows.
 */
import type { Steps } from '../../../../base/steps.ts';
import type { IndexDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import { isPartitioned } from '../../../catalog/partitions/inheritance-tree.ts';
import { databaseWithOid } from '../../../catalog/roles/databases.ts';
import { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { SqlError, notSupported, syntaxError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { Cluster, Reindex } from '../../../parser/ast/ast-maintenance.ts';
import { descendantsOf, lockIfPartitioned, tableWithId } from '../partitions/inheritance-links.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { clusterOn } from '../table-tuning.ts';
import { notOwner } from '../../../catalog/roles/denials.ts';
import { ownedObject } from '../../../catalog/roles/role-privileges.ts';
import { isVectorIndex } from '../../../catalog/tables/vector-indexes.ts';
import { trainingOf } from './index-methods.ts';
import { intervalKeysFlag } from '../../../catalog/tables/interval-sections.ts';

export function* reindex(editor: SchemaEditor, { target, name, options }: Reindex): Steps<void> {
  const unknown = options.find(
    (option) => !['concurrently', 'tablespace', 'verbose'].includes(option.name),
  );
  if (unknown !== undefined) throw syntaxError(`unrecognized REINDEX option "${unknown.name}"`);
  if (name !== undefined && target === 'index') {
    const found = yield* editor.find(name);
    if (found === undefined) throw yield* editor.notFoundError(name);
    if (found.kind !== 'index' || found.descriptor.kind !== 'table') {
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is not an index`);
    }
    yield* editor.requireOwner(found.descriptor, { kind: 'index', name: name.name });
    yield* rebuildWithParts(editor, found.descriptor, name.name);
  } else if (name !== undefined && target === 'table') {
    const table = yield* editor.requireTableOrMaterializedView(name);
    yield* editor.requireOwner(table);
    if (table.indexes.length === 0 && !isPartitioned(table) && !table.hasPrimaryKey)
      editor.ports.notice('00000', `table "${table.name}" has no indexes to reindex`);
    yield* rebuildWithParts(editor, table, undefined);
  } else {
    const privileges = yield* editor.userPrivileges();
    const tables = yield* tablesIn(editor, target, name?.name);
    for (const { id } of tables.filter((each) => privileges.owns(each)))
      yield* rebuildIndexes(editor, yield* tableWithId(editor, id), () => true);
  }
}

/**
 * Rebuilds the index `name`, or all indexes if `name` is undefined. For a partitioned table it rebuilds the
 * corresponding indexes of the partitions, which contain the entries.
 */
function* rebuildWithParts(
  editor: SchemaEditor,
  table: TableDescriptor,
  name: string | undefined,
): Steps<void> {
  const isNamed = (index: IndexDescriptor): boolean => name === undefined || index.name === name;
  if (!isPartitioned(table)) return yield* rebuildIndexes(editor, table, isNamed);
  yield* lockIfPartitioned(editor, table);
  const oids = new Set(table.indexes.filter(isNamed).map(({ oid }) => oid));
  const isPart = ({ parentOid }: IndexDescriptor): boolean =>
    name === undefined || (parentOid !== undefined && oids.has(parentOid));
  for (const { id, indexes } of yield* descendantsOf(editor, table)) {
    for (const { oid } of indexes.filter(isPart)) oids.add(oid);
    yield* rebuildIndexes(editor, yield* tableWithId(editor, id), isPart);
  }
}

function* tablesIn(
  editor: SchemaEditor,
  target: Reindex['target'],
  written: string | undefined,
): Steps<readonly TableDescriptor[]> {
  const { catalog } = editor.ports;
  const name = written ?? databaseWithOid(yield* catalog.roles(), catalog.database)?.name ?? '';
  if (target === 'schema') yield* editor.requireSchemaOwner(yield* editor.requireSchema(name));
  else if (databaseWithOid(yield* catalog.roles(), catalog.database)?.name !== name) {
    throw notSupported('can only reindex the currently open database');
  } else if (
    !(yield* editor.userPrivileges()).owns(
      ownedObject(yield* catalog.roles(), 'd', catalog.database),
    )
  ) {
    throw notOwner('database', name);
  }
  if (target === 'schema') return yield* catalog.scans.descriptorsIn(name, 'table');
  return target === 'system'
    ? []
    : (yield* catalog.scans.all()).filter((each) => each.kind === 'table');
}

export function* rebuildIndexes(
  editor: SchemaEditor,
  table: TableDescriptor,
  isSelected: (index: IndexDescriptor) => boolean,
): Steps<void> {
  // An unfinished index is completed, unless it is only the replacement of a vector index.
  const old = table.indexes.filter(
    (index) => isSelected(index) && !(index.isBuilding && index.replacesOid !== undefined),
  );
  if (old.length === 0) return;
  editor.requireNotInUse(table, 'REINDEX');
  const builder = TableBuilder.change(table);
  const renewed: IndexDescriptor[] = [];
  for (const before of old) {
    const hasIntervalKeys = intervalKeysFlag(table, before);
    const index = { ...before, isBuilding: undefined, hasIntervalKeys };
    const training = isVectorIndex(index) ? yield* trainingOf(editor, table, index) : undefined;
    renewed.push(
      builder.changeIndex(index.name, () => ({ ...index, id: builder.newIndexId(), training })),
    );
  }
  const after = builder.finish();
  yield* editor.write(after);
  yield* editor.discard(table, old);
  for (const index of renewed) yield* editor.ports.rows.fillIndex(after, index);
}

export function* cluster(editor: SchemaEditor, { table: name, index }: Cluster): Steps<void> {
  if (name === undefined) return;
  const table = yield* editor.requireTableOrMaterializedView(name);
  yield* editor.requireOwner(table);
  if (index !== undefined) {
    const builder = TableBuilder.change(table);
    clusterOn(builder, index);
    yield* editor.write(builder.finish());
  } else if (![table.primary, ...table.indexes].some((each) => each.isClustered)) {
    const message = `there is no previously clustered index for table "${table.name}"`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  }
}
