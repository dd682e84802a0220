/**
 * Binds a recursive CTE (WITH RECURSIVE). It is the UNION of a non-recursive term, which produces the first rows, and a
 * recursive term, which reads the rows of the previous iteration (the working table).
 */
import type { ProjectItem, Rel, RelColumn, WorkingRel } from '../../algebra/rel.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CommonTableExpr, Query, QueryBody } from '../../parser/ast/ast.ts';
import { displayName, formatType } from '../../types/type-registry.ts';
import { sameType } from '../../types/sql-type.ts';
import type { BindContext, BoundQuery } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { tryCoerce } from '../expressions/coerce.ts';
import { requireComparable } from '../expressions/expr-binder.ts';
import type { Cte } from '../scope.ts';
import { Scope } from '../scope.ts';
import { checkReference } from './self-reference.ts';
import { bindSearchCycle } from './search-cycle.ts';
import { canCoerce } from '../../types/casts/casts.ts';
import { isSameShape } from '../../types/records/mixed-records.ts';

export function bindRecursion(
  ctx: BindContext,
  definition: CommonTableExpr,
  outer: Scope,
): BoundQuery {
  const { name, position } = definition;
  const statement = definition.statement as Query;
  const { body } = statement;
  if (body.kind !== 'set operation' || body.operator !== 'union') {
    const message =
      `recursive query "${name}" does not have the form ` +
      'non-recursive-term UNION [ALL] recursive-term';
    throw ctx.error(SQLSTATE.INVALID_RECURSION, message, position);
  }
  checkReference(ctx, name, body.right);
  rejectTrailingClauses(ctx, statement);
  const within = (query: Cte['query']): Scope => {
    const own: Cte = {
      definition,
      scope: outer,
      query,
      asOf: ctx.asOf,
      isPart: false,
      readers: 0,
    };
    return new Scope({ parent: outer, ctes: new Map(outer.ctes).set(name, own) });
  };
  const bind = (part: QueryBody, scope: Scope): BoundQuery =>
    ctx.bindQuery({ ...statement, body: part }, scope);
  const first = bind(body.left, within({ kind: 'not yet' }));
  const id = ctx.newId();
  const given = first.columns.map((column, i) =>
    ctx.newColumn(definition.columns[i] ?? column.name, column.type),
  );
  const trail = bindSearchCycle(ctx, definition, given);
  const start = trail?.start(first) ?? first;
  const columns = [...given, ...(trail?.columns ?? [])];
  const right = trail?.rewriteRecursiveTerm(body) ?? body.right;
  const next = bind(right, within({ kind: 'working', id, name, columns }));
  if (next.columns.length !== columns.length) {
    const message = 'each UNION query must have the same number of columns';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
  }
  if (!body.all) for (const { type } of columns) requireComparable(ctx, type, position);
  const items = next.columns.map((column, i): ProjectItem => {
    const place = { name, position: first.positions?.[i] ?? position };
    return coerceRecursiveColumn(ctx, place, column, { ...(columns[i] ?? column), number: i + 1 });
  });
  const step: Rel = { kind: 'project', input: next.rel, items };
  return {
    rel: {
      kind: 'recursion',
      id,
      name,
      isAll: body.all,
      start: start.rel,
      columns,
      step: trail?.step(step) ?? step,
    },
    columns,
  };
}

/** Coerces a column of the recursive term to the type that it has in the non-recursive term. */
function coerceRecursiveColumn(
  ctx: BindContext,
  { name, position }: Pick<CommonTableExpr, 'name' | 'position'>,
  column: RelColumn,
  wanted: RelColumn & { readonly number: number },
): ProjectItem {
  const scalar = { scalar: columnScalar(column), position };
  // Values are never rounded or truncated to fit the type modifier of the non-recursive term.
  const isFitting = wanted.type.modifier < 0 || sameType(column.type, wanted.type);
  const expr = isFitting ? tryCoerce(ctx, scalar, wanted.type, 'implicit') : undefined;
  if (expr !== undefined && !isSameShape(expr.type, wanted.type)) {
    const hint = 'Cast the rows in both terms to one composite type.';
    throw ctx.refused(
      `recursive query "${name}" column ${wanted.number} has records with different field types`,
      position,
      hint,
    );
  }
  if (expr !== undefined) return { column: ctx.newColumn(wanted.name, wanted.type), expr };
  const isWider = !canCoerce(column.type, wanted.type, 'implicit');
  throw ctx.error(
    SQLSTATE.DATATYPE_MISMATCH,
    `recursive query "${name}" column ${wanted.number} has type ` +
      `${formatType(wanted.type)} in non-recursive term ` +
      `but type ${displayName(isWider ? column.type : wanted.type)} overall`,
    position,
    { hint: 'Cast the output of the non-recursive term to the correct type.' },
  );
}

function rejectTrailingClauses(ctx: BindContext, { orderBy, limit, offset, locking }: Query): void {
  const refused = (what: string, position: number): SqlError =>
    ctx.refused(`${what} in a recursive query is not implemented`, position);
  if (orderBy[0] !== undefined) throw refused('ORDER BY', orderBy[0].expr.position);
  if (offset !== undefined) throw refused('OFFSET', offset.position);
  if (limit !== undefined) throw refused('LIMIT', limit.position);
  if (locking[0] !== undefined) throw refused('FOR UPDATE/SHARE', locking[0].position);
}

export function bindWorkingTable(ctx: BindContext, working: WorkingRel): BoundQuery {
  const columns = working.columns.map((column) => ctx.newColumn(column.name, column.type));
  return { rel: { ...working, columns }, columns };
}
