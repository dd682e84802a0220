/**
 * Turns the writes of a commit into those of its rows and of their large values. A large row gives up values
 * (`separated`), and a value that the new version no longer references gets tombstones. Both have the commit's
 * timestamp, so garbage collection removes a value with the last version that references it.
 *
 * The dropped references come from the version that a write replaces. When the log is replayed after a crash or a Raft
 * snapshot, the store may have a newer version instead. It then has the tombstones too (RANGE-9): a checkpoint writes
 * pieces before rows, and a snapshot reads them after rows.
 */
import { TABLES_SPAN, indexPrefixOf } from '../../../base/kv/keyspace.ts';
import type { LargeValue } from '../../../base/kv/value-references.ts';
import { referencesOf, separated } from '../../../base/kv/value-references.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, keyAfter, prefixSpan, spansOverlap } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { must } from '../../../base/assert.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Engine } from '../../engine/engine.ts';
import { DamagedEntry, ignoreDamagedEntry } from '../../engine/engine.ts';
import { readEntries } from '../../engine/read-entries.ts';
import { STORED_END, headSpan, keyOfHead } from '../mvcc-key.ts';
import type { MvccWrite, VersionInfo } from '../mvcc-types.ts';
import { PIECE_BYTES, isPieceKey, pieceKeysOf, pieceSpanOf, rowKeyOf } from './piece-keys.ts';

export interface SplitWrites {
  /** In key order, if the commit's writes were. */
  readonly pieces: readonly MvccWrite[];
  readonly rows: readonly MvccWrite[];
}

export class LargeWrites {
  /** The prefixes of the primary indexes that may have large values. Writes to others need no look at the old row. */
  readonly #indexes: Set<Key>;
  /** True if damage has hidden some of those indexes. */
  readonly #isIncomplete: boolean;

  /** Finds the indexes with one seek for each. */
  static async open(engine: Engine): Promise<LargeWrites> {
    const indexes = new Set<Key>();
    try {
      for (let from = keyAfter(KEY_MAX); ;) {
        const { start, end } = headSpan({ start: from, end: STORED_END });
        const [entry] = await readEntries(engine.iterate(start, end, { limit: 1 }));
        if (entry === undefined) return new LargeWrites(indexes, false);
        const index = must(indexPrefixOf(rowKeyOf(keyOfHead(entry[0]))));
        indexes.add(index);
        from = must(pieceSpanOf(prefixSpan(index))).end;
      }
    } catch (error) {
      ignoreDamagedEntry(error);
      return new LargeWrites(indexes, true);
    }
  }

  private constructor(indexes: Set<Key>, isIncomplete: boolean) {
    this.#indexes = indexes;
    this.#isIncomplete = isIncomplete;
  }

  /** Notes a key that is stored without passing through `split`. */
  note(key: Key): void {
    if (isPieceKey(key)) this.#indexes.add(must(indexPrefixOf(rowKeyOf(key))));
  }

  get mayExist(): boolean {
    return this.#indexes.size > 0 || this.#isIncomplete;
  }

  /** A staged part can cover several indexes, so its first key does not tell. */
  mayExistIn(span: Span): boolean {
    if (this.#isIncomplete) return spansOverlap(span, TABLES_SPAN);
    for (const index of this.#indexes) if (spansOverlap(span, prefixSpan(index))) return true;
    return false;
  }

  #mayExistAt(key: Key): boolean {
    const index = this.mayExist ? indexPrefixOf(key) : undefined;
    return index !== undefined && (this.#isIncomplete || this.#indexes.has(index));
  }

  /** Without `newest`, the caller must know that the replaced rows have no large values. */
  split(
    writes: readonly MvccWrite[],
    ts: Timestamp,
    rowBytesMax: number | undefined,
    store: { newest(key: Key): VersionInfo | undefined } | undefined,
  ): SplitWrites {
    const pieces: MvccWrite[] = [];
    const rows = writes.map((write): MvccWrite => {
      const { key, value } = write;
      if (store !== undefined && this.#mayExistAt(key)) {
        for (const dropped of droppedBy(write, replacedBy(store, key, ts)))
          for (const piece of pieceKeysOf(dropped)) pieces.push({ key: piece, value: null });
      }
      const parts = value && rowBytesMax !== undefined && separated(key, value, ts, rowBytesMax);
      if (!parts) return write;
      reached('large values: a value was moved out of its row');
      this.#indexes.add(must(indexPrefixOf(key)));
      for (const { reference, content } of parts.values) {
        for (const [i, piece] of pieceKeysOf(reference).entries())
          pieces.push({
            key: piece,
            value: content.subarray(i * PIECE_BYTES, (i + 1) * PIECE_BYTES),
          });
      }
      return { key, value: parts.row };
    });
    return { pieces: pieces.sort((a, b) => (a.key < b.key ? -1 : 1)), rows };
  }
}

function replacedBy(
  store: { newest(key: Key): VersionInfo | undefined },
  key: Key,
  ts: Timestamp,
): Uint8Array | undefined {
  try {
    const newest = store.newest(key);
    return newest !== undefined && newest.ts < ts ? newest.value : undefined;
  } catch (error) {
    // The replica is rebuilt with its large values, and a write must not fail meanwhile.
    if (error instanceof DamagedEntry) return undefined;
    throw error;
  }
}

function droppedBy({ key, value }: MvccWrite, replaced: Uint8Array | undefined): LargeValue[] {
  const kept = referencesOf(key, value);
  return referencesOf(key, replaced).filter((each) => !kept.some((other) => other.isSame(each)));
}
