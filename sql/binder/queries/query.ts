/**
 * Binds a query: WITH, VALUES, set operations, ORDER BY on their output, and LIMIT. A single SELECT is bound in
 * select.ts.
 */
import { must, unreachable } from '../../../base/assert.ts';
import { withNamedOids } from '../named-oids.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { columnsIn } from '../../algebra/walk.ts';
import type { ProjectItem, Rel, RelColumn, SortKeyRel } from '../../algebra/rel.ts';
import { notSupported, SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Expr, Query, QueryBody, SetOperation, SortItem } from '../../parser/ast/ast.ts';
import { displayName } from '../../types/type-registry.ts';
import { INT8, sameType } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { CastContext } from '../../types/casts/casts.ts';
import { bindAsOf } from './as-of.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { withCollationOf, equalityCollation } from '../expressions/collations.ts';
import { commonTypeOf, resolveUnknownAsText, tryCoerce } from '../expressions/coerce.ts';
import { bindSortItem, requireComparable } from '../expressions/expr-binder.ts';
import { missingItem, selectPositionOf } from './select-positions.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import type { BoundSelect } from './select.ts';
import { bindSelect } from './select.ts';
import { Scope } from '../scope.ts';
import { startOf } from '../start-of.ts';
import { bindWith, withQueries } from './with-queries.ts';
import { isSameShape } from '../../types/records/mixed-records.ts';
import { bindValues } from './values.ts';

/** A bound query of any kind. It has the same fields as a bound SELECT. */
export type FullQuery = BoundSelect;

/**
 * Binds a query. With `keepsUnknown`, bare literals and parameters in the output stay untyped, so that an enclosing
 * INSERT or UNION can type them.
 */
export function bindQuery(
  ctx: BindContext,
  query: Query,
  outer: Scope,
  keepsUnknown = false,
): FullQuery {
  return bindAsOf(ctx, query.body, () => bindWhole(ctx, query, outer, keepsUnknown));
}

function bindWhole(ctx: BindContext, query: Query, outer: Scope, keepsUnknown: boolean): FullQuery {
  const scope = bindWith(ctx, query.with, outer);
  if (query.withTies) checkTies(query);
  const bound = bindBody(ctx, query, scope, keepsUnknown);
  const rel = limited(ctx, query, bound, scope);
  const { columns, sources, positions } = bound;
  return { columns, sources, positions, rel: withQueries(query.with, scope, rel) };
}

function checkTies({ orderBy, locking }: Query): void {
  const fail = (message: string): Error => new SqlError(SQLSTATE.SYNTAX_ERROR, message);
  if (orderBy.length === 0) throw fail('WITH TIES cannot be specified without ORDER BY clause');
  if (locking.some((clause) => clause.wait === 'skip locked')) {
    throw fail('SKIP LOCKED and WITH TIES options cannot be used together');
  }
}

function bindBody(ctx: BindContext, query: Query, scope: Scope, keepsUnknown: boolean): FullQuery {
  const { body, orderBy, locking, withTies } = query;
  if (body.kind === 'select') {
    return bindSelect(ctx, body, scope, { orderBy, locking, keepsUnknown, withTies });
  }
  const [lock] = locking;
  if (lock !== undefined) {
    const what = `FOR ${lock.strength.toUpperCase()}`;
    throw notSupported(
      body.kind === 'values'
        ? `${what} cannot be applied to VALUES`
        : `${what} is not allowed with UNION/INTERSECT/EXCEPT`,
    );
  }
  const bound = bindOperand(ctx, body, scope, keepsUnknown);
  const ties = outputOrder(ctx, bound, orderBy, { scope, body: body.kind });
  if (ties.length === 0) return bound;
  return { ...bound, ties, rel: { kind: 'sort', input: bound.rel, keys: ties } };
}

function bindOperand(
  ctx: BindContext,
  body: QueryBody,
  scope: Scope,
  keepsUnknown: boolean,
): FullQuery {
  switch (body.kind) {
    case 'select':
      if (body.into !== undefined) {
        const message = 'INTO is only allowed on first SELECT of UNION/INTERSECT/EXCEPT';
        throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, body.into.name.position);
      }
      return bindAsOf(ctx, body, () =>
        bindSelect(ctx, body, scope, {
          orderBy: [],
          locking: [],
          keepsUnknown,
          withTies: false,
        }),
      );
    case 'values':
      return bindValues(ctx, body, scope, keepsUnknown);
    case 'set operation':
      return bindSetOperation(ctx, body, scope);
    case 'query':
      return bindQuery(ctx, body, scope, keepsUnknown);
    default:
      return unreachable(body);
  }
}

