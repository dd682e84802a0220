/**
 * ETCD-1: every commit that changes `coord.kv` also writes the revision row. Two commits that write one key never share
 * a timestamp, so revisions are unique. The row's version timestamp at a snapshot is the revision of the store.
 */
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { KeyTables } from './key-tables.ts';
import type { RowTxn } from '../../../base/kv/row-programs.ts';

/** How long a write waits for a row lock. Then it goes ahead, and the lock holder fails at its commit. */
export const LOCK_WAIT_MS = 250;
const LOCK = { strength: 'update', wait: 'block', timeoutMs: LOCK_WAIT_MS } as const;

/**
 * Makes row programs queue behind an ordinary transaction, whose commit would otherwise starve on the revision row. It
 * should come before other reads, because it advances the snapshot. Correctness does not depend on the lock.
 */
export function* lockRevisionRow(txn: KvTxn, tables: KeyTables): Steps<void> {
  const { readCount } = txn;
  try {
    yield* wait(txn.lock([tables.revisionKey], tables.state.fence, LOCK));
    // A writer that gives up waiting for this lock must not abort the transaction.
    txn.forgetReads({ readCount });
  } catch (error) {
    if (!(error instanceof KvError) || error.code !== 'lock_timeout') throw error;
  }
}

export function writeRevisionRow(
  txn: RowTxn,
  tables: KeyTables,
  change: 'put' | 'delete',
): MaybePromise<void> {
  if (change === 'delete' && isBroken('ETCD-1')) return undefined;
  return txn.put(tables.revisionKey, tables.revisionValue, tables.state.fence);
}

/**
 * Deletes the keys of a lease, and writes the revision row if there were any. It locks none of the keys, so an open SQL
 * transaction cannot keep a lease from ending. The caller must retry after `conflict` or `snapshot_moved`.
 */
export function* deleteKeysOfLease(txn: KvTxn, tables: KeyTables, lease: bigint): Steps<void> {
  if (!(yield* deleteKeysWithoutRevision(txn, tables, lease))) return;
  yield* lockRevisionRow(txn, tables);
  yield* wait(writeRevisionRow(txn, tables, 'delete'));
}

/** Returns whether the lease had keys. The transaction must then write the revision row before it commits. */
export function* deleteKeysWithoutRevision(
  txn: KvTxn,
  tables: KeyTables,
  lease: bigint,
): Steps<boolean> {
  const cursor = txn.scan(tables.leaseSpan(lease), tables.keys.fence);
  let hasKeys = false;
  try {
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      hasKeys = true;
      for (const entry of rows) yield* tables.delete(txn, tables.keys.keyOfEntry(entry), lease);
    }
  } finally {
    cursor.close();
  }
  return hasKeys;
}
