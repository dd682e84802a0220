/** The title and details of a table scan in EXPLAIN. */
import type { Scalar } from '../../algebra/scalar.ts';
import type { ScanRel } from '../../algebra/rel.ts';
import type { AccessPath } from '../../optimize/access-path.ts';
import { formatScalar, formatSortKey } from './format-scalar.ts';
import type { ScanNeeds } from '../scans/compile-scan.ts';

export function nameWithAlias({ table, alias }: ScanRel): string {
  return alias === table.name ? table.name : `${table.name} ${alias}`;
}

export function titleOf(scan: ScanRel, path: AccessPath, isLocked: boolean): string {
  const { table } = scan;
  const shown = nameWithAlias(scan);
  const direction = path.isReverse ? ' backward' : '';
  const isWhole = path.equal.length === 0 && path.low === undefined && path.high === undefined;
  if (path.isIndexOnly) return `Index Only Scan${direction} on ${shown} using ${path.index.name}`;
  if (path.isPoint) {
    return `${isLocked ? 'Locked ' : ''}Point Read on ${shown} using ${path.index.name}`;
  }
  if (path.isPrimary && isWhole) return `Scan${direction} on ${shown}`;
  const name = path.isPrimary && !table.hasPrimaryKey ? 'row id' : path.index.name;
  return `${path.isPrimary ? 'Range Scan' : 'Index Scan'}${direction} on ${shown} using ${name}`;
}

export function detailsOf(
  scan: ScanRel,
  path: AccessPath,
  { rest, needs }: { readonly rest: readonly Scalar[]; readonly needs: ScanNeeds },
): string[] {
  const details: string[] = [];
  const keys = [...path.served].map(formatScalar);
  if (keys.length > 0) details.push(`Index Cond: ${keys.join(' AND ')}`);
  if (path.skip !== undefined) details.push(`Skip Scan: to index column ${path.skip.depth + 1}`);
  if (rest.length > 0) details.push(`Filter: ${rest.map(formatScalar).join(' AND ')}`);
  if (path.isOrdered && needs.order !== undefined && needs.order.keys.length > 0) {
    details.push(`Order: ${needs.order.keys.map(formatSortKey).join(', ')}`);
  }
  if (!scan.table.hasPrimaryKey && path.isPrimary && keys.length > 0) details.push('By row id');
  return details;
}
