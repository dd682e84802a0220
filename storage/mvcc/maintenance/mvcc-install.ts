/**
 * Replaces or removes the contents of a span, for example to install a Raft snapshot. The operation is crash-safe
 * although it is too large for one engine batch.
 *
 * Engine keys do not include the range id, so received data cannot be written elsewhere and then switched in
 * atomically. Instead:
 *
 * 1. One synced batch writes the caller's "installing" marker to the range-local state.
 * 2. All versions in the span and the range's staged parts are deleted from memory and from the engine, in synced
 *    batches.
 * 3. The received parts and versions are written in synced batches.
 * 4. One synced batch removes the marker and writes the snapshot's range-local state, including its applied index.
 *
 * The marker is durable before the first deletion, so a partial span is never mistaken for a complete one. A restart
 * that finds the marker treats the replica as having no data, keeps its term and vote, and requests a new snapshot.
 *
 * Deleting the old data before the new data is complete is safe (RANGE-2). A replica with intact data accepts a
 * snapshot at index S only if its log lacks that entry. S is committed, so a quorum without this replica has
 * acknowledged it, and each member of that quorum has everything that this replica deletes. Every election needs the
 * vote of one of them, which is denied to a candidate that lacks those entries. The replica acknowledges S only after
 * step 4. So no acknowledged entry loses its quorum, and a crash only restarts the replica's own catch-up.
 *
 * Each step holds the store's writer lock, so checkpoints run only between steps. They contain nothing of the span,
 * because nothing is applied to it during the installation.
 */
import type { Key, Span } from '../../../base/span.ts';
import { spanContains, spanCovers } from '../../../base/span.ts';
import { assert } from '../../../base/assert.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { maxTimestamp, TS_ZERO } from '../../../base/timestamp.ts';
import type { Engine, EngineWrite } from '../../engine/engine.ts';
import { DamagedEntry } from '../../engine/engine.ts';
import type { ExtentEngine } from '../extents/extent-engine.ts';
import { extentsAmong } from '../extents/snapshot-extents.ts';
import type { BatchWriter } from './batch-writer.ts';
import { headSpan, historySpan, isNewer, localToEngine } from '../mvcc-key.ts';
import { stagedWrites } from '../staged-parts.ts';
import type { Installation, LocalWrite, VersionRecord } from '../mvcc-types.ts';
import { rowKeyOf } from '../large/piece-keys.ts';
import { threshold } from '../../../base/thresholds.ts';

const DELETE_ENTRIES = threshold('mvcc-install.DELETE_ENTRIES', 1_000, 4);

/** The parts of the MVCC store that an installation needs. */
export interface InstallHost {
  readonly engine: Engine;
  /** Runs one step under the writer lock. */
  exclusive<T>(step: () => Promise<T>): Promise<T>;
  newWriter(): BatchWriter;
  /** Records that versions up to `ts` were written to the engine without passing through the memtables. */
  raiseFloor(ts: Timestamp): void;
  /** Records a key that was written in the same way. */
  noteKey(key: Key): void;
  /** Drops cached data of the span. A read that was in progress may have cached a half-installed state. */
  dropCaches(): void;
  /** Converts range-local writes to engine writes, and adds the store's own metadata (the highest timestamp). */
  localBatch(local: readonly LocalWrite[]): readonly EngineWrite[];
}

export class SpanInstallation implements Installation {
  readonly span: Span;
  readonly #host: InstallHost;
  #highestTs = TS_ZERO;
  #last: VersionRecord | undefined;

  constructor(host: InstallHost, span: Span) {
    this.#host = host;
    this.span = span;
  }

  write(versions: readonly VersionRecord[]): Promise<void> {
    return this.#host.exclusive(async () => {
      const out = this.#host.newWriter();
      const heads: VersionRecord[] = [];
      for (const version of versions) {
        const newer = this.#advanceTo(version);
        if (newer === undefined) heads.push(version);
        else out.putHistory(version.key, version, newer.ts);
        if (out.isFull) await out.flush();
      }
      const isInExtent = new Uint8Array(heads.length);
      for (const { part, places } of extentsAmong(heads))
        if (await out.tryAddExtent(part)) for (const place of places) isInExtent[place] = 1;
      for (const head of heads.filter((_, place) => isInExtent[place] === 0)) {
        out.putHead(head.key, head);
        if (out.isFull) await out.flush();
      }
      await out.flush();
    });
  }

  stage(name: Key, value: Uint8Array): Promise<void> {
    const writes = stagedWrites(name, value);
    return this.#host.exclusive(() => this.#host.engine.batch(writes, { sync: true }));
  }

  finish(local: readonly LocalWrite[], onDone?: () => void): Promise<void> {
    return this.#host.exclusive(async () => {
      this.#host.raiseFloor(this.#highestTs);
      const last = this.#host.localBatch(local);
      await this.#host.engine.batch(last, { sync: true, isReliedOn: true });
      this.#host.dropCaches();
      onDone?.();
    });
  }

  /** Returns the next newer version of the same key, or undefined for a head. Versions arrive from newest to oldest. */
  #advanceTo(version: VersionRecord): VersionRecord | undefined {
    const { key, ts, attemptId } = version;
    const last = this.#last;
    assert(spanContains(this.span, rowKeyOf(key)), 'a version lies outside the snapshot');
    this.#host.noteKey(key);
    assert(
      last === undefined ||
        last.key < key ||
        (last.key === key && isNewer(last.ts, last.attemptId, ts, attemptId)),
      'versions of a snapshot are out of order',
    );
    this.#last = version;
    this.#highestTs = maxTimestamp(this.#highestTs, ts);
    return last?.key === key ? last : undefined;
  }
}

/**
 * Deletes all versions of a span from the engine, in bounded synced batches. If it meets a damaged entry, it deletes
 * that entry without reading it and starts again.
 */
export async function clearEngineSpan(
  engine: ExtentEngine,
  newWriter: () => BatchWriter,
  span: Span,
): Promise<void> {
  for (let damaged: DamagedEntry | undefined; ;) {
    const out = newWriter();
    try {
      if (damaged !== undefined) await out.dropDamaged(damaged.key, span);
      await deleteEntries(engine, out, [historySpan(span)]);
      for (const extent of engine.allIn(span))
        if (spanCovers(span, extent)) await out.dropExtent(extent);
      await deleteEntries(engine, out, [headSpan(span)]);
      return;
    } catch (error) {
      if (!(error instanceof DamagedEntry)) throw error;
      damaged = error;
    }
  }
}

/** Deletes all entries in the given spans of engine keys. */
export async function deleteEntries(
  engine: Engine,
  out: BatchWriter,
  spans: readonly { readonly start: string; readonly end: string }[],
): Promise<void> {
  for (const { start, end } of spans) {
    const cursor = engine.iterate(start, end);
    try {
      for (;;) {
        const entries = await cursor.nextBatch(DELETE_ENTRIES.value);
        if (entries.length === 0) break;
        for (const [engineKey] of entries) {
          out.delete(engineKey);
          if (out.isFull) await out.flush();
        }
      }
    } finally {
      await cursor.close();
    }
    await out.flush();
  }
}

export function localWrites(local: readonly LocalWrite[]): EngineWrite[] {
  return local.map(({ key, value }) => ({ key: localToEngine(key), value: value ?? undefined }));
}
