/**
 * Finds out which overload each call in a stored default, check or index expression resolves to. Their text has only the
 * function's name, so a rename must not confuse functions of the same name.
 */
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { typesEmbeddedIn } from '../../catalog/types/embedded-types.ts';
import { resolveCalls } from '../../plan/stored-expression-notes.ts';
import { callsIn } from '../../ddl/names/named-types.ts';
import { parseExpression } from '../../parser/parse.ts';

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
