/** Finds out what the calls and operators in a default, check or index expression resolve to. */
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { QueryNotes } from '../binder/queries/query-notes.ts';
import { Scope } from '../binder/scope.ts';
import { routinesAmong } from '../catalog/routines/called-routines.ts';
import { contextIn, contextOf } from '../compile/row-expressions.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Expr } from '../parser/ast/ast.ts';
import type { Embedded, RecordField } from '../types/sql-type.ts';
import { mapChildren } from './renamed-types.ts';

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

/** Qualifies the operators of extensions, because a dump is loaded with an empty search path. */
export function withOperatorSchemas(
  expr: Expr,
  types: readonly Embedded[],
  over: readonly Column[] = [],
): Expr {
  if (!routinesAmong(types).some(({ word }) => word === 'operator')) return expr;
  const plain = withoutTableNames(expr, over);
  const notes = resolveCalls(plain, types, over);
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    const schema = notes.operatorOf(node)?.schema;
    const changed = mapChildren(node, change) as object;
    return schema === undefined ? changed : { ...changed, schema };
  };
  return change(plain) as Expr;
}

/** Replaces `t.a` with `a`, so that the expression binds with the columns alone. */
export function withoutTableNames(expr: Expr, over: readonly Column[]): Expr {
  const change = (node: unknown): unknown => {
    if (typeof node !== 'object' || node === null) return node;
    const part = node as Expr;
    const isColumn =
      part.kind === 'column ref' && over.some(({ name }) => name === part.parts.at(-1));
    return isColumn ? { ...part, parts: part.parts.slice(-1) } : mapChildren(node, change);
  };
  return change(expr) as Expr;
}
