/**
 * Loads the rows and index entries of unpublished tables, in one pass over the backup and in many transactions. Rows
 * stay packed, and only the table id in their keys changes. No other transaction uses the tables, and writing a batch
 * twice gives the same result, so a batch is simply repeated if its commit is ambiguous.
 */
import { must } from '../../base/assert.ts';
import { bulkSizes } from '../../base/bulk-sizes.ts';
import type { BackupSnapshot } from '../../base/kv/backups.ts';
import { groupStartOf, indexPrefix, tablePrefix } from '../../base/kv/keyspace.ts';
import type { KvClient, TableFence } from '../../base/kv/kv-client.ts';
import { KvError, SchemaMismatch } from '../../base/kv/kv-errors.ts';
import { PackedRows, allOf, unpacked } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import { keyAfter, prefixSpan } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { indexesOf } from '../objects/database/contents.ts';
import { LOADING_VERSION } from '../objects/table/indexes/unpublished-tables.ts';
import type { NewIds } from './new-ids.ts';
import type { TableLoad } from './restore-plan.ts';
import type { TableEntry } from './translated-rows.ts';
import { RowTranslator, needsTranslation } from './translated-rows.ts';

/** The size at which a batch is committed, in staged parts (`bulkSizes.partBytes`). */
const BATCH_PARTS = 3;
/** The most indexes in a batch, which bounds the schema fences that its commit checks. */
const BATCH_INDEXES_MAX = 256;
const IN_FLIGHT_MAX = 3;
/** The size after which the load continues in a new range, in staged parts. It is half of the default range size. */
const RANGE_PARTS = 32;
/** A partition group stays in one range up to this many times that size. */
const GROUP_FACTOR = 16;
/** The most rows that are decoded between two yields. */
const DECODED_ROWS = 500;
/** The memory that an unpacked row takes beyond its key and value. */
const ENTRY_BYTES = 200;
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
  const batches = new Batches(ports);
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
        for (let from = 0; from < rows.count; from += DECODED_ROWS) {
          const stored = unpacked({ rows, from, to: Math.min(from + DECODED_ROWS, rows.count) });
          yield* batches.addEntries(yield* translator.translate(table, stored));
          yield* wait(ports.pause());
        }
      } else {
        const moved = withPrefix(rows, tablePrefix(before.id).length, tablePrefix(after.id));
        yield* batches.addPacked(after.id, moved);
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

function indexLoadsOf(table: TableLoad): IndexLoad[] {
  const { before } = table;
  const isTranslated = needsTranslation(table);
  return (isTranslated ? [before.primary] : indexesOf(before)).map(({ id }) => {
    const span = prefixSpan(indexPrefix(before.id, id));
    return { span, table, isPrimary: id === before.primary.id, isTranslated };
  });
}

/** Replaces the first `length` bytes of every key. The values are shared. */
function withPrefix(rows: PackedRows, length: number, prefix: string): PackedRows {
  const { count, values, valueStarts } = rows;
  const old = Buffer.from(rows.keys, 'latin1');
  const head = Buffer.from(prefix, 'latin1');
  const keys = Buffer.allocUnsafe(old.length + count * Math.max(0, head.length - length));
  const keyStarts = new Uint32Array(count + 1);
  let at = 0;
  for (let row = 0; row < count; row++) {
    for (let i = 0; i < head.length; i++) keys[at++] = head[i] ?? 0;
    const end = rows.keyStarts[row + 1] ?? 0;
    for (let i = (rows.keyStarts[row] ?? 0) + length; i < end; i++) keys[at++] = old[i] ?? 0;
    keyStarts[row + 1] = at;
  }
  return new PackedRows({ count, keys: keys.latin1Slice(0, at), keyStarts, values, valueStarts });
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

class Batch {
  readonly packed: (readonly [tableId: number, rows: PackedRows])[] = [];
  readonly entries: TableEntry[] = [];
  bytes = 0;

  get firstTableId(): number {
    return this.packed[0]?.[0] ?? must(this.entries[0]).tableId;
  }
}

/** Collects the next batch while earlier ones are committing. */
class Batches {
  readonly #ports: LoadPorts;
  #next = new Batch();
  /** The commits in flight, oldest first. */
  readonly #sent: Promise<void>[] = [];
  #rangeBytes = 0;
  /** The first key of the partition group of the latest rows. */
  #group: Key | undefined;
  #isFirst = true;
  #isClosed = false;

  constructor(ports: LoadPorts) {
    this.#ports = ports;
  }

  *addPacked(tableId: number, rows: PackedRows): Steps<void> {
    const bytes = rows.sizeOf(0, rows.count);
    const bytesMax = RANGE_PARTS * bulkSizes.partBytes;
    const group = groupStartOf(tablePrefix(tableId));
    if (group !== undefined && group !== this.#group && this.#rangeBytes >= bytesMax)
      yield* this.#continueAt(group);
    this.#group = group;
    this.#next.packed.push([tableId, rows]);
    this.#next.bytes += bytes;
    this.#rangeBytes += bytes;
    const isFull = this.#rangeBytes >= bytesMax * (group === undefined ? 1 : GROUP_FACTOR);
    yield* isFull ? this.#continueAt(keyAfter(rows.key(rows.count - 1))) : this.#sendIfFull();
  }

  /** Starts a new range for the rows from `key` on. */
  *#continueAt(key: Key): Steps<void> {
    this.#rangeBytes = 0;
    yield* this.flush();
    yield* this.#splitAt(key);
  }

  *addEntries(entries: readonly TableEntry[]): Steps<void> {
    for (const entry of entries) {
      this.#next.entries.push(entry);
      this.#next.bytes += entry.key.length + entry.value.length + ENTRY_BYTES;
    }
    yield* this.#sendIfFull();
  }

  *flush(): Steps<void> {
    yield* this.#send();
    yield* this.#settle(0);
  }

  *close(): Steps<void> {
    this.#isClosed = true;
    yield* wait(Promise.allSettled(this.#sent));
  }

  /** Splits where there are no rows yet. A range does not split while a large transaction commits in it (RANGE-2). */
  *#splitAt(key: Key): Steps<void> {
    const { kv, signal } = this.#ports;
    try {
      yield* wait(kv.splitAt(key, signal, true));
    } catch (error) {
      // The range's leader splits it later if it grows too large.
      if (!(error instanceof KvError) || signal.aborted) throw error;
    }
  }

  *#sendIfFull(): Steps<void> {
    const { bytes, packed } = this.#next;
    const isLarge = bytes >= BATCH_PARTS * bulkSizes.partBytes;
    if (isLarge && this.#isFirst) {
      // A large load gets its own range, so that it does not delay the writes to live tables.
      this.#isFirst = false;
      yield* this.#settle(0);
      const start = tablePrefix(this.#next.firstTableId);
      yield* this.#splitAt(groupStartOf(start) ?? start);
    }
    if (isLarge || packed.length >= BATCH_INDEXES_MAX) yield* this.#send();
  }

  *#send(): Steps<void> {
    if (this.#next.bytes === 0) return;
    yield* this.#settle(IN_FLIGHT_MAX - 1);
    const done = this.#commit(this.#next);
    // Avoid an unhandled rejection. `#settle` reports the error.
    done.catch(() => undefined);
    this.#sent.push(done);
    this.#next = new Batch();
  }

  *#settle(count: number): Steps<void> {
    while (this.#sent.length > count) yield* wait(this.#sent.shift());
  }

  async #commit({ packed, entries, firstTableId }: Batch): Promise<void> {
    const { kv, signal } = this.#ports;
    for (let tries = 1; !this.#isClosed; tries++) {
      const txn = kv.begin({ txnMaxBytes: Infinity, signal });
      try {
        // A commit reports a changed fence as a conflict. A read tells that the load was discarded.
        if (tries > 1) await txn.get(indexPrefix(firstTableId, 0), loading(firstTableId));
        for (const [tableId, rows] of packed) {
          const isBulk = rows.sizeOf(0, rows.count) >= bulkSizes.extentBytesMin / 4;
          await txn.putPacked(allOf(rows), loading(tableId), isBulk);
        }
        for (const { key, value, tableId } of entries) await txn.put(key, value, loading(tableId));
        await txn.commit();
        return;
      } catch (error) {
        if (error instanceof SchemaMismatch) throw loadWasDiscarded();
        if (!(error instanceof KvError)) throw error;
        const isTemporary = error.code === 'unavailable' || error.code === 'overloaded';
        const mayPass = error.retry !== 'never' || error.ambiguous || isTemporary;
        if (mayPass && tries < TRIES_MAX && !signal.aborted) continue;
        // The outcome of the restore is certain, whatever became of this batch.
        throw error.ambiguous ? new KvError('unavailable', error.message, {}, error) : error;
      } finally {
        txn.rollback();
      }
    }
  }
}
