/**
 * Binds the hidden columns `xmin`, `xmax` and `row_revision`, which is the commit timestamp of a row's version. Each
 * name refers to the column only if it has no other meaning, so SQL from before these columns keeps working.
 */
import type { ProjectItem, Rel, RelColumn, ScanRel } from '../algebra/rel.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { columnsIn, mapInputs, mapScalars, rewriteScalar } from '../algebra/walk.ts';
import { ROW_REVISION } from '../catalog/catalog-names.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isSystemRelation } from '../catalog/system/system-table.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import { notSupported } from '../errors/sql-error.ts';
import { INT8, TEXT } from '../types/sql-type.ts';
import type { BindContext } from './bind-context.ts';
import type { ScopeColumn } from './scope.ts';
import {
  holdsVersion,
  mentionsVersion,
  revisionOfVersion,
  uncommittedRevision,
  versionUnderXmax,
  xmaxAfter,
  xmaxOf,
  xminOf,
} from '../algebra/row-version.ts';
import { columnScalar } from './bind-context.ts';
import { tablesOf } from '../catalog/partitions/inheritance-tree.ts';
import type { Change, RowOutcome } from '../algebra/change.ts';

/** Creates the column for a scan of the table, if the table has revisions and the statement text mentions them. */
export function newRevisionColumn(ctx: BindContext, table: TableDescriptor): RelColumn | undefined {
  if (mentionsVersion(ctx.text) && !isSystemRelation(table))
    return ctx.newColumn('row version', TEXT);
  // An identifier with Unicode escapes can spell any name.
  const isWanted =
    /row_revision|u&"/i.test(ctx.text) && !isSystemRelation(table) && !isTemporary(table);
  return isWanted ? ctx.newColumn(ROW_REVISION, INT8) : undefined;
}

export function revisionColumns(scan: ScanRel): ScopeColumn[] {
  const { revisionColumn: column, table } = scan;
  if (column === undefined) return [];
  const hidden = { column, tableId: 0, columnNumber: 0, isFallback: true };
  if (!holdsVersion(column)) return [{ ...hidden, name: ROW_REVISION }];
  const derived = (name: string, from: (version: Scalar) => Scalar): ScopeColumn => {
    return { ...hidden, name, value: from(columnScalar({ ...column, name })) };
  };
  const xmax = derived('xmax', xmaxOf);
  if (isTemporary(table)) return [xmax];
  const xmin = derived('xmin', (version) => xminOf(version, tablesOf(scan)));
  return [xmin, xmax, derived(ROW_REVISION, revisionOfVersion)];
}

/** Like `rewriteScalar`, but also inside subqueries. */
export function rewriteWithSubqueries(
  scalar: Scalar,
  replace: (part: Scalar) => Scalar | undefined,
): Scalar {
  const inScalar = (each: Scalar): Scalar => rewriteScalar(each, replace, inQuery);
  const inQuery = (rel: Rel): Rel => mapScalars(mapInputs(rel, inQuery), inScalar);
  return inScalar(scalar);
}

/**
 * Gives `xmax` its value in an expression of RETURNING. As in PostgreSQL, it is set in a deleted or replaced version, and
 * in a row that ON CONFLICT has updated.
 */
export function withReturnedXmax(
  scalar: Scalar,
  scan: ScanRel,
  kind: Change['kind'],
  { action, old }: RowOutcome,
): Scalar {
  if (!holdsVersion(scan.revisionColumn)) return scalar;
  const text = (value: string): Scalar => ({ kind: 'constant', type: TEXT, value });
  const done =
    kind === 'insert' || kind === 'merge' ? columnScalar(action) : text(kind.toUpperCase());
  return rewriteWithSubqueries(scalar, (part) => {
    const version = versionUnderXmax(part);
    if (version?.kind !== 'column') return undefined;
    if (usesRevision(version, scan))
      return xmaxAfter(done, text(kind === 'insert' ? 'UPDATE' : 'DELETE'));
    return old.some(({ column }) => column.id === version.id) ? xmaxAfter(done, done) : undefined;
  });
}

export function usesRevision(scalar: Scalar, { revisionColumn }: ScanRel): boolean {
  return revisionColumn !== undefined && columnsIn(scalar).has(revisionColumn.id);
}

/** Replaces the scan's revision by a constant, in an expression over a row that has not been committed. */
export function withNullRevision(scalar: Scalar, scan: ScanRel): Scalar {
  if (!usesRevision(scalar, scan)) return scalar;
  const replace = (part: Scalar): Scalar | undefined =>
    part.kind === 'column' && part.id === scan.revisionColumn?.id
      ? { kind: 'constant', type: part.type, value: uncommittedRevision(scan.revisionColumn) }
      : undefined;
  return rewriteWithSubqueries(scalar, replace);
}

/** Returns the RETURNING list of an INSERT or UPDATE, whose rows have no revision yet. */
export function returningWritten(
  items: readonly ProjectItem[] | undefined,
  scan: ScanRel,
): readonly ProjectItem[] | undefined {
  if (scan.revisionColumn === undefined) return items;
  return items?.map(({ column, expr }) => ({ column, expr: withNullRevision(expr, scan) }));
}

/** Rejects the hidden columns in expressions that are evaluated on the table's columns alone. */
export function rejectRevision(scalars: readonly Scalar[], scan: ScanRel, place: string): void {
  if (!scalars.some((scalar) => usesRevision(scalar, scan))) return;
  if (holdsVersion(scan.revisionColumn))
    throw notSupported(`system columns "xmin" and "xmax" are not supported in ${place}`);
  throw notSupported(`column "${ROW_REVISION}" is not supported in ${place}`);
}
