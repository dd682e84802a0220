/**
 * After a column's type has changed, an operator in a check or an index may no longer be an extension's. `->` on a column
 * that goes from `hstore` to `jsonb` is an example. The expression must then stop naming and depending on that operator.
 */
import { routinesCalled } from '../../../catalog/routines/called-routines.ts';
import type { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { nativeRoutine } from '../../../extensions/all-extensions.ts';
import { parseExpression } from '../../../parser/parse.ts';
import { typesOfIndex } from '../../../catalog/types/embedded-types.ts';
import { printExpression, withPlainOperators } from '../../../parser/print/print.ts';
import { resolveCalls, withOperatorSchemas } from '../../../plan/stored-expression-notes.ts';
import type { Embedded } from '../../../types/sql-type.ts';

interface Stored {
  readonly sql: string;
  readonly types?: readonly Embedded[] | undefined;
}

export function removeStaleOperators(table: TableBuilder): void {
  const refreshed = <T extends Stored>(stored: T): T => {
    const { sql, types = [] } = stored;
    const routines = routinesCalled(types);
    const operators = routines.filter(({ word }) => word === 'operator');
    if (operators.length === 0) return stored;
    const expr = parseExpression(withPlainOperators(sql));
    const used = resolveCalls(expr, types, table.columns).routines;
    const stale: Embedded[] = operators.filter(({ id }) => used.every((each) => each.id !== id));
    if (stale.length === 0) return stored;
    // The body of a user-defined function may still need the operator.
    const kept = routines.every(nativeRoutine)
      ? types.filter((each) => !stale.includes(each))
      : types;
    return {
      ...stored,
      sql: printExpression(withOperatorSchemas(expr, kept, table.columns)),
      types: kept,
    };
  };
  table.checks = table.checks.map(refreshed);
  table.indexes = table.indexes.map((index) => {
    if (!routinesCalled(typesOfIndex(index)).some(nativeRoutine)) return index;
    const where =
      index.where === undefined
        ? undefined
        : refreshed({ sql: index.where, types: index.whereTypes });
    const columns = index.columns.map((each) => ({
      ...each,
      expression: each.expression && refreshed(each.expression),
    }));
    return { ...index, columns, where: where?.sql, whereTypes: where?.types };
  });
}
