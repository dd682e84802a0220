/**
 * Backfills the index of a large table while other transactions write to it (online index build).
 *
 * Most entries are written in sorted batches (sorted-fill.ts). For the rest, this file scans the table in a series of
 * transactions, each of which indexes a batch of rows at its own snapshot. Concurrent writers maintain the index
 * themselves (index-build.ts), so inserts and deletes need no special care. A batch is retried if one of its rows
 * changes before it commits. After each such conflict the batch shrinks, until it can commit.
 *
 * The scan also takes over if another schema change alters the table during the backfill.
 */
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter, prefixSpan } from '../../../base/span.ts';
import { wait } from '../../../base/steps.ts';
import type { Steps } from '../../../base/steps.ts';
import { indexPrefix } from '../../../base/kv/keyspace.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { newestById } from '../../catalog/store/catalog-reads.ts';
import { uniqueIndexBuildFailure } from '../constraints/constraint-details.ts';
import { visitEntries } from './index-entries.ts';
import { Yielder } from '../operator.ts';
import { eachPart } from '../tables/packed-parts.ts';
import type { EntryPorts } from './index-entries.ts';
import { fillSorted, isRetryableAbort } from './sorted-fill.ts';
import type { Row } from '../../types/datum.ts';
import type { IndexEntry } from '../tables/table-codec.ts';
import { IndexCodec, codecOf } from '../tables/table-codec.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { piecesIn } from './entry-values.ts';
import { threshold } from '../../../base/thresholds.ts';

const BATCH_ROWS_MAX = threshold('index-filler.BATCH_ROWS_MAX', 4000, 2);
const TXN_BYTES = 64 << 20;

/** Identifies an index that needs a backfill. */
export interface IndexBuild {
  readonly tableId: number;
  readonly indexId: number;
}

/** Backfills the index. Returns false if it has been dropped. Throws 23505 if a unique index has a duplicate key. */
export function* fillIndex(ports: EntryPorts, build: IndexBuild): Steps<boolean> {
  const known = yield* findIndex(ports, build);
  if (known === undefined) return false;
  const { index } = known;
  ports.onProgress?.(index, 0);
  const { rest, hasLeftOut } = yield* fillSorted(ports, index);
  if (rest !== undefined && !(yield* fillRest(ports, build, rest))) return false;
  if (!index.index.isUnique || (rest === undefined && !hasLeftOut)) return true;
  while (!(yield* hasAllRows(ports, build))) {
    if (!(yield* fillRest(ports, build, index.prefix))) return false;
  }
  return true;
}

/**
 * Checks that every row has its entry in a unique index. While a row has no entry yet, a second row may take its key,
 * and deleting the first row then removes the entry of the second. An entry never exists without its row, so comparing
 * the counts is enough.
 */
function* hasAllRows(ports: EntryPorts, build: IndexBuild): Steps<boolean> {
  const known = yield* findIndex(ports, build);
  if (known === undefined) return false;
  const codec = codecOf(known.table);
  const fence = codec.fenceFor(known.index.ordinals);
  const txn = ports.kv.begin({ txnMaxBytes: 0, signal: ports.signal });
  const yielder = new Yielder(ports);
  let missing = 0;
  try {
    yield* eachPart(txn.scan(codec.span, fence), (part) =>
      yielder.inParts(part.from, part.to, (from, to) =>
        visitEntries(known.index, { rows: part.rows, from, to }, () => missing++),
      ),
    );
    yield* eachPart(txn.scan(prefixSpan(known.index.prefix), fence), ({ from, to }) => {
      missing -= to - from;
      return yielder.after(to - from);
    });
    return missing === 0;
  } catch (error) {
    if (error instanceof SchemaMismatch) return false;
    throw error;
  } finally {
    txn.rollback();
  }
}

/**
 * Scans the table and writes the index entries whose keys are at or above `rest`. Returns false if the index was
 * dropped.
 */
