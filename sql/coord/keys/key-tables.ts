/** The stored form of etcd's keys: the rows of `coord.kv` with their lease index, and the rows of `coord.kv_state`. */
import { must } from '../../../base/assert.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { tablePrefix } from '../../../base/kv/keyspace.ts';
import type { KvRow, KvVersion } from '../../../base/kv/kv-txn.ts';
import { pointSpan, type Key, type Span } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { indexSpan, type IndexCodec, type TableCodec } from '../../exec/tables/table-codec.ts';
import type { Row } from '../../types/datum.ts';
import type { KeyRange, KeyValue } from './key-requests.ts';
import type { RowTxn } from '../../../base/kv/row-programs.ts';

/** Stands for the revision of the running transaction, which is known only after its commit. */
export const UNCOMMITTED = -1;
export const NO_BYTES: Uint8Array = Buffer.alloc(0);

/** Returns a copy that shares no memory with other buffers. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  if (bytes.length === 0) return NO_BYTES;
  const copy = Buffer.alloc(bytes.length);
  copy.set(bytes);
  return copy;
}

export interface KeyCodecs {
  readonly keys: TableCodec;
  readonly state: TableCodec;
  readonly leases: TableCodec;
}

export function isOpenEnded({ rangeEnd }: KeyRange): boolean {
  return rangeEnd.length === 1 && rangeEnd[0] === 0;
}

export class KeyTables implements KeyCodecs {
  readonly keys: TableCodec;
  readonly state: TableCodec;
  readonly leases: TableCodec;
  /** The key of the revision row (ETCD-1). Only its version timestamp matters. */
  readonly revisionKey: Key;
  readonly revisionValue: Uint8Array;
  /** The key of the row that has the revision of the last compaction. */
  readonly compactedKey: Key;
  readonly #byLease: IndexCodec;
  readonly #readKey: (row: KvRow) => Row;
  readonly #readLease: (row: KvRow) => Row;

  /** Returns `known` if it has the same versions of the tables. */
  static reusing(known: KeyTables | undefined, codecs: KeyCodecs): KeyTables {
    const isSame =
      known?.keys === codecs.keys && known.state === codecs.state && known.leases === codecs.leases;
    return isSame ? known : new KeyTables(codecs);
  }

  constructor({ keys, state, leases }: KeyCodecs) {
    this.keys = keys;
    this.state = state;
    this.leases = leases;
    this.revisionKey = state.primaryKey(['revision', null]);
    this.revisionValue = state.encodeValue(['revision', null]);
    this.compactedKey = state.primaryKey(['compacted', null]);
    this.#readKey = keys.narrowReaderOf([0]);
    this.#readLease = keys.narrowReaderOf([4]);
    this.#byLease = must(keys.indexes.find(({ index }) => index.name === 'kv_lease_idx'));
  }

  /** The span of all three tables. */
  get span(): Span {
    const ids = [this.keys, this.state, this.leases].map(({ table }) => table.id);
    return { start: tablePrefix(Math.min(...ids)), end: tablePrefix(Math.max(...ids) + 1) };
  }

  rowKey(key: Uint8Array): Key {
    return this.keys.primaryKey([key]);
  }

  spanOf(range: KeyRange): Span {
    const start = this.rowKey(range.key);
    if (range.rangeEnd.length === 0) return pointSpan(start);
    const end = isOpenEnded(range) ? this.keys.span.end : this.rowKey(range.rangeEnd);
    return { start, end: end < start ? start : end };
  }

  /** The span of a lease's entries in the index of `coord.kv`. */
  leaseSpan(lease: bigint): Span {
    const bound = { values: [lease], isInclusive: true };
    return indexSpan(this.#byLease.prefix, this.#byLease.columns, bound, bound);
  }

  decode(key: Key, { value, ts }: KvVersion): KeyValue {
    const row = this.keys.readRow({ key, value });
    const modRevision = ts ?? UNCOMMITTED;
    return {
      key: row[0] as Uint8Array,
      createRevision: row[2] === null ? modRevision : Number(row[2]),
      modRevision,
      version: Number(row[3]),
      value: row[1] as Uint8Array,
      lease: (row[4] as bigint | null) ?? 0n,
    };
  }

  keyOf(key: Key): Uint8Array {
    return this.#readKey({ key, value: NO_BYTES })[0] as Uint8Array;
  }

  leaseOf(row: KvRow): bigint {
    return (this.#readLease(row)[0] as bigint | null) ?? 0n;
  }

  /** Returns the revision of the last compaction, or -1 if there was none. */
  decodeCompacted(value: Uint8Array | undefined): number {
    const row: KvRow | undefined = value && { key: this.compactedKey, value };
    return Number((row && this.state.readRow(row)[1]) ?? -1);
  }

  encodeCompacted(revision: number): Uint8Array {
    return this.state.encodeValue(['compacted', BigInt(revision)]);
  }

  /** Writes a key's row and index entry. The caller must also write the revision row. */
  *put(txn: RowTxn, key: Key, next: KeyValue, previousLease: bigint): Steps<void> {
    const { createRevision, lease } = next;
    const row = [
      next.key,
      asBuffer(next.value),
      createRevision === UNCOMMITTED ? null : BigInt(createRevision),
      BigInt(next.version),
      lease === 0n ? null : lease,
    ];
    const { fence } = this.keys;
    yield* wait(txn.put(key, this.keys.encodeValue(row), fence));
    if (lease === previousLease) return;
    if (previousLease !== 0n) yield* wait(txn.delete(this.#entry(key, previousLease).key, fence));
    if (lease === 0n) return;
    const entry = this.#entry(key, lease);
    yield* wait(txn.put(entry.key, entry.value, fence));
  }

  /** Deletes a key's row and index entry. The caller must also write the revision row. */
  *delete(txn: RowTxn, key: Key, lease: bigint): Steps<void> {
    yield* wait(txn.delete(key, this.keys.fence));
    if (lease !== 0n) yield* wait(txn.delete(this.#entry(key, lease).key, this.keys.fence));
  }

  #entry(key: Key, lease: bigint): KvRow {
    const row: Row = [null, null, null, null, lease];
    return must(this.#byLease.entry(row, this.keys.piecesOfKey(key)));
  }
}
