/** Collects the column references in an expression's syntax tree. */
import type { ColumnRef, Expr } from './ast.ts';

export function columnNames(expr: Expr): string[] {
  return [...new Set(columnRefs(expr).map(({ parts }) => parts.at(-1) ?? ''))];
}

export function columnRefs(expr: Expr): ColumnRef[] {
  const refs: ColumnRef[] = [];
  const visit = (node: unknown): void => {
    if (Array.isArray(node)) {
      node.forEach(visit);
      return;
    }
    if (typeof node !== 'object' || node === null) return;
    if ('kind' in node && node.kind === 'column ref' && 'parts' in node) {
      refs.push(node as ColumnRef);
    }
    Object.values(node).forEach(visit);
  };
  visit(expr);
  return refs;
}
