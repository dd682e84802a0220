/** Helpers that drop or alter a column because its type or collation is being dropped or changed. */
import type { Steps } from '../../src/base/steps.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { alterTable } from './alter-table.ts';
import type { SchemaEditor } from './schema-change.ts';
import type { AlterTable, AlterTableAction } from '../parser/ast/ast-schema.ts';
import { withTypeDetached } from './typed-tables.ts';
import { materializedOf } from '../catalog/table-kinds.ts';
import { dropReader, readersAsDependents } from './view-changes.ts';

/** Drops a column with CASCADE. If the table is a materialized view, drops the whole view. */
export function* dropColumn(
  editor: SchemaEditor,
  table: TableDescriptor,
  name: string,
): Steps<void> {
  // The table may already have been dropped together with its partitioned parent.
  if ((yield* editor.ports.catalog.descriptorInTxn(table.id)) === undefined) return;
  if (materializedOf(table) !== undefined) {
    for (const reader of yield* readersAsDependents(editor, table, '', new Set()))
      yield* reader.drop();
    yield* dropReader(editor, table.id);
    return;
  }
  const position = 0;
  const column = { name, position };
  const statement = alterStatement(table, [
    { kind: 'drop column', ifExists: true, column, cascade: true, position },
  ]);
  yield* withTypeDetached(editor, table.id, () => alterTable(editor, statement));
}

export function alterStatement(
  { schema, name }: TableDescriptor,
  actions: readonly AlterTableAction[],
): AlterTable {
  const position = 0;
  const table = { catalog: undefined, schema, name, position };
  const how = { kind: 'alter table', objectType: 'table', ifExists: false, only: false } as const;
  return { ...how, table, actions, position };
}
