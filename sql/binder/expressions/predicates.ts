/** Binds predicates and subquery expressions: row comparisons, IN, LIKE, ANY and ALL, EXISTS, and scalar subqueries. */
import { must } from '../../../base/assert.ts';
import type { Rel, RelColumn } from '../../algebra/rel.ts';
import type { BinaryScalar, Scalar, SubqueryScalar } from '../../algebra/scalar.ts';
import { columnsIn, isVolatile } from '../../algebra/walk.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { BinaryImpl } from '../../functions/function-types.ts';
import { negatorOf } from '../../functions/operators/operators.ts';
import { resolveFunction } from '../../functions/scalar-functions.ts';
import type {
  Between,
  Expr,
  InList,
  InSubquery,
  IsDistinct,
  IsNull,
  Like,
  Quantified,
  Query,
  ScalarSubquery,
  RowConstructor,
} from '../../parser/ast/ast.ts';
import { commonType } from '../../types/casts/casts.ts';
import {
  BOOL,
  BYTEA,
  TEXT,
  isArrayType,
  withModifier,
  withoutDomain,
} from '../../types/sql-type.ts';
import { displayName } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { bindArrayComparison } from './arrays.ts';
import type { BoundQuery, BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import type { Placed } from './coerce.ts';
import { coerceArgument, coerceCommon, coerceTo, reused } from './coerce.ts';
import type { ExprBinder } from './expr-binder.ts';
import { bindOperator } from './expr-binder.ts';
import type { FieldPair } from './row-comparisons.ts';
import { fieldPairs, requireRowOperator, rowComparison } from './row-comparisons.ts';
import { fieldAt, isRowNull, rowFields, rowOf } from './rows.ts';
import { isAnonymous } from '../../types/records/mixed-records.ts';
import type { Work } from '../../../base/work.ts';
import { withDomainChecks } from './domain-values.ts';
import { boundAhead, isLiteral } from './long-lists.ts';
import { withCollation } from '../../algebra/collated.ts';
import { comparedBy, equalityCollation, collatedFunction } from './collations.ts';

export function and(operands: readonly Scalar[]): Scalar {
  return logical('and', operands);
}

export function or(operands: readonly Scalar[]): Scalar {
  return logical('or', operands);
}

function logical(kind: 'and' | 'or', operands: readonly Scalar[]): Scalar {
  const [only] = operands;
  return operands.length === 1 && only !== undefined ? only : { kind, type: BOOL, operands };
}

export function not(operand: Scalar, isWanted = true): Scalar {
  return isWanted ? { kind: 'not', type: BOOL, operand } : operand;
}

/** Builds `CASE WHEN when THEN then END`, so that `then` is evaluated only if the condition holds. */
export function onlyWhere(when: Scalar, then: Scalar): Scalar {
  const { type } = then;
  const otherwise: Scalar = { kind: 'constant', type, value: null };
  return { kind: 'case', type, operand: undefined, branches: [{ when, then }], otherwise };
}

/** Binds a binary operation. Row constructors are compared field by field. */
export function bindComparison(
  binder: ExprBinder,
  symbol: string,
  operands: { readonly left: Expr; readonly right: Expr },
  position: number,
): Scalar {
  const { left, right } = operands;
  if (left.kind === 'row' && right.kind === 'row') {
    return binder.ctx.repeated.bind(
      () => bindRowComparison(binder, symbol, left, right, position),
      () => (symbol === '=' || symbol === '<>' ? 1 : 2),
    );
  }
  if (left.kind === 'row' && right.kind === 'scalar subquery') {
    const { rel, pairs } = pairsWithQuery(binder, { left, query: right.query, position });
    const comparison = rowComparison(binder.ctx, symbol, pairs, position);
    return { ...comparison, right: rowOfQuery(binder.ctx, rel, comparison.right) };
  }
  const placed = { left: binder.placed(left), right: binder.placed(right) };
  const bound = bindOperator(binder.ctx, symbol, placed, position);
  // hstore's `#=` parses fields from text, so their domain constraints still have to be checked.
  return symbol === '#=' ? withDomainChecks(binder.ctx, bound, placed.left.scalar.type) : bound;
}

function bindRowComparison(
  binder: ExprBinder,
  symbol: string,
  left: RowConstructor,
  right: RowConstructor,
  position: number,
): Scalar {
  const { ctx } = binder;
  const pairs = fieldPairs(ctx, rowFields(binder, left), rowFields(binder, right), position);
  requireRowOperator(ctx, symbol, position);
  const compare = (by: string, i: number): Scalar =>
    bindOperator(ctx, by, must(pairs[i]), position);
  if (symbol === '=') return and(pairs.map((_pair, i) => compare('=', i)));
  if (symbol === '<>') return or(pairs.map((_pair, i) => compare('<>', i)));
  // The expansion below evaluates fields twice, so it is not valid for volatile fields.
  const isRepeatable = pairs.every(
    (pair) => !isVolatile(pair.left.scalar) && !isVolatile(pair.right.scalar),
  );
  if (!isRepeatable) return rowComparison(ctx, symbol, pairs, position);
  const ordered = (i: number): Scalar => {
    if (i === pairs.length - 1) return compare(symbol, i);
    return or([compare(symbol.charAt(0), i), and([compare('=', i), ordered(i + 1)])]);
  };
  return ordered(0);
}

export function bindIsNull(binder: ExprBinder, { operand, negated }: IsNull): Scalar {
  const isNull = (value: Scalar): Scalar => ({
    kind: 'is null',
    type: BOOL,
    negated,
    operand: value,
  });
  if (operand.kind === 'row')
    return and(rowFields(binder, operand).map(({ scalar }) => isNull(scalar)));
  const value = binder.bind(operand);
  return value.type.name === 'record' ? isRowNull(value, negated) : isNull(value);
}

export function bindIsDistinct(binder: ExprBinder, expr: IsDistinct): Scalar {
  const { ctx } = binder;
  const { negated, position } = expr;
  const pairs =
    expr.left.kind === 'row' && expr.right.kind === 'row'
      ? fieldPairs(ctx, rowFields(binder, expr.left), rowFields(binder, expr.right), position)
      : [{ left: binder.placed(expr.left), right: binder.placed(expr.right) }];
  const each = pairs.map((pair): Scalar => {
    const { operator, left, right } = bindOperator(ctx, '=', pair, position);
    return { kind: 'is distinct', type: BOOL, operator, left, right, negated };
  });
  return negated ? and(each) : or(each);
}

function bindRowBetween(binder: ExprBinder, expr: Between): Scalar {
  const { operand: left, low, high, position } = expr;
  const within = (from: Expr, to: Expr): Scalar =>
    and([
      bindComparison(binder, '>=', { left, right: from }, position),
      bindComparison(binder, '<=', { left, right: to }, position),
    ]);
  return not(or([within(low, high), ...(expr.symmetric ? [within(high, low)] : [])]), expr.negated);
}

export function bindBetween(binder: ExprBinder, expr: Between): Scalar {
  const bind = expr.operand.kind === 'row' ? bindRowBetween : bindValueBetween;
  return binder.ctx.repeated.bind(
    () => bind(binder, expr),
    () => (expr.symmetric ? 4 : 2),
  );
}

function bindValueBetween(binder: ExprBinder, expr: Between): Scalar {
  const operand = binder.placed(expr.operand);
  const low = binder.placed(expr.low);
  const high = binder.placed(expr.high);
  const compare = (symbol: string, right: Placed): Scalar => {
    const left = reused(binder.ctx, operand);
    return bindOperator(binder.ctx, symbol, { left, right }, expr.position);
  };
  const within = and([compare('>=', low), compare('<=', high)]);
  if (binder.scope.setCalls?.isIn(within) === true) {
    const message = 'argument of AND must not return a set';
    throw binder.ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, operand.position);
  }
  if (!expr.symmetric) return not(within, expr.negated);
  return not(or([within, and([compare('>=', high), compare('<=', low)])]), expr.negated);
}

