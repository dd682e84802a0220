/** Binds the `ctid` system column of tables. */
import { ctidOf, keyUnderCtid, keyUnderRowKey, mentionsCtid } from '../algebra/ctid.ts';
import type { ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { columnsIn, someInRel, someScalar } from '../algebra/walk.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { notSupported } from '../errors/sql-error.ts';
import type { BindContext } from './bind-context.ts';
import { columnScalar } from './bind-context.ts';
import type { ScopeColumn } from './scope.ts';

/**
 * Returns the hidden `ctid` column of a scan, if the statement text mentions it. The column has the id of the scan's
 * key column, so privilege checks and GROUP BY treat a use of the key as a use of `ctid`.
 */
export function ctidColumns(ctx: BindContext, { table, keyColumn }: ScanRel): ScopeColumn[] {
  if (!mentionsCtid(ctx.text) || isSystemRelation(table)) return [];
  const column = { ...keyColumn, name: 'ctid' };
  const value = ctidOf(columnScalar(column));
  return [{ name: 'ctid', column, tableId: 0, columnNumber: 0, value }];
}

/** Returns true if the expression, or a subquery in it, uses the `ctid` of the scan's row. */
export function usesCtid(scalar: Scalar, { keyColumn }: Pick<ScanRel, 'keyColumn'>): boolean {
  const isCtid = (part: Scalar): boolean =>
    part.kind === 'subquery'
      ? someInRel(part.query, (each) => someScalar(each, isCtid))
      : (keyUnderCtid(part) ?? keyUnderRowKey(part)) !== undefined &&
        columnsIn(part).has(keyColumn.id);
  return someScalar(scalar, isCtid);
}

/** Rejects `ctid` in expressions that are evaluated on a row without its key. */
export function rejectCtid(
  scalars: readonly (Scalar | undefined)[],
  scan: Pick<ScanRel, 'keyColumn'>,
  place: string,
): void {
  if (!scalars.some((scalar) => scalar !== undefined && usesCtid(scalar, scan))) return;
  throw notSupported(`system column "ctid" is not supported in ${place}`);
}