function bindSetOperation(ctx: BindContext, body: SetOperation, scope: Scope): FullQuery {
  // A statement may chain thousands of set operations. Use a loop, because recursion would overflow the stack.
  const chain: SetOperation[] = [];
  let first: QueryBody = body;
  for (; first.kind === 'set operation'; first = first.left) chain.push(first);
  let left = bindOperand(ctx, first, scope, true);
  /**
   * The inputs of the most recent UNION node. A following UNION with the same ALL flag and types is appended to them.
   */
  let inputs: Rel[] = [];
  for (const operation of chain.reverse()) {
    const { operator, all: isAll } = operation;
    const what = operator.toUpperCase();
    const right = bindOperand(ctx, operation.right, scope, true);
    const types = typesOfBoth(ctx, left, right, operation);
    if (!isAll) types.forEach((type, i) => requireComparable(ctx, type, left.positions[i] ?? -1));
    const last = withTypes(ctx, right, types, 'implicit', what).rel;
    const { rel } = left;
    const isMore =
      inputs.length > 0 &&
      rel.kind === 'set operation' &&
      rel.operator === operator &&
      rel.isAll === isAll &&
      right.columns.every(
        ({ type }, i) =>
          type.collation === undefined ||
          type.collation.oid === left.columns[i]?.type.collation?.oid,
      ) &&
      left.columns.every(
        (column, i) =>
          sameType(column.type, must(types[i])) && isSameShape(column.type, must(types[i])),
      );
    if (isMore) {
      inputs.push(last);
      continue;
    }
    const both = [withTypes(ctx, left, types, 'implicit', what).rel, last];
    const columns = left.columns.map((column, i) => {
      const sides = [column, must(right.columns[i])].map((side) => columnScalar(side));
      // This throws if the sides disagree on which strings are equal.
      equalityCollation(ctx, sides);
      return ctx.newColumn(column.name, withCollationOf(ctx, must(types[i]), sides));
    });
    left = {
      rel: { kind: 'set operation', operator, isAll, inputs: both, columns },
      columns,
      sources: columns.map(() => undefined),
      positions: left.positions,
    };
    inputs = operator === 'union' ? both : [];
  }
  return left;
}

function typesOfBoth(
  ctx: BindContext,
  left: FullQuery,
  right: FullQuery,
  operation: SetOperation,
): SqlType[] {
  const what = operation.operator.toUpperCase();
  const positionOf = (i: number): number => right.positions[i] ?? operation.right.position;
  if (left.columns.length !== right.columns.length) {
    const message = `each ${what} query must have the same number of columns`;
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, positionOf(0));
  }
  return left.columns.map((column, i) => {
    const sides = [column, must(right.columns[i])];
    const placed = sides.map((c) => ({ scalar: columnScalar(c), position: positionOf(i) }));
    return commonTypeOf(ctx, placed, what);
  });
}

/**
 * Coerces the query's output columns to `types`. The result has exactly those columns, in order. Untyped literals and
 * parameters in the select list are read directly as the target type. `fail` builds the error for a column that cannot
 * be coerced.
 */
export function withTypes(
  ctx: BindContext,
  query: FullQuery,
  types: readonly SqlType[],
  context: CastContext,
  what: string,
  fail?: (i: number, from: SqlType) => Error,
): FullQuery {
  const inner = untypedItems(query.rel);
  const columns: RelColumn[] = [];
  const items = query.columns.map((column, i): ProjectItem => {
    const type = must(types[i]);
    const open = inner?.items[i]?.expr;
    const isOpen = open !== undefined && open.type.name === 'unknown';
    const scalar: Scalar = isOpen ? open : columnScalar(column);
    const position = query.positions[i] ?? -1;
    const coerced = tryCoerce(ctx, { scalar, position }, type, context);
    if (coerced === undefined) {
      throw (
        fail?.(i, column.type) ??
        ctx.error(
          SQLSTATE.CANNOT_COERCE,
          `${what} could not convert type ${displayName(column.type)} to ${displayName(type)}`,
          position,
        )
      );
    }
    const isSame = coerced === scalar && sameType(column.type, type);
    const made = isSame ? column : ctx.newColumn(column.name, type);
    columns.push(made);
    return { column: made, expr: coerced };
  });
  const rel: Rel = { kind: 'project', input: query.rel, items };
  return { rel, columns, sources: query.sources, positions: query.positions };
}

