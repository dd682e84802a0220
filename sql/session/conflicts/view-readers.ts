/**
 * Orders a concurrent refresh with the transactions that read its view and write (TXN-62). The refresh stores the rows of
 * its snapshot at a later commit. A transaction that acted on the old rows in between would precede the refresh, although
 * the refresh lacks its writes.
 *
 * Such a transaction therefore deletes a *reader marker* of the view: a key of its own, which never has a value. The
 * refresh reads the span of all markers. Its reservation makes those commits wait, and its validation detects any that
 * have passed.
 */
import { must } from '../../../base/assert.ts';
import { ROW_END, indexPrefix } from '../../../base/kv/keyspace.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { type Key, prefixSpan } from '../../../base/span.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { type TableDescriptor, storageIdOf } from '../../catalog/descriptors.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { canAdvance } from '../run/newer-snapshot.ts';
import type { SessionWith } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

/** No index has the id 0. */
function markerPrefix(viewId: number): Key {
  return indexPrefix(viewId, 0);
}

/** Called before the commit. The markers differ, so that the readers of a view do not wait for each other. */
export function* writeReaderMarkers(
  { txn }: TransactionBlock,
  viewIds: Iterable<number>,
): Steps<void> {
  if (!txn.hasWrites || isBroken('TXN-62')) return;
  for (const id of viewIds)
    yield* wait(txn.delete((markerPrefix(id) + txn.txnId + ROW_END) as Key, undefined));
}

/** Called before a concurrent refresh reads its sources. The transaction must already reserve its reads. */
export function* readReaderMarkers(
  { shared: { kv }, signal }: SessionWith<'shared.kv' | 'signal'>,
  block: TransactionBlock,
  view: TableDescriptor,
): Steps<void> {
  const { txn, copies } = block;
  const span = prefixSpan(markerPrefix(storageIdOf(view)));
  const { readCount } = txn;
  yield* wait(txn.scan(span, codecOf(view).keyFence).next());
  if (copies?.pastSources !== 'until needed' || !canAdvance(block)) return;
  // An earlier copy has kept the snapshot from moving. If a reader has committed since, this one needs a newer snapshot.
  if (yield* wait(kv.isUnchanged([span], must(txn.snapshotTs), kv.now(), signal))) return;
  txn.forgetReads({ readCount }, span);
  copies.releaseSnapshot(txn);
  yield* wait(txn.tryAdvance());
  txn.dependOn(span);
}
