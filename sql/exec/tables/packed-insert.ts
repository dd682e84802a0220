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
import type { PackedPart } from '../../../base/packed-rows.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Yielder } from '../operator.ts';
import { threshold } from '../../../base/thresholds.ts';

const ROWS_MIN = threshold('packed-insert.ROWS_MIN', 32, 1);

/**
 * Returns the steps that write the rows in packed form, along with their index entries. Returns undefined if the rows
 * cannot be packed.
 */
export function tryPutPacked(
  txn: RowWrites,
  codec: TableCodec,
  rows: readonly Row[],
  yielder: Yielder | undefined,
): Steps<void> | undefined {
  if (rows.length < ROWS_MIN.value) return undefined;
  const pieces = rows.map((row) => codec.primaryPieces(row));
  const part = codec.tryPack(rows, pieces);
  return part && putPacked(txn, codec, { rows, pieces, part }, yielder);
}

interface Packed {
  readonly rows: readonly Row[];
  /** The encoded primary key of each row. */
  readonly pieces: readonly string[];
  readonly part: PackedPart;
}

function* putPacked(
  txn: RowWrites,
  codec: TableCodec,
  { rows, pieces, part }: Packed,
  yielder: Yielder | undefined,
): Steps<void> {
  yield* wait(txn.putPacked(part, codec.fence));
  const put = ({ key, value }: IndexEntry): MaybePromise<void> => txn.put(key, value, codec.fence);
  for (const index of codec.indexes)
    yield* writeEach(
      rows,
      (row, i) => eachMaybe(index.entries(row, pieces[i] ?? ''), put),
      yielder,
    );
}

/** Yields only after expensive rows, because the statement counts the rows of each batch. */
export function* writeEach(
  rows: readonly Row[],
  write: (row: Row, index: number) => MaybePromise<void>,
  yielder: Yielder | undefined,
): Steps<void> {
  for (let i = 0; i < rows.length; i++) {
    const written = write(rows[i] as Row, i);
    if (written !== undefined) yield* wait(written);
    if (yielder?.isDue(0) === true) yield* yielder.yieldNow();
  }
}
