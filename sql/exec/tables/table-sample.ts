/**
 * The table scan of ANALYZE. It counts all rows, keeps a sample, and estimates statistics from that. It reads in
 * separate transactions, so that it cannot conflict with concurrent writes. Each covers only part of the table, so that
 * no snapshot grows old.
 */
import { ByteWriter, copyBytes } from '../../../base/bytes.ts';
import { PackedRows, packRows } from '../../../base/packed-rows.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvCursor, KvReads } from '../../../base/kv/kv-txn.ts';
import type { IndexExpression, TableDescriptor } from '../../catalog/descriptors.ts';
import { isPlainIndex } from '../../catalog/descriptors.ts';
import type {
  ColumnStatistics,
  KeyStatistics,
  TableStatistics,
} from '../../catalog/tables/statistics.ts';
import type { ExecPorts } from '../operator.ts';
import { nextParts } from './packed-parts.ts';
import { describeColumn, distinctRows } from './sample-statistics.ts';
import { type RowReader, codecOf, columnById, ordinalOf } from './table-codec.ts';
import { scramble } from '../scramble.ts';
import { keyTypeOf, naturalCollation } from '../../catalog/tables/key-collations.ts';
import { Yielder } from '../operator.ts';
import type { Work } from '../../../base/work.ts';
import { valueOfRow } from '../../compile/row-expressions.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { describeDetails } from './sample-details.ts';
import { referencesOf, wholeSize } from '../../../base/kv/value-references.ts';
import { presentRows } from '../operators/scan-operators.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limits on the size of the sample. */
const SAMPLE_ROWS_MAX = threshold('table-sample.SAMPLE_ROWS_MAX', 16_384, 4);
const SAMPLE_BYTES_MAX = threshold('table-sample.SAMPLE_BYTES_MAX', 16 << 20, 256);
const KEYS_MAX = threshold('table-sample.KEYS_MAX', 16, 1);
const EXPRESSIONS_MAX = threshold('table-sample.EXPRESSIONS_MAX', 16, 1);
/** An expression can be costly, so it is evaluated for about this many of the sampled rows. */
const EVALUATED_ROWS = threshold('table-sample.EVALUATED_ROWS', 4096, 2);
/** Limit on the `ValueDetails` of a table, as JSON. Further columns get none. */
const DETAIL_CHARS_MAX = threshold('table-sample.DETAIL_CHARS_MAX', 64 << 10, 64);
/** The number of rows read per snapshot, and the number read between two yields to the event loop. */
const SNAPSHOT_ROWS = threshold('table-sample.SNAPSHOT_ROWS', 100_000, 4);
const PAUSE_ROWS = threshold('table-sample.PAUSE_ROWS', 2000, 2);
const TWO_32 = 2 ** 32;

interface SamplePorts extends Pick<ExecPorts, 'signal' | 'pause' | 'slice'> {
  readonly kv: KvClient;
}

/**
 * Computes the statistics of a table, or returns undefined if it is empty. `own` is the source to read a temporary
 * table from, because the cluster does not store it.
 */