export function bindInList(binder: ExprBinder, expr: InList): Scalar {
  const { ctx } = binder;
  const { operand, items, negated, position } = expr;
  if (operand.kind === 'row' || items.some((item) => item.kind === 'row')) {
    const equal = items.map((item) =>
      bindComparison(binder, '=', { left: operand, right: item }, position),
    );
    return not(or(equal), negated);
  }
  const left = binder.placed(operand);
  const long = boundAhead(ctx, items, () => bindConstants(binder, left.scalar.type, items));
  // A CTE may be bound several times with operands of different types, so the prebound list may not fit.
  if (long?.operandType.oid === left.scalar.type.oid) {
    const typed = comparedBy(ctx, coerceTo(ctx, left, long.type, 'IN'));
    return { kind: 'in', type: BOOL, negated, operand: typed, items: long.items, isLong: true };
  }
  const placed = items.map((item) => binder.placed(item));
  // Items that reference no column of this query share one type, and each of the others is compared separately.
  // PostgreSQL does the same.
  const isVariable = ({ scalar }: Placed): boolean => {
    return binder.scope.ownerOf(columnsIn(scalar)) === binder.scope;
  };
  const variables = placed.filter(isVariable);
  const values = variables.length === 0 ? placed : placed.filter((item) => !isVariable(item));
  const type =
    values.length > 1 ? sharedType([left, ...values].map(({ scalar }) => scalar.type)) : undefined;
  const single = type === undefined ? placed : variables;
  const symbol = negated ? '<>' : '=';
  const comparisons = single.map((right) => bindOperator(ctx, symbol, { left, right }, position));
  if (type === undefined) return negated ? and(comparisons) : or(comparisons);
  const collation = equalityCollation(
    ctx,
    [left, ...values].map(({ scalar }) => scalar),
  );
  const compared = (value: Placed): Scalar =>
    withCollation(coerceTo(ctx, value, type, 'IN'), collation);
  const list: Scalar = {
    kind: 'in',
    type: BOOL,
    negated,
    operand: compared(left),
    items: values.map(compared),
  };
  return negated ? and([list, ...comparisons]) : or([list, ...comparisons]);
}

