/**
 * Keeps the expressions over a table's row independent of the table's name. They are stored as SQL text, and can refer
 * to no other table. So a column needs no qualifier, and any name that is not a column stands for the whole row.
 */
import { notSupported } from '../../errors/sql-error.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import { printExpression } from '../../parser/print/print.ts';
import { ROW_REVISION, SYSTEM_COLUMNS } from '../catalog-names.ts';
import type { IndexColumn, TableDescriptor } from '../descriptors.ts';

type Table = Pick<TableDescriptor, 'name' | 'columns'>;
type RowExpressions = Pick<TableDescriptor, 'checks' | 'indexes'>;

/** Returns `sql` itself unless it has a qualified column, or calls the whole row by another name than the table's. */
export function withOwnReferences(sql: string, table: Table): string {
  const { name } = table;
  const parsed = parseExpression(sql);
  const changed = mapReferences(parsed, (ref) => {
    if (ref.kind === 'star ref')
      return ref.qualifier.join('\0') === name ? ref : { ...ref, qualifier: [name] };
    const last = ref.parts.at(-1) ?? '';
    if (isColumn(table, last)) return ref.parts.length === 1 ? ref : { ...ref, parts: [last] };
    // This is the field notation for a function of the row.
    if (ref.parts.length > 1)
      return ref.parts.length === 2 && ref.parts[0] === name
        ? ref
        : { ...ref, parts: [name, last] };
    return last === name ? ref : wholeRowOf(table, ref.position);
  });
  return changed === parsed ? sql : printExpression(changed);
}

export function refersToWholeRow(sql: string, table: Table): boolean {
  let isFound = false;
  mapReferences(parseExpression(sql), (ref) => {
    isFound ||= ref.kind === 'star ref' || !isColumn(table, ref.parts.at(-1) ?? '');
    return ref;
  });
  return isFound;
}

export function wholeRowOf(table: Table, position: number): Expr {
  const names = [table.name];
  return isColumn(table, table.name)
    ? { kind: 'star ref', qualifier: names, position }
    : { kind: 'column ref', parts: names, position };
}

function isColumn({ columns }: Table, name: string): boolean {
  if (SYSTEM_COLUMNS.has(name) || name === ROW_REVISION) return true;
  return columns.some((each) => each.name === name && !each.isHidden);
}

type Reference = Extract<Expr, { kind: 'column ref' | 'star ref' }>;

function mapReferences<T>(node: T, map: (ref: Reference) => Expr): T {
  if (typeof node !== 'object' || node === null) return node;
  const expr = node as unknown as Expr;
  if (expr.kind === 'column ref' || expr.kind === 'star ref') return map(expr) as T;
  const before = Object.entries(node);
  const after = before.map(([key, part]): [string, unknown] => [key, mapReferences(part, map)]);
  if (after.every(([, part], i) => part === before[i]?.[1])) return node;
  return (Array.isArray(node) ? after.map(([, part]) => part) : Object.fromEntries(after)) as T;
}

/** Makes the whole-row references of a table follow its name. Generated columns cannot have any. */
export function withRowRenamed(table: TableDescriptor): TableDescriptor {
  return { ...table, ...mapExpressions(table, (sql) => withOwnReferences(sql, table)) };
}

/**
 * Writes the whole-row references `t` of a table as `t.*`. Call it before a column takes the name `t`, because they
 * would then refer to that column.
 */
export function withRowStarred(table: Table & RowExpressions): RowExpressions {
  const { name } = table;
  return mapExpressions(table, (sql) => {
    const parsed = parseExpression(sql);
    const changed = mapReferences(parsed, (ref) =>
      ref.kind === 'column ref' && ref.parts.join('\0') === name && !isColumn(table, name)
        ? { kind: 'star ref', qualifier: [name], position: ref.position }
        : ref,
    );
    return changed === parsed ? sql : printExpression(changed);
  });
}

function mapExpressions(table: RowExpressions, own: (sql: string) => string): RowExpressions {
  const inKey = <T extends { readonly columns: readonly IndexColumn[] }>(key: T): T => ({
    ...key,
    columns: key.columns.map(({ expression, ...column }) => {
      return { ...column, expression: expression && { ...expression, sql: own(expression.sql) } };
    }),
  });
  return {
    checks: table.checks.map((check) => ({ ...check, sql: own(check.sql) })),
    indexes: table.indexes.map((each) => ({
      ...inKey(each),
      where: each.where && own(each.where),
    })),
  };
}

/** Fails with 0A000 if an expression that `table` is to get from another table refers to that table's whole row. */
export function rejectWholeRow(sql: string | undefined, table: Table, part: string): void {
  if (sql === undefined || withOwnReferences(sql, table) === sql) return;
  throw notSupported('cannot convert whole-row table reference').with({
    detail: `${part} contains a whole-row table reference.`,
  });
}
