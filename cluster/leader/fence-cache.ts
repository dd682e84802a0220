/**
 * Caches the schema fences of a range, which every request checks (TXN-3, TXN-4, TXN-7). A schema fence is an ordinary
 * MVCC key whose value is a table's schema version. The cache holds the newest version of each fence, which saves a
 * store lookup per request. A request at an older timestamp reads the store.
 */
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { thenMaybe, isPromise } from '../../base/maybe-promise.ts';
import type { Key, Span } from '../../base/span.ts';
import { isExistenceCheck, keyAfter, pointSpan } from '../../base/span.ts';
import { TS_ZERO, type Timestamp } from '../../base/timestamp.ts';
import type { NewFence, TableFence } from '../../base/kv/kv-txn.ts';
import { fenceKey, isFenceKey, tableIdOf } from '../../base/kv/keyspace.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { Command } from '../replica/command.ts';
import type { RangeState } from '../replica/range-state.ts';
import type { Write } from '../protocol/requests.ts';
import { threshold } from '../../base/thresholds.ts';
import { must } from '../../base/assert.ts';

const CACHED_TABLES_MAX = threshold('fence-cache.CACHED_TABLES_MAX', 4096, 1);
/** Stands for the fence's own timestamp, which is unknown when its value is encoded. */
const OWN_TS = -1;

export interface Fence {
  /** The fence's key in this range, as a read. */
  readonly span: Span;
  readonly ts: Timestamp;
  readonly version: number;
  /** Reads at or after this timestamp are still valid, because all schema changes since then were purely additive. */
  readonly readableFrom: Timestamp;
  /** When a change that kept the reads valid last added a column. 0 if none has since `readableFrom` (TXN-61). */
  readonly widenedAt: Timestamp;
}

export class FenceCache {
  readonly #mvcc: Mvcc;
  readonly #state: RangeState;
  readonly #newest = new Map<number, Fence>();

  constructor(mvcc: Mvcc, state: RangeState) {
    this.#mvcc = mvcc;
    this.#state = state;
  }

  keyOf(tableId: number): Key {
    return this.#newest.get(tableId)?.span.start ?? fenceKey(tableId, this.#state.descriptor.start);
  }

