/**
 * Binds the hidden column `row_revision`, which is the commit timestamp of a row's version. The name is not reserved,
 * so it refers to this column only if it has no other meaning.
 */
import type { ProjectItem, Rel, RelColumn, ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { columnsIn, mapInputs, mapScalars, rewriteScalar } from '../algebra/walk.ts';
import { ROW_REVISION } from '../catalog/catalog-names.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { notSupported } from '../errors/sql-error.ts';
import { INT8 } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import type { ScopeColumn } from './scope.ts';

/** Creates the column for a scan of the table, if the table has revisions and the statement text mentions them. */
export function newRevisionColumn(ctx: BindContext, table: TableDescriptor): RelColumn | undefined {
  // An identifier with Unicode escapes can spell any name.
  const isWanted =
    /row_revision|u&"/i.test(ctx.text) && !isSystemRelation(table) && !isTemporary(table);
  return isWanted ? ctx.newColumn(ROW_REVISION, INT8) : undefined;
}

export function revisionColumns({ revisionColumn: column }: ScanRel): ScopeColumn[] {
  if (column === undefined) return [];
  return [{ name: ROW_REVISION, column, tableId: 0, columnNumber: 0, isFallback: true }];
}

export function usesRevision(scalar: Scalar, { revisionColumn }: ScanRel): boolean {
  return revisionColumn !== undefined && columnsIn(scalar).has(revisionColumn.id);
}

/** Replaces the scan's revision by NULL, in an expression over a row that has not been committed. */
export function withNullRevision(scalar: Scalar, scan: ScanRel): Scalar {
  if (!usesRevision(scalar, scan)) return scalar;
  const replace = (part: Scalar): Scalar | undefined =>
    part.kind === 'column' && part.id === scan.revisionColumn?.id
      ? { kind: 'constant', type: INT8, value: null }
      : undefined;
  const inScalar = (each: Scalar): Scalar => rewriteScalar(each, replace, inQuery);
  const inQuery = (rel: Rel): Rel => mapScalars(mapInputs(rel, inQuery), inScalar);
  return inScalar(scalar);
}

/** Returns the RETURNING list of an INSERT or UPDATE, whose rows have no revision yet. */
export function returningWritten(
  items: readonly ProjectItem[] | undefined,
  scan: ScanRel,
): readonly ProjectItem[] | undefined {
  if (scan.revisionColumn === undefined) return items;
  return items?.map(({ column, expr }) => ({ column, expr: withNullRevision(expr, scan) }));
}

/** Rejects `row_revision` in expressions that are evaluated on the table's columns alone. */
export function rejectRevision(scalars: readonly Scalar[], scan: ScanRel, place: string): void {
  if (!scalars.some((scalar) => usesRevision(scalar, scan))) return;
  throw notSupported(`column "${ROW_REVISION}" is not supported in ${place}`);
}
