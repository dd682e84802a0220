/**
 * Derives the new indexes of one table from its committed rows: the primary index if the rows are rewritten, and the
 * secondary indexes that are new or changed.
 *
 * A new primary key may be volatile, so a changed row cannot compute where its earlier copy is. A temporary *key map*
 * therefore leads from each old key to the new one, unless the two are equal. A statement that only chooses other
 * columns as the key needs no map, and reuses the stored values.
 *
 * A round of catching up fetches only the large values that it needs. A copy that keeps its key also keeps those that
 * have not changed (kept-values.ts).
 */
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { ROW_END, indexPrefix } from '../../../base/kv/keyspace.ts';
import type { KvRow, KvTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import { mayHaveReferences, wholeRows } from '../../../base/kv/whole-rows.ts';
import { allOf, packRows, valuesOfPart, type PackedPart } from '../../../base/packed-rows.ts';
import { keyAfter, prefixSpan, type Key, type Span } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import { NeedsLargeValues } from '../../types/unfetched-value.ts';
import { uniqueIndexBuildFailure } from '../constraints/constraint-details.ts';
import { evaluatingEach } from '../evaluation-wait.ts';
import { EntrySorter } from '../indexes/entry-sorter.ts';
import { eachSortedEntries } from '../indexes/index-entries.ts';
import { ROWS_PER_WRITE, Yielder } from '../operator.ts';
import { eachPart, nextParts } from '../tables/packed-parts.ts';
import { needsVerification, verifyIndex, type CheckReads } from '../tables/table-checks.ts';
import { codecOf, type IndexCodec, type TableCodec } from '../tables/table-codec.ts';
import { emptyRow } from '../tables/table-writer.ts';
import type { Copy, CopyPorts, Fill, FillPlace, RoundReads } from './copy-ports.ts';
import { KeptValues } from './kept-values.ts';
import { RowPipeline } from './row-pipeline.ts';
import type { RowStep, TableWork } from './row-work.ts';

export interface CopyTarget {
  /** The table as it will be published. Its primary index is that of the source, unless the rows are rewritten. */
  readonly table: TableDescriptor;
  /** The secondary indexes to fill. */
  readonly indexIds: readonly number[];
  /** The index id of the key map. Undefined if the rows keep their keys. */
  readonly keyMapId: number | undefined;
}

/** A row of the target, with its encoded primary key columns. */
interface KeyedRow {
  readonly row: Row;
  readonly pieces: string;
}

interface Converted {
  readonly rows: readonly Row[];
  readonly pieces: readonly string[];
  readonly values: readonly Uint8Array[];
}

export class TableCopy implements Copy {
  readonly oid: number;
  readonly sources: readonly Span[];
  readonly indexes: readonly IndexCodec[];
  readonly #ports: CopyPorts;
  readonly #reader: TableCodec;
  readonly #writer: TableCodec;
  readonly #pipeline: RowPipeline;
  readonly #hasSteps: boolean;
  readonly #isRewritten: boolean;
  readonly #hasNewKeys: boolean;
  readonly #keepsValues: boolean;
  /** The ids of the columns whose large values the checks need. Undefined means all. */
  readonly #checkedColumns: readonly number[];
  readonly #keyMap: Key | undefined;

  constructor(ports: CopyPorts, work: TableWork, { table, indexIds, keyMapId }: CopyTarget) {
    this.oid = table.id;
    this.#ports = ports;
    this.#reader = codecOf(work.source);
    this.#writer = codecOf(table);
    this.#pipeline = new RowPipeline(work, table);
    this.#hasSteps = work.steps.length > 0;
    this.#isRewritten = table.primary.id !== work.source.primary.id;
    this.#hasNewKeys = keyMapId !== undefined;
    this.#checkedColumns = work.steps.flatMap(columnsCheckedBy);
    this.#keepsValues = keepsValues(work, table);
    this.#keyMap =
      keyMapId === undefined || this.#keepsValues
        ? undefined
        : indexPrefix(storageIdOf(table), keyMapId);
    this.sources = [this.#reader.span];
    this.indexes = this.#writer.indexes.filter(({ index }) => indexIds.includes(index.id));
  }

  /* ---------- the first pass ---------- */

  *fill(fill: Fill, from: FillPlace): Steps<void> {
    let { rowCount: count } = from;
    if (this.#hasSteps && from.stage === 0) {
      count = yield* this.#fillRows(fill, from);
      // SCHEMA-1: a row may get other values when it is converted again, which its index entries would not match.
      const place = this.#unlessViolated({ stage: 1, rowCount: count });
      yield* fill.checkpoint(place, this.indexes.length > 0);
    }
    const rows = this.#isRewritten && this.indexes.length > 0 ? yield* fill.written() : fill.source;
    for (const [i, index] of this.indexes.entries()) {
      if (i + 1 < from.stage) continue;
      fill.report({ phase: 'indexing', indexOid: index.index.oid ?? 0 });
      const onProgress = (_: IndexCodec, rowCount: number): void => {
        if (!this.#isRewritten) fill.report({ rowCount });
      };
      yield* eachSortedEntries(rows, index, { ...this.#ports, onProgress }, (entries) =>
        fill.write(entries),
      );
      if (needsVerification(index.index))
        yield* verifyIndex(this.#ports, yield* fill.written(), index);
      fill.report({ indexCount: i + 1 });
      yield* fill.checkpoint(this.#unlessViolated({ stage: i + 2, rowCount: count }));
    }
    this.#pipeline.throwViolation();
  }

  /** A failed check is only kept in memory, so no checkpoint may lie beyond its row. */
  #unlessViolated(place: FillPlace): FillPlace | undefined {
    try {
      this.#pipeline.throwViolation();
      return place;
    } catch {
      return undefined;
    }
  }

  /**
   * Without a key map, rows overwrite their leftovers. With one, their keys may differ when they are computed again.
   */
  *#deleteLeftovers(fill: Fill, { next, last }: FillPlace): Steps<void> {
    if (this.#keyMap === undefined) return;
    const { prefix, span } = this.#writer;
    const start = last === undefined ? prefix : keyAfter(this.#writer.keyOfPieces(last));
    yield* fill.deleteLeftovers({ start, end: span.end });
    const inMap = (this.#keyMap + (next?.slice(this.#reader.prefix.length) ?? '')) as Key;
    yield* fill.deleteLeftovers({ start: inMap, end: prefixSpan(this.#keyMap).end });
  }

  /**
   * Writes the rows as they are read, for as long as their new keys are in order. The others must be sorted. Returns
   * the number of rows.
   */
  *#fillRows(fill: Fill, from: FillPlace): Steps<number> {
    const writer = this.#writer;
    const { start, end } = this.#reader.span;
    yield* this.#deleteLeftovers(fill, from);
    const cursor = fill.source.scan({ start: from.next ?? start, end }, undefined, {
      largeColumns: this.#isRewritten ? undefined : this.#checkedColumns,
    });
    const sorter = new EntrySorter(writer.prefix, this.#ports);
    const yielder = new Yielder(this.#ports, ROWS_PER_WRITE);
    let { rowCount, last } = from;
    let writtenCount = this.#isRewritten ? rowCount : 0;
    try {
      for (let parts = yield* nextParts(cursor); parts; parts = yield* nextParts(cursor)) {
        for (const part of parts) {
          const { rows, pieces } = yield* this.#convertPart(part);
          const isNext =
            writtenCount === rowCount && (last === undefined || last < must(pieces[0]));
          const stored = this.#keepsValues ? valuesOfPart(part) : undefined;
          const bytes = part.rows.sizeOf(part.from, part.to);
          const packed =
            this.#isRewritten && isNext ? writer.tryPack(rows, pieces, stored, bytes) : undefined;
          if (packed !== undefined) {
            yield* fill.write(packed.rows);
            writtenCount += rows.length;
            last = pieces.at(-1);
          } else if (this.#isRewritten) {
            for (const [i, row] of rows.entries())
              sorter.add(
                must(pieces[i]) + ROW_END,
                asBuffer(writer.encodeValue(row, bytes)).toString('latin1'),
              );
            yield* sorter.spillIfFull();
          }
          yield* this.#fillKeyMap(fill, part, pieces);
          rowCount += rows.length;
          fill.report({ rowCount, writtenCount });
          const next = keyAfter(part.rows.key(part.to - 1));
          // Only this node has the sorter's rows, and they will be written between the earlier ones.
          if (this.#isRewritten && packed === undefined) yield* fill.checkpoint(undefined, true);
          else yield* fill.checkpoint(this.#unlessViolated({ stage: 0, next, last, rowCount }));
          yield* yielder.after(rows.length);
        }
      }
      if (!this.#isRewritten || writtenCount === rowCount) return rowCount;
      if (last !== undefined) yield* this.#sortWritten(fill, sorter, last);
      yield* this.#writeSorted(fill, sorter);
      return rowCount;
    } finally {
      cursor.close();
      sorter.close();
    }
  }

  *#convertPart(part: PackedPart): Steps<{ readonly rows: Row[]; readonly pieces: string[] }> {
    const reader = this.#reader;
    const blank = emptyRow(reader.table);
    const rows: Row[] = [];
    const pieces: string[] = [];
    const places: number[] = [];
    for (let place = part.from; place < part.to; place++) places.push(place);
    const convert = (place: number): void => {
      const before = blank.slice();
      reader.readRow.readPacked(part.rows, place, before);
      const row = this.#pipeline.apply(before);
      pieces.push(
        this.#hasNewKeys
          ? this.#writer.primaryPieces(row)
          : reader.piecesOfPacked(part.rows, place),
      );
      rows.push(row);
    };
    const requireNoSideEffects = this.#ports.watchSideEffects();
    try {
      yield* evaluatingEach(places, convert, new Yielder(this.#ports));
    } finally {
      // An error may have come from reading a table at an old snapshot, so this takes precedence.
      requireNoSideEffects();
    }
    return { rows, pieces };
  }

  *#fillKeyMap(fill: Fill, { rows, from }: PackedPart, pieces: readonly string[]): Steps<void> {
    if (this.#keyMap === undefined) return;
    const entries = pieces.flatMap((now, i) => {
      const before = this.#reader.piecesOfPacked(rows, from + i);
      return before === now
        ? []
        : { key: this.#keyInMap(before), value: Buffer.from(now, 'latin1') };
    });
    if (entries.length > 0) yield* fill.write(packRows(entries));
  }

  /** Adds the rows that were written before the first key out of order, because a later row may have the same key. */
  *#sortWritten(fill: Fill, sorter: EntrySorter, last: string): Steps<void> {
    const writer = this.#writer;
    const yielder = new Yielder(this.#ports);
    const written = yield* fill.written();
    yield* eachPart(
      written.scan(
        { start: writer.span.start, end: keyAfter(writer.keyOfPieces(last)) },
        undefined,
      ),
      function* ({ rows, from, to }): Steps<void> {
        for (let i = from; i < to; i++)
          sorter.add(writer.piecesOfPacked(rows, i) + ROW_END, rows.value(i).toString('latin1'));
        yield* sorter.spillIfFull();
        yield* yielder.after(to - from);
      },
    );
  }

  *#writeSorted(fill: Fill, sorter: EntrySorter): Steps<void> {
    const { table, readRow } = this.#writer;
    const yielder = new Yielder(this.#ports);
    let writtenCount = 0;
    let last: Key | undefined;
    for (let rows = yield* sorter.next(); rows; rows = yield* sorter.next()) {
      for (let i = 0; i < rows.count; i++) {
        const key = rows.key(i);
        if (key === last)
          throw this.#duplicate(table.primary, readRow({ key, value: rows.value(i) }));
        last = key;
      }
      yield* fill.write(rows);
      writtenCount += rows.count;
      fill.report({ phase: 'writing', writtenCount });
      yield* yielder.after(rows.count);
    }
  }

  /* ---------- catching up ---------- */

  *remove(txn: KvTxn, keys: readonly Key[], { before, after }: RoundReads): Steps<void> {
    const writer = this.#writer;
    const fence = this.#keepsValues && this.#hasNewKeys ? undefined : this.#reader.keyFence;
    const old = withValues(keys, yield* wait(before.getMany(keys, fence)));
    const stored = this.#isRewritten ? yield* this.#removeRows(txn, old, after) : old;
    for (const each of yield* wait(wholeRows(txn, stored, this.#indexedValues))) {
      const [row, pieces] = [writer.readRow(each), writer.piecesOfKey(each.key)];
      for (const { key } of this.indexes.flatMap((index) => index.entries(row, pieces)))
        yield* wait(txn.delete(key, undefined));
    }
  }

  get #indexedValues(): TableFence {
    return this.#writer.fenceFor(this.indexes.flatMap(({ ordinals }) => ordinals));
  }

  /** Deletes the copies that `add` will not overwrite, and their entries in the key map. Returns all the copies. */
  *#removeRows(txn: KvTxn, old: readonly KvRow[], after: CheckReads): Steps<readonly KvRow[]> {
    const oldPieces =
      this.#keepsValues && this.#hasNewKeys
        ? (yield* this.#convertPart(allOf(packRows(old)))).pieces
        : old.map(({ key }) => this.#reader.piecesOfKey(key));
    const inMap = this.#keyMap === undefined ? [] : oldPieces.map((each) => this.#keyInMap(each));
    const moved = yield* wait(txn.getMany(inMap, undefined));
    const keys = oldPieces.map((pieces, i) => {
      const now = moved[i];
      return this.#writer.keyOfPieces(
        now === undefined ? pieces : asBuffer(now).toString('latin1'),
      );
    });
    const values = yield* wait(txn.getMany(keys, undefined));
    const remains = this.#hasNewKeys
      ? []
      : yield* wait(
          after.haveRows(
            old.map(({ key }) => key),
            this.#reader.keyFence,
          ),
        );
    for (const key of [
      ...keys.filter((_, i) => remains[i] !== true),
      ...inMap.filter((_, i) => moved[i] !== undefined),
    ])
      yield* wait(txn.delete(key, undefined));
    return withValues(keys, values);
  }

  *add(txn: KvTxn, keys: readonly Key[], reads: RoundReads): Steps<void> {
    const [reader, writer] = [this.#reader, this.#writer];
    const stored = withValues(keys, yield* wait(reads.after.getMany(keys, reader.keyFence)));
    const { rows, pieces, values } = yield* this.#convertChanged(txn, stored, reads);
    const added = rows.map((row, i) => ({ row, pieces: must(pieces[i]) }));
    if (this.#hasNewKeys)
      yield* this.#requireUnused(txn, writer.table.primary, added, (each) =>
        writer.keyOfPieces(each.pieces),
      );
    for (const [i, value] of values.entries()) {
      const now = must(pieces[i]);
      yield* wait(txn.put(writer.keyOfPieces(now), value, undefined));
      const before = reader.piecesOfKey(must(stored[i]).key);
      if (before !== now && this.#keyMap !== undefined)
        yield* wait(txn.put(this.#keyInMap(before), Buffer.from(now, 'latin1'), undefined));
    }
    for (const index of this.indexes) {
      const exclusive = added.filter(({ row }) => index.isExclusive(row));
      yield* this.#requireUnused(
        txn,
        index.index,
        exclusive,
        (each) => must(index.entry(each.row, each.pieces)).key,
      );
      for (const { key, value } of added.flatMap((each) => index.entries(each.row, each.pieces)))
        yield* wait(txn.put(key, value, undefined));
    }
    this.#pipeline.throwViolation();
  }

  /** Converts rows that have none of their large values yet. The result has no `values` unless they are rewritten. */
  *#convertChanged(txn: KvTxn, stored: readonly KvRow[], { before }: RoundReads): Steps<Converted> {
    const [reader, writer] = [this.#reader, this.#writer];
    const used = [...this.#checkedColumns, ...must(this.#indexedValues.largeColumns)];
    if (!this.#isRewritten) {
      const rows = yield* wait(wholeRows(txn, stored, { largeColumns: used }));
      return { ...(yield* this.#convertPart(allOf(packRows(rows)))), values: [] };
    }
    if (!this.#hasNewKeys && mayHaveReferences(stored)) {
      const kept = yield* KeptValues.of(stored, { txn, before, reader, writer, used });
      try {
        const converted = yield* this.#convertPart(allOf(packRows(kept.rows)));
        return { ...converted, values: converted.rows.map((row, i) => kept.encode(row, i)) };
      } catch (error) {
        // A conversion reads one of the kept values.
        if (!(error instanceof NeedsLargeValues)) throw error;
      }
    }
    const whole = packRows(yield* wait(wholeRows(txn, stored, undefined)));
    const converted = yield* this.#convertPart(allOf(whole));
    const values = converted.rows.map((row, i) => writer.encodeValue(row, whole.sizeOf(i, i + 1)));
    return { ...converted, values };
  }

  /** All outdated entries have been removed, so a key that is in use belongs to another row of the same snapshot. */
  *#requireUnused(
    txn: KvTxn,
    index: IndexDescriptor,
    rows: readonly KeyedRow[],
    keyOf: (row: KeyedRow) => Key,
  ): Steps<void> {
    const keys = rows.map(keyOf);
    const values = yield* wait(txn.getMany(keys, undefined));
    const seen = new Set<Key>();
    for (const [i, key] of keys.entries()) {
      if (values[i] !== undefined || seen.has(key)) throw this.#duplicate(index, must(rows[i]).row);
      seen.add(key);
    }
  }

  #keyInMap(oldPieces: string): Key {
    return (must(this.#keyMap) + oldPieces + ROW_END) as Key;
  }

  #duplicate(index: IndexDescriptor, row: Row): SqlError {
    return uniqueIndexBuildFailure(this.#writer.table, index, row, this.#ports.format);
  }
}

/** Returns whether each new row has only stored values of the old one, and can be read from the old row's bytes. */
function keepsValues({ source, steps }: TableWork, target: TableDescriptor): boolean {
  if (!target.hasPrimaryKey || steps.some((step) => step.kind === 'rewrite' && step.isConverting))
    return false;
  const hasNewColumn = target.columns.some(
    ({ id }) => !source.columns.some((old) => old.id === id),
  );
  return !hasNewColumn && codecOf(target).readsValuesOf(codecOf(source));
}

/** Pairs the keys with their values, and leaves out those that have none. */
function withValues(keys: readonly Key[], values: readonly (Uint8Array | undefined)[]): KvRow[] {
  return keys.flatMap((key, i) => {
    const value = values[i];
    return value === undefined ? [] : { key, value };
  });
}

function columnsCheckedBy(step: RowStep): number[] {
  return step.kind === 'check'
    ? step.ordinals.map((ordinal) => must(step.table.columns[ordinal]).id)
    : [];
}
