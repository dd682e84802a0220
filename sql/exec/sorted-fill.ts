/**
 * The quick way to fill an index beside those who write to its table: the entries of one snapshot, sorted, in batches that each
 * commit as a transaction of that snapshot. Writers keep the index's entries from before the snapshot on (index-build.ts), so
 * whoever makes one of these obsolete, or takes its key, writes that key. A batch has read the span of its keys: it commits
 * only if nobody has written there since, and then all its entries are still right. What loses is left to index-filler.ts.
 */
import { must } from '../../src/base/assert.ts';
import { eachMaybe } from '../../src/base/maybe-promise.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { keyAfter, prefixEnd } from '../../src/base/span.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvClient, KvReads, KvTxn, SessionTxn, TableFence } from '../../src/kv/kv-client.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import type { EntryPorts } from './index-entries.ts';
import { eachSortedEntries } from './index-entries.ts';
import type { IndexCodec, IndexEntry } from './table-codec.ts';
import { codecOf } from './table-codec.ts';

/** Of keys. */
const BATCH_BYTES = 2 << 20;

export interface FillPorts extends EntryPorts {
  readonly kv: KvClient;
}

interface Batch {
  readonly txn: KvTxn;
  /** Reads without its writes. */
  readonly before: KvReads;
  readonly start: Key;
  end: Key;
  bytes: number;
}

/** Returns the spans of the index that it has not filled, in order. */
export function* fillSorted(ports: FillPorts, index: IndexCodec): Steps<readonly Span[]> {
  const reads = ports.kv.begin({ txnMaxBytes: 0, signal: ports.signal });
  const batches = new Batches(ports, reads, codecOf(index.table).fence);
  try {
    yield* eachSortedEntries(reads, index, ports, (entries) => batches.add(entries));
    yield* batches.send();
    yield* batches.settle();
    return batches.lost;
  } catch (error) {
    if (!isLoss(error)) throw error;
    return [{ start: index.prefix, end: prefixEnd(index.prefix) }];
  } finally {
    yield* batches.close();
    reads.rollback();
  }
}

/** Whether a transaction that is begun anew may succeed. */
export function isLoss(error: unknown): boolean {
  return (
    error instanceof KvError &&
    (error.retry !== 'never' || error.ambiguous || error.code === 'too_old')
  );
}

/** One is filled while the one before commits. */
class Batches {
  readonly lost: Span[] = [];
  readonly #ports: FillPorts;
  readonly #reads: SessionTxn;
  readonly #fence: TableFence;
  #open: Batch | undefined;
  /** Of the last that has ended. */
  #end: Key | undefined;
  #sent = Promise.resolve();

  constructor(ports: FillPorts, reads: SessionTxn, fence: TableFence) {
    this.#ports = ports;
    this.#reads = reads;
    this.#fence = fence;
  }

  *add(entries: readonly IndexEntry[]): Steps<void> {
    const batch = (this.#open ??= this.#begin(must(entries[0]).key));
    batch.end = keyAfter(must(entries.at(-1)).key);
    yield* wait(
      eachMaybe(entries, ({ key, value }) => {
        batch.bytes += key.length;
        return batch.txn.put(key, value, this.#fence);
      }),
    );
    if (batch.bytes >= BATCH_BYTES) yield* this.send();
  }

  *send(): Steps<void> {
    yield* this.settle();
    if (this.#open === undefined) return;
    this.#sent = this.#commit(this.#open);
    // `settle` hears of it.
    this.#sent.catch(() => undefined);
    this.#open = undefined;
  }

  settle(): Steps<void> {
    return wait(this.#sent);
  }

  *close(): Steps<void> {
    this.#open?.txn.rollback();
    yield* wait(this.#sent.catch(() => undefined));
  }

  #begin(start: Key): Batch {
    const { kv, signal } = this.#ports;
    const txn = kv.begin({ txnMaxBytes: Infinity, signal, asOf: must(this.#reads.snapshotTs) });
    return { txn, before: txn.view(), start, end: start, bytes: 0 };
  }

  async #commit({ txn, before, start, end }: Batch): Promise<void> {
    try {
      const cursor = before.scan({ start, end }, this.#fence);
      while ((await cursor.next()) !== undefined);
      await txn.commit();
    } catch (error) {
      if (!isLoss(error)) throw error;
      // Neighbours become one: each is looked at for every row of the table.
      const joined = this.lost.at(-1)?.end === this.#end ? this.lost.pop() : undefined;
      this.lost.push({ start: joined?.start ?? start, end });
    } finally {
      this.#end = end;
      txn.rollback();
    }
  }
}
