/** Names that stand for more than one table: a parent's, unless ONLY says otherwise. And which table a row is in. */
import { must } from '../../src/base/assert.ts';
import type { Key } from '../../src/base/span.ts';
import { tableIdOf } from '../../src/kv/keyspace.ts';
import type { ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { isParent, treeOf } from '../catalog/family-tree.ts';
import { OID } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import { columnScalar } from './bind-context.ts';
import { callOf } from './call-of.ts';
import { constant } from './coerce.ts';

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
