/**
 * Caches the rows that a gateway without a replica has read under a read lease (TXN-38). A table has no version within
 * its lease, so a row that was read at one timestamp of the lease is the answer at any other. The cache needs no
 * invalidation: after a write, the next lease begins above the timestamps of the old entries.
 */
import { LruCache } from '../../../base/lru-cache.ts';
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Values } from './known-rows.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The heap memory of an entry apart from its key and value. */
const ENTRY_BYTES = 160;
/** A row that would take a larger share of the cache is not kept. */
const ROW_SHARE_MAX = threshold('leased-rows.ROW_SHARE_MAX', 1 / 1000, 0.00001);

/** A snapshot read of a table, with the interval of a lease that contains the snapshot. */
export interface LeasedRead {
  readonly keys: readonly Key[];
  readonly ts: Timestamp;
  /** The schema version that the leader would check. */
  readonly version: number;
  readonly since: Timestamp;
  readonly until: Timestamp;
}

interface Row {
  readonly ts: Timestamp;
  readonly version: number;
  /** A copy with one byte in each character. A buffer would keep the whole network frame alive. */
  readonly value: string | undefined;
  readonly bytes: number;
}

export class LeasedRows extends LruCache<Key, Row> {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    super(Infinity);
    this.#bytesMax = bytesMax;
  }

  /** Returns the values of all keys, or undefined if one of them is not cached. */
  find({ keys, version, since, until }: LeasedRead): Values | undefined {
    const values: (Uint8Array | undefined)[] = [];
    for (const key of keys) {
      const row = this.get(key);
      if (row?.version !== version || row.ts < since || row.ts > until) return undefined;
      values.push(row.value === undefined ? undefined : Buffer.from(row.value, 'latin1'));
    }
    return values;
  }

  keep({ keys, ts, version }: LeasedRead, values: Values): void {
    for (const [i, key] of keys.entries()) {
      const found = values[i];
      const bytes = ENTRY_BYTES + key.length + (found?.length ?? 0);
      if (bytes > this.#bytesMax * ROW_SHARE_MAX.value) continue;
      const value =
        found && Buffer.from(found.buffer, found.byteOffset, found.length).toString('latin1');
      this.set(key, { ts, version, value, bytes });
      this.#bytes += bytes;
      this.mayEvict ||= this.#bytes * 2 > this.#bytesMax;
      while (this.#bytes > this.#bytesMax) this.evictOldest();
    }
  }

  protected override onRemoved({ bytes }: Row): void {
    this.#bytes -= bytes;
  }
}
