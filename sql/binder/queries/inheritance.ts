/**
 * Binds scans of inheritance and partition trees, and the `tableoid` system column. The name of a parent table includes
 * its descendants unless ONLY is specified.
 */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import {
  isParent,
  isPartitioned,
  membersOf,
  treeOf,
  membersByStorageId,
} from '../../catalog/partitions/inheritance-tree.ts';
import { OID } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';
import { constant } from '../expressions/coerce.ts';
import { implicit } from '../access/column-reads.ts';
import { keyOfColumn } from '../../catalog/tables/index-parts.ts';
import { partitionMapOf } from '../../catalog/partitions/partition-map.ts';
import { parseExpression } from '../../parser/parse.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { Datum } from '../../types/datum.ts';
import { ExpressionBinder } from '../expressions/expression-binder.ts';
import type { Target } from './from.ts';
import type { ScopeColumn } from '../scope.ts';
import { Scope } from '../scope.ts';

/** Extends a scan to all descendants of its table. */
export function withTree(ctx: BindContext, scan: ScanRel): ScanRel {
  if (!isParent(scan.table)) return scan;
  return { ...scan, tree: treeOf(scan.table, (id) => ctx.catalog.byId(id)) };
}

/** Returns the `tableoid` expression for the rows of a scan. */
export function tableOidOf({ table, tree, keyColumn }: ScanRel): Scalar {
  if (tree === undefined) return constant(OID, table.id);
  const members = membersByStorageId(tree);
  const oidOf = (key: Key): number => must(members.get(must(tableIdOf(key)))).table.id;
  return callOf('tableoid', OID, [columnScalar(keyColumn)], ([key]) => oidOf(key as Key));
}

/** Returns the hidden `tableoid` column of a change's target, if the statement text mentions `tableoid`. */
export function hiddenTargetColumns(
  ctx: BindContext,
  { scan, tables, columns }: Target,
): readonly ScopeColumn[] {
  if (!/tableoid/i.test(ctx.text)) return [];
  const scope = new Scope({ tables, columns }).in('partition keys');
  // Use a separate context, because the statement does not name the partition key and needs no privilege on it.
  const binder = new ExpressionBinder(ctx.inText(ctx.text), scope);
  const { table, tree } = scan;
  const value = tree && isPartitioned(table) ? routedOid(binder, tree) : tableOidOf(scan);
  const column = ctx.newColumn('tableoid', OID);
  return [
    { name: 'tableoid', column, tableId: 0, columnNumber: 0, value: implicit(value, column) },
  ];
}

/**
 * Computes `tableoid` by routing the row's values to a partition, because a row that is being written has no stored key
 * yet.
 */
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
