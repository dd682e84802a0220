/** Takes the sources of a copy out of its read set, if the footprint shows that it is nothing but a copy (TXN-48). */
import { CATALOG_SPAN, FIRST_USER_ID, tableSpan } from '../../../base/kv/keyspace.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { Footprint } from '../footprint.ts';

type Parts = Pick<Footprint, 'deferred' | 'grants' | 'reads' | 'writes'>;

/** See `SessionTxn.forgetSourceReads`. */
export function forgetSourceReads(footprint: Parts, targetIds: ReadonlySet<number>): void {
  const { reads, grants } = footprint;
  if (!writesOnly(footprint, targetIds) && !isBroken('TXN-48')) return;
  // A fencing check (COORD-3) and a lock (TXN-6) must hold at the commit, and only a participant verifies them.
  if (reads.hasKeptChecks || reads.skippingScans !== undefined) return;
  const otherIds = reads.tables.filter((id) => id >= FIRST_USER_ID && !targetIds.has(id));
  const isLocked = (id: number): boolean => grants.of(tableSpan(id)).length > 0;
  if (otherIds.some(isLocked) && !isBroken('TXN-48')) return;
  // The client may have acted on what any other statement has read.
  reads.dropTables(new Set(otherIds.filter((id) => reads.copiedTables?.has(id) === true)));
}

/** Returns whether all writes lie in the catalog and in these tables. */
function writesOnly({ writes, deferred }: Parts, tableIds: ReadonlySet<number>): boolean {
  let start = KEY_MIN;
  for (const allowed of [CATALOG_SPAN, ...[...tableIds].sort((a, b) => a - b).map(tableSpan)]) {
    if (start < allowed.start && writes.touches({ start, end: allowed.start })) return false;
    start = allowed.end;
  }
  return deferred.isEmpty && !writes.touches({ start, end: KEY_MAX });
}
