/**
 * The row-level work of a schema change, done within its transaction: filling indexes, rewriting rows and validating
 * constraints. Rows are processed one batch at a time. The total size is limited by `txn_max_bytes`, which the
 * transaction's write buffer enforces. Outside a transaction block, large tables are copied online instead
 * (sql/exec/online).
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { eachMaybe } from '../../../base/maybe-promise.ts';
import type { PackedPart } from '../../../base/packed-rows.ts';
import { allOf, rowsOfPart, unpacked, valuesOfPart } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import { prefixSpan } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { ROW_END, indexPrefix, tablePrefix } from '../../../base/kv/keyspace.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type {
  LockOptions,
  KvCursor,
  KvRow,
  SessionTxn,
  TableFence,
} from '../../../base/kv/kv-txn.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  IndexDescriptor,
  TableDescriptor,
  VectorTraining,
} from '../../catalog/descriptors.ts';
import { isPlainIndex, storageIdOf } from '../../catalog/descriptors.ts';
import type { TableStatistics } from '../../catalog/tables/statistics.ts';
import type { ForeignKeyCheck, SchemaRows } from './schema-rows.ts';
import { SqlError, uniqueViolation } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { ExecPorts } from '../operator.ts';
import { EntrySorter } from '../indexes/entry-sorter.ts';
import { evaluatingEach } from '../evaluation-wait.ts';
import { eachSortedEntries } from '../indexes/index-entries.ts';
import { eachPart } from './packed-parts.ts';
import { Yielder, ROWS_PER_WRITE } from '../operator.ts';
import type { DetailContext } from '../constraints/constraint-details.ts';
import { uniqueIndexBuildFailure } from '../constraints/constraint-details.ts';
import type { ReadContext } from '../../types/format-context.ts';
import { codecOf, IndexCodec } from './table-codec.ts';
import { emptyRow } from './table-writer.ts';
import { statisticsOf } from './table-sample.ts';
import { withPrefix } from './load-batches.ts';
import { verifyForeignKey, verifyIndex } from './table-checks.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { train } from '../nearest/training.ts';
import type { StatementMemory } from '../node-memory.ts';
import { checkOf } from '../../compile/table-checks.ts';

export interface RewritePorts extends ExecPorts {
  readonly kv: KvClient;
  readonly txn: SessionTxn;
  /** Opens an account with the node's memory budget. The caller must end it. */
  readonly newMemory?: () => StatementMemory;
  readonly format: ReadContext & DetailContext;
  /** Compiles a CHECK constraint to a test on rows. A NULL result passes. */
  checkPredicate(table: TableDescriptor, check: CheckDescriptor): (row: Row) => boolean;
}

export class TableRewrite implements SchemaRows {
  protected readonly ports: RewritePorts;

  constructor(ports: RewritePorts) {
    this.ports = ports;
  }

  /** Scans at most `limit` rows, without their large values. */
  protected scanKeys(table: TableDescriptor, limit: number): KvCursor {
    const fence = { tableId: storageIdOf(table), version: table.version, largeColumns: [] };
    return this.ports.txn.scan(rowSpanOf(table), fence, { limit });
  }

  *isEmpty(table: TableDescriptor): Steps<boolean> {
    const cursor = this.scanKeys(table, 1);
    const rows = yield* wait(cursor.next());
    cursor.close();
    return rows === undefined;
  }

