/**
 * Fast path for bulk inserts. New rows that arrive in key order are passed to the transaction as one packed buffer,
 * without allocating a key and a value for each row.
 */
import { eachMaybe } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { RowWrites } from './lock-guard.ts';
import type { TableCodec, IndexEntry } from './table-codec.ts';
import { must } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Yielder } from '../operator.ts';
import { threshold } from '../../../base/thresholds.ts';

const ROWS_MIN = threshold('packed-insert.ROWS_MIN', 32, 1);

/**
 * Writes the rows in packed form, along with their index entries. Returns false, having written nothing, if they cannot
 * be packed.
 */
export function* tryPutPacked(
  txn: RowWrites,
  codec: TableCodec,
  rows: readonly Row[],
  yielder: Yielder | undefined,
): Steps<boolean> {
  if (rows.length < ROWS_MIN.value) return false;
  const pieces = rows.map((row) => codec.primaryPieces(row));
  const part = codec.tryPack(rows, pieces);
  if (part === undefined) return false;
  yield* wait(txn.putPacked(part, codec.fence));
  const put = ({ key, value }: IndexEntry): MaybePromise<void> => txn.put(key, value, codec.fence);
  for (const index of codec.indexes)
    yield* writeEach(
      rows,
      (row, i) => eachMaybe(index.entries(row, pieces[i] ?? ''), put),
      yielder,
    );
  return true;
}

/** Yields only after expensive rows, because the statement counts the rows of each batch. */
export function* writeEach(
  rows: readonly Row[],
  write: (row: Row, index: number) => MaybePromise<void>,
  yielder: Yielder | undefined,
): Steps<void> {
  for (let i = 0; i < rows.length; i++) {
    const written = write(must(rows[i]), i);
    if (written !== undefined) yield* wait(written);
    if (yielder?.isDue(0) === true) yield* yielder.yieldNow();
  }
}
