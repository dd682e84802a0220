/**
 * Collects engine writes into batches of bounded size. Each batch is synced (ENGINE-3) and followed by a yield to the
 * run queue. The caller calls `flush` when `isFull` is true. One flush is atomic, but a sequence of flushes is not.
 * While bulk writes wait for a checkpoint, batches are larger, because most of the time goes to syncs.
 *
 * All versions reach the engine through this class, which gives two guarantees:
 * - The head cache is invalidated as soon as a batch completes, before the caller continues.
 * - An older version or a tombstone is added to a garbage list in the same batch that writes it.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Scheduler } from '../../../base/env/env.ts';
import type { EngineWrite } from '../../engine/engine.ts';
import { ignoreDamagedEntry } from '../../engine/engine.ts';
import type { BulkPart } from '../memtable/bulk-rows.ts';
import { sliceOfPart, spanOfPart } from '../memtable/bulk-rows.ts';
import type { ExtentEngine } from '../extents/extent-engine.ts';
import type { Extent } from '../extents/extent.ts';
import { planReplacement, slicesOf } from '../extents/replace-rows.ts';
import type { GarbageLists } from './garbage-list.ts';
import { PendingGarbage } from './garbage-list.ts';
import type { HeadCache } from '../cache/head-cache.ts';
import { encodeHead, encodeHistoryValue, headKey, historyKey } from '../mvcc-key.ts';
import type { VersionInfo } from '../mvcc-types.ts';
import { yieldToForeground } from '../../../base/run-queue.ts';

export interface BatchLimits {
  readonly batchBytesMax: number;
  readonly batchWritesMax: number;
}

/** Factor by which batches grow during a checkpoint backlog. Such a batch takes about 10 ms of event-loop time. */
const URGENT_FACTOR = 4;

export interface BatchTarget {
  readonly engine: ExtentEngine;
  readonly heads: HeadCache;
  readonly lists: GarbageLists;
}

export class BatchWriter {
  readonly #target: BatchTarget;
  readonly #scheduler: Scheduler;
  readonly #limits: BatchLimits;
  readonly #isUrgent: () => boolean;
  #writes: EngineWrite[] = [];
  #garbage = new PendingGarbage();
  #bytes = 0;

  constructor(
    target: BatchTarget,
    scheduler: Scheduler,
    limits: BatchLimits,
    isUrgent: () => boolean,
  ) {
    this.#target = target;
    this.#scheduler = scheduler;
    this.#limits = limits;
    this.#isUrgent = isUrgent;
  }

  get isFull(): boolean {
    const factor = this.#isUrgent() ? URGENT_FACTOR : 1;
    return (
      this.#writes.length >= this.#limits.batchWritesMax * factor ||
      this.#bytes + this.#garbage.bytes >= this.#limits.batchBytesMax * factor
    );
  }

  put(key: string, value: Uint8Array): void {
    this.#writes.push({ key, value });
    this.#bytes += key.length + value.length;
  }

  /** Writes the head (newest version) of a key. A tombstone is also added to the garbage list. */
  putHead(key: Key, version: VersionInfo): void {
    const engineKey = headKey(key);
    this.put(engineKey, encodeHead(version));
    if (version.value === undefined) this.listGarbage(engineKey, version.ts);
  }

  /**
   * Records that the key's head is overwritten without being read. Garbage collection will not see the old value, so
   * only a compaction frees its space.
   */
  noteOverwrite(key: Key): void {
    this.#target.engine.debt.note(headKey(key));
  }

