/** What an index is made of, where that is more than columns: expressions, and a condition for the rows that it has. */
import { must } from '../../src/base/assert.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { IndexElement } from '../parser/ast-change.ts';
import type { Expr } from '../parser/ast.ts';
import { columnNames } from '../parser/column-names.ts';
import { parseExpression } from '../parser/parse.ts';
import { printExpression } from '../parser/print.ts';
import { isPlainIndex } from './descriptors.ts';
import type {
  ColumnDescriptor,
  IndexColumn,
  IndexDescriptor,
  TableDescriptor,
} from './descriptors.ts';

const names = new Map<string, readonly string[]>();
const NAMES_MAX = 10_000;

/** Of the columns that an expression mentions. */
export function namesIn(sql: string): readonly string[] {
  let found = names.get(sql);
  if (found === undefined) {
    found = columnNames(parseExpression(sql));
    if (names.size >= NAMES_MAX) names.clear();
    names.set(sql, found);
  }
  return found;
}

/** Whether entries, or there being one, depend on the column. */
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

/** The columns of INCLUDE that its entries hold: an inverted index holds none. */
export function heldColumns(
  { columns }: TableDescriptor,
  index: IndexDescriptor,
): readonly ColumnDescriptor[] {
  const { includedIds, isInverted } = index;
  return includedIds === undefined || isInverted
    ? []
    : columns.filter(({ id }) => includedIds.includes(id));
}

/** Whether the index goes with the column. */
export function needsColumn(index: IndexDescriptor, column: ColumnDescriptor): boolean {
  return usesColumn(index, column) || index.includedIds?.includes(column.id) === true;
}

/** Of the columns that entries depend on. */
export function usedOrdinals(table: TableDescriptor, index: IndexDescriptor): number[] {
  return table.columns.flatMap((column, i) => (usesColumn(index, column) ? [i] : []));
}

/** As indexes keep it, so that the same expression is the same text: without the table's name. */
export function textInIndex(expr: Expr): string {
  return printExpression(unqualified(expr));
}

function unqualified<T>(node: T): T {
  if (Array.isArray(node)) return node.map((each) => unqualified(each as T)) as T;
  if (typeof node !== 'object' || node === null) return node;
  const { kind, parts } = node as Partial<Extract<Expr, { kind: 'column ref' }>>;
  if (kind === 'column ref' && parts !== undefined) return { ...node, parts: parts.slice(-1) };
  const entries = Object.entries(node).map(([key, value]) => [key, unqualified(value as T)]);
  return Object.fromEntries(entries) as T;
}

type Indexed = Pick<IndexElement, 'column' | 'expr'>;

/** What an element says in other words than a column: the same text for the same expression. */
export function keyOfElement(element: Indexed): string {
  return nameOfElement(element) ?? `(${textInIndex(must(element.expr))})`;
}

/** `(name COLLATE c)` is `name COLLATE c`. Of several the outermost counts. */
export function withCollateOutside(element: IndexElement): IndexElement {
  const { expr, collation } = element;
  if (expr?.kind !== 'collate') return element;
  return withCollateOutside({
    ...element,
    expr: expr.operand,
    collation: collation ?? expr.collation,
  });
}

/** Those that its columns name. */
export function collationIdsOf({ columns }: IndexDescriptor): number[] {
  return columns.flatMap(({ collationId }) => collationId ?? []);
}

/** A column, also in parentheses. */
export function nameOfElement({ column, expr }: Indexed): string | undefined {
  return column ?? (expr?.kind === 'column ref' ? expr.parts.at(-1) : undefined);
}

export function keyOfColumn(table: TableDescriptor, { columnId, expression }: IndexColumn): string {
  if (expression !== undefined) {
    // Stored expressions may end in COLLATE, which elements are compared without.
    let expr = parseExpression(expression.sql);
    while (expr.kind === 'collate') expr = expr.operand;
    return keyOfElement({ column: undefined, expr });
  }
  return table.columns.find(({ id }) => id === columnId)?.name ?? '';
}

/** The conditions that have to hold together. */
export function conditionsOf(expr: Expr): readonly string[] {
  return expr.kind === 'and' ? expr.operands.flatMap(conditionsOf) : [textInIndex(expr)];
}

/** As PostgreSQL shows it: calls stand alone, other expressions in parentheses. */
export function shownColumn(table: TableDescriptor, column: IndexColumn): string {
  const sql = column.expression?.sql;
  if (sql === undefined) return keyOfColumn(table, column);
  return CALLS.has(parseExpression(sql).kind) ? sql : `(${sql})`;
}

const CALLS = new Set(['function call', 'coalesce', 'nullif', 'greatest', 'least']);

/** Literals of statements become parameters, which no condition or expression of an index is compared with. */
export function wantsLiterals({ indexes }: TableDescriptor): boolean {
  return indexes.some(
    (index) =>
      !isPlainIndex(index) &&
      [index.where, ...index.columns.map((column) => column.expression?.sql)].some(
        (sql) => sql !== undefined && /['0-9]/.test(sql),
      ),
  );
}

export function mustBeImmutable(isImmutable: boolean, what: string): void {
  if (isImmutable) return;
  throw new SqlError(
    SQLSTATE.INVALID_OBJECT_DEFINITION,
    `functions in index ${what} must be marked IMMUTABLE`,
  );
}
