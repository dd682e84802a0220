/**
 * Fast path for bulk inserts. New rows that arrive in key order are passed to the transaction as one packed buffer,
 * without allocating a key and a value for each row.
 */
import { eachMaybe } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { RowWrites } from './lock-guard.ts';
import type { TableCodec } from './table-codec.ts';

const ROWS_MIN = 32;

/**
 * Writes the rows in packed form, along with their index entries. Returns false, having written nothing, if they cannot
 * be packed.
 */
export function* tryPutPacked(
  txn: RowWrites,
  codec: TableCodec,
  rows: readonly Row[],
): Steps<boolean> {
  if (rows.length < ROWS_MIN || txn.putPacked === undefined) return false;
  const pieces = rows.map((row) => codec.primaryPieces(row));
  const part = codec.tryPack(rows, pieces);
  if (part === undefined) return false;
  yield* wait(txn.putPacked(part, codec.fence));
  for (const index of codec.indexes) {
    const entries = rows.flatMap((row, i) => index.entries(row, pieces[i] ?? ''));
    yield* wait(eachMaybe(entries, (entry) => txn.put(entry.key, entry.value, codec.fence)));
  }
  return true;
}
