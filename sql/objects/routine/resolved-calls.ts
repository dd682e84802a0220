/**
 * Finds out which overload each call in a stored default, check or index expression resolves to. Their text has only the
 * function's name, so a rename must not confuse functions of the same name.
 */
import { ExpressionBinder } from '../../binder/expressions/expression-binder.ts';
import { QueryNotes } from '../../binder/queries/query-notes.ts';
import { Scope } from '../../binder/scope.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { typesEmbeddedIn } from '../../catalog/types/embedded-types.ts';
import { contextIn, contextOf } from '../../compile/row-expressions.ts';
import { callsIn } from '../../ddl/names/named-types.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import type { Embedded, RecordField } from '../../types/sql-type.ts';

export type Column = Pick<RecordField, 'name' | 'type'>;

/** Binds the expression with the embedded `types`. If it does not bind, the notes lack the calls after the error. */
export function resolveCalls(
  expr: Expr,
  types: readonly Embedded[],
  over: readonly Column[],
): QueryNotes {
  const notes = new QueryNotes();
  const { catalog } = contextOf('', [...types, ...over.map(({ type }) => type)]);
  const ctx = contextIn('', catalog, notes);
  const columns = over.map(({ name, type }) => {
    return { name, column: ctx.newColumn(name, type), tableId: 0, columnNumber: 0 };
  });
  try {
    new ExpressionBinder(ctx, new Scope({ columns })).bind(expr);
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
  }
  return notes;
}

/**
 * Returns the routine id of each call in the expressions over a table's row. They are bound with all the functions that
 * the table embeds, so the function of one expression competes with that of another.
 */
export function calleesOverRow(table: TableDescriptor): (number | undefined)[] {
  const { columns, checks, indexes, family } = table;
  const keys = [...indexes.flatMap((index) => index.columns), ...(family?.key?.columns ?? [])];
  const texts = [
    ...columns.map(({ generatedSql }) => generatedSql),
    ...checks.map(({ sql }) => sql),
    ...indexes.map(({ where }) => where),
    ...keys.map(({ expression }) => expression?.sql),
  ];
  return texts.flatMap((sql) => {
    if (sql === undefined) return [];
    const expr = parseExpression(sql);
    const notes = resolveCalls(expr, typesEmbeddedIn(table), columns);
    return callsIn(expr).map((call) => notes.calledBy(call)?.id);
  });
}