function* fillRest(ports: EntryPorts, build: IndexBuild, rest: Key): Steps<boolean> {
  reached('index: the remaining entries were backfilled row by row');
  let known = yield* findIndex(ports, build);
  let from: Key | undefined;
  let rowCount = 0;
  for (let rows = BATCH_ROWS_MAX.value; known !== undefined;) {
    const { table, index } = known;
    const { start, end } = prefixSpan(indexPrefix(storageIdOf(table), table.primary.id));
    const span: Span = { start: from ?? start, end };
    ports.onProgress?.(index, rowCount);
    try {
      const { last, count } = yield* fillBatch(ports, { table, index, span, rows, rest });
      if (last === undefined) return true;
      from = keyAfter(last);
      rowCount += count;
      rows = Math.min(rows * 2, BATCH_ROWS_MAX.value);
    } catch (error) {
      if (error instanceof SchemaMismatch) {
        const now = yield* findIndex(ports, build);
        // A new primary index id means that the table was rewritten, and the rewrite has filled this index too.
        if (now?.table.primary.id !== table.primary.id) return now !== undefined;
        known = now;
      } else if (isRetryableAbort(error)) {
        rows = Math.max(1, rows >> 2);
      } else throw error;
    }
    yield* wait(ports.pause());
  }
  return false;
}

interface IndexVersion {
  readonly table: TableDescriptor;
  readonly index: IndexCodec;
}

function* findIndex(
  { kv, signal }: EntryPorts,
  build: IndexBuild,
): Steps<IndexVersion | undefined> {
  const table = yield* newestById(kv, build.tableId, signal);
  if (table?.kind !== 'table') return undefined;
  const index = table.indexes.find(({ id }) => id === build.indexId);
  return index === undefined ? undefined : { table, index: new IndexCodec(table, index) };
}

interface FillBatch extends IndexVersion {
  readonly span: Span;
  readonly rows: number;
  readonly rest: Key;
}

interface Filled {
  readonly count: number;
  /** Key of the last row that the batch indexed. Undefined if no rows were left. */
  readonly last: Key | undefined;
}

function* fillBatch(ports: EntryPorts, batch: FillBatch): Steps<Filled> {
  const txn = ports.kv.begin({ txnMaxBytes: TXN_BYTES, signal: ports.signal });
  try {
    const { table, index, span } = batch;
    const cursor = txn.scan(span, codecOf(table).fenceFor(index.ordinals), { limit: batch.rows });
    let last: Key | undefined;
    let count = 0;
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      yield* writeEntries(txn, batch, rows, ports);
      last = rows.at(-1)?.key;
      count += rows.length;
    }
    if (last !== undefined) yield* wait(txn.commit());
    return { last, count };
  } finally {
    txn.rollback();
  }
}

interface RowEntry extends IndexEntry {
  readonly row: Row;
  readonly pieces: string;
  readonly isExclusive: boolean;
}

function* writeEntries(
  txn: KvTxn,
  { table, index, rest }: FillBatch,
  rows: readonly KvRow[],
  ports: EntryPorts,
): Steps<void> {
  const codec = codecOf(table);
  const yielder = new Yielder(ports);
  const entries: RowEntry[] = [];
  for (const kvRow of rows) {
    const row = codec.readRow(kvRow);
    const pieces = codec.piecesOfKey(kvRow.key);
    const isExclusive = index.isExclusive(row);
    for (const { key, value } of index.entries(row, pieces))
      if (key >= rest) entries.push({ row, pieces, isExclusive, key, value });
    // Cheap rows do not yield, because a longer transaction is more likely to conflict.
    if (yielder.isDue(0)) yield* yielder.yieldNow();
  }
  const exclusive = entries.filter((entry) => entry.isExclusive);
  const keys = exclusive.map((entry) => entry.key);
  const there = keys.length === 0 ? [] : yield* wait(txn.getMany(keys, codec.fence));
  const owners = new Map<Key, string>();
  for (const [i, { key, pieces, row }] of exclusive.entries()) {
    const value = there[i];
    const owner = owners.get(key) ?? (value === undefined ? pieces : piecesIn(asBuffer(value)));
    if (owner !== pieces) {
      throw uniqueIndexBuildFailure(table, index.index, row, ports.format);
    }
    owners.set(key, pieces);
  }
  for (const { key, value } of entries) yield* wait(txn.put(key, value, codec.fence));
}
