/**
 * The fast path of an online index build. It sorts the index entries of one snapshot and writes them in batches, each
 * as a transaction at that snapshot.
 *
 * Concurrent writers have maintained the index since before the snapshot (index-build.ts). So any transaction that
 * makes one of these entries obsolete, or takes its key, writes that key. A batch omits the keys that have been written
 * since the snapshot, and commits only if none of its other keys is written meanwhile (`putUnchanged`). Its entries are
 * then all still correct.
 *
 * A batch that hits a conflict is retried with fewer entries. If that keeps failing, index-filler.ts completes the
 * index.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { PackedPart, PackedRows } from '../../../base/packed-rows.ts';
import { allOf, cutParts } from '../../../base/packed-rows.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { EntryPorts } from './index-entries.ts';
import { eachSortedEntries } from './index-entries.ts';
import type { IndexCodec } from '../tables/table-codec.ts';
import { codecOf } from '../tables/table-codec.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Target size of a batch's keys and values, as a fraction of `partBytes`. With their length fields they then fill about
 * one staged part.
 */
const BATCH_SHARE = 0.75;
/** The most batches in flight at a time. They overlap because each waits for two disk syncs. */
const IN_FLIGHT_MAX = threshold('sorted-fill.IN_FLIGHT_MAX', 3, 1);
/** The most consecutive failed commits before giving up. The batch has shrunk to a single entry long before that. */
const CONFLICTS_MAX = 16;
/** Factor by which the batch size grows after a successful commit. */
const GROWTH = 1.25;

export interface SortedFill {
  /** The index key from which entries still have to be written. Undefined if the whole index has been filled. */
  readonly rest: Key | undefined;
  /** Whether any entries were omitted because concurrent transactions had written their keys. */
  readonly hasLeftOut: boolean;
}

export function* fillSorted(ports: EntryPorts, index: IndexCodec): Steps<SortedFill> {
  const reads = ports.kv.begin({ txnMaxBytes: 0, signal: ports.signal });
  const batches = new Batches(ports, reads, index);
  try {
    yield* eachSortedEntries(reads, index, ports, (entries) => batches.add(entries));
    yield* batches.send();
    yield* batches.settle(0);
    return { rest: undefined, hasLeftOut: batches.hasLeftOut };
  } catch (error) {
    yield* batches.close();
    if (!isRetryableAbort(error)) throw error;
    return { rest: batches.rest, hasLeftOut: batches.hasLeftOut };
  } finally {
    reads.rollback();
  }
}

/** Whether the transaction failed with an error after which a new attempt may succeed. */
export function isRetryableAbort(error: unknown): error is KvError {
  return (
    error instanceof KvError &&
    // The session keeps its other locks, so a retry would close the same cycle.
    error.code !== 'deadlock' &&
    (error.retry !== 'never' || error.ambiguous || error.code === 'too_old')
  );
}

/** A batch in flight. Its keys are all below `end`. */
interface Sent {
  readonly end: Key;
  readonly done: Promise<void>;
}

/** Pipelines the commits: the next batch is collected while earlier ones are committing. */
class Batches {
  /** All entries below this key have been committed or deliberately omitted. */
  rest: Key;
  hasLeftOut = false;
  readonly #ports: EntryPorts;
  readonly #reads: SessionTxn;
  readonly #index: IndexCodec;
  #gathered: PackedPart[] = [];
  #bytes = 0;
  #rowsMax = Infinity;
  /** The batches in flight, oldest first. */
  readonly #sent: Sent[] = [];
  #isClosed = false;

  constructor(ports: EntryPorts, reads: SessionTxn, index: IndexCodec) {
    this.rest = index.prefix;
    this.#ports = ports;
    this.#reads = reads;
    this.#index = index;
  }

  *add(entries: PackedRows): Steps<void> {
    this.#gathered.push(allOf(entries));
    this.#bytes += entries.keys.length + entries.values.length;
    if (this.#bytes >= bulkSizes.partBytes.value * BATCH_SHARE) yield* this.send();
  }

  *send(): Steps<void> {
    const last = this.#gathered.at(-1);
    if (last === undefined) return;
    yield* this.settle(IN_FLIGHT_MAX.value - 1);
    const done = this.#commitAll(this.#gathered);
    // Avoid an unhandled rejection. `settle` reports the error later.
    done.catch(() => undefined);
    this.#sent.push({ end: keyAfter(last.rows.key(last.to - 1)), done });
    this.#gathered = [];
    this.#bytes = 0;
  }

  /** Waits for the oldest batches until at most `count` are in flight. */
  *settle(count: number): Steps<void> {
    for (const { end, done } of this.#sent.slice(0, Math.max(0, this.#sent.length - count))) {
      yield* wait(done);
      this.#sent.shift();
      this.rest = end;
    }
  }

  *close(): Steps<void> {
    this.#isClosed = true;
    yield* wait(Promise.allSettled(this.#sent.map(({ done }) => done)));
  }

  async #commitAll(entries: readonly PackedPart[]): Promise<void> {
    for (let left = entries, losses = 0; left.length > 0 && !this.#isClosed;) {
      const [batch, others] = cutParts(left, this.#rowsMax);
      try {
        await this.#commit(batch);
        left = others;
        losses = 0;
        this.#rowsMax = Math.ceil(this.#rowsMax * GROWTH);
      } catch (error) {
        // A retry cannot succeed if the schema has changed or the snapshot is too old.
        const mayWin = isRetryableAbort(error) && (error.code === 'conflict' || error.ambiguous);
        if (!mayWin || ++losses === CONFLICTS_MAX) throw error;
        reached('index: a sorted batch was retried');
        const count = batch.reduce((sum, { from, to }) => sum + to - from, 0);
        this.#rowsMax = Math.ceil(count / 2 ** losses);
      }
      await this.#ports.pause();
    }
  }

  async #commit(entries: readonly PackedPart[]): Promise<void> {
    const { kv, signal } = this.#ports;
    const asOf = must(this.#reads.snapshotTs);
    const txn = kv.begin({ txnMaxBytes: Infinity, signal, asOf });
    try {
      const isAll = await txn.putUnchanged(entries, codecOf(this.#index.table).fence);
      if (!isAll) this.hasLeftOut = true;
      await txn.commit();
    } finally {
      txn.rollback();
    }
  }
}
