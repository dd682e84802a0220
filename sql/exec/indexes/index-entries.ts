/** Computes the entries of a new index for all table rows that a transaction sees, sorted by key. */
import { must } from '../../../base/assert.ts';
import type { PackedPart, PackedRows } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import type { DetailContext } from '../constraints/constraint-details.ts';
import { uniqueIndexBuildFailure } from '../constraints/constraint-details.ts';
import { EntrySorter } from './entry-sorter.ts';
import type { ExecPorts } from '../operator.ts';
import { Yielder } from '../operator.ts';
import { eachPart } from '../tables/packed-parts.ts';
import type { IndexEntry } from '../tables/table-codec.ts';
import { type IndexCodec, codecOf } from '../tables/table-codec.ts';
import { emptyRow } from '../tables/table-writer.ts';
import { BULK_STEPS, noteSteps, stepsDone } from '../../../base/work-budget.ts';

export interface EntryPorts extends ExecPorts {
  readonly kv: KvClient;
  readonly format: DetailContext;
  /** Reports how many table rows have been scanned so far. */
  readonly onProgress?: (index: IndexCodec, rowCount: number) => void;
}

/** Entries count as work, because a row may have thousands of them in an inverted index. */
const ENTRY_STEPS = 20;

/**
 * Passes the sorted entries to `visit` in batches. If a unique index has a duplicate key, stops visiting and throws
 * 23505.
 */
export function* eachSortedEntries(
  reads: KvReads,
  index: IndexCodec,
  ports: EntryPorts,
  visit: (entries: PackedRows) => Steps<void>,
): Steps<void> {
  const codec = codecOf(index.table);
  const [span, fence] = [codec.span, codec.fenceFor(index.ordinals)];
  const sorter = new EntrySorter(index.prefix, ports);
  const yielder = new Yielder(ports);
  const add = (rest: string, value: string): void => sorter.add(rest, value);
  try {
    let rowCount = 0;
    yield* eachPart(reads.scan(span, fence), function* (part): Steps<void> {
      for (let { from } = part; from < part.to;) {
        const to = visitEntries(index, { rows: part.rows, from, to: part.to }, add);
        yield* sorter.spillIfFull();
        yield* yielder.after(to - from);
        from = to;
      }
      rowCount += part.to - part.from;
      ports.onProgress?.(index, rowCount);
    });
    const keys = new DuplicateFinder();
    for (let entries = yield* sorter.next(); entries; entries = yield* sorter.next()) {
      if (index.index.isUnique) keys.add(entries);
      if (keys.first === undefined) yield* visit(entries);
      yield* yielder.after(entries.count);
    }
    if (keys.first !== undefined) throw yield* duplicate(reads, index, keys.first, ports.format);
  } finally {
    sorter.close();
  }
}

/**
 * Calls `visit` for each index entry of the given rows, with its key (without the index prefix) and its value. Stops
 * early after much work, and returns the position of the next row.
 */
export function visitEntries(
  index: IndexCodec,
  { rows, from, to }: PackedPart,
  visit: (rest: string, value: string) => void,
): number {
  const codec = codecOf(index.table);
  const { readPacked } = codec.readerOf(index.ordinals);
  const row = emptyRow(index.table);
  const endSteps = stepsDone() + BULK_STEPS.value;
  let i = from;
  for (; i < to && stepsDone() < endSteps; i++) {
    readPacked(rows, i, row);
    const pieces = codec.piecesOfPacked(rows, i);
    const value = index.entryValue(row, pieces);
    for (const rest of index.keySuffixes(row, pieces)) {
      noteSteps(ENTRY_STEPS);
      visit(rest, value);
    }
  }
  return i;
}

/** Finds duplicate keys in a sorted stream of index entries. */
class DuplicateFinder {
  /** The duplicate entry with the lowest value, which belongs to the first such row in primary key order. */
  first: IndexEntry | undefined;
  #before: PackedRows | undefined;
  #key: Key | undefined;

  add(entries: PackedRows): void {
    for (let i = 0; i < entries.count; i++) {
      const key = entries.key(i);
      if (key === this.#key) {
        const rows = i === 0 ? must(this.#before) : entries;
        const value = rows.value((i === 0 ? rows.count : i) - 1);
        if (this.first === undefined || value.compare(this.first.value) < 0)
          this.first = { key, value };
      }
      this.#key = key;
    }
    this.#before = entries;
  }
}

function* duplicate(
  reads: KvReads,
  { table, index }: IndexCodec,
  entry: IndexEntry,
  format: DetailContext,
): Steps<SqlError> {
  const codec = codecOf(table);
  const key = codec.keyOfEntry(entry);
  const value = must(yield* wait(reads.get(key, codec.fence)));
  return uniqueIndexBuildFailure(table, index, codec.readRow({ key, value }), format);
}