interface BoundConstants {
  readonly operandType: SqlType;
  readonly type: SqlType;
  readonly items: readonly Scalar[];
}

/** Binds the items of a long IN list. Returns undefined unless they are constants with a common type. */
function* bindConstants(
  binder: ExprBinder,
  operandType: SqlType,
  written: readonly Expr[],
): Work<BoundConstants | undefined> {
  const placed: Placed[] = [];
  const types = new Map([[operandType.oid, operandType]]);
  for (const expr of written) {
    if (!isLiteral(expr)) return undefined;
    const item = binder.placed(expr);
    placed.push(item);
    types.set(item.scalar.type.oid, item.scalar.type);
    yield 1;
  }
  const type = sharedType([...types.values()]);
  if (type === undefined) return undefined;
  const items: Scalar[] = [];
  for (const item of placed) {
    const typed = coerceTo(binder.ctx, item, type, 'IN');
    if (typed.kind !== 'constant') return undefined;
    items.push(typed);
    yield 1;
  }
  return { operandType, type, items };
}

/** Returns the common type for an IN list, or undefined if the items must be compared one by one. */
function sharedType(types: readonly SqlType[]): SqlType | undefined {
  // Deduplicate first: even a very long list has few distinct types.
  const byOid = new Map(types.map((type) => [type.oid, withModifier(withoutDomain(type), -1)]));
  try {
    const type = commonType([...byOid.values()], 'IN');
    // Arrays of different types are compared one by one, as in PostgreSQL, which has no arrays of arrays.
    const isMixed = [...byOid.values()].some(
      ({ oid, name }) => oid !== type.oid && name !== 'unknown',
    );
    // A cast of the operand to `name` would truncate it.
    if (type.name === 'name' && types[0]?.name === 'varchar') return undefined;
    // Anonymous records share one OID whatever their fields are, so they are compared one by one too.
    return isAnonymous(type) || (isArrayType(type) && isMixed) ? undefined : type;
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

const ESCAPE_FUNCTIONS = { false: 'like_escape', true: 'ilike_escape' } as const;

export function bindLike(binder: ExprBinder, expr: Like): Scalar {
  const { ctx } = binder;
  const left = binder.placed(expr.operand);
  const right = binder.placed(expr.pattern);
  const symbol = `${expr.negated ? '!' : ''}~~${expr.caseInsensitive ? '*' : ''}`;
  if (expr.escape === undefined) return bindOperator(ctx, symbol, { left, right }, expr.position);
  const type = left.scalar.type.name === 'bytea' ? BYTEA : TEXT;
  const fn = must(resolveFunction(ESCAPE_FUNCTIONS[`${expr.caseInsensitive}`], [type, type, type]));
  // Trailing spaces of a `bpchar` matter for LIKE, and a cast to text would strip them.
  const subject =
    left.scalar.type.name === 'bpchar' ? left.scalar : coerceArgument(ctx, left, type);
  const args = [right, binder.placed(expr.escape)];
  ctx.observer?.call('operator', symbol, [type, type]);
  return not(
    {
      kind: 'call',
      type: BOOL,
      fn: collatedFunction(ctx, fn, [subject, right.scalar]),
      args: [subject, ...args.map((arg) => coerceArgument(ctx, arg, type))],
    },
    expr.negated,
  );
}

export function bindExists(binder: ExprBinder, query: Query): Scalar {
  const { rel } = binder.ctx.bindQuery(query, binder.scope);
  return {
    kind: 'subquery',
    mode: 'exists',
    type: BOOL,
    query: withoutValues(rel),
    column: undefined,
    comparisons: [],
  };
}

/**
 * Removes volatile select list items from an EXISTS subquery. Only the existence of rows matters, so their side effects
 * must not run.
 */
function withoutValues(rel: Rel): Rel {
  if (rel.kind !== 'project') return rel;
  return { ...rel, items: rel.items.filter((item) => !isVolatile(item.expr)) };
}

export function bindScalarSubquery(
  { ctx, scope }: ExprBinder,
  { query, position }: ScalarSubquery,
): Scalar {
  const { rel, columns } = ctx.bindQuery(query, scope);
  const [column] = columns;
  if (column === undefined || columns.length > 1) {
    const message = 'subquery must return only one column';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
  }
  return valueOfQuery(rel, column);
}

/**
 * Binds the subquery of `SET (a, b) = (SELECT x, y ...)`. Returns one expression for each column, which is NULL if the
 * query returns no row.
 */
export function bindRowSubquery(
  { ctx, scope }: ExprBinder,
  { query, position }: ScalarSubquery,
  count: number,
): readonly Placed[] {
  const { rel, columns, positions = [] } = ctx.bindQuery(query, scope);
  if (columns.length !== count) {
    const message = 'number of columns does not match number of values';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
  }
  const expr = rowOf(columns, columns.map(columnScalar));
  const row: Scalar = { ...rowOfQuery(ctx, rel, expr), sharedAs: ctx.newId() };
  return columns.map((_column, i) => {
    return { scalar: fieldAt(row, i), position: positions[i] ?? position };
  });
}

/** Builds a scalar subquery that returns `expr`, a row made of the query's columns. */
function rowOfQuery(ctx: BindContext, input: Rel, expr: Scalar): SubqueryScalar {
  const column = ctx.newColumn('row', expr.type);
  return valueOfQuery({ kind: 'project', input, items: [{ column, expr }] }, column);
}

function valueOfQuery(query: Rel, column: RelColumn): SubqueryScalar {
  return {
    kind: 'subquery',
    mode: 'scalar',
    type: column.type,
    query,
    column: columnScalar(column),
    comparisons: [],
  };
}

export function bindInSubquery(binder: ExprBinder, expr: InSubquery): Scalar {
  const { operand, query, position, negated } = expr;
  return not(bindAny(binder, '=', { left: operand, query, position }), negated);
}

export function bindQuantified(binder: ExprBinder, expr: Quantified): Scalar {
  const { left, right, operator, quantifier, position } = expr;
  if (right.kind !== 'query') {
    const operands = { left: binder.placed(left), array: binder.placed(right) };
    return bindArrayComparison(binder, { ...operands, symbol: operator, quantifier, position });
  }
  const compared = { left, query: right, position };
  if (quantifier === 'any') return bindAny(binder, operator, compared);
  // Rewrite `x op ALL (q)` as `NOT (x negated-op ANY (q))`.
  const negator = negatorOf(operator);
  if (negator !== undefined) return not(bindAny(binder, negator, compared));
  const any = bindAny(binder, operator, compared);
  return not({ ...any, comparisons: any.comparisons.map(negatedComparison) });
}

/** Negates the result of a comparison whose operator has no negator. */
function negatedComparison(comparison: BinaryScalar): BinaryScalar {
  const { operator } = comparison;
  const impl: BinaryImpl = (a, b, ctx) => {
    const holds = operator.impl(a, b, ctx);
    return holds === null ? null : holds === false;
  };
  return { ...comparison, operator: { ...operator, symbol: `NOT ${operator.symbol}`, impl } };
}

interface ComparedWithQuery {
  /** A single value, or a row with as many fields as the query has columns. */
  readonly left: Expr;
  readonly query: Query;
  readonly position: number;
}

function bindAny(binder: ExprBinder, symbol: string, compared: ComparedWithQuery): SubqueryScalar {
  const { ctx } = binder;
  const { position } = compared;
  const { rel, pairs } = pairsWithQuery(binder, compared);
  const comparisons =
    pairs.length === 1 || symbol === '='
      ? pairs.map((pair) => bindOperator(ctx, symbol, pair, position))
      : [rowComparison(ctx, symbol, pairs, position)];
  for (const { type } of comparisons) {
    if (type.oid === BOOL.oid) continue;
    const message = `row comparison operator must yield type boolean, not type ${displayName(type)}`;
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, position);
  }
  return { kind: 'subquery', mode: 'any', type: BOOL, query: rel, column: undefined, comparisons };
}

function pairsWithQuery(
  binder: ExprBinder,
  { left, query, position }: ComparedWithQuery,
): { readonly rel: Rel; readonly pairs: readonly FieldPair[] } {
  const { ctx, scope } = binder;
  // Bind the query first, as PostgreSQL does, so that a statement with several errors reports the same one.
  const bound = ctx.bindQuery(query, scope);
  const fields = left.kind === 'row' ? rowFields(binder, left) : [binder.placed(left)];
  if (fields.some(({ scalar }) => scope.setCalls?.isIn(scalar) === true)) {
    const message = 'row comparison operator must not return a set';
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, position);
  }
  checkWidth(binder, bound, fields.length, position);
  const columns = bound.columns.map((column) => ({ scalar: columnScalar(column), position }));
  return { rel: bound.rel, pairs: fieldPairs(ctx, fields, columns, position) };
}

function checkWidth(
  binder: ExprBinder,
  { columns }: BoundQuery,
  width: number,
  position: number,
): void {
  if (columns.length === width) return;
  const message = `subquery has too ${columns.length > width ? 'many' : 'few'} columns`;
  throw binder.ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
}

/**
 * Binds expressions and coerces them to their common type, as for COALESCE, GREATEST, LEAST and the results of CASE.
 */
export function bindCommon(
  binder: ExprBinder,
  exprs: readonly Expr[],
  what: string,
): {
  readonly type: Scalar['type'];
  readonly scalars: readonly Scalar[];
} {
  return coerceCommon(
    binder.ctx,
    exprs.map((expr) => binder.placed(expr)),
    what,
  );
}
