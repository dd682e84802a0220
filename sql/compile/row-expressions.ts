/**
 * Binds and compiles expressions over a table's row that need no session: CHECK constraints, the WHERE clause of COPY,
 * and index expressions and predicates.
 */
import { must } from '../../base/assert.ts';
import {
  columnsIn,
  looksUpObjectNames,
  routinesCalledBy,
  hasSubquery,
  isImmutable,
  mayChangeSetting,
  mayWait,
  rewriteScalar,
} from '../algebra/walk.ts';
import type { Scalar, ColumnId } from '../algebra/scalar.ts';
import { BindContext } from '../binder/bind-context.ts';
import type { Target } from '../binder/queries/from.ts';
import { bindTarget } from '../binder/queries/from.ts';
import { resolveUnknownAsText, coerceToColumn } from '../binder/expressions/coerce.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { ParameterTypes } from '../binder/parameters.ts';
import { bindQuery } from '../binder/queries/query.ts';
import type { QueryNotes } from '../binder/queries/query-notes.ts';
import { Scope } from '../binder/scope.ts';
import type { CatalogNames } from '../catalog/catalog-names.ts';
import type { TableDescriptor, ColumnDescriptor } from '../catalog/descriptors.ts';
import { typesOf } from '../catalog/types/type-names.ts';
import { notSupported } from '../errors/sql-error.ts';
import { foldScalar, foldCheapParts } from './fold.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { SYSTEM_ONLY } from '../catalog/types/collations.ts';
import { parseExpression } from '../parser/parse.ts';
import type { Embedded, SqlType } from '../types/sql-type.ts';
import type { Datum, Row } from '../types/datum.ts';
import { FOLD_CONTEXT } from './fold-context.ts';
import type { Compiled } from './frame.ts';
import { frameOf } from './frame.ts';
import { OuterColumns, RowEnv } from './row-env.ts';
import type { CheckerOf } from '../functions/value-checks.ts';
import { checkersBy, preferVolatile } from '../functions/value-checks.ts';
import { typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import type { FindConfiguration } from '../catalog/types/search-objects.ts';
import { embeddedConfigurationLookup } from '../catalog/types/search-objects.ts';
import { embeddedLookups, routinesOf } from '../catalog/routines/called-routines.ts';
import { storedContext } from './stored-context.ts';
import type { Collation } from '../types/text/collation.ts';
import type { FormatContext } from '../types/format-context.ts';

function noQuery(): never {
  throw notSupported('queries are not supported in this expression');
}

/** The text of a new definition, with the date order in which its session writes dates. */
interface NewSql {
  readonly text: string;
  readonly dateOrder: FormatContext['dateOrder'];
}

/** SQL text. A check or default that is bound in order to run is marked as stored (stored-literals.ts). */
export type SqlSource = string | NewSql | { readonly text: string; readonly isStored: true };

/**
 * Returns a bind context without catalog access. It rejects relations, and its only user-defined types and functions
 * are those in `types`.
 */
export function contextOf(
  source: SqlSource,
  types: readonly Embedded[] = [],
  parameterTypes: readonly SqlType[] = [],
  configuration: FindConfiguration = () => undefined,
  defaultCollation?: Collation,
): BindContext {
  const catalog: CatalogNames = {
    configuration,
    relation: noQuery,
    ...embeddedLookups(types),
    type: typesOf(types),
    routines: routinesOf(types),
    collation: SYSTEM_ONLY,
    defaultCollation,
  };
  if (typeof source === 'string' || 'dateOrder' in source)
    return contextIn(source, catalog, undefined, parameterTypes);
  return contextIn(
    source.text,
    { ...catalog, stored: 'check or default' },
    undefined,
    parameterTypes,
  );
}

const foldContexts = new Map<unknown, typeof FOLD_CONTEXT>();

export function foldContextWith(
  dateOrder: (typeof FOLD_CONTEXT)['dateOrder'],
): typeof FOLD_CONTEXT {
  return foldContexts.getOrInsertComputed(
    dateOrder,
    () =>
      Object.create(FOLD_CONTEXT, {
        dateOrder: { value: dateOrder },
      }) as typeof FOLD_CONTEXT,
  );
}

export function contextIn(
  source: string | NewSql,
  catalog: CatalogNames,
  notes?: QueryNotes,
  parameterTypes: readonly SqlType[] = [],
  evalContext = typeof source === 'string' ? FOLD_CONTEXT : foldContextWith(source.dateOrder),
): BindContext {
  return new BindContext({
    text: typeof source === 'string' ? source : source.text,
    catalog,
    parameters: new ParameterTypes(parameterTypes),
    bindQuery,
    checkerOf,
    evalContext,
    notes,
  });
}

export interface BoundOverRow {
  readonly ctx: BindContext;
  readonly scalar: Scalar;
  readonly target: Target;
}

/** Returns the positions of the columns that `compileRow` reads. For a virtual column, those are its inputs. */
export function ordinalsUsedBy(bound: BoundOverRow): number[] {
  const used = columnsIn(overStoredColumns(bound));
  return bound.target.scan.columns.flatMap(({ id }, ordinal) => (used.has(id) ? ordinal : []));
}

/** Binds a boolean expression over a table's row. */
export function bindRow(
  table: TableDescriptor,
  expr: Expr,
  text: SqlSource,
  clause: string,
): BoundOverRow {
  const what = clause === 'WHERE' || clause === 'index predicates' ? 'WHERE' : 'CHECK';
  return bindOverRow(table, expr, text, clause, (binder) => binder.condition(expr, what));
}

/** Binds an expression of any type over a table's row. */
export function bindValue(
  table: TableDescriptor,
  expr: Expr,
  text: SqlSource,
  clause: string,
): BoundOverRow {
  return bindOverRow(table, expr, text, clause, (binder) =>
    resolveUnknownAsText(binder.ctx, binder.placed(expr)),
  );
}

export function rowBinder(
  table: TableDescriptor,
  text: SqlSource,
  clause: string,
): { readonly binder: ExpressionBinder; readonly target: Target } {
  const ctx = contextOf(
    text,
    typesEmbeddedIn(table),
    [],
    embeddedConfigurationLookup(table),
    table.collation,
  );
  const target = bindTarget(ctx, table);
  const { tables, columns } = target;
  return { binder: new ExpressionBinder(ctx, new Scope({ tables, columns }).in(clause)), target };
}

export function bindOverRow(
  table: TableDescriptor,
  expr: Expr,
  text: SqlSource,
  clause: string,
  bind: (binder: ExpressionBinder) => Scalar,
): BoundOverRow {
  const { binder, target } = rowBinder(table, text, clause);
  const { ctx } = binder;
  const scalar = bind(binder);
  if (hasSubquery(scalar)) {
    throw ctx.refused(
      `cannot use subquery in ${clause === 'column generation expressions' ? 'column generation expression' : clause}`,
      expr.position,
    );
  }
  return { ctx, scalar, target };
}

/**
 * Binds a domain's CHECK condition over the single column `value`. `types` are the user-defined types that it may name.
 */
export function bindDomainCondition(
  base: SqlType,
  expr: Expr,
  text: SqlSource,
  types: readonly Embedded[] = [],
  collation?: Collation,
): { readonly ctx: BindContext; readonly scalar: Scalar; readonly value: number } {
  const ctx = contextOf(text, [base, ...types], [], undefined, collation);
  const { binder, value } = domainBinder(ctx, base);
  return { ctx, scalar: binder.condition(expr, 'CHECK'), value };
}

export function domainBinder(
  ctx: BindContext,
  base: SqlType,
): { readonly binder: ExpressionBinder; readonly value: ColumnId } {
  const column = ctx.newColumn('value', base);
  const columns = [{ name: 'value', column, tableId: 0, columnNumber: 0 }];
  const binder = new ExpressionBinder(ctx, new Scope({ columns }).in('check constraints'));
  return { binder, value: column.id };
}

export const checkerOf: CheckerOf = checkersBy(({ base }, { sql, types, collation }) => {
  const source = { text: sql, isStored: true } as const;
  const { scalar, value } = bindDomainCondition(
    base,
    parseExpression(sql),
    source,
    types,
    collation,
  );
  const compiled = compileIn(scalar, [value]);
  return {
    isImmutable: isImmutable(scalar),
    asksForNames: looksUpObjectNames(scalar),
    mayWait: mayWait(scalar) || mayChangeSetting(scalar),
    routine: preferVolatile(routinesCalledBy(scalar)),
    test: (given, ctx) => compiled([given], frameOf(ctx)),
  };
});

export function compileIn(scalar: Scalar, columns: readonly number[]): Compiled {
  return envFor(scalar, columns).compile(foldScalar(scalar, FOLD_CONTEXT));
}

/**
 * Compiles an expression without columns so that its costly calls can be offloaded. The caller must run it within
 * `evaluating`.
 */
export function compileOffloading(scalar: Scalar): Compiled {
  return envFor(scalar, []).compileOffloading(foldCheapParts(scalar, FOLD_CONTEXT));
}

function envFor(scalar: Scalar, columns: readonly number[]): RowEnv {
  if (hasSubquery(scalar)) {
    throw notSupported('subqueries are not supported in this expression');
  }
  return new RowEnv(columns, new OuterColumns(), () => {
    throw notSupported('subqueries are not supported in this expression');
  });
}

export function compileRow(bound: Omit<BoundOverRow, 'ctx'>): Compiled {
  const ids = bound.target.scan.columns.map(({ id }) => id);
  return compileIn(overStoredColumns(bound), ids);
}

/** Replaces virtual columns by their expressions. */
export function overStoredColumns({ scalar, target }: Omit<BoundOverRow, 'ctx'>): Scalar {
  const { table, columns } = target.scan;
  const ids = columns.map(({ id }) => id);
  return withColumnValues(scalar, virtualValues(table, ids));
}

/** Returns the expression of each virtual column, by column id. `ids` identify the table's columns, by ordinal. */
export function virtualValues(
  table: TableDescriptor,
  ids: readonly ColumnId[],
): ReadonlyMap<ColumnId, Scalar> {
  const values = new Map<ColumnId, Scalar>();
  for (const [ordinal, column] of table.columns.entries()) {
    if (!column.isVirtual) continue;
    const { scalar, target } = boundVirtual(table, column);
    const operand = rewriteScalar(scalar, (part) => {
      if (part.kind !== 'column') return undefined;
      const id = must(ids[target.scan.columns.findIndex((each) => each.id === part.id)]);
      return { ...part, id, position: -1 };
    });
    const { type } = column;
    const isSame = operand.type.collation?.oid === type.collation?.oid;
    values.set(must(ids[ordinal]), isSame ? operand : { kind: 'collate', type, operand });
  }
  return values;
}

const boundVirtuals = new WeakMap<ColumnDescriptor, BoundOverRow>();

function boundVirtual(table: TableDescriptor, column: ColumnDescriptor): BoundOverRow {
  const known = boundVirtuals.get(column);
  if (known?.target.scan.table === table) return known;
  const sql = must(column.generatedSql);
  const expr = parseExpression(sql);
  const bound = bindOverRow(table, expr, sql, 'column generation expressions', (binder) =>
    coerceToColumn(binder.ctx, binder.placed(expr), column),
  );
  boundVirtuals.set(column, bound);
  return bound;
}

export function withColumnValues(scalar: Scalar, values: ReadonlyMap<ColumnId, Scalar>): Scalar {
  if (values.size === 0) return scalar;
  return rewriteScalar(scalar, (part) =>
    part.kind === 'column' ? values.get(part.id) : undefined,
  );
}

/** Compiles an index expression to a function of the row. */
export function valueOfRow(table: TableDescriptor, sql: string): (row: Row) => Datum {
  return storedValue(table, bindValue(table, parseExpression(sql), sql, 'index expressions'));
}

/** Compiles an expression whose value the table stores, such as an index key or a generated column. */
export function storedValue(table: TableDescriptor, bound: BoundOverRow): (row: Row) => Datum {
  const compiled = compileRow(bound);
  const frame = frameOf(storedContext(table, bound.scalar));
  return (row) => compiled(row, frame);
}

/** Compiles the predicate of a partial index to a function of the row. */
export function conditionOfRow(table: TableDescriptor, sql: string): (row: Row) => boolean {
  const value = storedValue(table, bindRow(table, parseExpression(sql), sql, 'index predicates'));
  return (row) => value(row) === true;
}
