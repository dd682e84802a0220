/** Names that stand for more than one table: a parent's, unless ONLY says otherwise. And which table a row is in. */
import { must } from '../../src/base/assert.ts';
import type { Key } from '../../src/base/span.ts';
import { tableIdOf } from '../../src/kv/keyspace.ts';
import type { ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import type { Member } from '../catalog/family-tree.ts';
import { isParent, isPartitioned, membersOf, treeOf } from '../catalog/family-tree.ts';
import { OID } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import { columnScalar } from './bind-context.ts';
import { callOf } from './call-of.ts';
import { constant } from './coerce.ts';
import { implicit } from './column-reads.ts';
import { keyOfColumn } from '../catalog/index-parts.ts';
import { partitionMapOf } from '../catalog/partition-map.ts';
import { parseExpression } from '../parser/parse.ts';
import { quoteIdentifier } from '../parser/print.ts';
import type { Datum } from '../types/datum.ts';
import { ExpressionBinder } from './expression-binder.ts';
import type { Target } from './from.ts';
import type { ScopeColumn } from './scope.ts';
import { Scope } from './scope.ts';

/** The scan with all tables below its own. */
export function withTree(ctx: BindContext, scan: ScanRel): ScanRel {
  if (!isParent(scan.table)) return scan;
  return { ...scan, tree: treeOf(scan.table, (id) => ctx.catalog.byId(id)) };
}

/** `tableoid` of the rows of a scan. */
export function tableOidOf({ table, tree, keyColumn }: ScanRel): Scalar {
  if (tree === undefined) return constant(OID, table.id);
  return callOf('tableoid', OID, [columnScalar(keyColumn)], ([key]) => must(tableIdOf(key as Key)));
}

/** `tableoid` of a table that is changed, where the statement seems to ask for it. */
export function hiddenOfTarget(
  ctx: BindContext,
  { scan, tables, columns }: Target,
): readonly ScopeColumn[] {
  if (!/tableoid/i.test(ctx.text)) return [];
  const scope = new Scope({ tables, columns }).in('partition keys');
  // The statement does not name the partition key, and needs no privilege on it.
  const binder = new ExpressionBinder(ctx.inText(ctx.text), scope);
  const { table, tree } = scan;
  const value = tree && isPartitioned(table) ? routedOid(binder, tree) : tableOidOf(scan);
  const column = ctx.newColumn('tableoid', OID);
  return [
    { name: 'tableoid', column, tableId: 0, columnNumber: 0, value: implicit(value, column) },
  ];
}

/** A row that is written has no key yet: it is in the partition that its values lead to. */
function routedOid(binder: ExpressionBinder, tree: Member): Scalar {
  const textsOf = ({ table }: Member): readonly string[] =>
    (table.family?.key?.columns ?? []).map((column) => {
      return column.expression?.sql ?? quoteIdentifier(keyOfColumn(table, column));
    });
  const texts = [...new Set(membersOf(tree).flatMap(textsOf))];
  const args = texts.map((text) => binder.placed(parseExpression(text)).scalar);
  const oidOf = (values: readonly Datum[]): Datum => {
    let at: Member | undefined = tree;
    while (at !== undefined && isPartitioned(at.table)) {
      const key: Datum[] = textsOf(at).map((text) => values[texts.indexOf(text)] ?? null);
      at = at.children[partitionMapOf(at.table).find(key) ?? -1];
    }
    return at?.table.id ?? null;
  };
  return callOf('tableoid', OID, args, oidOf, false);
}
