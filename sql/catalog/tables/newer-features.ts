/** Finds the parts of a table's definition that PostgreSQL 15's catalogs cannot express. */
import type { TableDescriptor } from '../descriptors.ts';
import { hasVirtualColumns } from './generated.ts';

/** Names a feature that pg_dump writes incorrectly if the server reports version 15. */
export function featureLostInDumps(table: TableDescriptor): string | undefined {
  if (hasVirtualColumns(table)) return 'virtual generated columns';
  if (table.indexes.some(({ isTemporal }) => isTemporal)) return 'keys with WITHOUT OVERLAPS';
  const isUnvalidated = table.columns.some(({ notNull }) => notNull?.isNotValidated);
  return isUnvalidated ? 'NOT NULL constraints with NOT VALID' : undefined;
}
