/**
 * Writes sorted rows into indexes that no statement uses yet, in many transactions. The next batch is collected while
 * earlier ones are committing. A load that outgrows what placement keeps in one range splits ranges ahead of itself.
 * A smaller load must not split, because later transactions would then commit in two phases.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { groupStartOf, tablePrefix, tableSpan } from '../../../base/kv/keyspace.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { KvRow, SessionTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { PackedRows, allOf } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The size at which a batch is committed, in staged parts (`bulkSizes.partBytes`). */
const BATCH_PARTS = threshold('load-batches.BATCH_PARTS', 3, 1);
/** The most indexes in a batch, which bounds the schema fences that its commit checks. */
const BATCH_INDEXES_MAX = threshold('load-batches.BATCH_INDEXES_MAX', 256, 1);
const IN_FLIGHT_MAX = threshold('load-batches.IN_FLIGHT_MAX', 3, 1);
/** The size after which the load continues in a new range, in staged parts. It is half of the default range size. */
const RANGE_PARTS = threshold('load-batches.RANGE_PARTS', 32, 1);
/** A partition group stays in one range up to this many times that size. */
const GROUP_FACTOR = 16;
/** The memory that an unpacked row takes beyond its key and value. */
const ENTRY_BYTES = 200;

export interface TableEntry extends KvRow {
  readonly tableId: number;
}

interface BatchPorts {
  readonly kv: KvClient;
  readonly signal: AbortSignal;
  /** Commits a batch, and retries as needed. Writing a batch twice gives the same result. */
  commit(batch: LoadBatch): Promise<void>;
  /** Returns the keys of the first splits, which give the rest of the load a range of its own. */
  boundsOf(batch: LoadBatch): readonly Key[];
}

export class LoadBatch {
  readonly packed: (readonly [tableId: number, rows: PackedRows])[] = [];
  readonly entries: TableEntry[] = [];
  bytes = 0;
  /** True once the load has ended, so that a failed commit need not be retried. */
  isAbandoned = false;

  get firstTableId(): number {
    return this.packed[0]?.[0] ?? must(this.entries[0]).tableId;
  }

  async writeTo(txn: SessionTxn, fenceOf?: (tableId: number) => TableFence): Promise<void> {
    for (const [tableId, rows] of this.packed) {
      const isBulk = rows.sizeOf(0, rows.count) >= bulkSizes.extentBytesMin.value / 4;
      await txn.putPacked(allOf(rows), fenceOf?.(tableId), isBulk);
    }
    for (const { key, value, tableId } of this.entries)
      await txn.put(key, value, fenceOf?.(tableId));
  }
}

export class LoadBatches {
  readonly #ports: BatchPorts;
  #next = new LoadBatch();
  /** The commits in flight, oldest first. */
  readonly #sent: { readonly batch: LoadBatch; readonly done: Promise<void> }[] = [];
  #rangeBytes = 0;
  /** The first key of the partition group of the latest rows. */
  #group: Key | undefined;
  #isFirst = true;
  /** The bytes that remain before the first split. Undefined until the first rows arrive. */
  #unsplitBytes: number | undefined;

  constructor(ports: BatchPorts) {
    this.#ports = ports;
  }

  *addPacked(tableId: number, rows: PackedRows): Steps<void> {
    const bytes = rows.sizeOf(0, rows.count);
    this.#count(tableId, bytes);
    const bytesMax = this.#maySplit ? RANGE_PARTS.value * bulkSizes.partBytes.value : Infinity;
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

  #count(tableId: number, bytes: number): void {
    this.#unsplitBytes ??= this.#ports.kv.cluster.unsplitLoadBytes(tableSpan(tableId));
    this.#unsplitBytes -= bytes;
  }

  get #maySplit(): boolean {
    return (this.#unsplitBytes ?? 0) < 0;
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
      const bytes = entry.key.length + entry.value.length;
      this.#count(entry.tableId, bytes);
      this.#next.bytes += bytes + ENTRY_BYTES;
    }
    yield* this.#sendIfFull();
  }

  *flush(): Steps<void> {
    yield* this.#send();
    yield* this.#settle(0);
  }

  *close(): Steps<void> {
    for (const { batch } of this.#sent) batch.isAbandoned = true;
    yield* wait(Promise.allSettled(this.#sent.map(({ done }) => done)));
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
    const isLarge = bytes >= batchBytes();
    if (isLarge && this.#isFirst && this.#maySplit) {
      // A large load gets its own range, so that it does not delay the writes to live tables.
      this.#isFirst = false;
      yield* this.#settle(0);
      const group = groupStartOf(tablePrefix(this.#next.firstTableId));
      for (const key of group === undefined ? this.#ports.boundsOf(this.#next) : [group])
        yield* this.#splitAt(key);
    }
    if (isLarge || packed.length >= BATCH_INDEXES_MAX.value) yield* this.#send();
  }

  *#send(): Steps<void> {
    if (this.#next.bytes === 0) return;
    // A huge row takes the memory of all batches, so nothing else is in flight or being collected beside it.
    const isHuge = this.#next.bytes > IN_FLIGHT_MAX.value * batchBytes();
    yield* this.#settle(isHuge ? 0 : IN_FLIGHT_MAX.value - 1);
    const done = this.#ports.commit(this.#next);
    // Avoid an unhandled rejection. `#settle` reports the error.
    done.catch(() => undefined);
    this.#sent.push({ batch: this.#next, done });
    this.#next = new LoadBatch();
    if (isHuge) yield* this.#settle(0);
  }

  *#settle(count: number): Steps<void> {
    while (this.#sent.length > count) yield* wait(this.#sent.shift()?.done);
  }
}

function batchBytes(): number {
  return BATCH_PARTS.value * bulkSizes.partBytes.value;
}

/** Replaces the first `length` bytes of every key. The values are shared. */
export function withPrefix(rows: PackedRows, length: number, prefix: string): PackedRows {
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
