/** The statements that have a query plan. All others are utility statements. */
import type { Query } from './ast/ast.ts';
import type { RowStatement } from './ast/ast-change.ts';
import type { Statement } from './ast/ast-statement.ts';

export type PlannedStatement = Query | RowStatement;

export function plannedOf(statement: Statement): PlannedStatement | undefined {
  switch (statement.kind) {
    case 'query':
    case 'insert':
    case 'update':
    case 'delete':
    case 'merge':
      return statement;
    default:
      return undefined;
  }
}