  /** Writes the rows of a part as extents, in separate batches. Returns the slices that the caller must write itself. */
  async putPart(part: BulkPart): Promise<BulkPart[]> {
    if (await this.tryAddExtent(part)) return [];
    const left: BulkPart[] = [];
    for (const slice of slicesOf(this.#target.engine, part))
      if (!(await this.#tryReplace(slice))) left.push(slice);
    return left;
  }

  /** Writes rows whose keys have no heads yet as one extent, in a separate batch (see `ExtentEngine.tryAdd`). */
  async tryAddExtent(part: BulkPart): Promise<boolean> {
    const { engine, heads } = this.#target;
    await this.flush();
    if (!(await engine.tryAdd(part))) return false;
    heads.invalidateSpan(spanOfPart(part));
    await this.#yield();
    return true;
  }

  /** Replaces rows of existing extents with those of the part, in one batch (replace-rows.ts). */
  async #tryReplace(part: BulkPart): Promise<boolean> {
    const { engine, heads } = this.#target;
    const plan = await planReplacement(engine, part, () => this.#yield()).catch(ignoreDamagedEntry);
    if (plan === undefined) return false;
    reached('bulk: rows of an extent were replaced in blocks');
    const { writes, id } = part;
    for (const [key, version] of plan.between) this.putHead(key, version);
    for (const [key, version] of plan.replacedLoose) {
      const value = writes.valueOf(writes.indexOf(key)) ?? undefined;
      this.putHistory(key, version, id.ts);
      this.putHead(key, { ts: id.ts, attemptId: id.attemptId, value });
    }
    for (const old of plan.history) await this.#listRows(old, 'history', id.ts);
    if (writes.hasDeletions) await this.#listRows(part, 'heads', id.ts);
    try {
      await engine.swap(plan, this.#takeWrites());
    } finally {
      heads.invalidateSpan(spanOfPart(part));
    }
    await engine.finishDrops();
    await this.#yield();
    return true;
  }

  /** Adds rows to garbage lists of the usual length, all in the current batch. */
  async #listRows(part: BulkPart, kind: 'history' | 'heads', due: Timestamp): Promise<void> {
    const count = bulkSizes.turnWrites.value * URGENT_FACTOR;
    for (let at = part.from; at < part.to; at += count) {
      this.#garbage.addPart(sliceOfPart(part, at, Math.min(part.to, at + count)), kind, due);
      this.#endList();
      await this.#yield();
    }
  }

  /** Writes an older version of a key. It becomes garbage once the GC threshold reaches `due`. */
  putHistory(key: Key, { ts, attemptId, value }: VersionInfo, due: Timestamp): void {
    const engineKey = historyKey(key, ts, attemptId);
    this.put(engineKey, encodeHistoryValue(value));
    this.listGarbage(engineKey, due);
  }

  /** Adds an engine key to this batch's garbage list. The entry may be deleted once the GC threshold reaches `due`. */
  listGarbage(engineKey: string, due: Timestamp): void {
    this.#garbage.add(engineKey, due);
  }

  delete(key: string): void {
    this.#writes.push({ key, value: undefined });
    this.#bytes += key.length;
  }

  /** Deletes a damaged entry without reading it, in a separate batch (see `ExtentEngine.dropDamaged`). */
  async dropDamaged(engineKey: string, within: Span): Promise<void> {
    await this.#target.engine.dropDamaged(engineKey, within);
    this.#target.heads.invalidateSpan(within);
  }

  /** Deletes an extent with all its rows, in a separate batch. */
  async dropExtent(extent: Extent): Promise<void> {
    await this.#target.engine.drop(extent);
    this.#target.heads.invalidateSpan(extent);
    await this.#yield();
  }

  /** Writes the collected batch, which is durable when the promise resolves. */
  async flush(): Promise<void> {
    if (this.#writes.length === 0) return;
    const { engine, heads } = this.#target;
    const writes = this.#takeWrites();
    try {
      await engine.batch(writes, { sync: true });
    } finally {
      heads.invalidate(writes);
    }
    await this.#yield();
  }

  #takeWrites(): EngineWrite[] {
    this.#endList();
    const writes = this.#writes;
    this.#writes = [];
    this.#bytes = 0;
    return writes;
  }

  #endList(): void {
    if (this.#garbage.isEmpty) return;
    this.#writes.push(this.#target.lists.add(this.#garbage));
    this.#garbage = new PendingGarbage();
  }

  #yield(): Promise<void> {
    return yieldToForeground(this.#scheduler);
  }
}

/** Resolves in a later event-loop iteration, ahead of the run queue. Use it for work that commits wait for. */
export function yieldToEventLoop(scheduler: Scheduler): Promise<void> {
  return new Promise((resolve) => scheduler.defer(resolve));
}
