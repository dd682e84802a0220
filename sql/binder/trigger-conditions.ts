/** Binds the WHEN condition of a trigger. Its input is the columns of the OLD row followed by those of the NEW row. */
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { columnsIn, hasSubquery } from '../algebra/walk.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../catalog/routines/routines.ts';
import { notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr } from '../parser/ast/ast.ts';
import { columnRefs } from '../parser/ast/column-names.ts';
import type { BindContext } from './bind-context.ts';
import { ExpressionBinder } from './expressions/expression-binder.ts';
import type { ScopeColumn, ScopeTable } from './scope.ts';
import { Scope } from './scope.ts';

type When = Pick<TriggerDescriptor, 'timing' | 'events' | 'isForEachRow'>;

export function bindTriggerCondition(
  ctx: BindContext,
  table: TableDescriptor,
  trigger: When,
  expr: Expr,
): { readonly scalar: Scalar; readonly columns: readonly ColumnId[] } {
  const columnsOfRow = (): ScopeColumn[] =>
    table.columns.map(({ name, type }) => {
      return { name, column: ctx.newColumn(name, type), tableId: 0, columnNumber: 0 };
    });
  const [old, fresh] = [columnsOfRow(), columnsOfRow()];
  const named = (alias: string, all: readonly ScopeColumn[]): ScopeTable => {
    const columns = all.filter((_column, i) => table.columns[i]?.isHidden !== true);
    return { alias, schema: undefined, relation: table, columns };
  };
  const tables = [named('old', old), named('new', fresh)];
  const scope = new Scope({ tables, columns: tables.flatMap(({ columns }) => columns) });
  const binder = new ExpressionBinder(ctx, scope.in('trigger WHEN conditions'));
  const scalar = binder.condition(expr, 'WHEN');
  if (hasSubquery(scalar)) throw notSupported('cannot use subquery in trigger WHEN condition');
  const used = new Set<ColumnId>();
  columnsIn(scalar, used);
  const isUsed = ({ column }: ScopeColumn): boolean => used.has(column.id);
  const generated = fresh.find((column, i) => {
    return table.columns[i]?.generatedSql !== undefined && isUsed(column);
  });
  const uses = { old: old.some(isUsed), new: fresh.some(isUsed), generated: generated?.name };
  checkUses(ctx, trigger, expr, uses);
  return { scalar, columns: [...old, ...fresh].map(({ column }) => column.id) };
}

function checkUses(
  ctx: BindContext,
  { timing, events, isForEachRow }: When,
  expr: Expr,
  uses: { readonly old: boolean; readonly new: boolean; readonly generated: string | undefined },
): void {
  /** The error points at the first column reference that has `name` as one of its parts. */
  const refuse = (trigger: string, what: string, name: string, detail?: string): never => {
    const message = `${trigger} trigger's WHEN condition cannot reference ${what}`;
    const { position } = columnRefs(expr).find(({ parts }) => parts.includes(name)) ?? expr;
    throw ctx.error(SQLSTATE.INVALID_OBJECT_DEFINITION, message, position).with({ detail });
  };
  const { old, generated } = uses;
  if (!isForEachRow && (old || uses.new)) refuse('statement', 'column values', old ? 'old' : 'new');
  if (old && events.includes('insert')) refuse('INSERT', 'OLD values', 'old');
  if (uses.new && events.includes('delete')) refuse('DELETE', 'NEW values', 'new');
  if (generated === undefined || timing !== 'before') return;
  const detail = `Column "${generated}" is a generated column.`;
  refuse('BEFORE', 'NEW generated columns', generated, detail);
}
