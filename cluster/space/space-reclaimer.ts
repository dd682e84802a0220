/**
 * Reclaims disk space without waiting for further writes. When the GC thresholds of this node's ranges have passed some
 * garbage, it runs a *round*:
 *
 * 1. Take a checkpoint, which makes the thresholds durable and writes the memtable's tombstones to the engine.
 * 2. Remove dropped indexes (`dropped-spans.ts`) and collect old versions (`version-collector.ts`).
 * 3. Compact the engine's files where much was deleted.
 * 4. Remove log segments that no range needs, unless the log is busy and would soon create them again.
 *
 * A checkpoint copies a deleted row into the history unless the threshold has passed its tombstone. That uses space
 * instead of freeing it, so a round prefers to wait until the threshold has passed all deletions in the memtable.
 */
import type { Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { maxTimestamp, minTimestamp, TS_MAX, TS_ZERO } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import { TABLES_SPAN } from '../../base/kv/keyspace.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { RaftLogStore } from '../../storage/raftlog/raft-log-store.ts';
import type { Store } from '../store/store.ts';
import type { DiskMonitor } from './disk-monitor.ts';
import type { DroppedSpans } from './dropped-spans.ts';
import { threshold } from '../../base/thresholds.ts';

export interface ReclaimerPorts {
  readonly env: Env;
  readonly store: Store;
  readonly mvcc: Mvcc;
  readonly log: RaftLogStore;
  readonly disk: DiskMonitor;
  readonly dropped: DroppedSpans;
  readonly onFatal: (error: unknown) => void;
}

/**
 * The minimum pause between rounds. The longer one applies if only old versions are due and writes cause checkpoints
 * anyway.
 */
const PAUSE_MS = 15_000;
const BUSY_PAUSE_MS = 75_000;
/**
 * How long a checkpoint is postponed after the GC threshold has passed the memtable's first deletion, so that it can
 * pass the later ones too.
 */
const DELETIONS_WAIT_MS = 20_000;
/** A memtable, or the log's growth between two checks, counts as idle below this size. */
const IDLE_TABLE_BYTES = threshold('space-reclaimer.IDLE_TABLE_BYTES', 1 << 20, 2000);
const IDLE_LOG_BYTES = 16 << 10;
const CHECK_INTERVAL_MS = 1000;
const POLL_MS = 20;

interface ThresholdBounds {
  /** Every version at or below this timestamp is also at or below its range's GC threshold. */
  readonly lowest: Timestamp;
  readonly highest: Timestamp;
}

export class SpaceReclaimer {
  readonly #ports: ReclaimerPorts;
  /** The running round or log trim. The promise never rejects. */
  #running: Promise<void> | undefined;
  #isStopped = false;
  #checkedMs = -Infinity;
  #roundEndedMs: number;
  /** The monotonic time at which a GC threshold passed the oldest deletion in the memtable. */
  #passedSinceMs: number | undefined;
  /** `versionsCollected` at the last compaction. */
  #compactedCount = 0;
  #logBytes = 0;
  #isTrimDue = false;

  constructor(ports: ReclaimerPorts) {
    this.#ports = ports;
    this.#roundEndedMs = ports.env.clock.monotonicMs();
  }

  /** Starts reclaiming space or trimming the log if either is due. Called several times a second. */
  poll(): void {
    const { env, store, log, disk } = this.#ports;
    const now = env.clock.monotonicMs();
    if (this.#running !== undefined || this.#isStopped) return;
    // If another program is filling the disk, a round that began now would run out of space.
    if (this.#mustSpareDisk || disk.isFillingFast) return;
    if (!disk.isShort && now - this.#checkedMs < CHECK_INTERVAL_MS) return;
    this.#checkedMs = now;
    const isLogIdle = log.stats().bytes - this.#logBytes < IDLE_LOG_BYTES;
    this.#logBytes = log.stats().bytes;
    const hasCollected = store.checkpoints.versionsCollected > this.#compactedCount;
    if (this.#isCheckpointDue(now)) this.#run(() => this.#round(true, disk.isNearlyFull));
    else if (hasCollected && this.#hasPaused(now, PAUSE_MS))
      this.#run(() => this.#round(false, false));
    else if (this.#isTrimDue && isLogIdle) this.#run(() => this.#trimLog());
  }

  /**
   * Returns true if this node is about to free a significant amount of disk space, given that `roomBytes` are available
   * now.
   */
  isFreeing(roomBytes: number): boolean {
    return this.#running !== undefined || this.#isMemtableLarge(roomBytes);
  }

  /**
   * Frees all garbage below the GC thresholds now. Costs little if there is none. For `spans`, see `SpaceAdmin.vacuum`.
   */
  async vacuum(spans: readonly Span[] | undefined): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    const { mvcc, dropped } = this.#ports;
    const { lowest, highest } = this.#thresholds();
    const hasGarbage =
      (mvcc.unflushed().deletions?.first ?? TS_MAX) <= highest ||
      this.#hasMemtablePassed(lowest) ||
      this.#hasDueLists(highest) ||
      dropped.ready().length > 0;
    if (!this.#isStopped) this.#run(() => this.#round(hasGarbage, spans === undefined, spans));
    await Promise.resolve(this.#running);
  }

  /**
   * Returns whether GC thresholds above `ts` may free table data on this node. It errs toward true, because the garbage
   * lists do not say which range an entry belongs to.
   */
  hasGarbageAbove(ts: Timestamp): boolean {
    const { store, mvcc, dropped } = this.#ports;
    if (dropped.hasAnyAfter(ts)) return true;
    const hasGarbage = mvcc.unflushed().deletions !== undefined || mvcc.hasGarbageDue(TS_MAX);
    return hasGarbage && store.groupsIn(TABLES_SPAN).some(({ state }) => state.lastWriteTs > ts);
  }

  /** Stops reclaiming space, and resolves when the running step has finished. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#ports.mvcc.disableCheckpointPacing();
    await this.#running;
  }

  /**
   * A full node gets no deletions, and no write waits for it. A checkpoint or a compaction could use its last bytes.
   */
  get #mustSpareDisk(): boolean {
    const { disk } = this.#ports;
    return disk.isFull && !disk.isInNearlyFullRange;
  }

  #run(work: () => Promise<void>): void {
    this.#running = work()
      .catch(this.#ports.onFatal)
      .finally(() => (this.#running = undefined));
  }

  #hasPaused(now: number, pauseMs: number): boolean {
    return (
      now - this.#roundEndedMs >= (this.#ports.disk.isNearlyFull ? CHECK_INTERVAL_MS : pauseMs)
    );
  }

  #isCheckpointDue(now: number): boolean {
    const { mvcc, disk, dropped } = this.#ports;
    const { lowest, highest } = this.#thresholds();
    const { bytes, deletions } = mvcc.unflushed();
    const hasPassed = deletions !== undefined && deletions.first <= highest;
    this.#passedSinceMs = hasPassed ? (this.#passedSinceMs ?? now) : undefined;
    const haveAllPassed = deletions === undefined || deletions.last <= lowest;
    const isOverdue = now - (this.#passedSinceMs ?? now) >= DELETIONS_WAIT_MS;
    if (!haveAllPassed && !isOverdue && disk.isShort) return false;
    if (disk.isShort && this.#isMemtableLarge(disk.roomBytes)) return true;
    if (!this.#hasPaused(now, PAUSE_MS)) return false;
    if ((hasPassed && (haveAllPassed || isOverdue)) || dropped.ready().length > 0) return true;
    if (this.#hasMemtablePassed(lowest)) return true;
    const pauseMs = bytes < IDLE_TABLE_BYTES.value ? PAUSE_MS : BUSY_PAUSE_MS;
    return this.#hasPaused(now, pauseMs) && this.#hasDueLists(highest);
  }

  /**
   * Returns true if the memtable is large compared to the available space. A checkpoint then helps, because it frees
   * the log's copy of that data.
   */
  #isMemtableLarge(roomBytes: number): boolean {
    return this.#ports.mvcc.unflushed().bytes > Math.max(IDLE_TABLE_BYTES.value, roomBytes / 2);
  }

  /**
   * Returns true if the GC thresholds have passed every version in the memtable. A checkpoint may then free space,
   * because those rows may replace much larger ones.
   */
  #hasMemtablePassed(lowest: Timestamp): boolean {
    const { mvcc } = this.#ports;
    return mvcc.unflushed().hasVersions && mvcc.highestTs() <= lowest;
  }

  /** Whether another checkpoint would let the collector delete more. */
  #hasDueLists(highest: Timestamp): boolean {
    const { mvcc, store } = this.#ports;
    return store.checkpoints.hasUnrecordedThresholds && mvcc.hasGarbageDue(highest);
  }

  #thresholds(): ThresholdBounds {
    let lowest = TS_MAX;
    let highest = TS_ZERO;
    for (const { state } of this.#ports.store.groups()) {
      if (state.threshold < state.maxTs) lowest = minTimestamp(lowest, state.threshold);
      highest = maxTimestamp(highest, state.threshold);
    }
    return { lowest, highest };
  }

  async #round(
    needsCheckpoint: boolean,
    isThorough: boolean,
    thoroughIn?: readonly Span[],
  ): Promise<void> {
    const { env, store, mvcc, disk, dropped } = this.#ports;
    const { checkpoints } = store;
    const isStopped = (): boolean => this.#isStopped || this.#mustSpareDisk;
    // Skip the checkpoint if it might run out of disk space, which would terminate the node.
    if (needsCheckpoint && disk.freeBytes > mvcc.unflushed().bytes / 2) {
      const ready = dropped.ready();
      await mvcc.flushEngine();
      await checkpoints.takeNext({ isUrgent: true });
      this.#isTrimDue = true;
      if (disk.isShort) await this.#trimLog();
      for (const span of ready) await dropped.purge(span, isStopped);
      // The frozen memtable still has the purged rows, which would count toward the range's size before a merge.
      if (ready.length > 0) await checkpoints.takeNext({ isUrgent: true });
    }
    while (checkpoints.isCollecting && !isStopped()) await env.scheduler.sleep(POLL_MS);
    this.#compactedCount = checkpoints.versionsCollected;
    const isIdle = mvcc.highestTs() <= this.#thresholds().lowest;
    await mvcc.compact(isThorough ? 'thorough' : isIdle ? 'idle' : 'busy', isStopped, thoroughIn);
    if (this.#isTrimDue && isThorough) await this.#trimLog();
    this.#roundEndedMs = env.clock.monotonicMs();
  }

  async #trimLog(): Promise<void> {
    const { store, log } = this.#ports;
    if (this.#isStopped) return;
    this.#isTrimDue = false;
    store.checkpoints.releaseLog();
    await log.trim();
  }
}
