/**
 * The DETAIL lines of constraint violations, in PostgreSQL's words. This is the only place that prints stored values into
 * an error, and it prints only those that the statement's user may read or has supplied. A detail is therefore safe
 * wherever the error goes: to the client, to a PL/pgSQL handler, or into another error.
 */
import { withPlainOperators } from '../../parser/print/print.ts';
import { must } from '../../../base/assert.ts';
import type { PrivilegeContext } from '../../algebra/evaluation-types.ts';
import type { IndexColumn, IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { isSubjectToPolicies } from '../../catalog/tables/row-security.ts';
import { keyOfColumn } from '../../catalog/tables/index-parts.ts';
import { keyExpressionText } from '../../compile/explicit-form.ts';
import { hasPrivilege, relationPrivileges } from '../../catalog/roles/relation-privileges.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { FormatContext } from '../../types/format-context.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { encodeText } from '../../types/text-format.ts';
import { IndexCodec } from '../tables/table-codec.ts';
import { requireFetched } from '../../types/unfetched-value.ts';

/** PostgreSQL truncates each value of a failing row to this length. */
const VALUE_LENGTH_MAX = 64;

/** The output format for values, and the privileges of the user who will see them. */
export type DetailContext = FormatContext & PrivilegeContext;

/** Determines which columns of a failing row are shown. */
export interface RowShape {
  /**
   * The table that the statement names. A row of a partition or child is shown with this table's columns and
   * privileges.
   */
  readonly table: TableDescriptor;
  /** The columns whose values the statement supplied. They are shown even without the SELECT privilege. */
  readonly supplied: readonly string[];
}

/** The shapes of the rows that a statement inserts and of those that it updates. */
export interface RowShapes {
  readonly insert: RowShape;
  readonly update: RowShape;
}

/**
 * Returns `Failing row contains (1, null, x).`, or `Failing row contains (a, c) = (1, x).` if only some columns may be
 * shown. Returns undefined if none may.
 */
export function rowDetail(
  table: TableDescriptor,
  row: Row,
  ctx: DetailContext,
  { table: named, supplied }: RowShape = { table, supplied: [] },
): string | undefined {
  const { userPrivileges } = ctx;
  if (isSubjectToPolicies(named, userPrivileges)) return undefined;
  requireFetched(row);
  const isWhole = mayReadTable(named, ctx);
  const columns = named.columns.filter(({ name, isHidden }) => {
    return !isHidden && (supplied.includes(name) || mayReadColumns(named, [name], ctx));
  });
  const values = columns.map(({ name, type, isVirtual }) => {
    if (isVirtual) return 'virtual';
    const value = row[table.columns.findIndex((column) => column.name === name)];
    const text = valueText(type, value, ctx);
    return text.length > VALUE_LENGTH_MAX ? `${text.slice(0, VALUE_LENGTH_MAX)}...` : text;
  });
  if (isWhole) return `Failing row contains (${values.join(', ')}).`;
  if (columns.length === 0) return undefined;
  const names = columns.map(({ name }) => name);
  return `Failing row contains (${names.join(', ')}) = (${values.join(', ')}).`;
}

/** The key of an index, a foreign key or a partitioned table, with the values that it has in one row. */
export interface KeyValues {
  readonly columns: readonly IndexColumn[];
  readonly types: readonly SqlType[];
  readonly values: Row;
}

/**
 * Formats a key as `(a, b)=(1, x)`. Returns undefined unless the user may read all of its columns. A key with an
 * expression requires SELECT on the table.
 */
export function keyText(
  table: TableDescriptor,
  { columns, types, values }: KeyValues,
  ctx: DetailContext,
  equals = '=',
): string | undefined {
  const read = table.columns.filter(({ id }) => columns.some(({ columnId }) => columnId === id));
  const readNames = read.map(({ name }) => name);
  const mayRead = columns.some(({ expression }) => expression !== undefined)
    ? mayReadTable(table, ctx)
    : mayReadColumns(table, readNames, ctx);
  if (!mayRead || isSubjectToPolicies(table, ctx.userPrivileges)) return undefined;
  const names = columns.map((column) =>
    column.expression === undefined
      ? keyOfColumn(table, column)
      : withPlainOperators(keyExpressionText(table, column.expression.sql, true)),
  );
  const texts = types.map((type, i) => valueText(type, values[i], ctx));
  return `(${names.join(', ')})${equals}(${texts.join(', ')})`;
}

/** Returns `Key (a, b)=(1, x) already exists.`, or undefined if the user may not see the key. */
export function keyDetail(
  table: TableDescriptor,
  index: IndexDescriptor,
  row: Row,
  ctx: DetailContext,
): string | undefined {
  const key = indexKeyText(table, index, row, ctx);
  return key && `Key ${key} already exists.`;
}

/** Builds error 23505 for a unique index that cannot be created because `row` duplicates another row's key. */
export function uniqueIndexBuildFailure(
  table: TableDescriptor,
  index: IndexDescriptor,
  row: Row,
  ctx: DetailContext,
): SqlError {
  const key = indexKeyText(table, index, row, ctx);
  return new SqlError(SQLSTATE.UNIQUE_VIOLATION, `could not create unique index "${index.name}"`, {
    schema: table.schema,
    table: table.name,
    constraint: index.name,
    detail: key === undefined ? 'Duplicate keys exist.' : `Key ${key} is duplicated.`,
  });
}

function indexKeyText(
  table: TableDescriptor,
  index: IndexDescriptor,
  row: Row,
  ctx: DetailContext,
): string | undefined {
  const codec = new IndexCodec(table, index);
  const values = codec.values(row);
  const types = values.map((_value, i) => must(codec.columns[i]).type);
  return keyText(table, { columns: index.columns, types, values }, ctx);
}

function mayReadTable(table: TableDescriptor, { userPrivileges }: DetailContext): boolean {
  return userPrivileges === undefined || relationPrivileges(userPrivileges, table).includes('r');
}

function mayReadColumns(
  table: TableDescriptor,
  names: readonly string[],
  { userPrivileges }: DetailContext,
): boolean {
  return userPrivileges === undefined || hasPrivilege(userPrivileges, table, 'r', names);
}

function valueText(type: SqlType, value: Datum | undefined, format: FormatContext): string {
  return value === undefined || value === null ? 'null' : encodeText(type, value, format);
}
