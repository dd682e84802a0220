/** Rewrites `UPDATE pg_settings` as a query that calls `set_config`, as PostgreSQL's rule `pg_settings_u` does. */
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import type { Update } from '../../parser/ast/ast-change.ts';
import type { Expr, Query, Select } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';

/** Returns undefined if the statement updates another relation. */
export function settingsUpdateOf(ctx: BindContext, statement: Update): Query | undefined {
  const { table, position } = statement;
  if (table.name.name !== 'pg_settings' || !isSystemRelation(ctx.relation(table.name)))
    return undefined;
  if (statement.returning.length > 0)
    throw ctx.refused('cannot perform UPDATE RETURNING on relation "pg_settings"', position);
  if (statement.whereCurrentOf !== undefined)
    throw ctx.refused('WHERE CURRENT OF on a view is not implemented', position);
  const args: Expr[] = [
    { kind: 'column ref', parts: [table.alias?.name ?? table.name.name, 'name'], position },
    assignedText(ctx, statement),
    { kind: 'boolean', value: false, position },
  ];
  const expr: Expr = {
    kind: 'function call',
    schema: 'pg_catalog',
    name: 'set_config',
    args,
    argNames: [],
    isStar: false,
    isDistinct: false,
    isVariadic: false,
    orderBy: [],
    withinGroup: [],
    filter: undefined,
    over: undefined,
    position,
  };
  const body: Select = {
    kind: 'select',
    distinct: undefined,
    items: [{ kind: 'select expr', expr, alias: undefined, position }],
    // Without the schema, a WITH query of the same name would hide the target.
    from: [{ ...table, name: { ...table.name, schema: 'pg_catalog' } }, ...statement.from],
    asOf: undefined,
    where: statement.where,
    groupBy: undefined,
    having: undefined,
    windows: [],
    position,
  };
  return {
    kind: 'query',
    with: statement.with,
    body,
    orderBy: [],
    limit: undefined,
    offset: undefined,
    withTies: false,
    locking: [],
    position,
  };
}

/** Returns the new value as text. `DEFAULT` becomes NULL, for which `set_config` resets the setting. */
function assignedText(ctx: BindContext, { set, position }: Update): Expr {
  const [item] = set;
  if (
    set.length > 1 ||
    item?.kind !== 'set column' ||
    item.column.name !== 'setting' ||
    item.column.subscripts.length > 0 ||
    item.column.field !== undefined
  )
    throw ctx.refused('only the column "setting" of pg_settings can be updated', position);
  if (item.value.kind === 'default') return { kind: 'null', position };
  const type = {
    schema: 'pg_catalog',
    name: 'text',
    modifiers: [],
    intervalFields: undefined,
    arrayDimensions: 0,
    position,
  };
  return { kind: 'cast', operand: item.value, type, position };
}
