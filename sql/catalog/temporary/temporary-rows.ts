/**
 * The rows and index entries of a session's temporary tables, held in memory. States are immutable, so a snapshot can
 * be taken and restored without copying rows. Values are stored as binary strings, which need a third of the memory of
 * a Buffer.
 */
import type { SortedMapState } from '../../../base/collections/sorted-map.ts';
import {
  SortedMap,
  entryAt,
  getIn,
  moveNext,
  movePrevious,
  positionOf,
} from '../../../base/collections/sorted-map.ts';
import type { Key, Span } from '../../../base/span.ts';
import { indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { KvCursor, KvRow, ScanOptions } from '../../../base/kv/kv-txn.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The memory overhead of an entry, in addition to its key and value. */
const ENTRY_BYTES = 64;
const BATCH_ROWS = threshold('temporary-rows.BATCH_ROWS', 500, 1);
const BATCH_BYTES = threshold('temporary-rows.BATCH_BYTES', 1 << 20, 32);

/** The entries and size of each index that has been written to, by the index's key prefix. */
export type RowsState = ReadonlyMap<
  Key,
  { readonly entries: SortedMapState<string>; readonly bytes: number }
>;

export const NO_ROWS: RowsState = new Map();

export class TemporaryRows {
  #state = NO_ROWS;
  /** The indexes that have changed since `#state` was taken. */
  readonly #changed = new Map<Key, { readonly entries: SortedMap<string>; bytes: number }>();

  state(): RowsState {
    if (this.#changed.size === 0) return this.#state;
    const state = new Map(this.#state);
    for (const [prefix, { entries, bytes }] of this.#changed) {
      state.set(prefix, { entries: entries.state(), bytes });
    }
    this.restore(state);
    return state;
  }

  restore(state: RowsState): void {
    this.#state = state;
    this.#changed.clear();
  }

  /** Drops every index whose prefix `isKept` rejects. */
  keep(isKept: (prefix: Key) => boolean): void {
    this.restore(new Map([...this.state()].filter(([prefix]) => isKept(prefix))));
  }

  get(key: Key): Uint8Array | undefined {
    const changed = this.#changed.get(prefixOf(key));
    return changed === undefined ? valueIn(this.#state, key) : bytesOf(changed.entries.get(key));
  }

  /** Checks whether a key has the same value as in an earlier state, or is absent in both. */
  isUnchangedSince(earlier: RowsState, key: Key): boolean {
    const prefix = prefixOf(key);
    const textIn = (state: RowsState): string | undefined =>
      getIn(state.get(prefix)?.entries ?? [], key);
    const changed = this.#changed.get(prefix);
    return (
      textIn(earlier) === (changed === undefined ? textIn(this.#state) : changed.entries.get(key))
    );
  }

  /** Sets the key's value, or deletes the key if `value` is undefined. */
  set(key: Key, value: Uint8Array | undefined): void {
    const prefix = prefixOf(key);
    let index = this.#changed.get(prefix);
    if (index === undefined) {
      const { entries = [], bytes = 0 } = this.#state.get(prefix) ?? {};
      index = { entries: SortedMap.from(entries), bytes };
      this.#changed.set(prefix, index);
    }
    index.bytes += entryBytes(key, value) - entryBytes(key, index.entries.get(key));
    if (value === undefined) index.entries.delete(key);
    else index.entries.set(flat(key), textOf(value));
  }
}

export function entryBytes(key: Key, value: { readonly length: number } | undefined): number {
  return value === undefined ? 0 : ENTRY_BYTES + key.length + value.length;
}

/** Returns the total size of the indexes whose prefix is in `span`, or of all indexes if there is no span. */
export function bytesIn(state: RowsState, span?: Span): number {
  let sum = 0;
  for (const [prefix, { bytes }] of state) {
    if (span === undefined || (prefix >= span.start && prefix < span.end)) sum += bytes;
  }
  return sum;
}

export function valueIn(state: RowsState, key: Key): Uint8Array | undefined {
  return bytesOf(getIn(state.get(prefixOf(key))?.entries ?? [], key));
}

/** Scans a span, which must lie within one index. */
export function scanIn(
  state: RowsState,
  { start, end }: Span,
  options: ScanOptions = {},
): KvCursor {
  const { reverse = false, limit = Infinity } = options;
  const entries = state.get(prefixOf(start))?.entries ?? [];
  const position = positionOf(entries, reverse ? end : start);
  const move = reverse ? movePrevious : moveNext;
  if (reverse) move(entries, position);
  const next = (): readonly KvRow[] | undefined => {
    const rows: KvRow[] = [];
    for (
      let bytes = 0;
      rows.length < Math.min(limit, BATCH_ROWS.value) && bytes < BATCH_BYTES.value;
    ) {
      const entry = entryAt(entries, position);
      if (entry === undefined || entry[0] < start || entry[0] >= end) break;
      rows.push({ key: entry[0] as Key, value: Buffer.from(entry[1], 'latin1') });
      bytes += entry[1].length;
      move(entries, position);
    }
    return rows.length === 0 ? undefined : rows;
  };
  return { next, close: () => undefined };
}

function prefixOf(key: Key): Key {
  return indexPrefixOf(key) ?? key;
}

function bytesOf(text: string | undefined): Uint8Array | undefined {
  return text === undefined ? undefined : Buffer.from(text, 'latin1');
}

function textOf({ buffer, byteOffset, byteLength }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).latin1Slice();
}

/**
 * Copies a key into a flat string. V8 may represent a key as a rope or as a slice, which would keep larger strings
 * alive.
 */
function flat(key: Key): string {
  return Buffer.from(key, 'latin1').latin1Slice();
}