  /** Returns the schema version of a table at `ts`, or 0 if the table did not exist then. */
  versionAt(tableId: number, ts: Timestamp): MaybePromise<number> {
    const cached = this.newestFence(tableId);
    if (ts >= cached.ts) return cached.version;
    return thenMaybe(this.#mvcc.get(this.keyOf(tableId), ts), decodeFence);
  }

  newest(tableId: number): number {
    return this.newestFence(tableId).version;
  }

  /** Returns the table's newest schema version, with the timestamp at which it was written. */
  newestFence(tableId: number): Fence {
    return this.#newest.get(tableId) ?? this.#load(tableId);
  }

  /**
   * Returns the ids of the tables in which the spans start. If a span extends into further tables, it contains their
   * fences itself.
   */
  tablesOf(spans: readonly Span[]): readonly number[] {
    const tables = new Set(spans.map(({ start }) => tableIdOf(start)));
    return [...tables].filter((id) => id !== undefined);
  }

  spansOf(tables: readonly number[]): readonly Span[] {
    return tables.map(this.#spanOf);
  }

  readonly #spanOf = (id: number): Span => this.#newest.get(id)?.span ?? pointSpan(this.keyOf(id));

  /**
   * Returns the spans without the range's start key. If the range starts inside a table, that key is the table's schema
   * fence and not a row.
   */
  rowsIn(spans: readonly Span[]): readonly Span[] {
    const { start } = this.#state.descriptor;
    let hasFence = false;
    for (let i = 0; i < spans.length; i++) {
      const span = spans[i] as Span;
      hasFence ||= span.start === start;
    }
    return hasFence ? this.#withoutFence(spans) : spans;
  }

  #withoutFence(spans: readonly Span[]): readonly Span[] {
    const { start } = this.#state.descriptor;
    const first = keyAfter(start);
    // Drop a span that becomes empty, because an empty span would be taken for an existence check.
    return spans.flatMap((span) => {
      if (span.start !== start || isExistenceCheck(span)) return [span];
      return first < span.end ? [{ start: first, end: span.end }] : [];
    });
  }

  /** Returns whether reads at `ts` are still valid under the current schemas of the tables. */
  areReadsValid(tables: readonly number[], ts: Timestamp): boolean {
    for (const id of tables) if (this.newestFence(id).readableFrom > ts) return false;
    return true;
  }

  /** Returns the first of the tables that is `among` the others and has gained a column after `ts`. */
  firstWidened(
    tables: readonly number[] | undefined,
    among: readonly number[],
    ts: Timestamp,
  ): number | undefined {
    for (let i = 0; tables !== undefined && i < tables.length; i++) {
      const id = tables[i] as number;
      if (among.includes(id) && this.newestFence(id).widenedAt > ts) return id;
    }
    return undefined;
  }

  /** Encodes the value of a table's fence for a new schema version. */
  valueOf({ tableId, version, keepsReads, addsColumns }: NewFence): Buffer {
    if (!keepsReads) return encodeFence(version, []);
    const { readableFrom, widenedAt } = this.newestFence(tableId);
    if (addsColumns === true) return encodeFence(version, [readableFrom, OWN_TS]);
    return encodeFence(version, widenedAt > 0 ? [readableFrom, widenedAt] : [readableFrom]);
  }

  /**
   * Returns the first table whose schema version at `ts` differs from the one that the request was planned with, or
   * undefined if all match.
   */
  mismatch(
    fences: readonly TableFence[],
    ts: Timestamp,
  ): MaybePromise<{ tableId: number; foundVersion: number } | undefined> {
    for (let i = 0; i < fences.length; i++) {
      const { tableId, version } = fences[i] as TableFence;
      const found = this.versionAt(tableId, ts);
      if (isPromise(found)) return this.#mismatchAfter(found, fences.slice(i), ts);
      if (found !== version) return { tableId, foundVersion: found };
    }
    return undefined;
  }

  /** `reading` is the version of the first fence. */
  #mismatchAfter(
    reading: Promise<number>,
    [first, ...rest]: readonly TableFence[],
    ts: Timestamp,
  ): ReturnType<FenceCache['mismatch']> {
    const { tableId, version } = must(first);
    return reading.then((foundVersion) =>
      foundVersion === version ? this.mismatch(rest, ts) : { tableId, foundVersion },
    );
  }

  clear(): void {
    this.#newest.clear();
  }

  /** `writes` are the command's unstaged writes. A fence is never staged. */
  onApplied({ kind }: Command, writes: readonly Write[] | undefined): void {
    if (this.#newest.size === 0) return;
    const { start } = this.#state.descriptor;
    let isStale = kind === 'split' || kind === 'merge';
    if (writes !== undefined) for (const { key } of writes) isStale ||= isFenceKey(key, start);
    if (isStale) this.#newest.clear();
  }

  #load(tableId: number): Fence {
    if (this.#newest.size >= CACHED_TABLES_MAX.value) this.#newest.clear();
    const span = pointSpan(this.keyOf(tableId));
    const newest = this.#mvcc.newest(span.start);
    const ts = newest?.ts ?? TS_ZERO;
    const widenedAt = timestampIn(newest?.value, 1) ?? TS_ZERO;
    const cached = {
      span,
      ts,
      version: decodeFence(newest?.value),
      readableFrom: timestampIn(newest?.value, 0) ?? ts,
      widenedAt: widenedAt === OWN_TS ? ts : widenedAt,
    };
    this.#newest.set(tableId, cached);
    return cached;
  }
}

/**
 * Encodes a fence's value: the version, `readableFrom` and `widenedAt`. The first timestamp is omitted if it equals the
 * fence's own, and the second if it is 0.
 */
function encodeFence(version: number, timestamps: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 + 8 * timestamps.length);
  bytes.writeUInt32BE(version);
  timestamps.forEach((ts, i) => bytes.writeDoubleBE(ts, 4 + 8 * i));
  return bytes;
}

function timestampIn(value: Uint8Array | undefined, index: number): Timestamp | undefined {
  const at = 4 + 8 * index;
  if (value === undefined || value.length < at + 8) return undefined;
  return new DataView(value.buffer, value.byteOffset, value.byteLength).getFloat64(at) as Timestamp;
}

export function decodeFence(value: Uint8Array | undefined): number {
  if (value === undefined || value.length < 4) return 0;
  return new DataView(value.buffer, value.byteOffset, value.byteLength).getUint32(0);
}
