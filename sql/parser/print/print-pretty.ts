/**
 * Deparses expressions in the style of PostgreSQL's `pg_get_expr()` and related functions. The default form puts
 * parentheses around every operation, and the pretty form omits most of them. Both are equivalent to the output of
 * `printExpression`.
 */
import type { Cast, Expr } from '../ast/ast.ts';
import {
  operatorSymbol,
  printCall,
  printCase,
  printExpression,
  printQualifiedName,
  printType,
} from './print.ts';

/** Expressions that need no parentheses as operands. */
// prettier-ignore
const ATOMS: ReadonlySet<Expr['kind']> = new Set([
  'number', 'string', 'bit string', 'boolean', 'null', 'parameter', 'column ref', 'function call', 'coalesce',
  'nullif', 'greatest', 'least', 'array', 'row', 'scalar subquery', 'array subquery', 'sql value function',
  'case', 'cast', 'subscript', 'field', 'star ref',
]);

export function deparseExpression(expr: Expr, isPretty: boolean): string {
  const text = bareText(expr, isPretty);
  return isPretty || ATOMS.has(expr.kind) ? text : `(${text})`;
}

/** Deparses an expression without parentheses around the whole. */
function bareText(expr: Expr, isPretty: boolean): string {
  const whole = (each: Expr): string => deparseExpression(each, isPretty);
  const part = (each: Expr): string =>
    isPretty && needsParentheses(each, expr) ? `(${whole(each)})` : whole(each);
  const not = 'negated' in expr && expr.negated ? 'NOT ' : '';
  switch (expr.kind) {
    case 'and':
    case 'or':
      return expr.operands.map(part).join(` ${expr.kind.toUpperCase()} `);
    case 'not':
      return `NOT ${part(expr.operand)}`;
    case 'unary':
      return `${operatorSymbol(expr.operator, expr.schema)} ${part(expr.operand)}`;
    case 'binary':
      return `${part(expr.left)} ${operatorSymbol(expr.operator, expr.schema)} ${part(expr.right)}`;
    case 'quantified': {
      const { left, operator, schema, quantifier, right } = expr;
      if (right.kind === 'query') return printExpression(expr);
      return `${part(left)} ${operatorSymbol(operator, schema)} ${quantifier.toUpperCase()} (${whole(right)})`;
    }
    case 'is null':
      return `${part(expr.operand)} IS ${not}NULL`;
    case 'is boolean':
      return `${part(expr.operand)} IS ${not}${String(expr.value ?? 'unknown').toUpperCase()}`;
    case 'is distinct':
      return `${part(expr.left)} IS ${not}DISTINCT FROM ${part(expr.right)}`;
    case 'collate':
      return `${part(expr.operand)} COLLATE ${printQualifiedName(expr.collation)}`;
    case 'cast':
      return castText(expr, part(expr.operand), isPretty);
    case 'coalesce':
    case 'greatest':
    case 'least':
      return `${expr.kind.toUpperCase()}(${expr.operands.map(whole).join(', ')})`;
    case 'nullif':
      return `NULLIF(${whole(expr.left)}, ${whole(expr.right)})`;
    case 'array':
      return `ARRAY[${expr.elements.map(whole).join(', ')}]`;
    case 'case':
      return printCase(expr, whole);
    case 'function call':
      return printCall(expr, whole);
    default:
      return printExpression(expr);
  }
}

function castText({ operand, type }: Cast, text: string, isPretty: boolean): string {
  const isLiteral = operand.kind === 'string' || operand.kind === 'null' || text === 'ARRAY[]';
  const name = printType(type).replace(
    /^time(?:stamp)?(?:\(\d+\))?(?=\[|$)/u,
    '$& without time zone',
  );
  return `${isPretty || isLiteral ? text : `(${text})`}::${name}`;
}

/** Decides whether the pretty form puts an operand in parentheses. */
function needsParentheses(expr: Expr, parent: Expr): boolean {
  if (expr.kind === 'cast') return isCastOfText(expr) && needsParentheses(expr.operand, expr);
  if (ATOMS.has(expr.kind)) return false;
  switch (parent.kind) {
    case 'or':
      return expr.kind === 'quantified';
    case 'and':
      return ['quantified', 'or'].includes(expr.kind);
    case 'not':
      return ['quantified', 'or', 'and', 'not'].includes(expr.kind);
    case 'binary': {
      // Only the precedence of arithmetic operators is known.
      const [outer, inner] = [priority(parent), priority(expr)];
      return outer === 0 || inner < outer || (inner === outer && expr !== parent.left);
    }
    default:
      return true;
  }
}

/** Recognizes the usual casts to and from text, which PostgreSQL parenthesizes if their operand needs it. */
function isCastOfText({ operand, type }: Cast): boolean {
  return (
    type.name === 'text' ||
    (operand.kind === 'binary' && ['->>', '#>>', '||'].includes(operand.operator))
  );
}

function priority(expr: Expr): 0 | 1 | 2 {
  if (expr.kind !== 'binary' || expr.schema !== undefined) return 0;
  if (['+', '-'].includes(expr.operator)) return 1;
  return ['*', '/', '%'].includes(expr.operator) ? 2 : 0;
}
