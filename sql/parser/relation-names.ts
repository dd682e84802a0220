/** A relation's name inside a string, as `nextval` and `regclass` take it: `s`, `public.s`, `"S"`. */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr, StringLiteral } from './ast.ts';
import { parseExpression } from './parse.ts';
import { quoteIdentifier } from './print.ts';

/** The functions whose first argument names a sequence. */
export const SEQUENCE_FUNCTIONS: ReadonlySet<string> = new Set(['nextval', 'currval', 'setval']);

export function relationOfText(text: string): { schema: string | undefined; name: string } {
  const expr = parseExpression(text);
  if (expr.kind === 'column ref') {
    const [name = '', schema] = expr.parts.slice(-2).reverse();
    return { schema, name };
  }
  throw new SqlError(SQLSTATE.INVALID_NAME, 'invalid name syntax');
}

export function fullName({ schema, name }: { schema: string; name: string }): string {
  return `${quoteIdentifier(schema)}.${quoteIdentifier(name)}`;
}

/** The string of `'name'::regclass`; undefined for any other node of a syntax tree. */
export function regclassLiteral(node: object): StringLiteral | undefined {
  const expr = node as Expr;
  if (expr.kind !== 'cast' || expr.operand.kind !== 'string') return undefined;
  return expr.type.name === 'regclass' && expr.type.arrayDimensions === 0
    ? expr.operand
    : undefined;
}