export function* statisticsOf(
  ports: SamplePorts,
  table: TableDescriptor,
  own?: KvReads,
): Steps<TableStatistics | undefined> {
  const codec = codecOf(table);
  const sample = new Sample();
  for (let start: Key | undefined = codec.span.start; start !== undefined;) {
    const span: Span = { start, end: codec.span.end };
    start = yield* readPart(
      ports,
      sample,
      (txn) => own?.scan(span, codec.fence) ?? txn.scan(span, undefined, { largeColumns: [] }),
    );
  }
  const { count } = sample;
  if (count === 0) return undefined;
  const rows = sample.packed();
  const columns: Record<number, ColumnStatistics> = {};
  const largeIds = largeColumnsIn(rows);
  const whole = largeIds.size === 0 ? rows : yield* wholeSample(ports, rows, sample.places);
  const rowsWith = (ids: readonly number[]): PackedRows =>
    ids.some((id) => largeIds.has(id)) ? whole : rows;
  // It yields only by time, because `yieldIfDue` counts the rows.
  const yielder = new Yielder(ports, 0);
  let detailChars = 0;
  function* describe(declared: SqlType, values: readonly Datum[]): Work<ColumnStatistics> {
    const type = keyTypeOf(declared, { collation: naturalCollation(table, declared) });
    const basic = yield* describeColumn(type, values, count);
    if (detailChars > DETAIL_CHARS_MAX.value) return basic;
    const details = yield* describeDetails(type, values, basic);
    detailChars += JSON.stringify(details).length;
    return detailChars > DETAIL_CHARS_MAX.value ? basic : { ...basic, ...details };
  }
  let expressions: Record<string, ColumnStatistics> | undefined;
  for (const { sql, type } of expressionsOf(table)) {
    const values = yield* yielder.through(evaluated(table, sql, whole));
    if (values.length > 0)
      (expressions ??= {})[sql] = yield* yielder.through(describe(type, values));
    yield* yieldIfDue(ports, rows.count);
  }
  let sincePause = 0;
  for (const [ordinal, column] of table.columns.entries()) {
    if (column.isVirtual) continue;
    const values = columnOf(rowsWith([column.id]), codec.narrowReaderOf([ordinal]));
    if (values.length === 0) continue;
    yield* yieldIfDue(ports, rows.count);
    columns[column.id] = yield* yielder.through(describe(column.type, values));
    // Count the columns as work too, because compiling the reader takes time for each column of the table.
    sincePause += rows.count + table.columns.length;
    yield* yieldIfDue(ports, sincePause);
    sincePause %= PAUSE_ROWS.value;
  }
  const keys: KeyStatistics[] = [];
  for (const columnIds of keysOf(table)) {
    const read = codec.narrowReaderOf(columnIds.map((id) => ordinalOf(table, id)));
    const types = columnIds.map((id) => columnById(table, id).type);
    const values = decoded(rowsWith(columnIds), read);
    if (values.length === 0) continue;
    const distinct = yield* yielder.through(distinctRows(types, values, count));
    keys.push({ columnIds, distinct });
    yield* yieldIfDue(ports, rows.count);
  }
  return { rows: count, columns, keys, expressions };
}

function largeColumnsIn(rows: PackedRows): Set<number> {
  const ids = new Set<number>();
  for (let at = 0; at < rows.count && rows.hasReferences; at++)
    for (const { columnId } of referencesOf(rows.key(at), rows.value(at))) ids.add(columnId);
  return ids;
}

/** `read` decodes one column. */
function columnOf(rows: PackedRows, read: RowReader): Datum[] {
  const values = new Array<Datum>(rows.count);
  const row: Datum[] = [null];
  for (let at = 0; at < rows.count; at++) {
    read.readPacked(rows, at, row);
    values[at] = row[0] ?? null;
  }
  return values;
}

function decoded(rows: PackedRows, read: RowReader): Row[] {
  return Array.from({ length: rows.count }, (_, at) => {
    const row = new Array<Datum>(read.width);
    read.readPacked(rows, at, row);
    return row;
  });
}

/** Reads as many of the sampled rows again, with their large values, as fit in the memory of a sample. */
function* wholeSample(
  { kv, signal }: SamplePorts,
  rows: PackedRows,
  places: readonly number[],
): Steps<PackedRows> {
  const keys: Key[] = [];
  let bytes = 0;
  for (const at of [...places.keys()].sort((a, b) => (places[a] ?? 0) - (places[b] ?? 0))) {
    const key = rows.key(at);
    const size = wholeSize(key, rows.value(at));
    if (size > SAMPLE_BYTES_MAX.value) continue;
    bytes += size;
    if (bytes > SAMPLE_BYTES_MAX.value) break;
    keys.push(key);
  }
  keys.sort();
  const txn = kv.begin({ txnMaxBytes: 1, signal });
  try {
    return packRows(presentRows(keys, yield* wait(txn.getMany(keys, undefined))));
  } finally {
    txn.rollback();
  }
}

/** The expression of a partial or unfinished index can fail for some rows, so it is left out. */
function expressionsOf({ indexes }: TableDescriptor): IndexExpression[] {
  const all = indexes
    .filter(({ where, isBuilding }) => where === undefined && isBuilding !== true)
    .flatMap(({ columns }) => columns.flatMap(({ expression }) => expression ?? []));
  return [...new Map(all.map((each) => [each.sql, each])).values()].slice(0, EXPRESSIONS_MAX.value);
}

/** Returns no values if they are too large, or if the expression fails. */
function* evaluated(table: TableDescriptor, sql: string, rows: PackedRows): Work<Datum[]> {
  const { readRow } = codecOf(table);
  const step = Math.ceil(rows.count / EVALUATED_ROWS.value);
  const values: Datum[] = [];
  let bytes = 0;
  try {
    const valueOf = valueOfRow(table, sql);
    for (let i = 0; i < rows.count; i++) {
      if (scramble(i) % step !== 0) continue;
      const value = valueOf(readRow({ key: rows.key(i), value: rows.value(i) }));
      bytes += datumBytes(value);
      if (bytes > SAMPLE_BYTES_MAX.value) return [];
      values.push(value);
      yield 0;
    }
  } catch (error) {
    // The sample has committed rows, which the transaction that created the index may have deleted.
    if (error instanceof SqlError) return [];
    throw error;
  }
  return values;
}

