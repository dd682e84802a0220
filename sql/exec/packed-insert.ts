/** New rows that come in the order of their keys go to their transaction as one piece, without a key and a value for each. */
import { eachMaybe } from '../../src/base/maybe-promise.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvTxn } from '../../src/kv/kv-client.ts';
import type { Row } from '../types/datum.ts';
import type { TableCodec } from './table-codec.ts';

const ROWS_MIN = 32;

/** With their index entries. False: nothing was written. */
export function* tryPutPacked(txn: KvTxn, codec: TableCodec, rows: readonly Row[]): Steps<boolean> {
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
