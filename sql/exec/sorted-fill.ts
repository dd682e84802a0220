/**
 * The quick way to fill an index beside those who write to its table: the entries of one snapshot, sorted, in batches that each
 * commit as a transaction of that snapshot. Writers keep the index's entries from before the snapshot on (index-build.ts), so
 * whoever makes one of these obsolete, or takes its key, writes that key. A batch leaves out the keys that have been written
 * since, and commits only if no other is (`putUnchanged`): then all its entries are still right. Batches that lose get smaller
 * until they win; where they do not, the rest is left to index-filler.ts.
 */
import { must } from '../../src/base/assert.ts';
import { bulkSizes } from '../../src/base/bulk-sizes.ts';
import type { PackedPart, PackedRows } from '../../src/base/packed-rows.ts';
import { allOf, cutParts } from '../../src/base/packed-rows.ts';
import { reached } from '../../src/base/probe.ts';
import type { Key } from '../../src/base/span.ts';
import { keyAfter } from '../../src/base/span.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvClient, SessionTxn } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import type { EntryPorts } from './index-entries.ts';
import { eachSortedEntries } from './index-entries.ts';
import type { IndexCodec } from './table-codec.ts';
import { codecOf } from './table-codec.ts';

/** Of a staged part: with their lengths, keys and values of a batch make one. */
const BATCH_SHARE = 0.75;
/** On their way at a time: each waits for the disks twice. */
const SENT_MAX = 3;
/** In a row; a batch has one entry long before. */
const LOSSES_MAX = 16;
/** So much larger is the batch behind one that has won. */
const GROWTH = 1.25;

export interface FillPorts extends EntryPorts {
  readonly kv: KvClient;
}

export interface SortedFill {
  /** From here on the index has not been filled; undefined: all of it has. */
  readonly rest: Key | undefined;
  /** Some entries were left to who has written their keys. */
  readonly hasLeftOut: boolean;
}

export function* fillSorted(ports: FillPorts, index: IndexCodec): Steps<SortedFill> {
  const reads = ports.kv.begin({ txnMaxBytes: 0, signal: ports.signal });
  const batches = new Batches(ports, reads, index);
  try {
    yield* eachSortedEntries(reads, index, ports, (entries) => batches.add(entries));
    yield* batches.send();
    yield* batches.settle(0);
    return { rest: undefined, hasLeftOut: batches.hasLeftOut };
  } catch (error) {
    yield* batches.close();
    if (!isLoss(error)) throw error;
    return { rest: batches.rest, hasLeftOut: batches.hasLeftOut };
  } finally {
    reads.rollback();
  }
}

/** Whether a transaction that is begun anew may succeed. */
export function isLoss(error: unknown): error is KvError {
  return (
    error instanceof KvError &&
    (error.retry !== 'never' || error.ambiguous || error.code === 'too_old')
  );
}

/** Entries on their way, up to `end`. */
interface Sent {
  readonly end: Key;
  readonly done: Promise<void>;
}

/** Entries gather while those before them commit. */
class Batches {
  /** All entries below it are done with. */
  rest: Key;
  hasLeftOut = false;
  readonly #ports: FillPorts;
  readonly #reads: SessionTxn;
  readonly #index: IndexCodec;
  #gathered: PackedPart[] = [];
  #bytes = 0;
  #rowsMax = Infinity;
  /** Oldest first. */
  readonly #sent: Sent[] = [];
  #isClosed = false;

  constructor(ports: FillPorts, reads: SessionTxn, index: IndexCodec) {
    this.rest = index.prefix;
    this.#ports = ports;
    this.#reads = reads;
    this.#index = index;
  }

  *add(entries: PackedRows): Steps<void> {
    this.#gathered.push(allOf(entries));
    this.#bytes += entries.keys.length + entries.values.length;
    if (this.#bytes >= bulkSizes.partBytes * BATCH_SHARE) yield* this.send();
  }

  *send(): Steps<void> {
    const last = this.#gathered.at(-1);
    if (last === undefined) return;
    yield* this.settle(SENT_MAX - 1);
    const done = this.#commitAll(this.#gathered);
    // `settle` hears of it.
    done.catch(() => undefined);
    this.#sent.push({ end: keyAfter(last.rows.key(last.to - 1)), done });
    this.#gathered = [];
    this.#bytes = 0;
  }

  /** Until so many are left. */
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
        // Under another schema, or at a snapshot that is gone, none will win.
        const mayWin = isLoss(error) && (error.code === 'conflict' || error.ambiguous);
        if (!mayWin || ++losses === LOSSES_MAX) throw error;
        reached('index: a sorted batch was tried again');
        const count = batch.reduce((sum, { from, to }) => sum + to - from, 0);
        this.#rowsMax = Math.ceil(count / 2 ** losses);
      }
      await this.#ports.pause();
    }
  }

  async #commit(entries: readonly PackedPart[]): Promise<void> {
    const { kv, signal } = this.#ports;
    const txn = kv.begin({ txnMaxBytes: Infinity, signal, asOf: must(this.#reads.snapshotTs) });
    try {
      const isAll = await txn.putUnchanged(entries, codecOf(this.#index.table).fence);
      if (!isAll) this.hasLeftOut = true;
      await txn.commit();
    } finally {
      txn.rollback();
    }
  }
}
