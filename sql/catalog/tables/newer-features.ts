/** Finds the parts of a table's definition that neither PostgreSQL 15's catalogs nor older releases can express. */
import type { TableDescriptor } from '../descriptors.ts';
import { isExclusion } from './exclusion.ts';
import { hasVirtualColumns } from './generated.ts';

/** Names a feature that pg_dump writes incorrectly if the server reports version 15. */
export function featureLostInDumps(table: TableDescriptor): string | undefined {
  if (hasVirtualColumns(table)) return 'virtual generated columns';
  if (table.indexes.some(({ isTemporal }) => isTemporal)) return 'keys with WITHOUT OVERLAPS';
  const isUnvalidated = table.columns.some(({ notNull }) => notNull?.isNotValidated);
  return isUnvalidated ? 'NOT NULL constraints with NOT VALID' : undefined;
}

/** Names a feature that a node of release 4 would misread. */
export function newerFeatureOf(table: TableDescriptor): string | undefined {
  const constraints = [...table.checks, ...table.foreignKeys];
  if (constraints.some(({ isNotEnforced }) => isNotEnforced)) return 'NOT ENFORCED constraints';
  if (table.family?.key !== undefined && table.indexes.some(isExclusion))
    return 'exclusion constraints on partitioned tables';
  return featureLostInDumps(table);
}
