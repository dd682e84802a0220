/**
 * Writes the result of a materialized view's query into the view. A plain REFRESH fills an empty table. REFRESH
 * CONCURRENTLY writes only the differences, so that other transactions can keep reading. The query's rows do not
 * include the hidden row id.
 */
import { must } from '../../../base/assert.ts';
import { unpacked } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import type { IndexDescriptor } from '../../catalog/descriptors.ts';
import { isPlainIndex } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Row } from '../../types/datum.ts';
import type { DetailContext } from '../constraints/constraint-details.ts';
import { rowDetail } from '../constraints/constraint-details.ts';
import { RowKeySet } from '../spill/row-key-set.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { ExecPorts } from '../operator.ts';
import { Yielder, ROWS_PER_WRITE } from '../operator.ts';
import { eachPart } from './packed-parts.ts';
import { RowStore } from '../spill/row-store.ts';
import { IndexCodec } from './table-codec.ts';
import type { TableWriter } from './table-writer.ts';
import { BatchMeter, WRITE_BATCH } from '../batch-meter.ts';

export interface RefreshPorts extends ExecPorts {
  readonly txn: KvTxn;
  readonly writer: TableWriter;
  readonly format: DetailContext;
  readonly newRowId: () => bigint;
}

/** Returns the next row of the query, or undefined at the end. */
type NextRow = () => Steps<Row | undefined>;

/** Whether REFRESH CONCURRENTLY can use the index to match new rows with stored ones. */
export function canMatchRowsBy(index: IndexDescriptor): boolean {
  return index.isUnique && index.isBuilding !== true && isPlainIndex(index);
}

/** Inserts all rows into an empty materialized view, and returns their number. */
export function* fillRows(next: NextRow, ports: RefreshPorts): Steps<number> {
  let count = 0;
  yield* eachBatch(next, ports, function* (rows): Steps<void> {
    yield* ports.writer.insert(rows, false);
    count += rows.length;
  });
  return count;
}

/**
 * Applies the differences to a materialized view. Rows that are identical byte for byte are left alone. Returns the
 * number of rows deleted and inserted.
 */
export function* changeRows(next: NextRow, ports: RefreshPorts): Steps<number> {
  const staying = new RowKeySet(ports.txn);
  const newRows = new RowStore(new MemoryBudget('REFRESH', ports), ports);
  try {
    yield* eachBatch(next, ports, function* (rows): Steps<void> {
      for (const [i, key] of (yield* sameRows(rows, ports)).entries()) {
        const row = must(rows[i]);
        if (key === undefined) newRows.add(row);
        else if (staying.has(key)) throw duplicateRowError(row, ports);
        else staying.add(key);
      }
    });
    const gone = yield* removeOthers(staying, ports);
    const yielder = new Yielder(ports, ROWS_PER_WRITE);
    const meter = new BatchMeter(ports, WRITE_BATCH);
    for (let at = 0; at < newRows.count;) {
      const rows: Row[] = [];
      while (at < newRows.count && !meter.isFull) rows.push(meter.add(yield* newRows.get(at++)));
      yield* ports.writer.insert(rows, false);
      meter.reset();
      yield* yielder.after(rows.length);
    }
    if (gone + newRows.count === 0) yield* deleteUnusedKey(ports);
    return gone + newRows.count;
  } finally {
    newRows.close();
    staying.close();
  }
}

/** TXN-48: even a refresh that changes no row must conflict with one that has an older snapshot. */
function deleteUnusedKey({ txn, writer: { table, codec }, newRowId }: RefreshPorts): Steps<void> {
  const row = table.columns.map(({ isHidden }) => (isHidden ? newRowId() : null));
  return wait(txn.delete(codec.primaryKey(row), codec.fence));
}

function* eachBatch(
  next: NextRow,
  ports: RefreshPorts,
  visit: (rows: readonly Row[]) => Steps<void>,
): Steps<void> {
  const hidden = ports.writer.table.columns.findIndex(({ isHidden }) => isHidden);
  const yielder = new Yielder(ports, ROWS_PER_WRITE);
  const meter = new BatchMeter(ports, WRITE_BATCH);
  let rows: Row[] = [];
  for (let row = yield* next(); row !== undefined; row = yield* next()) {
    rows.push(meter.add(row.toSpliced(hidden, 0, ports.newRowId())));
    if (!meter.isFull) continue;
    yield* visit(rows);
    yield* yielder.after(rows.length);
    rows = [];
    meter.reset();
  }
  if (rows.length > 0) yield* visit(rows);
}

/**
 * Returns, for each row, the key of an identical stored row, or undefined. A row with a NULL in the unique index never
 * matches.
 */
function* sameRows(
  rows: readonly Row[],
  { txn, writer: { codec } }: RefreshPorts,
): Steps<readonly (Key | undefined)[]> {
  const index = must(codec.indexes.find((each) => canMatchRowsBy(each.index)));
  const entryKeys = rows.map((row) => must(index.entry(row, '')).key);
  const entries = yield* wait(txn.getMany(entryKeys, codec.fence));
  const keys = entries.map(
    (value, i) =>
      value && codec.keyOfPieces(IndexCodec.primaryPieces({ key: must(entryKeys[i]), value })),
  );
  const found = keys.filter((key) => key !== undefined);
  const values = found.length === 0 ? [] : yield* wait(txn.getMany(found, codec.fence));
  let at = 0;
  return keys.map((key, i) => {
    const value = key === undefined ? undefined : values[at++];
    return value && Buffer.compare(value, codec.encodeValue(must(rows[i]), value.length)) === 0
      ? key
      : undefined;
  });
}

function* removeOthers(staying: RowKeySet, ports: RefreshPorts): Steps<number> {
  const { txn, writer } = ports;
  const { span, fence, readRow } = writer.codec;
  const yielder = new Yielder(ports);
  let count = 0;
  yield* eachPart(txn.scan(span, fence), function* (part): Steps<void> {
    for (const row of unpacked(part)) {
      if (staying.has(row.key)) continue;
      yield* wait(writer.remove(row.key, readRow(row)));
      count++;
    }
    yield* yielder.after(part.to - part.from);
  });
  return count;
}

function duplicateRowError(row: Row, { writer: { table }, format }: RefreshPorts): SqlError {
  return new SqlError(
    SQLSTATE.CARDINALITY_VIOLATION,
    `new data for materialized view "${table.name}" contains duplicate rows without any null columns`,
    { table: table.name, schema: table.schema, detail: rowDetail(table, row, format) },
  );
}
