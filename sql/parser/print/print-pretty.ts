/**
 * Deparses expressions in the style of PostgreSQL's `pg_get_expr()` and related functions. The default form puts
 * parentheses around every operation, and the pretty form omits most of them. Both are equivalent to the output of
 * `printExpression`.
 */
import type { BinaryOperation, Expr } from '../ast/ast.ts';
import { operand, operatorSymbol, printExpression } from './print.ts';

export function deparseExpression(expr: Expr, isPretty: boolean): string {
  if (isPretty) return prettyExpression(expr);
  return UNPARENTHESIZED_KINDS.has(expr.kind) ? printExpression(expr) : operand(expr);
}

/** Compound expressions that are shown without outer parentheses at the top level. */
const UNPARENTHESIZED_KINDS: ReadonlySet<Expr['kind']> = new Set([
  'case',
  'cast',
  'sql value function',
  'subscript',
]);

function prettyExpression(expr: Expr): string {
  switch (expr.kind) {
    case 'and':
      return expr.operands.map((each) => condition(each, ['or'])).join(' AND ');
    case 'or':
      return expr.operands.map((each) => condition(each, [])).join(' OR ');
    case 'not':
      return `NOT ${condition(expr.operand, ['and', 'or', 'not'])}`;
    case 'binary': {
      const symbol = operatorSymbol(expr.operator, expr.schema);
      return `${side(expr, expr.left)} ${symbol} ${side(expr, expr.right)}`;
    }
    default:
      return printExpression(expr);
  }
}

/** Prints an operand of AND, OR or NOT. `torn` lists the expression kinds that need parentheses in that position. */
function condition(expr: Expr, torn: readonly Expr['kind'][]): string {
  const text = prettyExpression(expr);
  return torn.includes(expr.kind) ? `(${text})` : text;
}

/**
 * Prints an operand of a binary operator. Parentheses around a nested operation are omitted only between arithmetic
 * operators, whose precedence is known.
 */
function side(parent: BinaryOperation, expr: Expr): string {
  const [outer, inner] = [priority(parent), priority(expr)];
  const isFirst = inner > outer || (inner === outer && expr === parent.left);
  return outer > 0 && inner > 0 && isFirst ? prettyExpression(expr) : operand(expr);
}

function priority(expr: Expr): 0 | 1 | 2 {
  if (expr.kind !== 'binary' || expr.schema !== undefined) return 0;
  if ('+-'.includes(expr.operator)) return 1;
  return '*/%'.includes(expr.operator) ? 2 : 0;
}
