/** Dispatches a data-modifying statement to the binder for its kind. */
import type { Change } from '../../algebra/change.ts';
import type { RowStatement } from '../../parser/ast/ast-change.ts';
import type { BindContext } from '../bind-context.ts';
import type { Bound } from './changes.ts';
import { bindDelete, bindUpdate } from './changes.ts';
import { bindInsert } from './insert.ts';
import { bindMerge } from './merge.ts';
import type { Scope } from '../scope.ts';
import { runToCompletion } from '../../../base/work.ts';

/**
 * Binds an INSERT, UPDATE, DELETE or MERGE. `around` is the scope of the enclosing WITH clause, if the statement is a
 * CTE.
 */
export function bindChange(
  ctx: BindContext,
  statement: RowStatement,
  around?: Scope,
): Bound<Change> {
  switch (statement.kind) {
    case 'insert':
      return runToCompletion(bindInsert(ctx, statement, around));
    case 'update':
      return bindUpdate(ctx, statement, around);
    case 'delete':
      return bindDelete(ctx, statement, around);
    case 'merge':
      return bindMerge(ctx, statement, around);
  }
}
