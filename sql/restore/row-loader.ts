/**
 * Loads the rows and index entries of unpublished tables, in one pass over the backup and in many transactions. Rows
 * stay packed, and only the table id in their keys changes. No other transaction uses the tables, and writing a batch
 * twice gives the same result, so a batch is simply repeated if its commit is ambiguous.
 *
 * A huge row is written one value at a time, as it may have been built. The node may lack the memory to write it whole.
 */
import { must } from '../../base/assert.ts';
import type { BackupSnapshot } from '../../base/kv/backups.ts';
import { indexPrefix, tablePrefix } from '../../base/kv/keyspace.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { SessionTxn, TableFence } from '../../base/kv/kv-txn.ts';
import { KvError, SchemaMismatch } from '../../base/kv/kv-errors.ts';
import { withoutLongValues } from '../../base/kv/value-references.ts';
import type { PackedRows } from '../../base/packed-rows.ts';
import { rowsOfPart, unpacked } from '../../base/packed-rows.ts';
import type { Span } from '../../base/span.ts';
import { prefixSpan } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { isTransient } from '../exec/online/retrying.ts';
import { LoadBatches, withPrefix, type LoadBatch } from '../exec/tables/load-batches.ts';
import { indexesOf } from '../objects/database/contents.ts';
import { LOADING_VERSION } from '../objects/table/indexes/load-records.ts';
import type { NewIds } from './new-ids.ts';
import type { TableLoad } from './restore-plan.ts';
import { RowTranslator, needsTranslation } from './translated-rows.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import { threshold } from '../../base/thresholds.ts';

/** The most rows that are decoded between two yields. */
const DECODED_ROWS = threshold('row-loader.DECODED_ROWS', 500, 1);
/** A row of this size is huge. Each of its values of at least `LONG_VALUE_SHARE` of that size gets its own commit. */
const HUGE_ROW_BYTES = threshold('row-loader.HUGE_ROW_BYTES', 8 << 20, 3000);
const LONG_VALUE_SHARE = 1 / 128;
const TRIES_MAX = 10;

export interface LoadPorts {
  readonly kv: KvClient;
  readonly snapshot: BackupSnapshot;
  readonly ids: NewIds;
  readonly signal: AbortSignal;
  /** Yields to the event loop. */
  pause(): Promise<void>;
}

export interface Loaded {
  /** The number of rows, by new table id. */
  readonly rows: ReadonlyMap<number, number>;
  /** The size of the keys and values that were read. */
  readonly bytes: number;
}

interface IndexLoad {
  readonly span: Span;
  readonly table: TableLoad;
  readonly isPrimary: boolean;
  readonly isTranslated: boolean;
}

export function* loadRows(ports: LoadPorts, tables: readonly TableLoad[]): Steps<Loaded> {
  const { kv, snapshot, ids } = ports;
  const indexes = tables
    .flatMap(indexLoadsOf)
    .sort((a, b) => (a.span.start < b.span.start ? -1 : 1));
  const translator = new RowTranslator(ids, tables, () => kv.uniqueInt());
  const batches = new LoadBatches({
    kv,
    signal: ports.signal,
    commit: (batch) => commitBatch(ports, batch),
    boundsOf: ({ firstTableId }) => [tablePrefix(firstTableId)],
  });
  const counts = new Map<number, number>();
  let bytes = 0;
  const cursor = snapshot.read(indexes.map(({ span }) => span));
  try {
    let at = 0;
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      while (must(indexes[at]).span.end <= rows.key(0)) at++;
      const { table, isPrimary, isTranslated } = must(indexes[at]);
      const { before, after } = table;
      if (isPrimary) counts.set(after.id, (counts.get(after.id) ?? 0) + rows.count);
      bytes += rows.sizeOf(0, rows.count);
      if (isTranslated) {
        for (let from = 0; from < rows.count; from += DECODED_ROWS.value) {
          const stored = unpacked({
            rows,
            from,
            to: Math.min(from + DECODED_ROWS.value, rows.count),
          });
          yield* batches.addEntries(yield* translator.translate(table, stored));
          yield* wait(ports.pause());
        }
      } else {
        const moved = withPrefix(
          rows,
          tablePrefix(storageIdOf(before)).length,
          tablePrefix(storageIdOf(after)),
        );
        if (isPrimary && moved.sizeOf(0, moved.count) >= HUGE_ROW_BYTES.value)
          yield* addAroundHugeRows(ports, batches, after.id, moved);
        else yield* batches.addPacked(after.id, moved);
        yield* wait(ports.pause());
      }
    }
    yield* batches.flush();
    return { rows: counts, bytes };
  } finally {
    cursor.close();
    yield* batches.close();
  }
}

function* addAroundHugeRows(
  ports: LoadPorts,
  batches: LoadBatches,
  tableId: number,
  rows: PackedRows,
): Steps<void> {
  for (let from = 0, to = 0; to <= rows.count; to++) {
    const isHuge = to < rows.count && rows.value(to).length >= HUGE_ROW_BYTES.value;
    if (!isHuge && to < rows.count) continue;
    if (from < to) yield* batches.addPacked(tableId, rowsOfPart({ rows, from, to }));
    from = to + 1;
    if (!isHuge) continue;
    const key = rows.key(to);
    const { row, columns } = withoutLongValues(
      key,
      rows.value(to),
      HUGE_ROW_BYTES.value * LONG_VALUE_SHARE,
    );
    yield* batches.addEntries([{ key, value: row, tableId }]);
    yield* batches.flush();
    const fence = { ...loading(tableId), largeColumns: [] };
    for (const withColumn of columns) {
      const writeTo = async (txn: SessionTxn): Promise<void> =>
        txn.put(key, withColumn(must(await txn.get(key, fence))), fence);
      yield* wait(commitBatch(ports, { firstTableId: tableId, isAbandoned: false, writeTo }));
    }
  }
}

function indexLoadsOf(table: TableLoad): IndexLoad[] {
  const { before } = table;
  const isTranslated = needsTranslation(table);
  return (isTranslated ? [before.primary] : indexesOf(before)).map(({ id }) => {
    const span = prefixSpan(indexPrefix(storageIdOf(before), id));
    return { span, table, isPrimary: id === before.primary.id, isTranslated };
  });
}

export function loadWasDiscarded(): SqlError {
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    'the restore was abandoned because its node was unreachable for too long',
    { hint: 'Nothing was restored. Run the statement again.' },
  );
}

function loading(tableId: number): TableFence {
  return { tableId, version: LOADING_VERSION };
}

async function commitBatch(
  { kv, signal }: LoadPorts,
  batch: Pick<LoadBatch, 'firstTableId' | 'isAbandoned' | 'writeTo'>,
): Promise<void> {
  const { firstTableId } = batch;
  for (let tries = 1; !batch.isAbandoned; tries++) {
    const txn = kv.begin({ txnMaxBytes: Infinity, signal });
    try {
      // A commit reports a changed fence as a conflict. A read tells that the load was discarded.
      if (tries > 1) await txn.get(indexPrefix(firstTableId, 0), loading(firstTableId));
      await batch.writeTo(txn, loading);
      await txn.commit();
      return;
    } catch (error) {
      if (error instanceof SchemaMismatch) throw loadWasDiscarded();
      if (!isTransient(error)) throw error;
      if (tries < TRIES_MAX && !signal.aborted) continue;
      // The outcome of the restore is certain, whatever became of this batch.
      throw error.ambiguous ? new KvError('unavailable', error.message, {}, error) : error;
    } finally {
      txn.rollback();
    }
  }
}
