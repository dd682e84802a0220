/**
 * The deletions and primary key changes that a transaction makes while it has cursors open. A cursor knows its row only
 * by the key that it has read. WHERE CURRENT OF follows that key through these changes, so that it finds the same row
 * and never a later row with the same key.
 */
import { must } from '../../../base/assert.ts';
import { type Key, detachedKey } from '../../../base/span.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { Row } from '../../types/datum.ts';
import { rowBytes } from '../../types/datum-size.ts';
import { codecOf } from './table-codec.ts';

/** Beyond this size, the log forgets its changes and keeps only the range of their keys. */
const LOG_BYTES_MAX = 16 << 20;
const ENTRY_BYTES = 160;

interface KeyChange {
  readonly position: number;
  readonly tableId: number;
  readonly from: Key;
  /** The values of the new primary key, or undefined for a deletion. */
  readonly to: Row | undefined;
}

/** The changes of one table that the log has forgotten. */
interface Forgotten {
  readonly lastPosition: number;
  readonly least: Key;
  readonly greatest: Key;
}

export class KeyChanges {
  /** Increases with each change and each new cursor. A savepoint records it. */
  position = 0;
  /** The ids of the tables whose rows an open cursor may be on. */
  #watched: ReadonlySet<number> = new Set();
  #changes: KeyChange[] = [];
  readonly #byKey = new Map<Key, KeyChange[]>();
  readonly #forgotten = new Map<number, Forgotten>();
  #bytes = 0;

  watch(tableIds: ReadonlySet<number>): void {
    this.#watched = tableIds;
    if (tableIds.size > 0) return;
    this.#clear();
    this.#forgotten.clear();
  }

  isWatched({ id }: TableDescriptor): boolean {
    return this.#watched.has(id);
  }

  /** Records the write of the row with key `from`. `after` is the updated row, or undefined for a deletion. */
  add(table: TableDescriptor, from: Key, after: Row | undefined): void {
    if (!this.isWatched(table)) return;
    const codec = codecOf(table);
    if (after !== undefined && codec.primaryKey(after) === from) return;
    const to = after && codec.primaryOrdinals.map((ordinal) => after[ordinal] ?? null);
    const change = { position: ++this.position, tableId: table.id, from: detachedKey(from), to };
    if (this.#bytes >= LOG_BYTES_MAX) this.#forget();
    this.#bytes += bytesOf(change);
    this.#changes.push(change);
    this.#byKey.getOrInsert(change.from, []).push(change);
  }

  /**
   * Returns the primary key values that a row has now, given those that it had at the position `since`. `wrote` tells
   * whether the transaction may have written a key.
   */
  follow(
    table: TableDescriptor,
    values: Row,
    since: number,
    wrote: (key: Key) => boolean,
  ): Row | 'deleted' | 'forgotten' {
    const codec = codecOf(table);
    let key = codec.keyOfValues(values);
    const lost = this.#forgotten.get(table.id);
    const mayBeLost =
      lost && lost.lastPosition > since && key >= lost.least && key <= lost.greatest;
    if (mayBeLost === true && wrote(key)) return 'forgotten';
    for (let [current, at] = [values, since]; ;) {
      const next = this.#byKey.get(key)?.find(({ position }) => position > at);
      if (next === undefined) return current;
      if (next.to === undefined) return 'deleted';
      [current, at, key] = [next.to, next.position, codec.keyOfValues(next.to)];
    }
  }

  rollbackTo(position: number): void {
    while ((this.#changes.at(-1)?.position ?? 0) > position) {
      const change = must(this.#changes.pop());
      const ofKey = must(this.#byKey.get(change.from));
      ofKey.pop();
      if (ofKey.length === 0) this.#byKey.delete(change.from);
      this.#bytes -= bytesOf(change);
    }
  }

  #forget(): void {
    for (const { tableId, from, position } of this.#changes) {
      const { least = from, greatest = from } = this.#forgotten.get(tableId) ?? {};
      this.#forgotten.set(tableId, {
        lastPosition: position,
        least: from < least ? from : least,
        greatest: from > greatest ? from : greatest,
      });
    }
    this.#clear();
  }

  #clear(): void {
    this.#changes = [];
    this.#byKey.clear();
    this.#bytes = 0;
  }
}

function bytesOf({ from, to }: KeyChange): number {
  return ENTRY_BYTES + from.length + (to === undefined ? 0 : rowBytes(to));
}
