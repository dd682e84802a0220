/**
 * Reads and writes rows of the extension's tables without a plan. A write takes no row lock, so an open transaction
 * cannot delay it. It checks no constraint and fires no trigger.
 */
import type { KvReads, KvRow, KvTxn, ScanOptions } from '../../base/kv/kv-txn.ts';
import type { Span } from '../../base/span.ts';
import { wait, type Steps } from '../../base/steps.ts';
import type { TableCodec } from '../exec/tables/table-codec.ts';
import type { Row } from '../types/datum.ts';

/** Inserts a row, or replaces one that has the same values in all indexed columns. */
export function* putRow(txn: KvTxn, table: TableCodec, row: Row): Steps<void> {
  const pieces = table.primaryPieces(row);
  yield* wait(txn.put(table.keyOfPieces(pieces), table.encodeValue(row), table.fence));
  for (const { key, value } of table.indexes.flatMap((index) => index.entries(row, pieces)))
    yield* wait(txn.put(key, value, table.fence));
}

export function* deleteRow(txn: KvTxn, table: TableCodec, row: Row): Steps<void> {
  const pieces = table.primaryPieces(row);
  yield* wait(txn.delete(table.keyOfPieces(pieces), table.fence));
  for (const { key } of table.indexes.flatMap((index) => index.entries(row, pieces)))
    yield* wait(txn.delete(key, table.fence));
}

/** Passes the stored rows or index entries of a span to `visit`, in batches. */
export function* eachBatch(
  txn: KvReads,
  { fence }: TableCodec,
  span: Span,
  visit: (rows: readonly KvRow[]) => Steps<void>,
): Steps<void> {
  const cursor = txn.scan(span, fence);
  try {
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next()))
      yield* visit(rows);
  } finally {
    cursor.close();
  }
}

const ONE_ROW: ScanOptions = { limit: 1 };

/** Only the part of the span up to the returned row joins the read set. */
export function* firstIn(txn: KvTxn, { fence }: TableCodec, span: Span): Steps<KvRow | undefined> {
  const cursor = txn.scan(span, fence, ONE_ROW);
  try {
    return (yield* wait(cursor.next()))?.[0];
  } finally {
    cursor.close();
  }
}
