/** WHEN of a trigger: a condition over the old row, followed by the new one. */
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { columnsIn, hasSubquery } from '../algebra/walk.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../catalog/routines.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr } from '../parser/ast.ts';
import type { BindContext } from './bind-context.ts';
import { ExpressionBinder } from './expression-binder.ts';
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
  const generated = fresh.filter((_column, i) => table.columns[i]?.generatedSql !== undefined);
  checkUses(trigger, {
    old: old.some(isUsed),
    new: fresh.some(isUsed),
    generated: generated.some(isUsed),
  });
  return { scalar, columns: [...old, ...fresh].map(({ column }) => column.id) };
}

function checkUses(
  { timing, events, isForEachRow }: When,
  uses: Record<'old' | 'new' | 'generated', boolean>,
): void {
  const refuse = (trigger: string, what: string): never => {
    const message = `${trigger} trigger's WHEN condition cannot reference ${what}`;
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
  };
  if (!isForEachRow && (uses.old || uses.new)) refuse('statement', 'column values');
  if (uses.old && events.includes('insert')) refuse('INSERT', 'OLD values');
  if (uses.new && events.includes('delete')) refuse('DELETE', 'NEW values');
  if (uses.generated && timing === 'before') refuse('BEFORE', 'NEW generated columns');
}
