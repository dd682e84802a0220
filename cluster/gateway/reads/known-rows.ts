/**
 * The rows that a transaction has most recently locked or read by key, with their values. A statement often changes a
 * row that an earlier statement has locked, or inserts a reference to a row that one has read. It then needs no further
 * request to read, check or lock that row.
 *
 * Each value has the interval of snapshots for which its reply is valid, and its schema version. It is used only within
 * both, so it is what a snapshot read would return. COMMIT still validates the read, and verifies the lock (TXN-6).
 */
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableFence } from '../../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { includes } from '../../../base/kv/lock-strength.ts';
import { appended } from '../../../base/short-list.ts';
import type { SpillOptions } from '../writes/page-store.ts';
import type { Validity } from '../access/validity.ts';
import { isValidAt } from '../access/validity.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The values of some keys, with undefined for a key that has no row. */
export type Values = readonly (Uint8Array | undefined)[];

/** The limits on the rows that one transaction keeps. The oldest rows are dropped first. */
const ROWS_MAX = threshold('known-rows.ROWS_MAX', 128, 1);
const BYTES_MAX = threshold('known-rows.BYTES_MAX', 64 << 10, 100);
/** The limits once the transaction has fetched or locked rows ahead of their use. */
const AHEAD_ROWS_MAX = threshold('known-rows.AHEAD_ROWS_MAX', 4096, 2);
const AHEAD_BYTES_MAX = threshold('known-rows.AHEAD_BYTES_MAX', 1 << 20, 200);
/** The rows of a larger request are not kept, because they would displace the others. */
export const KEPT_KEYS_MAX = threshold('known-rows.KEPT_KEYS_MAX', 64, 1);
const ROW_OVERHEAD_BYTES = 200;

type Room = SpillOptions['shared'];

interface KnownRow extends Validity {
  /** The committed value, without the transaction's own writes. */
  readonly value: Uint8Array | undefined;
  readonly table: TableFence;
  /** Undefined if the row was read without a lock. */
  readonly strength: LockStrength | undefined;
}

export class KnownRows {
  #rows: Map<Key, KnownRow> | undefined;
  #bytes = 0;
  #isEnlarged = false;
  /** The node's memory for transactions. It pays for the rows once the limits are enlarged. */
  #room: Room;
  #chargedBytes = 0;

  constructor(room: Room) {
    this.#room = room;
  }

  /** Whether rows that are fetched or locked ahead of their use can be kept. */
  get mayEnlarge(): boolean {
    return this.#room === undefined || this.#room.freeBytes >= AHEAD_BYTES_MAX.value;
  }

  get isEmpty(): boolean {
    return this.#rows === undefined;
  }

  enlarge(): void {
    this.#isEnlarged = true;
  }

  /** Prepares for rows that are fetched ahead of their use. Returns false if so many cannot be kept. */
  makeRoom(count: number): boolean {
    if (count <= KEPT_KEYS_MAX.value) return true;
    if (count > AHEAD_ROWS_MAX.value || !this.mayEnlarge) return false;
    this.enlarge();
    return true;
  }

  /** Like `addAll`, but ignores the rows of a large request. */
  add(
    keys: readonly Key[],
    values: Values,
    table: TableFence,
    since: Timestamp,
    until = since,
    strength?: LockStrength,
  ): void {
    if (keys.length <= KEPT_KEYS_MAX.value)
      this.addAll(keys, values, table, since, until, strength);
  }

  addAll(
    keys: readonly Key[],
    values: Values,
    table: TableFence,
    since: Timestamp,
    until = since,
    strength?: LockStrength,
  ): void {
    const isEnlarged = this.#isEnlarged && (this.#room === undefined || this.#room.freeBytes > 0);
    const bytesMax = isEnlarged ? AHEAD_BYTES_MAX.value : BYTES_MAX.value;
    const rows = (this.#rows ??= new Map<Key, KnownRow>());
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      const value = values[i];
      const bytes = bytesOf(key, value);
      if (bytes > bytesMax) continue;
      const known = rows.get(key);
      if (known !== undefined) {
        // A read adds nothing to a known row, and must not hide its lock.
        if (strength === undefined && isValid(known, table, since)) continue;
        this.#delete(key);
      }
      rows.set(key, { value, table, since, until, strength });
      this.#bytes += bytes;
    }
    const rowsMax = isEnlarged ? AHEAD_ROWS_MAX.value : ROWS_MAX.value;
    if (rows.size > rowsMax || this.#bytes > bytesMax) this.#evict(rows, rowsMax, bytesMax);
    if (this.#isEnlarged) this.#charge(this.#bytes + rows.size * ROW_OVERHEAD_BYTES);
  }

  #charge(bytes: number): void {
    if (this.#room !== undefined) this.#room.freeBytes -= bytes - this.#chargedBytes;
    this.#chargedBytes = bytes;
  }

  #evict(rows: ReadonlyMap<Key, KnownRow>, rowsMax: number, bytesMax: number): void {
    // An iterator steps over all deleted entries, so many rows are dropped at a time.
    const share = 7 / 8;
    for (const key of rows.keys()) {
      if (rows.size <= rowsMax * share && this.#bytes <= bytesMax * share) break;
      this.#delete(key);
    }
  }

  /**
   * Returns the values at `ts` if all the keys are known, and otherwise undefined. With a `strength`, they must also be
   * locked with at least that strength.
   */
  find(
    keys: readonly Key[],
    table: TableFence,
    ts: Timestamp | undefined,
    strength?: LockStrength,
  ): Values | undefined {
    if (this.#rows === undefined || ts === undefined) return undefined;
    let values: (Uint8Array | undefined)[] = [];
    for (const key of keys) {
      const row = this.#rows.get(key);
      if (row === undefined || !isValid(row, table, ts)) return undefined;
      if (strength !== undefined && !includes(row.strength, strength)) return undefined;
      values = appended(values, row.value);
    }
    return values;
  }

  forget(keys: Iterable<Key>): void {
    for (const key of keys) this.#delete(key);
  }

  clear(): void {
    this.#rows = undefined;
    this.#bytes = 0;
    this.#charge(0);
  }

  /** Returns the memory. A reply that arrives after the transaction has ended charges nothing. */
  close(): void {
    if (this.#isEnlarged) this.clear();
    this.#room = undefined;
  }

  #delete(key: Key): void {
    const row = this.#rows?.get(key);
    if (row === undefined) return;
    this.#bytes -= bytesOf(key, row.value);
    this.#rows?.delete(key);
  }
}

function isValid(row: KnownRow, { tableId, version }: TableFence, ts: Timestamp): boolean {
  return row.table.tableId === tableId && row.table.version === version && isValidAt(row, ts);
}

function bytesOf(key: Key, value: Uint8Array | undefined): number {
  return key.length + (value?.length ?? 0);
}