/**
 * Samples one part of the table at a new snapshot. Returns the key at which the next part starts, or undefined at the
 * end.
 */
function* readPart(
  ports: SamplePorts,
  sample: Sample,
  open: (txn: KvReads) => KvCursor,
): Steps<Key | undefined> {
  const txn = ports.kv.begin({ txnMaxBytes: 1, signal: ports.signal });
  const cursor = open(txn);
  const end = sample.count + SNAPSHOT_ROWS.value;
  let sincePause = 0;
  try {
    for (let parts = yield* nextParts(cursor); parts; parts = yield* nextParts(cursor)) {
      for (const { rows, from, to } of parts) {
        for (let row = from; row < to; row++) sample.add(rows, row);
        sincePause += to - from;
        yield* yieldIfDue(ports, sincePause);
        sincePause %= PAUSE_ROWS.value;
        if (sample.count >= end && from < to) return keyAfter(rows.key(to - 1));
      }
    }
    return undefined;
  } finally {
    cursor.close();
    txn.rollback();
  }
}

function* yieldIfDue(ports: SamplePorts, rows: number): Steps<void> {
  if (rows >= PAUSE_ROWS.value) yield* wait(ports.pause());
  ports.signal.throwIfAborted();
}

/**
 * Returns the column sets that get multi-column statistics: each distinct prefix of two or more columns of an index, a
 * foreign key or a CREATE STATISTICS object.
 */
function keysOf({
  primary,
  indexes,
  foreignKeys,
  traits,
}: TableDescriptor): readonly (readonly number[])[] {
  const keys = [
    ...[primary, ...indexes]
      .filter(isPlainIndex)
      .map(({ columns }) => columns.map(({ columnId }) => columnId)),
    ...[...foreignKeys, ...(traits?.columnGroups ?? [])].map(({ columnIds }) => columnIds),
  ];
  const sets = keys
    .flatMap((ids) => ids.map((_, i) => [...new Set(ids.slice(0, i + 1))].sort((a, b) => a - b)))
    .filter((ids) => ids.length > 1);
  return [...new Map(sets.map((ids) => [ids.join(), ids])).values()].slice(0, KEYS_MAX.value);
}

/**
 * A Bernoulli sample of rows. The sampling rate is halved whenever the sample grows too large. The first row is always
 * kept.
 */
class Sample {
  count = 0;
  /** The hash that has selected each row of the sample. */
  places: number[] = [];
  #share = TWO_32;
  /** The rows are copied, because a slice would keep a much larger buffer alive. */
  #keys = new ByteWriter();
  #values = new ByteWriter();
  #keyStarts = [0];
  #valueStarts = [0];

  add(rows: PackedRows, at: number): void {
    // A hash makes the sample repeatable, without following periodic patterns in the data.
    const place = scramble(this.count++);
    if (place >= this.#share) return;
    this.#append(rows, at, place);
    const bytes = this.#keys.length + this.#values.length;
    if (this.places.length > SAMPLE_ROWS_MAX.value || bytes > SAMPLE_BYTES_MAX.value) this.#halve();
  }

  packed(): PackedRows {
    return new PackedRows({
      count: this.places.length,
      keys: this.#keys.buffer.latin1Slice(0, this.#keys.length),
      values: this.#values.view(),
      keyStarts: new Uint32Array(this.#keyStarts),
      valueStarts: new Uint32Array(this.#valueStarts),
    });
  }

  #append(rows: PackedRows, at: number, place: number): void {
    const from = rows.valueStarts[at] ?? 0;
    const to = rows.valueStarts[at + 1] ?? 0;
    const values = this.#values;
    values.reserve(to - from);
    values.length = copyBytes(rows.values, from, to, values.buffer, values.length);
    this.#keys.latin1(rows.key(at));
    this.#valueStarts.push(values.length);
    this.#keyStarts.push(this.#keys.length);
    this.places.push(place);
  }

  #halve(): void {
    const rows = this.packed();
    const { places } = this;
    this.#share /= 2;
    this.places = [];
    this.#keys.reset();
    this.#values = new ByteWriter();
    this.#keyStarts = [0];
    this.#valueStarts = [0];
    for (const [at, place] of places.entries())
      if (place < this.#share) this.#append(rows, at, place);
  }
}
