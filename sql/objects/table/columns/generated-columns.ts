/** The rules for stored and virtual generated columns in CREATE TABLE and ALTER TABLE. */
import type { Steps } from '../../../../base/steps.ts';
import type { ColumnDescriptor, ForeignKeyDescriptor } from '../../../catalog/descriptors.ts';
import { routinesAmong } from '../../../catalog/routines/called-routines.ts';
import {
  generatedDetail,
  generatedFrom,
  hasVirtualColumns,
} from '../../../catalog/tables/generated.ts';
import type { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { SqlError, notSupported, syntaxError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { evaluating } from '../../../exec/evaluation-wait.ts';
import type { AlterTableAction, ColumnDefinition } from '../../../parser/ast/ast-schema.ts';
import type { ColumnRef, Expr } from '../../../parser/ast/ast.ts';
import { typesNamedTransitively } from '../../../ddl/names/named-types.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { withConfigurations } from '../../../ddl/names/search-lookup.ts';
import { columnNames } from '../../../parser/ast/column-names.ts';
import type { SqlType } from '../../../types/sql-type.ts';
import { namedPart, userTypeName } from '../../../types/user-types.ts';

/**
 * Validates and binds a column's generation expression. Call it once the table has all its columns, because the
 * expression may reference later ones.
 */
export function* checkGenerated(
  editor: SchemaEditor,
  builder: TableBuilder,
  { name, constraints }: ColumnDefinition,
): Steps<void> {
  const written = constraints.find((each) => each.kind === 'generated')?.expr;
  if (written !== undefined) yield* bindGeneration(editor, builder, name, written);
}

export function* bindGeneration(
  editor: SchemaEditor,
  builder: TableBuilder,
  name: string,
  written: Expr,
): Steps<void> {
  const { expr, configurations } = yield* withConfigurations(editor, written);
  const column = {
    ...builder.requireColumn(name),
    configurations,
    defaultTypes: yield* typesNamedTransitively(editor, expr, builder.columns),
  };
  builder.replaceColumn(column);
  if (column.isVirtual) checkVirtualType(column);
  const generatedSql = yield* evaluating(() =>
    editor.ports.expressions.generatedSql(expr, builder.finish(), column),
  );
  for (const reference of referencesIn(expr)) {
    editor.ports.at(reference.position, () => checkGenerationInput(builder, reference));
  }
  if (column.isVirtual) checkVirtualInputs(builder, column, expr);
  builder.replaceColumn({ ...column, generatedSql });
}

function checkVirtualType({ name, type }: ColumnDescriptor): void {
  const subject = `virtual generated column "${name}" cannot have a`;
  if (type.domain !== undefined) throw notSupported(`${subject} domain type`);
  if (isUserDefined(type)) throw userDefinedError(subject, 'type');
}

/** Readers evaluate the expression with their own privileges, so it must not run the code of another user. */
function checkVirtualInputs(
  { columns }: TableBuilder,
  { defaultTypes = [] }: ColumnDescriptor,
  expr: Expr,
): void {
  const subject = 'generation expression uses';
  if (routinesAmong(defaultTypes).length > 0) throw userDefinedError(subject, 'function');
  const names = columnNames(expr);
  const inputs = columns.filter(({ name }) => names.includes(name));
  if (defaultTypes.length > 0 || inputs.some(({ type }) => isUserDefined(type)))
    throw userDefinedError(subject, 'type');
}

function isUserDefined(type: SqlType): boolean {
  return userTypeName(namedPart(type)) !== undefined;
}

function userDefinedError(subject: string, kind: 'function' | 'type'): SqlError {
  return notSupported(`${subject} user-defined ${kind}`).with({
    detail: `Virtual generated columns that make use of user-defined ${kind}s are not yet supported.`,
  });
}

function referencesIn(node: unknown): readonly ColumnRef[] {
  if (typeof node !== 'object' || node === null) return [];
  if ((node as Expr).kind === 'column ref') return [node as ColumnRef];
  return Object.values(node).flatMap(referencesIn);
}

function checkGenerationInput({ name: table, columns }: TableBuilder, { parts }: ColumnRef): void {
  const column = columns.find(({ name, isHidden }) => name === parts.at(-1) && !isHidden);
  const invalid = (what: string, detail: string): SqlError =>
    new SqlError(
      SQLSTATE.INVALID_OBJECT_DEFINITION,
      `cannot use ${what} in column generation expression`,
      { detail },
    );
  if (column?.generatedSql !== undefined) {
    const detail = 'A generated column cannot reference another generated column.';
    throw invalid(`generated column "${column.name}"`, detail);
  }
  if (column === undefined && parts.at(-1) === table) {
    const detail = 'This would cause the generated column to depend on its own value.';
    throw invalid('whole-row variable', detail);
  }
}

/**
 * Turns a generated column into an ordinary column, keeping its values. Returns false if IF EXISTS skipped a column
 * that is not generated.
 */
export function dropExpression(
  editor: SchemaEditor,
  builder: TableBuilder,
  { column: { name }, ifExists }: Extract<AlterTableAction, { kind: 'drop expression' }>,
): boolean {
  const column = builder.requireColumn(name);
  if (column.isVirtual) throw virtualRefusal(builder, column, 'DROP');
  if (column.generatedSql !== undefined) {
    builder.replaceColumn({
      ...column,
      generatedSql: undefined,
      configurations: undefined,
      defaultOid: undefined,
      defaultTypes: undefined,
    });
    return true;
  }
  const message = `column "${name}" of relation "${builder.name}" is not a stored generated column`;
  if (!ifExists) throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
  editor.ports.notice('00000', `${message}, skipping`);
  return false;
}

/**
 * Checks that a column's type may change. A generated column cannot have a USING clause, and the column must not be the
 * input of a generated column.
 */
export function checkGeneratedTypeChange(
  builder: TableBuilder,
  column: ColumnDescriptor,
  hasUsing: boolean,
): void {
  if (column.generatedSql !== undefined && hasUsing) {
    const message = 'cannot specify USING when altering type of generated column';
    throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message, generatedDetail(column));
  }
  const [user] = generatedFrom(builder.columns, column);
  if (user === undefined) return;
  throw notSupported('cannot alter type of a column used by a generated column').with({
    detail: `Column "${column.name}" is used by generated column "${user.name}".`,
  });
}

/** Rejects a foreign key whose ON UPDATE or ON DELETE action would write to a generated column. */
export function checkGeneratedForeignKey(
  { columns }: TableBuilder,
  key: ForeignKeyDescriptor,
): void {
  const own = columns.filter(({ id }) => key.columnIds.includes(id));
  if (own.every(({ generatedSql }) => generatedSql === undefined)) return;
  const invalid = (event: string): SqlError =>
    syntaxError(
      `invalid ON ${event} action for foreign key constraint containing generated column`,
    );
  if (key.onUpdate.startsWith('set') || key.onUpdate === 'cascade') throw invalid('UPDATE');
  if (key.onDelete.startsWith('set')) throw invalid('DELETE');
  if (hasVirtualColumns({ columns: own }))
    throw notSupported('foreign key constraints on virtual generated columns are not supported');
}

export function virtualRefusal(
  table: TableBuilder,
  { name }: ColumnDescriptor,
  verb: 'SET' | 'DROP',
  where = '',
): SqlError {
  const message = `ALTER TABLE / ${verb} EXPRESSION is not supported for virtual generated columns${where}`;
  const detail = `Column "${name}" of relation "${table.name}" is a virtual generated column.`;
  return notSupported(message).with({ detail });
}
