/**
 * Helpers for expression indexes and partial indexes: the columns that they depend on, and the canonical text of their
 * expressions.
 */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { IndexElement } from '../../parser/ast/ast-change.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import { columnNames } from '../../parser/ast/column-names.ts';
import { parseExpression } from '../../parser/parse.ts';
import { printExpression } from '../../parser/print/print.ts';
import { isPlainIndex } from '../descriptors.ts';
import type {
  ColumnDescriptor,
  IndexColumn,
  IndexDescriptor,
  TableDescriptor,
} from '../descriptors.ts';
import { refersToWholeRow } from './own-references.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';

const names = new ProcessCache<readonly string[]>();

/** Returns the names of the columns that an expression refers to. */
export function namesIn(sql: string): readonly string[] {
  let found = names.get(sql);
  if (found === undefined) {
    found = columnNames(parseExpression(sql));
    names.set(sql, found);
  }
  return found;
}

/** Checks whether the index's key or predicate names the column. A whole-row reference names none. */
export function usesColumn(index: IndexDescriptor, column: ColumnDescriptor): boolean {
  const isNamed = (sql: string | undefined): boolean =>
    sql !== undefined && !column.isHidden && namesIn(sql).includes(column.name);
  return (
    isNamed(index.where) ||
    index.columns.some(({ columnId, expression }) => {
      return expression === undefined ? columnId === column.id : isNamed(expression.sql);
    })
  );
}

/** Returns the INCLUDE columns that are stored in the index's entries. An inverted index stores none. */
export function includedColumns(
  { columns }: TableDescriptor,
  index: IndexDescriptor,
): readonly ColumnDescriptor[] {
  const { includedIds, isInverted } = index;
  return includedIds === undefined || isInverted
    ? []
    : columns.filter(({ id }) => includedIds.includes(id));
}

/** Checks whether the index uses or includes the column, and so must be dropped with it. */
export function needsColumn(index: IndexDescriptor, column: ColumnDescriptor): boolean {
  return usesColumn(index, column) || index.includedIds?.includes(column.id) === true;
}

/** Returns the columns for which `needsColumn` is true. */
export function neededColumns(table: TableDescriptor, index: IndexDescriptor): ColumnDescriptor[] {
  if (!isPlainIndex(index)) return table.columns.filter((column) => needsColumn(index, column));
  const ids = index.columns.map(({ columnId }) => columnId).concat(index.includedIds ?? []);
  return table.columns.filter(({ id }) => ids.includes(id));
}

export function usesWholeRow(
  index: IndexDescriptor,
  table: Pick<TableDescriptor, 'name' | 'columns'>,
): boolean {
  const texts = [index.where, ...index.columns.map(({ expression }) => expression?.sql)];
  return texts.some((sql) => sql !== undefined && refersToWholeRow(sql, table));
}

/** Returns the ordinals of the columns that the index's key or predicate reads, by name or through the whole row. */
export function usedOrdinals(table: TableDescriptor, index: IndexDescriptor): number[] {
  const readsRow = usesWholeRow(index, table);
  return table.columns.flatMap((column, i) =>
    (readsRow && !column.isHidden) || usesColumn(index, column) ? [i] : [],
  );
}

/**
 * Returns the canonical text of an index expression. Column names are unqualified, so that equal expressions have equal
 * text.
 */
export function textInIndex(expr: Expr): string {
  return printExpression(unqualified(expr));
}

function unqualified<T>(node: T): T {
  if (Array.isArray(node)) return node.map((each) => unqualified(each as T)) as T;
  if (typeof node !== 'object' || node === null) return node;
  const expr = node as unknown as Expr;
  if (expr.kind === 'column ref') return { ...node, parts: expr.parts.slice(-1) };
  if (expr.kind === 'star ref') return { ...node, qualifier: expr.qualifier.slice(-1) };
  const entries = Object.entries(node).map(([key, value]) => [key, unqualified(value as T)]);
  return Object.fromEntries(entries) as T;
}

type Indexed = Pick<IndexElement, 'column' | 'expr'>;

/**
 * Returns a key for comparing index elements: the column name, or the canonical text of the expression in parentheses.
 */
export function keyOfElement(element: Indexed): string {
  return nameOfElement(element) ?? `(${textInIndex(must(element.expr))})`;
}

/**
 * Rewrites the index element `(name COLLATE c)` as `name COLLATE c`. If there are several COLLATE clauses, the
 * outermost wins.
 */
export function withCollateOutside(element: IndexElement): IndexElement {
  const { expr, collation } = element;
  if (expr?.kind !== 'collate') return element;
  return withCollateOutside({
    ...element,
    expr: expr.operand,
    collation: collation ?? expr.collation,
  });
}

/** Returns the column name if the index element is a plain column, with or without parentheses. */
export function nameOfElement({ column, expr }: Indexed): string | undefined {
  return column ?? (expr?.kind === 'column ref' ? expr.parts.at(-1) : undefined);
}

export function keyOfColumn(table: TableDescriptor, { columnId, expression }: IndexColumn): string {
  if (expression !== undefined) {
    // A stored expression may end in COLLATE. Strip it, because elements are compared without their collation.
    let expr = parseExpression(expression.sql);
    while (expr.kind === 'collate') expr = expr.operand;
    return keyOfElement({ column: undefined, expr });
  }
  return table.columns.find(({ id }) => id === columnId)?.name ?? '';
}

/** Splits a predicate at AND and returns the canonical text of each conjunct. */
export function conditionsOf(expr: Expr): readonly string[] {
  return expr.kind === 'and' ? expr.operands.flatMap(conditionsOf) : [textInIndex(expr)];
}

/**
 * Deparses an index column as PostgreSQL does: function calls appear as they are, and other expressions in parentheses.
 */
export function deparseIndexColumn(table: TableDescriptor, column: IndexColumn): string {
  const sql = column.expression?.sql;
  if (sql === undefined) return keyOfColumn(table, column);
  return looksLikeCall(parseExpression(sql)) ? sql : `(${sql})`;
}

export function looksLikeCall({ kind }: Expr): boolean {
  return ['function call', 'coalesce', 'nullif', 'greatest', 'least'].includes(kind);
}

/**
 * Checks whether an index expression or predicate may contain a literal. Statements on the table must then keep their
 * literals, because a parameter never matches an index's literal.
 */
export function hasIndexWithLiterals({ indexes }: TableDescriptor): boolean {
  return indexes.some(
    (index) =>
      !isPlainIndex(index) &&
      [index.where, ...index.columns.map((column) => column.expression?.sql)].some(
        (sql) => sql !== undefined && /['0-9]/.test(sql),
      ),
  );
}

export function requireImmutable(isImmutable: boolean, what: string): void {
  if (isImmutable) return;
  throw new SqlError(
    SQLSTATE.INVALID_OBJECT_DEFINITION,
    `functions in ${what} must be marked IMMUTABLE`,
  );
}
