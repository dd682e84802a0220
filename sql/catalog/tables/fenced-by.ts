/** The storage parameter `fenced_by`, which names the lock whose fencing token every write to a table needs. */
import type { TableDescriptor } from '../descriptors.ts';

export const FENCED_BY = 'fenced_by';
/** The longest name of a lock, in `coord.lock` and in the parameter. */
export const LOCK_NAME_BYTES_MAX = 1024;

/** Returns the name of the lock. Partitions and inheritance children have their own copy of the parameter. */
export function fencedBy(
  table: Pick<TableDescriptor, 'parameters'> | undefined,
): string | undefined {
  return table?.parameters?.[FENCED_BY];
}
