/** Collects what a transaction has used, so that its next run can reserve it (TXN-43). */
import { isConstraintLockKey, tableIdOf, tableSpan } from '../../../base/kv/keyspace.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import type { FailedRuns, ReservedRead } from '../../../base/kv/reservations.ts';
import { isExistenceCheck } from '../../../base/span.ts';
import type { Footprint } from '../footprint.ts';
import { EXACT_KEYS_MAX, compacted, pointRead } from './claims.ts';

export interface RunningTxn {
  readonly txnId: string;
  readonly footprint: Pick<Footprint, 'reads' | 'writes' | 'fences' | 'grants'>;
}

export function isLargeRun({ footprint: { reads, grants, writes } }: RunningTxn): boolean {
  return Math.max(reads.count, grants.locks.size) > EXACT_KEYS_MAX.value || writes.isLarge;
}

/** Adds the transaction's reads and locks to those of the `earlier` runs. */
export function failedRunsOf(txn: RunningTxn, earlier: FailedRuns | undefined): FailedRuns {
  const { grants, fences } = txn.footprint;
  const reads = readsOf(txn);
  const writtenIds = new Set(earlier?.writtenIds);
  for (const { tableId } of fences.planned()) writtenIds.add(tableId);
  // A lock that has found a newer row is not among the reads.
  for (const key of grants.locks.keys()) {
    const tableId = isConstraintLockKey(key) ? undefined : tableIdOf(key);
    if (tableId === undefined || key === tableSpan(tableId).start) continue;
    writtenIds.add(tableId);
    reads.push(pointRead(key));
  }
  return {
    txnId: txn.txnId,
    reads: compacted(reads.concat(earlier?.reads ?? [])),
    writtenIds: [...writtenIds],
    isLarge: isLargeRun(txn) || earlier?.isLarge === true,
  };
}

/** Leaves out existence checks and the candidates of SKIP LOCKED, which an update does not invalidate. */
export function readsOf({ footprint }: RunningTxn): ReservedRead[] {
  const reads: ReservedRead[] = [];
  for (const read of footprint.reads.spans()) {
    const filter = read.filter as Partial<ReadFilter> | undefined;
    if (!isExistenceCheck(read) && filter?.candidates === undefined)
      reads.push({ start: read.start, end: read.end, rows: filter?.forReservation?.() });
  }
  return reads;
}
