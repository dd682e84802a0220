/**
 * Sorts the stored row changes of a feed into the order of delivery: by commit timestamp, then truncates, deletes,
 * updates and inserts, each by table and key. A consumer that applies them one by one then never has two rows with the
 * same unique key. Large transactions spill to scratch files.
 *
 * Changes of one kind arrive in key order, so it sorts runs of them: consecutive changes of one kind in one
 * transaction.
 */
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { SortedSpool, type SpoolFormat } from '../../base/collections/sorted-spool.ts';
import { rankOfChange, type FeedChange } from '../../base/kv/kv-feed.ts';
import type { ScratchFiles } from '../../base/scratch.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { threshold } from '../../base/thresholds.ts';

/** The number of hexadecimal digits in a timestamp. */
const TS_DIGITS = 14;
/** The estimated memory of a change, apart from its key and values. */
const CHANGE_BYTES = 200;
/** A batch ends after a run, so runs are a fraction of its size. */
const RUNS_PER_BATCH = threshold('row-order.RUNS_PER_BATCH', 8, 1);

function sortKeyOf(ts: number): Key {
  return ts.toString(16).padStart(TS_DIGITS, '0') as Key;
}

function rankOf({ value, old }: FeedChange): number {
  // A truncate has neither value. It takes the place of the descriptor that caused it.
  const [hasValue, hasOld] = [value !== undefined, old !== undefined];
  return rankOfChange(hasValue || hasOld, hasValue, hasOld);
}

interface Run {
  readonly rank: number;
  readonly changes: [FeedChange, ...FeedChange[]];
  bytes: number;
}

function sizeOf({ key, value, old }: FeedChange): number {
  return CHANGE_BYTES + key.length + (value?.length ?? 0) + (old?.length ?? 0);
}

const IN_DELIVERY_ORDER: SpoolFormat<Run> = {
  keyOf: ({ rank, changes: [{ ts, key }] }) => `${sortKeyOf(ts)}${rank}${key}` as Key,
  sizeOf: ({ bytes }) => bytes,
  write(out, { rank, changes, bytes }) {
    out.u8(rank);
    out.f64(changes[0].ts);
    out.varint(bytes);
    out.varint(changes.length);
    for (const { key, value, old } of changes) {
      out.key(key);
      out.value(value);
      out.value(old);
    }
  },
  read(reader) {
    const rank = reader.u8();
    const [ts, bytes, count] = [reader.f64() as Timestamp, reader.varint(), reader.varint()];
    const read = (): FeedChange => {
      return { key: reader.key(), ts, value: reader.value(), old: reader.value() };
    };
    const changes: Run['changes'] = [read()];
    while (changes.length < count) changes.push(read());
    return { rank, changes, bytes };
  },
};

/** A change with neither an old nor a new value stands for a truncate of the table to which its key belongs. */
export class RowOrder {
  readonly #spool: SortedSpool<Run>;
  /** The runs since the last `flush`, and for each rank the one that can still grow. */
  #runs: Run[] = [];
  readonly #open: (Run | undefined)[] = [];

  constructor(scratch: ScratchFiles | undefined) {
    const memoryBytes = bulkSizes.feedSpoolBytes.value;
    this.#spool = new SortedSpool(IN_DELIVERY_ORDER, { scratch, memoryBytes });
  }

  /**
   * Between two calls of `cut`, a transaction's changes of one rank must ascend by key, and leave out none that comes
   * later.
   */
  push(change: FeedChange, rank = rankOf(change)): void {
    const run = this.#open[rank];
    if (
      run?.changes[0].ts === change.ts &&
      run.bytes < bulkSizes.feedBatchBytes.value / RUNS_PER_BATCH.value
    ) {
      run.changes.push(change);
      run.bytes += sizeOf(change);
    } else this.#runs.push((this.#open[rank] = { rank, changes: [change], bytes: sizeOf(change) }));
  }

  get isEmpty(): boolean {
    return this.#spool.isEmpty;
  }

  cut(): void {
    this.#open.fill(undefined);
  }

  /** Makes the pushed changes available to `take`. */
  flush(): Promise<void> {
    const runs = this.#runs;
    this.#runs = [];
    this.cut();
    return this.#spool.add(runs);
  }

  /** Removes one batch of the changes at or below `upTo`. None at or below the returned `resolved` remains. */
  async take(upTo: Timestamp): Promise<{ changes: FeedChange[]; resolved: Timestamp }> {
    const { items, nextKey } = await this.#spool.take(
      sortKeyOf(upTo + 1),
      bulkSizes.feedBatchBytes.value,
    );
    const firstLeft = nextKey === undefined ? upTo + 1 : parseInt(nextKey.slice(0, TS_DIGITS), 16);
    const changes: FeedChange[] = [];
    for (const run of items) changes.push(...run.changes);
    return { changes, resolved: (firstLeft - 1) as Timestamp };
  }

  close(): void {
    this.#spool.close();
  }
}
