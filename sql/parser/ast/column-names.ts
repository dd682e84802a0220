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

/** SYSTEM_USER is not reserved as in PostgreSQL 16. It is a function only where no column or variable has the name. */
export function isSystemUser({ parts }: ColumnRef): boolean {
  return parts.length === 1 && parts[0] === 'system_user';
}