/**
 * Returns the items of the query's top projection or single-row VALUES. Only these expressions can still be untyped.
 */
function untypedItems(rel: Rel): { readonly items: readonly ProjectItem[] } | undefined {
  switch (rel.kind) {
    case 'project':
      return rel;
    case 'values': {
      const [row] = rel.rows;
      if (row === undefined || rel.rows.length > 1) return undefined;
      return { items: rel.columns.map((column, i) => ({ column, expr: must(row[i]) })) };
    }
    case 'limit':
    case 'sort':
    case 'with':
      return untypedItems(rel.input);
    default:
      return undefined;
  }
}

function outputOrder(
  ctx: BindContext,
  bound: FullQuery,
  orderBy: readonly SortItem[],
  { scope, body }: { readonly scope: Scope; readonly body: QueryBody['kind'] },
): SortKeyRel[] {
  if (orderBy.length === 0) return [];
  const columns = bound.columns.map((column) => ({
    name: column.name,
    column,
    tableId: 0,
    columnNumber: 0,
  }));
  const binder = new ExpressionBinder(ctx, new Scope({ parent: scope, columns }).in('ORDER BY'));
  return orderBy.map((item): SortKeyRel => {
    const place = selectPositionOf(ctx, item.expr, 'ORDER BY');
    if (place !== undefined) {
      const column = bound.columns[place.number - 1] ?? missingItem(ctx, place, 'ORDER BY');
      return bindSortItem(binder, item, columnScalar(column));
    }
    if (body === 'set operation') onlyOutputNames(ctx, item.expr);
    return bindSortItem(binder, item);
  });
}

function onlyOutputNames(ctx: BindContext, expr: Expr): void {
  if (expr.kind === 'column ref' && expr.parts.length === 1) return;
  throw ctx.error(
    SQLSTATE.FEATURE_NOT_SUPPORTED,
    'invalid UNION/INTERSECT/EXCEPT ORDER BY clause',
    startOf(expr),
    {
      detail: 'Only result column names can be used, not expressions or functions.',
      hint:
        'Add the expression/function to every SELECT, ' + 'or move the UNION into a FROM clause.',
    },
  );
}

function limited(ctx: BindContext, query: Query, bound: FullQuery, outer: Scope): Rel {
  if (query.limit === undefined && query.offset === undefined) return bound.rel;
  const scope = bound.scope ?? new Scope({ parent: outer });
  const ties = query.withTies ? bound.ties : undefined;
  const rel: Rel = {
    kind: 'limit',
    input: bound.rel,
    ties,
    limit: rowCount(ctx, query.limit, scope, 'LIMIT'),
    offset: rowCount(ctx, query.offset, scope, 'OFFSET'),
  };
  if (ties === undefined) return rel;
  const items = bound.columns.map((column) => ({ column, expr: columnScalar(column) }));
  return { kind: 'project', input: rel, items };
}

function rowCount(
  ctx: BindContext,
  expr: Expr | undefined,
  scope: Scope,
  clause: string,
): Scalar | undefined {
  if (expr === undefined) return undefined;
  const own = scope.in(clause);
  const placed = new ExpressionBinder(ctx, own).placed(expr);
  const coerced = tryCoerce(ctx, placed, INT8, 'assignment');
  if (coerced === undefined) {
    throw ctx.error(
      SQLSTATE.DATATYPE_MISMATCH,
      `argument of ${clause} must be type bigint, not type ${displayName(placed.scalar.type)}`,
      expr.position,
    );
  }
  if (own.ownerOf(columnsIn(coerced)) === own) {
    const message = `argument of ${clause} must not contain variables`;
    throw ctx.error(SQLSTATE.INVALID_COLUMN_REFERENCE, message, expr.position);
  }
  return coerced;
}

/** Binds a top-level query. No output column of the result has type `unknown`. */
export function bindTopQuery(ctx: BindContext, query: Query): FullQuery {
  const bound = withNamedOids(ctx, bindQuery(ctx, query, new Scope({ clause: 'this statement' })));
  if (bound.columns.every((column) => column.type.name !== 'unknown')) return bound;
  const types = bound.columns.map(
    (column) => resolveUnknownAsText(ctx, { scalar: columnScalar(column), position: -1 }).type,
  );
  return withTypes(ctx, bound, types, 'implicit', 'SELECT');
}
