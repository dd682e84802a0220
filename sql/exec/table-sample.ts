/**
 * ANALYZE: goes through all rows of a table to count them, keeps some of them, and estimates from those. At snapshots of its
 * own, so that nobody's writes are in conflict with having looked; each for a part of the table, so that none grows old.
 */
import type { PackedRows } from '../../src/base/packed-rows.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { keyAfter } from '../../src/base/span.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvClient, KvCursor, KvReads, KvRow } from '../../src/kv/kv-client.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isPlainIndex } from '../catalog/descriptors.ts';
import type { ColumnStatistics, KeyStatistics, TableStatistics } from '../catalog/statistics.ts';
import type { ExecPorts } from './operator.ts';
import { nextParts } from './packed-parts.ts';
import { describeColumn, distinctRows } from './sample-statistics.ts';
import { codecOf, columnById, ordinalOf } from './table-codec.ts';

/** What is kept, at most. */
const SAMPLE_ROWS_MAX = 16_384;
const SAMPLE_BYTES_MAX = 16 << 20;
const KEYS_MAX = 16;
/** Rows that are read at one snapshot, and between two pauses. */
const SNAPSHOT_ROWS = 100_000;
const PAUSE_ROWS = 2000;
const TWO_32 = 2 ** 32;

interface SamplePorts extends Pick<ExecPorts, 'signal' | 'pause'> {
  readonly kv: KvClient;
}

/** Undefined: there are no rows. `own`: what a table is read from that the cluster does not have. */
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
      (txn) => own?.scan(span, codec.fence) ?? txn.scan(span, undefined),
    );
  }
  const { count, rows } = sample;
  if (count === 0) return undefined;
  const columns: Record<number, ColumnStatistics> = {};
  let sincePause = 0;
  for (const [ordinal, column] of table.columns.entries()) {
    const read = codec.narrowReaderOf([ordinal]);
    const values = rows.map((row) => read(row)[0] ?? null);
    yield* giveWay(ports, rows.length);
    columns[column.id] = describeColumn(column, values, count);
    // Making the reader takes time for each column of the table.
    sincePause += rows.length + table.columns.length;
    yield* giveWay(ports, sincePause);
    sincePause %= PAUSE_ROWS;
  }
  const keys: KeyStatistics[] = [];
  for (const columnIds of keysOf(table)) {
    const read = codec.narrowReaderOf(columnIds.map((id) => ordinalOf(table, id)));
    const types = columnIds.map((id) => columnById(table, id).type);
    keys.push({ columnIds, distinct: distinctRows(types, rows.map(read), count) });
    yield* giveWay(ports, rows.length);
  }
  return { rows: count, columns, keys };
}

/** Where the next part begins; undefined: this was the last. */
function* readPart(
  ports: SamplePorts,
  sample: Sample,
  open: (txn: KvReads) => KvCursor,
): Steps<Key | undefined> {
  const txn = ports.kv.begin({ txnMaxBytes: 1, signal: ports.signal });
  const cursor = open(txn);
  const end = sample.count + SNAPSHOT_ROWS;
  let sincePause = 0;
  try {
    for (let parts = yield* nextParts(cursor); parts; parts = yield* nextParts(cursor)) {
      for (const { rows, from, to } of parts) {
        for (let row = from; row < to; row++) sample.add(rows, row);
        sincePause += to - from;
        yield* giveWay(ports, sincePause);
        sincePause %= PAUSE_ROWS;
        if (sample.count >= end && from < to) return keyAfter(rows.key(to - 1));
      }
    }
    return undefined;
  } finally {
    cursor.close();
    txn.rollback();
  }
}

function* giveWay(ports: SamplePorts, rows: number): Steps<void> {
  if (rows >= PAUSE_ROWS) yield* wait(ports.pause());
  ports.signal.throwIfAborted();
}

/** The first two and more columns of indexes, foreign keys and CREATE STATISTICS, each set once. */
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
  return [...new Map(sets.map((ids) => [ids.join(), ids])).values()].slice(0, KEYS_MAX);
}

/** Each row with the same likelihood, which is halved whenever there is too much. The first one always stays. */
class Sample {
  count = 0;
  rows: (KvRow & { readonly place: number })[] = [];
  #bytes = 0;
  #share = TWO_32;

  add(rows: PackedRows, at: number): void {
    const place = scattered(this.count++);
    if (place >= this.#share) return;
    const key = rows.key(at);
    const value = rows.value(at);
    // NB: copies, since both may be parts of much more.
    const copy = Buffer.from(key, 'latin1').toString('latin1') as Key;
    this.rows.push({ key: copy, value: Buffer.from(value), place });
    this.#bytes += key.length + value.length;
    if (this.rows.length <= SAMPLE_ROWS_MAX && this.#bytes <= SAMPLE_BYTES_MAX) return;
    this.#share /= 2;
    this.rows = this.rows.filter((row) => row.place < this.#share);
    this.#bytes = this.rows.reduce((sum, row) => sum + row.key.length + row.value.length, 0);
  }
}

/** The same numbers every time, and no two rows in step with them. */
function scattered(index: number): number {
  let mixed = Math.imul(index ^ (index >>> 16), 0x21f0aaad);
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97);
  return (mixed ^ (mixed >>> 15)) >>> 0;
}
