/**
 * Takes a node's checkpoints. A checkpoint durably writes the memtable together with the state of every range that has
 * changed. Afterward, the log entries and old versions that are no longer needed are released.
 */
import type { RangeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { ReplicaRemover } from './replica-removal.ts';
import { installingBlob, rangesIn, stateBlob } from './local-blobs.ts';
import type { RaftGroup } from './raft-group.ts';
import { VersionCollector } from './version-collector.ts';

export interface CheckpointPorts {
  readonly env: Env;
  readonly mvcc: Mvcc;
  readonly departures: ReplicaRemover;
  readonly groups: () => Iterable<RaftGroup>;
  readonly groupAt: (key: Key) => RaftGroup | undefined;
  readonly isStopped: () => boolean;
  readonly onFatal: (error: unknown) => void;
}

/** Maximum time that a split or merge stays only in the log before a checkpoint is scheduled. */
const RECORD_AFTER_MS = 10_000;
const IDLE_POLL_MS = 5;

export class Checkpoints {
  /** Ranges created by splits that are not in a checkpoint yet. */
  readonly unrecorded = new Set<RaftGroup>();
  readonly #ports: CheckpointPorts;
  readonly #collector: VersionCollector;
  #isRunning = false;
  /** True if a checkpoint was requested after the last one froze its memtable. */
  #isWanted = false;
  #endedCount = 0;
  /** Number of urgent `takeNext` calls that are waiting. While there are any, the checkpoint is not rate limited. */
  #urgentCount = 0;
  /** The GC thresholds that the last checkpoint recorded. */
  #thresholds = new WeakMap<RaftGroup, Timestamp>();
  #unrecordedSinceMs: number | undefined;

  constructor(ports: CheckpointPorts) {
    const { mvcc, env, onFatal } = ports;
    this.#ports = ports;
    this.#collector = new VersionCollector({ mvcc, scheduler: env.scheduler, onFatal });
  }

  /** Number of old versions deleted since the node started. */
  get versionsCollected(): number {
    return this.#collector.deletedTotal;
  }

  get isCollecting(): boolean {
    return this.#collector.isRunning;
  }

  /**
   * Whether a GC threshold has risen since the last checkpoint. Garbage collection uses only thresholds that are in a
   * checkpoint.
   */
  get hasUnrecordedThresholds(): boolean {
    for (const group of this.#ports.groups()) {
      if (group.state.threshold > (this.#thresholds.get(group) ?? TS_ZERO)) return true;
    }
    return false;
  }

  /** Releases the log entries that the last checkpoint covers, as far as the peers have caught up. */
  releaseLog(): void {
    for (const group of this.#ports.groups()) {
      const index = group.hasData ? group.recordedIndex : undefined;
      if (index !== undefined && this.#thresholds.has(group)) group.compactTo(index);
    }
  }

  /** True if neither a checkpoint nor garbage collection is running. */
  get isIdle(): boolean {
    return !this.#isRunning && !this.#collector.isRunning;
  }

  /**
   * True if a split or merge is not in a checkpoint yet. A checkpoint must then come before any other write of range
   * state, such as a snapshot install. Otherwise one of the ranges could be saved alone, although replaying the entry
   * changes both together.
   */
  get hasUnrecorded(): boolean {
    return this.unrecorded.size > 0 || this.#ports.departures.hasUnrecorded;
  }

  stopCollecting(): void {
    this.#collector.stop();
  }

  /**
   * Schedules a checkpoint for a later event-loop iteration, so this is safe to call while applying an entry or
   * handling a message. If a checkpoint is running, another one follows it, because a full memtable asks only once.
   */
  schedule(): void {
    this.#isWanted = true;
    this.#ports.env.scheduler.defer(() => void this.take());
  }

  /**
   * Schedules a checkpoint if splits or merges have waited too long for one. Called periodically. A restart replays
   * every split since the last checkpoint, which takes about a second per thousand.
   */
  poll(now: number): void {
    if (!this.hasUnrecorded) this.#unrecordedSinceMs = undefined;
    else if ((this.#unrecordedSinceMs ??= now) <= now - RECORD_AFTER_MS) this.schedule();
  }

  /** Resolves when a checkpoint that started after this call has finished. */
  async takeNext({ isUrgent = false } = {}): Promise<void> {
    this.#urgentCount += Number(isUrgent);
    const count = this.#endedCount + (this.#isRunning ? 2 : 1);
    while (this.#isRunning && this.#endedCount < count) {
      await this.#ports.env.scheduler.sleep(IDLE_POLL_MS);
    }
    if (this.#endedCount < count) await this.take();
    this.#urgentCount -= Number(isUrgent);
  }

  /**
   * Checkpoints the ranges that splits have created and that have not applied an entry of their own. Returns false if
   * any is still not in a checkpoint.
   */
  async recordNewRanges(): Promise<boolean> {
    const newborn = [...this.unrecorded].filter(({ state }) => state.appliedIndex === 0);
    if (newborn.length > 0) await this.takeNext();
    return !newborn.some((group) => this.unrecorded.has(group));
  }

  /** Takes a checkpoint, unless one is already running. */
  async take(): Promise<void> {
    const { mvcc, departures, groups, isStopped, onFatal } = this.#ports;
    if (this.#isRunning || isStopped()) return;
    this.#isRunning = true;
    const applied = new Map<RaftGroup, number>();
    const thresholds = new Map<RaftGroup, Timestamp>();
    let merged: readonly RangeId[] = [];
    try {
      await mvcc.checkpoint(
        () => {
          this.#isWanted = false;
          const { ranges, writes } = departures.toRecord();
          merged = ranges;
          for (const group of groups()) {
            if (departures.isCleared(group)) continue;
            // Save the state even if the replica has no valid data. The state is still correct, and must be saved
            // together with the deletion of its staged parts, because the `installing` marker may be written later. A
            // damaged replica's state (RANGE-5) must also be saved together with the ranges that were split off it.
            const { isBroken, isDamaged } = group.data;
            if (isBroken && isDamaged)
              writes.push(installingBlob(group.rangeId, group.state.descriptor));
            applied.set(group, group.state.appliedIndex);
            thresholds.set(group, group.state.threshold);
            if (group.recordedIndex === group.state.appliedIndex) continue;
            writes.push(stateBlob(group.rangeId, group.state.encode()));
          }
          return writes;
        },
        (key) => this.#thresholdOf(key),
        () => this.#urgentCount > 0,
      );
      for (const [group, index] of applied) {
        group.recordedIndex = index;
        this.unrecorded.delete(group);
        group.compactTo(index);
      }
      this.#thresholds = new WeakMap(thresholds);
      this.#collector.schedulePass(thresholds);
      for (const range of merged) await departures.onRecorded(range);
      if (this.#isWanted) this.schedule();
    } catch (error) {
      onFatal(error);
    } finally {
      this.#isRunning = false;
      this.#endedCount++;
    }
  }

  /**
   * Returns the GC threshold for a key. Returns 0, which keeps all versions, if the key has no local replica with valid
   * data.
   */
  #thresholdOf(key: Key): Timestamp {
    const group = this.#ports.groupAt(key);
    return group?.hasData === true ? group.state.threshold : TS_ZERO;
  }
}

/** Returns each range's applied index in the last checkpoint. */
export async function checkpointedIndexes(mvcc: Mvcc): Promise<Map<RangeId, number>> {
  const { states } = rangesIn(await mvcc.readLocal());
  return new Map(states.map(({ rangeId, appliedIndex }) => [rangeId, appliedIndex]));
}
