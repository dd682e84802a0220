/** CREATE TABLE AS: creates an empty table with the columns of a query. A separate statement inserts the rows. */
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor, ViewColumn } from '../../catalog/descriptors.ts';
import { SqlError, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CreateTableAs } from '../../parser/ast/ast-schema.ts';
import { formatType } from '../../types/type-registry.ts';
import { hasFields } from '../../types/sql-type.ts';
import { beginTable, storeNewTable } from './create-table.ts';
import { checkColumnType } from '../../ddl/names/type-usage.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { checkTableParameters } from './storage-parameters.ts';

interface TableOfQuery {
  readonly statement: CreateTableAs;
  /** The query's output columns, under the names that the query gives them. */
  readonly columns: readonly ViewColumn[];
  /** Called with the new table. Not called if a table with that name already existed. */
  readonly onCreated: (table: TableDescriptor) => void;
}

export function* createTableOf(editor: SchemaEditor, made: TableOfQuery): Steps<void> {
  const { statement, columns, onCreated } = made;
  checkTableParameters(statement.storage);
  const builder = yield* beginTable(editor, statement);
  if (builder === undefined) return;
  yield* addColumnsOfQuery(editor, builder, statement.columns, columns);
  const table = builder.finish();
  yield* storeNewTable(editor, table);
  onCreated(table);
}

/** Adds a query's output columns to a new table. The names in `given` override those of the leading columns. */
export function* addColumnsOfQuery(
  editor: SchemaEditor,
  builder: TableBuilder,
  given: readonly string[],
  columns: readonly ViewColumn[],
): Steps<void> {
  if (given.length > columns.length) {
    throw syntaxError('too many column names were specified');
  }
  const names = new Set<string>();
  for (const [i, column] of columns.entries()) {
    const { type } = column;
    const name = given[i] ?? column.name;
    if (names.has(name)) {
      const message = `column "${name}" specified more than once`;
      throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, message);
    }
    names.add(name);
    if (
      type.name === 'void' ||
      (hasFields(type) && (type.element ?? type).relation === undefined)
    ) {
      const message = `column "${name}" has pseudo-type ${formatType(type)}`;
      throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
    }
    yield* checkColumnType(editor, type);
    builder.addColumn({ name, type, isNotNull: false });
  }
}
