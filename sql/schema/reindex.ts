/**
 * REINDEX and CLUSTER. Indexes do not bloat and rows stay in the order of their primary key, so there is little to do:
 * an index is made anew only where its entries are computed, since a function in it may have changed.
 */
import type { Steps } from '../../src/base/steps.ts';
import type { IndexDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { isPlainIndex } from '../catalog/descriptors.ts';
import { databaseWithOid } from '../catalog/roles/databases.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import { SqlError, notSupported, syntaxError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Cluster, Reindex } from '../parser/ast-upkeep.ts';
import type { SchemaEditor } from './schema-change.ts';
import { clusterOn } from './table-tuning.ts';

export function* reindex(editor: SchemaEditor, { target, name, options }: Reindex): Steps<void> {
  const unknown = options.find(
    (option) => !['concurrently', 'tablespace', 'verbose'].includes(option.name),
  );
  if (unknown !== undefined) throw syntaxError(`unrecognized REINDEX option "${unknown.name}"`);
  if (target === 'index') {
    const found = yield* editor.find(name);
    if (found === undefined) throw yield* editor.missing(name);
    if (found.kind !== 'index' || found.descriptor.kind !== 'table') {
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${name.name}" is not an index`);
    }
    yield* editor.mustOwn(found.descriptor, { kind: 'index', name: name.name });
    yield* rebuildIndexes(editor, found.descriptor, (index) => index.name === name.name);
  } else if (target === 'table') {
    const table = yield* editor.mustHaveRows(name);
    yield* editor.mustOwn(table);
    yield* rebuildIndexes(editor, table, () => true);
  } else {
    const rights = yield* editor.rights();
    const tables = yield* tablesIn(editor, target, name.name);
    for (const table of tables.filter((each) => rights.owns(each)))
      yield* rebuildIndexes(editor, table, () => true);
  }
}

function* tablesIn(
  editor: SchemaEditor,
  target: Reindex['target'],
  name: string,
): Steps<readonly TableDescriptor[]> {
  const { catalog } = editor.ports;
  if (target === 'schema') yield* editor.mustOwnSchema(yield* editor.mustSchema(name));
  else if (databaseWithOid(yield* catalog.roles(), catalog.database)?.name !== name) {
    throw notSupported('can only reindex the currently open database');
  }
  const tables =
    target === 'system' ? [] : (yield* catalog.all()).filter((each) => each.kind === 'table');
  return tables.filter(({ schema }) => target === 'database' || schema === name);
}

export function* rebuildIndexes(
  editor: SchemaEditor,
  table: TableDescriptor,
  isMeant: (index: IndexDescriptor) => boolean,
): Steps<void> {
  const old = table.indexes.filter(
    (index) => isMeant(index) && !isPlainIndex(index) && index.isBuilding !== true,
  );
  if (old.length === 0) return;
  editor.mustBeChecked(table, 'REINDEX');
  const builder = TableBuilder.change(table);
  const renewed = old.map(({ name }) =>
    builder.changeIndex(name, (index) => ({ ...index, id: builder.newIndexId() })),
  );
  const after = builder.finish();
  yield* editor.writeTable(after);
  yield* editor.discard(table, old);
  for (const index of renewed) yield* editor.ports.rows.fillIndex(after, index);
}

export function* cluster(editor: SchemaEditor, { table: name, index }: Cluster): Steps<void> {
  if (name === undefined) return;
  const table = yield* editor.mustHaveRows(name);
  yield* editor.mustOwn(table);
  if (index !== undefined) {
    const builder = TableBuilder.change(table);
    clusterOn(builder, index);
    yield* editor.writeTable(builder.finish());
  } else if (![table.primary, ...table.indexes].some((each) => each.isClustered)) {
    const message = `there is no previously clustered index for table "${table.name}"`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  }
}
