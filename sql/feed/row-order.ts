/**
 * Sorts the stored row changes of a feed into the order of delivery: by commit timestamp, then truncates, deletes,
 * updates and inserts, each by table and key. A consumer that applies them one by one then never has two rows with the
 * same unique key. Large transactions spill to scratch files.
 */
import { bulkSizes } from '../../src/base/bulk-sizes.ts';
import type { ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import { SortedSpool, type SpoolFormat } from '../../src/base/collections/sorted-spool.ts';
import type { FeedChange } from '../../src/base/kv/kv-feed.ts';
import type { ScratchFiles } from '../../src/base/scratch.ts';
import type { Key } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';

/** The number of hexadecimal digits in a timestamp. */
const TS_DIGITS = 14;

function sortKeyOf(ts: number): Key {
  return ts.toString(16).padStart(TS_DIGITS, '0') as Key;
}

function rankOf({ value, old }: FeedChange): number {
  if (value === undefined) return old === undefined ? 0 : 1;
  return old === undefined ? 3 : 2;
}

function writeValue(out: ByteWriter, value: Uint8Array | undefined): void {
  out.u8(Number(value !== undefined));
  if (value !== undefined) out.bytes(value);
}

function readValue(reader: ByteReader): Uint8Array | undefined {
  return reader.u8() === 1 ? reader.bytes() : undefined;
}

const IN_DELIVERY_ORDER: SpoolFormat<FeedChange> = {
  keyOf: (change) => `${sortKeyOf(change.ts)}${rankOf(change)}${change.key}` as Key,
  sizeOf: ({ key, value, old }) => 2 * key.length + (value?.length ?? 0) + (old?.length ?? 0),
  write(out, { key, ts, value, old }) {
    out.key(key);
    out.f64(ts);
    writeValue(out, value);
    writeValue(out, old);
  },
  read: (reader) => ({
    key: reader.key(),
    ts: reader.f64() as Timestamp,
    value: readValue(reader),
    old: readValue(reader),
  }),
};

/** A change with neither an old nor a new value stands for a truncate of the table to which its key belongs. */
export class RowOrder {
  readonly #spool: SortedSpool<FeedChange>;

  constructor(scratch: ScratchFiles | undefined) {
    const memoryBytes = bulkSizes.feedSpoolBytes;
    this.#spool = new SortedSpool(IN_DELIVERY_ORDER, { scratch, memoryBytes });
  }

  add(changes: readonly FeedChange[]): Promise<void> {
    return this.#spool.add(changes);
  }

  /** Removes one batch of the changes at or below `upTo`. None at or below the returned `resolved` remains. */
  async take(upTo: Timestamp): Promise<{ changes: FeedChange[]; resolved: Timestamp }> {
    const { items, nextKey } = await this.#spool.take(
      sortKeyOf(upTo + 1),
      bulkSizes.feedBatchBytes,
    );
    const firstLeft = nextKey === undefined ? upTo + 1 : parseInt(nextKey.slice(0, TS_DIGITS), 16);
    return { changes: items, resolved: (firstLeft - 1) as Timestamp };
  }

  close(): void {
    this.#spool.close();
  }
}
