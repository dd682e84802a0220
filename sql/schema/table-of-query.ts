/** CREATE TABLE AS: the table, with the columns of a query. Its rows are another statement's. */
import type { Steps } from '../../src/base/steps.ts';
import type { TableDescriptor, ViewColumn } from '../catalog/descriptors.ts';
import { SqlError, syntaxError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { CreateTableAs } from '../parser/ast-schema.ts';
import { formatType, hasFields } from '../types/sql-type.ts';
import { beginTable, keepTable } from './create-table.ts';
import { mustUseType } from './roles/type-usage.ts';
import type { SchemaEditor } from './schema-change.ts';
import type { TableBuilder } from '../catalog/table-builder.ts';
import { checkTableParameters } from './storage-parameters.ts';

export interface TableOfQuery {
  readonly kind: 'create table as';
  readonly statement: CreateTableAs;
  /** As the query calls them. */
  readonly columns: readonly ViewColumn[];
  /** Is told of the table, unless there was one of that name. */
  readonly onCreated: (table: TableDescriptor) => void;
}

export function* createTableOf(editor: SchemaEditor, made: TableOfQuery): Steps<void> {
  const { statement, columns, onCreated } = made;
  checkTableParameters(statement.storage);
  const builder = yield* beginTable(editor, statement);
  if (builder === undefined) return;
  yield* addColumnsOfQuery(editor, builder, statement.columns, columns);
  const table = builder.finish();
  yield* keepTable(editor, table);
  onCreated(table);
}

/** `given`: other names for the first of them. */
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
    yield* mustUseType(editor, type);
    builder.addColumn({ name, type, isNotNull: false });
  }
}
