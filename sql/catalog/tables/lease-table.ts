/** Recognizes `coord.leases`, whose foreign keys have special rules, in the layers below `sql/coord`. */
import type { TableDescriptor } from '../descriptors.ts';

/** The position of the column `ended`. */
export const ENDED_ORDINAL = 3;

export function isLeaseTable({ extensionOid, name }: TableDescriptor): boolean {
  return extensionOid !== undefined && name === 'leases';
}
