/** Generated columns: binds their expressions over a table's row and computes their values. */
import { must } from '../../base/assert.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { coerceToColumn } from '../binder/expressions/coerce.ts';
import type { ColumnDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import type { Row, Datum } from '../types/datum.ts';
import { displayName } from '../types/type-registry.ts';
import type { BoundOverRow, SqlSource } from './row-expressions.ts';
import { bindOverRow, ordinalsUsedBy, storedValue } from './row-expressions.ts';
import { areIdenticalAt, keepsUnfetched } from '../types/identity.ts';
import { UnfetchedValue } from '../types/unfetched-value.ts';

/** Binds a generation expression and coerces it to the column's type. */
export function bindGenerated(
  table: TableDescriptor,
  column: ColumnDescriptor,
  expr: Expr,
  text: SqlSource,
): BoundOverRow {
  return bindOverRow(table, expr, text, 'column generation expressions', (binder): Scalar => {
    const placed = binder.placed(expr);
    try {
      return coerceToColumn(binder.ctx, placed, column);
    } catch (error) {
      if (!(error instanceof SqlError) || error.sqlState !== SQLSTATE.DATATYPE_MISMATCH)
        throw error;
      const message =
        `column "${column.name}" is of type ${displayName(column.type)}` +
        ` but default expression is of type ${displayName(placed.scalar.type)}`;
      throw new SqlError(error.sqlState, message, {
        hint: 'You will need to rewrite or cast the expression.',
      });
    }
  });
}

/**
 * Returns a function that copies a row, computes its stored generated columns, and clears the virtual ones, which a
 * trigger may have set. Returns undefined if the table has no generated columns.
 *
 * `before` is the row that an update replaces. A column keeps its old value if its inputs are unchanged, and computing it
 * would fetch or rewrite a large value.
 */
export function generatorOf(table: TableDescriptor): ((row: Row, before?: Row) => Row) | undefined {
  const generated = table.columns.flatMap((column, ordinal) => {
    if (column.generatedSql === undefined) return [];
    if (column.isVirtual) return { ordinal, value: () => null };
    const [compute, inputs] = [generatedValue(table, column), inputsOfGenerated(table, column)];
    const value = (row: Row, before: Row | undefined): Datum => {
      if (before === undefined) return compute(row);
      const old = before[ordinal] ?? null;
      const isKept =
        old instanceof UnfetchedValue
          ? areIdenticalAt(inputs, before, row)
          : keepsUnfetched(inputs, before, row);
      return isKept ? old : compute(row);
    };
    return { ordinal, value };
  });
  if (generated.length === 0) return undefined;
  return (row, before) => {
    const completed = row.slice();
    for (const { ordinal, value } of generated) completed[ordinal] = value(row, before);
    return completed;
  };
}

/** Returns a function that computes a generated column from the rest of the row. */
export function generatedValue(
  table: TableDescriptor,
  column: ColumnDescriptor,
): (row: Row) => Datum {
  const sql = must(column.generatedSql);
  return storedValue(table, bindGenerated(table, column, parseExpression(sql), sql));
}

export function inputsOfGenerated(table: TableDescriptor, column: ColumnDescriptor): number[] {
  const sql = must(column.generatedSql);
  return ordinalsUsedBy(bindGenerated(table, column, parseExpression(sql), sql));
}
