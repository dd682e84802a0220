/**
 * The checkpoints of a node: its memory table and the states of the ranges that have changed, made durable together. Behind
 * each, log entries and old versions that nobody needs any more are let go.
 */
import type { RangeId } from '../../src/base/ids.ts';
import type { Key } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_ZERO } from '../../src/base/timestamp.ts';
import type { Env } from '../../src/env/env.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { Departures } from './departures.ts';
import { installingBlob, rangesIn, stateBlob } from './local-blobs.ts';
import type { RaftGroup } from './raft-group.ts';
import { VersionCollector } from './version-collector.ts';

export interface CheckpointPorts {
  readonly env: Env;
  readonly mvcc: Mvcc;
  readonly departures: Departures;
  readonly groups: () => Iterable<RaftGroup>;
  readonly groupAt: (key: Key) => RaftGroup | undefined;
  readonly isStopped: () => boolean;
  readonly onFatal: (error: unknown) => void;
}

/** How long the log alone holds a new range. */
const RECORD_AFTER_MS = 10_000;
const IDLE_LOOK_MS = 5;

export class Checkpoints {
  /** Made by splits, and in no checkpoint yet. */
  readonly unrecorded = new Set<RaftGroup>();
  readonly #ports: CheckpointPorts;
  readonly #collector: VersionCollector;
  #isRunning = false;
  /** One was asked for since the last has frozen its table. */
  #isWanted = false;
  #endedCount = 0;
  /** Callers of `takeNext` that do not want the work spread over time. */
  #urgentCount = 0;
  /** The thresholds that the last checkpoint recorded. */
  #thresholds = new WeakMap<RaftGroup, Timestamp>();
  #unrecordedSinceMs: number | undefined;

  constructor(ports: CheckpointPorts) {
    const { mvcc, env, onFatal } = ports;
    this.#ports = ports;
    this.#collector = new VersionCollector({ mvcc, scheduler: env.scheduler, onFatal });
  }

  /** Old versions deleted since the start. */
  get versionsCollected(): number {
    return this.#collector.deletedTotal;
  }

  get isCollecting(): boolean {
    return this.#collector.isRunning;
  }

  /** Whether a threshold has risen since the last checkpoint. The collector uses only recorded thresholds. */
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

  /** Nothing is being written. */
  get isIdle(): boolean {
    return !this.#isRunning && !this.#collector.isRunning;
  }

  /**
   * Some split or merge is in no checkpoint. To persist anything of its ranges now, as an installed snapshot does, would
   * part what the replay of that entry makes as one: a checkpoint has to come first.
   */
  get hasUnrecorded(): boolean {
    return this.unrecorded.size > 0 || this.#ports.departures.hasUnrecorded;
  }

  stopCollecting(): void {
    this.#collector.stop();
  }

  /**
   * May be called in the middle of `apply`, or of a message. It begins in a turn of its own, between entries, and behind one
   * that is running: a table that has grown says so only once.
   */
  schedule(): void {
    this.#isWanted = true;
    this.#ports.env.scheduler.defer(() => void this.take());
  }

  /** Now and then. A start replays every split since the last checkpoint: a thousand new ranges cost it a second. */
  look(now: number): void {
    if (!this.hasUnrecorded) this.#unrecordedSinceMs = undefined;
    else if ((this.#unrecordedSinceMs ??= now) <= now - RECORD_AFTER_MS) this.schedule();
  }

  /** One that begins after this call. */
  async takeNext({ isUrgent = false } = {}): Promise<void> {
    this.#urgentCount += Number(isUrgent);
    const count = this.#endedCount + (this.#isRunning ? 2 : 1);
    while (this.#isRunning && this.#endedCount < count) {
      await this.#ports.env.scheduler.sleep(IDLE_LOOK_MS);
    }
    if (this.#endedCount < count) await this.take();
    this.#urgentCount -= Number(isUrgent);
  }

  /** Ranges that splits have made, and that have committed nothing yet, get into one. False: it has not come to that. */
  async recordNewborn(): Promise<boolean> {
    const newborn = [...this.unrecorded].filter(({ state }) => state.appliedIndex === 0);
    if (newborn.length > 0) await this.takeNext();
    return !newborn.some((group) => this.unrecorded.has(group));
  }

  /** Unless one is running. */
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
            // The state of one without data is right, and has to go with the end of its staged parts, for its mark may come
            // later; that of a damaged one (RANGE-5) with the states of the ranges split off it.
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
      this.#collector.want(thresholds);
      for (const range of merged) await departures.onRecorded(range);
      if (this.#isWanted) this.schedule();
    } catch (error) {
      onFatal(error);
    } finally {
      this.#isRunning = false;
      this.#endedCount++;
    }
  }

  /** Not of a range that is being replaced by a snapshot, or has to be. */
  #thresholdOf(key: Key): Timestamp {
    const group = this.#ports.groupAt(key);
    return group?.hasData === true ? group.state.threshold : TS_ZERO;
  }
}

/** By range: up to which entry the last checkpoint holds everything. */
export async function checkpointedIndexes(mvcc: Mvcc): Promise<Map<RangeId, number>> {
  const { states } = rangesIn(await mvcc.readLocal());
  return new Map(states.map(({ rangeId, appliedIndex }) => [rangeId, appliedIndex]));
}
