/**
 * The rows that a transaction has most recently locked or read by key, with their values. A statement often changes a
 * row that an earlier statement has locked, or inserts a reference to a row that one has read. It then needs no further
 * request to read, check or lock that row.
 *
 * A value is used only at the snapshot and schema version at which it was read, so it is what a snapshot read would
 * return. COMMIT still validates the read, and verifies that a lock was not lost (TXN-6).
 */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableFence } from '../../../base/kv/kv-client.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { includes } from '../../../base/kv/lock-strength.ts';

/** The limits on the rows that one transaction keeps. The oldest rows are dropped first. */
const ROWS_MAX = 128;
const BYTES_MAX = 64 << 10;

interface KnownRow {
  readonly key: Key;
  /** The committed value, without the transaction's own writes. */
  readonly value: Uint8Array | undefined;
  /** Undefined if the row was read without a lock. */
  readonly strength: LockStrength | undefined;
  readonly table: TableFence;
}

export class KnownRows {
  #rows: KnownRow[] = [];
  #bytes = 0;
  #ts: Timestamp | undefined;

  /** Records the row's value at the snapshot `ts`. */
  add(row: KnownRow, ts: Timestamp): void {
    const bytes = bytesOf(row);
    if (bytes > BYTES_MAX) return;
    if (ts !== this.#ts) {
      this.#rows = [];
      this.#bytes = 0;
      this.#ts = ts;
    }
    while (this.#rows.length >= ROWS_MAX || this.#bytes + bytes > BYTES_MAX) {
      this.#bytes -= bytesOf(must(this.#rows.shift()));
    }
    this.#rows.push(row);
    this.#bytes += bytes;
  }

  /**
   * Returns the values at `ts` if all the keys are known, and otherwise undefined. With a `strength`, they must also be
   * locked with at least that strength.
   */
  find(
    keys: readonly Key[],
    { tableId, version }: TableFence,
    ts: Timestamp | undefined,
    strength?: LockStrength,
  ): (Uint8Array | undefined)[] | undefined {
    if (ts !== this.#ts || keys.length > this.#rows.length) return undefined;
    const values: (Uint8Array | undefined)[] = [];
    for (const key of keys) {
      const row = this.#rows.findLast((each) => each.key === key);
      if (row?.table.tableId !== tableId || row.table.version !== version) return undefined;
      if (strength !== undefined && !includes(row.strength, strength)) return undefined;
      values.push(row.value);
    }
    return values;
  }
}

function bytesOf({ key, value }: KnownRow): number {
  return key.length + (value?.length ?? 0);
}
