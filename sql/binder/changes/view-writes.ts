/** Decides whether a view is automatically updatable. If it is not, the reason is reported in PostgreSQL's words. */
import type { ViewDescriptor } from '../../catalog/descriptors.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { isAggregateName } from '../../functions/aggregates/aggregates.ts';
import { isSqlJsonAggregate } from '../../parser/ast/json-calls.ts';
import { isSetFunctionName } from '../../functions/scalar-functions.ts';
import type { Expr, FunctionCall, Query, Select, TableRef } from '../../parser/ast/ast.ts';
import { queryOf } from '../queries/views.ts';
import { hasInsteadOf } from '../../catalog/tables/triggered-views.ts';

export type ChangeKind = 'insert' | 'update' | 'delete';

const CHANGES = {
  insert: { on: 'insert into', gerund: 'inserting into' },
  update: { on: 'update', gerund: 'updating' },
  delete: { on: 'delete from', gerund: 'deleting from' },
} as const;

/** The query of an automatically updatable view: a SELECT from a single table or view. */
export interface UpdatableQuery {
  readonly select: Select;
  readonly from: TableRef;
}

/**
 * Returns the query through which a statement changes the view, or undefined if INSTEAD OF triggers do that. A MERGE
 * passes the list of its actions.
 */
export function queryToChange(
  view: ViewDescriptor,
  change: ChangeKind | readonly ChangeKind[],
): UpdatableQuery | undefined {
  const isMerge = typeof change !== 'string';
  const kinds = isMerge ? change : [change];
  const kind = kinds.find((each) => !hasInsteadOf(view, each));
  if (kind === undefined) return undefined;
  const found = analyzeUpdatability(queryOf(view));
  if (typeof found === 'string') throw viewNotUpdatable(view, kind, found, isMerge);
  if (kinds.some((each) => each !== 'delete') && !found.select.items.some(isPlainColumn))
    throw viewNotUpdatable(view, kind, NO_COLUMNS, isMerge);
  if (!kinds.some((each) => hasInsteadOf(view, each))) return found;
  throw notSupported(
    `cannot merge into view "${view.name}"`,
    'To enable merging into the view, either provide a full set of INSTEAD OF triggers or drop the existing ' +
      'INSTEAD OF triggers.',
  ).with({
    detail:
      'MERGE is not supported for views with INSTEAD OF triggers for some actions but not all.',
  });
}

const NO_COLUMNS = 'that have no updatable columns';

/** Returns the reason why WITH CHECK OPTION is not allowed for the query, or undefined if it is allowed. */
export function whyCheckOptionIsInvalid(query: Query): string | undefined {
  const found = analyzeUpdatability(query);
  if (typeof found === 'string') return found;
  return found.select.items.some(isPlainColumn) ? undefined : NO_COLUMNS;
}

function isPlainColumn(item: Select['items'][number]): boolean {
  return item.kind === 'select star' || item.expr.kind === 'column ref';
}

function viewNotUpdatable(
  view: ViewDescriptor,
  kind: ChangeKind,
  reason: string,
  isMerge: boolean,
): SqlError {
  const { on, gerund } = CHANGES[kind];
  const rule = kind.toUpperCase();
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `cannot ${on} view "${view.name}"`,
    {
      detail: `Views ${reason} are not automatically updatable.`,
      hint: isMerge
        ? `To enable ${gerund} the view using MERGE, provide an INSTEAD OF ${rule} trigger.`
        : `To enable ${gerund} the view, provide an INSTEAD OF ${rule} trigger` +
          ` or an unconditional ON ${rule} DO INSTEAD rule.`,
    },
  );
}

/** Returns the parts of an automatically updatable query, or the reason why the query is not updatable. */
export function analyzeUpdatability(query: Query): UpdatableQuery | string {
  const { body } = query;
  if (body.kind === 'query') return analyzeUpdatability(body);
  if (body.kind === 'set operation') return 'containing UNION, INTERSECT, or EXCEPT';
  const select = body.kind === 'select' ? body : undefined;
  if (select?.distinct !== undefined) return 'containing DISTINCT';
  if (select?.groupBy !== undefined) return 'containing GROUP BY';
  if (select?.having !== undefined) return 'containing HAVING';
  if (query.with !== undefined) return 'containing WITH';
  if (query.limit !== undefined || query.offset !== undefined) return 'containing LIMIT or OFFSET';
  if (select === undefined) return 'that do not select from a single table or view';
  const isAggregate = (call: FunctionCall): boolean =>
    isAggregateName(call.name) || isSqlJsonAggregate(call.name);
  if (calls(select, (call) => isAggregate(call) && call.over === undefined)) {
    return 'that return aggregate functions';
  }
  if (calls(select, (call) => call.over !== undefined)) return 'that return window functions';
  if (calls(select, (call) => isSetFunctionName(call.name))) {
    return 'that return set-returning functions';
  }
  const [from, more] = select.from;
  const isSingle = from?.kind === 'table ref' && more === undefined;
  if (isSingle && from.sample !== undefined) return 'containing TABLESAMPLE';
  return isSingle ? { select, from } : 'that do not select from a single table or view';
}

/** Checks whether the select list contains a call that satisfies `isWanted`. Subqueries are not searched. */
function calls({ items }: Select, isWanted: (call: FunctionCall) => boolean): boolean {
  const isIn = (node: unknown): boolean => {
    if (typeof node !== 'object' || node === null) return false;
    const { kind } = node as Partial<Expr | Query>;
    if (kind === 'query') return false;
    if (kind === 'function call' && isWanted(node as FunctionCall)) return true;
    return Object.values(node).some(isIn);
  };
  return items.some(isIn);
}
