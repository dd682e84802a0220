/** Generated columns: their expressions bound over a table's row, and the step that gives a row their values. */
import type { Scalar } from '../algebra/scalar.ts';
import { coerceToColumn } from '../binder/coerce.ts';
import type { ColumnDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr } from '../parser/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import type { Row } from '../types/datum.ts';
import { displayName } from '../types/sql-type.ts';
import type { BoundOverRow } from './row-expressions.ts';
import { bindOverRow, storedValue } from './row-expressions.ts';

/** As a value of the column's type. */
export function bindGenerated(
  table: TableDescriptor,
  column: ColumnDescriptor,
  expr: Expr,
  text: string,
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

/** Gives a copy of a row in which they are computed from the others. Undefined: the table has none. */
export function generatorOf(table: TableDescriptor): ((row: Row) => Row) | undefined {
  const generated = table.columns.flatMap((column, ordinal) => {
    const { generatedSql: sql } = column;
    if (sql === undefined) return [];
    return [
      {
        ordinal,
        value: storedValue(table, bindGenerated(table, column, parseExpression(sql), sql)),
      },
    ];
  });
  if (generated.length === 0) return undefined;
  return (row) => {
    const completed = row.slice();
    for (const { ordinal, value } of generated) completed[ordinal] = value(row);
    return completed;
  };
}
