/** Applies `withExplicitCasts` to the expressions that a table stores. */
import { withExplicitCasts } from '../binder/expressions/explicit-casts.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { comparableSql } from '../catalog/tables/comparable-sql.ts';
import { looksLikeCall, textInIndex } from '../catalog/tables/index-parts.ts';
import { typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { parseExpression } from '../parser/parse.ts';
import { deparseExpression } from '../parser/print/print-pretty.ts';
import type { FormatContext } from '../types/format-context.ts';
import { rowBinder } from './row-expressions.ts';

export function explicitForm(table: TableDescriptor, expr: Expr, format?: FormatContext): Expr {
  // Most defaults have nothing to add, and tools read those of all columns at once.
  if (isTyped(expr) || (expr.kind === 'function call' && expr.args.every(isTyped))) return expr;
  return withExplicitCasts(rowBinder(table, '', 'check constraints').binder, expr, format);
}

function isTyped(expr: Expr): boolean {
  if (expr.kind !== 'cast') return expr.kind === 'boolean' || expr.kind === 'sql value function';
  return expr.operand.kind === 'string' && ['text', 'varchar', 'regclass'].includes(expr.type.name);
}

/** Returns a text that is equal for equivalent expressions of related tables. */
export function canonicalSql(table: TableDescriptor, sql: string): string {
  const expr = parseExpression(textInIndex(parseExpression(sql)));
  return comparableSql(deparseExpression(explicitForm(table, expr), true), typesEmbeddedIn(table));
}

/** Returns an expression of a key as index definitions and error details show it. */
export function keyExpressionText(
  table: TableDescriptor,
  sql: string,
  isPretty: boolean,
  format?: FormatContext,
): string {
  const stored = parseExpression(sql);
  const explicit = explicitForm(table, stored, format);
  // Without its redundant cast, the key would be restored as a column, which ON CONFLICT ((a::text)) does not match.
  const expr = explicit.kind === 'column ref' ? stored : explicit;
  const text = deparseExpression(expr, isPretty);
  return looksLikeCall(expr) ? text : `(${text})`;
}
