/** Finds the text position where an expression begins, which is its leftmost operand. Type errors point there. */
import type { Expr } from '../parser/ast/ast.ts';

export function startOf(expr: Expr): number {
  let start = Infinity;
  for (let left: Expr | undefined = expr; left !== undefined; left = leftmost(left)) {
    // The position of a typed literal is that of its string, whichever cast syntax is used.
    if (left.kind === 'cast' && left.operand.kind === 'string') {
      return Math.min(start, left.operand.position);
    }
    start = Math.min(start, left.position);
  }
  return start;
}

function leftmost(expr: Expr): Expr | undefined {
  switch (expr.kind) {
    case 'binary':
    case 'is distinct':
    case 'quantified':
      return expr.left;
    case 'and':
    case 'or':
      return expr.operands[0];
    case 'is null':
    case 'is boolean':
    case 'is json':
    case 'json format':
    case 'between':
    case 'in list':
    case 'in subquery':
    case 'like':
    case 'cast':
    case 'collate':
      return expr.operand;
    default:
      return undefined;
  }
}