  /**
   * Whether the table has more than `indexRowsMin` rows. It reads in a separate transaction, so that the scan cannot
   * conflict with concurrent writes.
   */
  *isLarge(table: TableDescriptor): Steps<boolean> {
    if (isTemporary(table)) return false;
    const { kv, signal } = this.ports;
    const txn = kv.begin({ txnMaxBytes: 1, signal });
    const limit = bulkSizes.indexRowsMin.value + 1;
    const cursor = txn.scan(rowSpanOf(table), undefined, { limit, largeColumns: [] });
    try {
      let count = 0;
      for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
        count += rows.length;
        if (count > bulkSizes.indexRowsMin.value) return true;
      }
      return false;
    } finally {
      cursor.close();
      txn.rollback();
    }
  }

  statistics(table: TableDescriptor): Steps<TableStatistics | undefined> {
    return statisticsOf(this.ports, table, isTemporary(table) ? this.ports.txn : undefined);
  }

  *train(
    table: TableDescriptor,
    index: IndexDescriptor,
    lock: LockOptions | undefined,
  ): Steps<VectorTraining | undefined> {
    const { kv, signal, txn } = this.ports;
    const { span } = codecOf(table);
    const indexCodec = new IndexCodec(table, index);
    const fence = codecOf(table).fenceFor(indexCodec.ordinals);
    if (lock !== undefined && !isTemporary(table)) yield* this.lockForTraining(table, lock);
    const apart = lock === undefined ? kv.begin({ txnMaxBytes: 1, signal }) : undefined;
    const memory = this.ports.newMemory?.();
    try {
      const rows =
        apart?.scan(span, undefined, { largeColumns: fence.largeColumns }) ?? txn.scan(span, fence);
      return yield* train(rows, indexCodec, { ...this.ports, memory });
    } finally {
      memory?.end();
      apart?.rollback();
    }
  }

  /** Without the lock, any concurrent write would invalidate the scan. */
  protected *lockForTraining(table: TableDescriptor, lock: LockOptions): Steps<void> {
    yield* wait(this.ports.txn.lockTable(storageIdOf(table), lock));
  }

  *fillIndex(table: TableDescriptor, index: IndexDescriptor): Steps<void> {
    // Compiling an expression can fail, and must do so even without rows.
    if (isPlainIndex(index) && (yield* this.isEmpty(table))) return;
    const { txn } = this.ports;
    const codec = codecOf(table);
    const indexCodec = new IndexCodec(table, index);
    yield* eachSortedEntries(txn, indexCodec, this.ports, (entries) =>
      wait(txn.putPacked(allOf(entries), codec.fence)),
    );
    yield* verifyIndex(this.ports, txn, indexCodec);
  }

  *copyRows(table: TableDescriptor, tableId: number): Steps<void> {
    const { txn } = this.ports;
    const fence = { tableId, version: table.version };
    const [from, to] = [tablePrefix(storageIdOf(table)), tablePrefix(tableId)];
    const yielder = new Yielder(this.ports);
    for (const { id } of [table.primary, ...table.indexes]) {
      const cursor = txn.scan(
        prefixSpan(indexPrefix(storageIdOf(table), id)),
        codecOf(table).fence,
      );
      yield* eachPart(cursor, function* (part): Steps<void> {
        yield* wait(txn.putPacked(allOf(withPrefix(rowsOfPart(part), from.length, to)), fence));
        yield* yielder.after(part.to - part.from);
      });
    }
  }

  *rewrite(
    from: TableDescriptor,
    to: TableDescriptor,
    change: (row: readonly Datum[]) => Datum[],
    isConverting: boolean,
  ): Steps<void> {
    const { txn } = this.ports;
    const reader = codecOf(from);
    const writer = codecOf(to);
    const notNull = to.columns.flatMap((column, i) =>
      column.isNotNull && !column.isVirtual ? [{ column, i }] : [],
    );
    // If only the key changes, the stored value bytes can be reused. Then only the NOT NULL columns are decoded, and
    // these include the primary key.
    const keepsValues = !isConverting && writer.readsValuesOf(reader);
    const checked = from.columns.flatMap(({ id }, i) =>
      notNull.some(({ column }) => column.id === id) ? [i] : [],
    );
    const { readPacked } = keepsValues ? reader.readerOf(checked) : reader.readRow;
    const blank = emptyRow(from);
    let count = 0;
    // Strictly increasing keys cannot contain a duplicate. Otherwise duplicates are detected afterwards, by counting
    // the written rows.
    const keys = { last: '', areRising: true };
    const yielder = new Yielder(this.ports);
    yield* this.#eachPart(from, writer.fence, function* (part): Steps<void> {
      const pieces: string[] = [];
      const values: Uint8Array[] = [];
      const places = new Array<number>(part.to - part.from).fill(part.from).map((at, i) => at + i);
      const convert = (place: number): void => {
        const before = blank.slice();
        readPacked(part.rows, place, before);
        const row = change(before);
        for (const { column, i } of notNull) {
          if ((row[i] ?? null) === null) throw containsNull(to, column);
        }
        const key = writer.primaryPieces(row);
        keys.areRising &&= key > keys.last;
        keys.last = key;
        pieces.push(key);
        if (!keepsValues) values.push(writer.encodeValue(row, part.rows.sizeOf(place, place + 1)));
      };
      yield* evaluatingEach(places, convert, yielder);
      const put = (place: number): MaybePromise<void> => {
        const key = writer.keyOfPieces(must(pieces[place - part.from]));
        return txn.put(key, values[place - part.from] ?? part.rows.value(place), writer.fence);
      };
      yield* wait(
        keepsValues && keys.areRising
          ? txn.putPacked(writer.packed(pieces, valuesOfPart(part)), writer.fence)
          : eachMaybe(places, put),
      );
      count += pieces.length;
    });
    if (from.primary.id !== to.primary.id && !keys.areRising) {
      const written = yield* this.#count(to, writer.prefix);
      if (written !== count) throw yield* this.#duplicateIn(from, to, change);
    }
    for (const { index } of writer.indexes) yield* this.fillIndex(to, index);
  }

  verifyNotNull(table: TableDescriptor, column: ColumnDescriptor): Steps<void> {
    const ordinal = table.columns.findIndex((other) => other.id === column.id);
    const verify = (value: Datum): void => {
      if (value === null) throw containsNull(table, column);
    };
    if (!column.isVirtual) return this.verifyColumn(table, ordinal, verify);
    const codec = codecOf(table);
    return this.verifyRows(table, column.name, (row) => verify(codec.virtualValue(row, ordinal)));
  }

  *verifyColumn(
    table: TableDescriptor,
    ordinal: number,
    verify: (value: Datum) => void,
  ): Steps<void> {
    const codec = codecOf(table);
    const read = codec.readerOf([ordinal]);
    yield* this.#eachBatch(table, codec.fenceFor([ordinal]), (rows) =>
      evaluatingEach(rows, (row) => verify(read(row)[ordinal] ?? null), new Yielder(this.ports)),
    );
  }

  verifyCheck(table: TableDescriptor, check: CheckDescriptor): Steps<void> {
    const { ordinals } = checkOf(table, check);
    return this.verifyRows(table, check.sql, this.#rowCheckOf(table, check), ordinals);
  }

  /** The name identifies the check among those of the table. It needs the large values of only `ordinals`. */
  protected *verifyRows(
    table: TableDescriptor,
    _name: string,
    verify: (row: Row) => void,
    ordinals: Iterable<number> = table.columns.keys(),
  ): Steps<void> {
    const codec = codecOf(table);
    const fence = codec.fenceFor(ordinals);
    yield* this.#eachBatch(table, fence, (rows) =>
      evaluatingEach(rows, (row) => verify(codec.readRow(row)), new Yielder(this.ports)),
    );
  }

  /** Returns a function that throws 23514 for a row that violates the constraint. */
  #rowCheckOf(table: TableDescriptor, check: CheckDescriptor): (row: Row) => void {
    const holds = this.ports.checkPredicate(table, check);
    return (row) => {
      if (holds(row)) return;
      throw new SqlError(
        SQLSTATE.CHECK_VIOLATION,
        `check constraint "${check.name}" of relation "${table.name}" is violated by some row`,
        { schema: table.schema, table: table.name, constraint: check.name },
      );
    };
  }

  *allRowsSatisfy(table: TableDescriptor, holds: (row: Row) => boolean): Steps<boolean> {
    const codec = codecOf(table);
    const found = { holds: true };
    yield* this.#eachBatch(table, codec.fence, function* (rows): Steps<void> {
      found.holds &&= rows.every((row) => holds(codec.readRow(row)));
    });
    return found.holds;
  }

  *verifyForeignKey(check: ForeignKeyCheck): Steps<void> {
    if (yield* this.isEmpty(check.table)) return;
    yield* verifyForeignKey(this.ports, this.ports.txn, check);
  }

  *#count(table: TableDescriptor, prefix: Key): Steps<number> {
    let count = 0;
    const codec = codecOf(table);
    const cursor = this.ports.txn.scan(prefixSpan(prefix), codec.keyFence);
    const yielder = new Yielder(this.ports);
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      count += rows.length;
      yield* yielder.after(rows.length);
    }
    return count;
  }

  /**
   * Builds the error after a rewrite has given several rows the same primary key. Finds the duplicate by sorting the
   * new keys.
   */
  *#duplicateIn(
    from: TableDescriptor,
    to: TableDescriptor,
    change: (row: readonly Datum[]) => Datum[],
  ): Steps<SqlError> {
    const reader = codecOf(from);
    const writer = codecOf(to);
    const { txn, format } = this.ports;
    const sorter = new EntrySorter(writer.prefix, this.ports);
    const yielder = new Yielder(this.ports);
    try {
      yield* this.#eachBatch(from, writer.fence, function* (rows): Steps<void> {
        yield* evaluatingEach(
          rows,
          (row) => sorter.add(writer.primaryPieces(change(reader.readRow(row))) + ROW_END, ''),
          yielder,
        );
        yield* sorter.spillIfFull();
      });
      let last: Key | undefined;
      for (let entries = yield* sorter.next(); entries; entries = yield* sorter.next()) {
        for (const { key } of unpacked(allOf(entries))) {
          const value = key === last ? yield* wait(txn.get(key, writer.fence)) : undefined;
          if (value !== undefined)
            return uniqueIndexBuildFailure(to, to.primary, writer.readRow({ key, value }), format);
          last = key;
        }
        yield* yielder.after(entries.count);
      }
      return uniqueViolation(to, to.primary.name);
    } finally {
      sorter.close();
    }
  }

  #eachBatch(
    table: TableDescriptor,
    fence: TableFence,
    visit: (rows: readonly KvRow[]) => Steps<void>,
  ): Steps<void> {
    return this.#eachPart(table, fence, (part) => visit(unpacked(part)));
  }

  *#eachPart(
    table: TableDescriptor,
    fence: TableFence,
    visit: (part: PackedPart) => Steps<void>,
  ): Steps<void> {
    const cursor = this.ports.txn.scan(rowSpanOf(table), fence);
    const yielder = new Yielder(this.ports, ROWS_PER_WRITE);
    yield* eachPart(cursor, function* (part): Steps<void> {
      yield* visit(part);
      yield* yielder.after(part.to - part.from);
    });
  }
}

/** Unlike `codecOf`, this compiles nothing. A migration mostly changes empty tables, and each version only once. */
function rowSpanOf(table: TableDescriptor): Span {
  return prefixSpan(indexPrefix(storageIdOf(table), table.primary.id));
}

export function containsNull(table: TableDescriptor, column: ColumnDescriptor): SqlError {
  return new SqlError(
    SQLSTATE.NOT_NULL_VIOLATION,
    `column "${column.name}" of relation "${table.name}" contains null values`,
    { schema: table.schema, table: table.name, column: column.name },
  );
}
