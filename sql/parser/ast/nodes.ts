/** Builds and inspects the syntax tree nodes that both the grammar and the binder need. */
import type { Expr, FunctionCall, NumberLiteral } from './ast.ts';

/** Builds a call with positional arguments and none of the clauses of aggregates and window functions. */
export function plainCall(
  schema: string | undefined,
  name: string,
  args: readonly Expr[],
  position: number,
): FunctionCall {
  return {
    kind: 'function call',
    schema,
    name,
    args,
    argNames: [],
    isStar: false,
    isDistinct: false,
    isVariadic: false,
    orderBy: [],
    withinGroup: [],
    filter: undefined,
    over: undefined,
    position,
  };
}

/** Builds the literal 1, which is the default of several lengths and counts. */
export function literalOne(position: number): Expr {
  return { kind: 'number', text: '1', isInteger: true, position };
}

/** Returns true if a tree contains a query at any depth. */
export function hasQuery(node: unknown): boolean {
  if (typeof node !== 'object' || node === null) return false;
  return ('kind' in node && node.kind === 'query') || Object.values(node).some(hasQuery);
}

/** Recognizes a number after any count of minus signs. The signs are part of the literal, and so affect its type. */
export function signedNumber(
  expr: Expr,
): { readonly literal: NumberLiteral; readonly isNegative: boolean } | undefined {
  let literal = expr;
  let isNegative = false;
  for (; literal.kind === 'unary' && literal.operator === '-'; literal = literal.operand)
    isNegative = !isNegative;
  return literal.kind === 'number' ? { literal, isNegative } : undefined;
}

/** True for a literal without a cast. It names no type, function or relation. */
export function isBareLiteral({ kind }: Expr): boolean {
  return kind === 'string' || kind === 'number' || kind === 'boolean' || kind === 'null';
}

/**
 * Recognizes the operand of the cast that XMLSERIALIZE is parsed as. Unlike a written cast, that one must not truncate.
 */
export function isXmlSerialize(expr: Expr): boolean {
  return (
    expr.kind === 'function call' && expr.schema === 'pg_catalog' && expr.name === 'xmlserialize'
  );
}
