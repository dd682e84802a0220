/**
 * Checks the writes of one transaction against the free disk space at the replicas (cluster/space/disk-monitor.ts). Only
 * writes of rows, index entries and logical decoding messages are checked. Catalog writes are always allowed, so that
 * DROP and TRUNCATE work on a nearly full disk.
 */
import type { Key } from '../../../base/span.ts';
import { MESSAGES_SPAN } from '../../../base/kv/keyspace.ts';
import type { TxnServices } from '../txn-services.ts';

type DiskServices = Pick<TxnServices, 'disks' | 'router'>;

export function isRowKey(key: Key): boolean {
  // Only tables follow the messages in the key space.
  return key >= MESSAGES_SPAN.start;
}

/** Throws `disk_full` if the write does not fit. `txnBytes` is the size of the transaction's writes so far. */
export function checkDiskSpace(
  { disks, router }: DiskServices,
  key: Key,
  txnBytes: number,
  write: 'put' | 'delete',
): void {
  if (disks.fitsEverywhere(txnBytes) || !isRowKey(key)) return;
  disks.check(router.find(key).replicas, txnBytes, write);
}
