/**
 * Binds a view as the target of a change that INSTEAD OF triggers carry out. The rows to change come from the view's
 * query.
 */
import { must } from '../../../base/assert.ts';
import type { ProjectRel, Rel, RelColumn, ScanRel } from '../../algebra/rel.ts';
import { outputColumns } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { ViewDescriptor } from '../../catalog/descriptors.ts';
import { tableOfView } from '../../catalog/tables/triggered-views.ts';
import { BYTEA } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { constant } from '../expressions/coerce.ts';
import type { Target } from '../queries/from.ts';
import { bindView } from '../queries/views.ts';

export function insteadTarget(
  ctx: BindContext,
  view: ViewDescriptor,
  alias: string | undefined,
): Target {
  const table = tableOfView(view);
  const access = ctx.noteAccess(view, true);
  const own = table.columns.map(({ name, type }) => ctx.newColumn(name, type));
  const shown = alias ?? view.name;
  const keyColumn = ctx.newColumn('(key)', BYTEA);
  const scan: ScanRel = {
    kind: 'scan',
    table,
    alias: shown,
    asOf: undefined,
    columns: own,
    keyColumn,
  };
  const visible = own.filter((_column, i) => table.columns[i]?.isHidden !== true);
  const columns = visible.map((column, i) => {
    return { name: column.name, column, tableId: view.id, columnNumber: i + 1 };
  });
  access.columns = columns;
  access.scan = scan;
  const query = bindView(ctx, view, access);
  const items = own.map((column) => {
    const at = visible.indexOf(column);
    const expr = at < 0 ? constant(column.type, null) : columnScalar(must(query.columns[at]));
    return { column, expr };
  });
  const schema = alias === undefined ? view.schema : undefined;
  return {
    rel: { kind: 'project', input: query.rel, items },
    scan,
    columns,
    access,
    tables: [{ alias: shown, schema, relation: view, columns }],
  };
}

/**
 * Gives each view row a unique synthetic key, in place of locking. View rows have no keys, and none may be skipped as
 * already processed.
 */
export function withSyntheticKeys(input: Rel, keyColumn: RelColumn): ProjectRel {
  let count = 0;
  const fn = {
    name: 'row of view',
    argTypes: [],
    resultType: BYTEA,
    isStrict: false,
    volatility: 'volatile',
    impl: () => String(++count),
  } as const;
  const key: Scalar = { kind: 'call', type: BYTEA, fn, args: [] };
  const items = outputColumns(input).map((column) => ({ column, expr: columnScalar(column) }));
  return { kind: 'project', input, items: [...items, { column: keyColumn, expr: key }] };
}
