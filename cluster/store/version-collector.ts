/**
 * MVCC garbage collection. Deletes old versions in the background, in bounded steps with a pause after each.
 *
 * Which versions may be deleted is replicated state: the `collect` command raises a range's GC threshold, and requests
 * that depend on an older timestamp are rejected. Each replica decides independently when to delete them.
 *
 * Invariants:
 * - A GC threshold is used only once it is in a durable checkpoint. Otherwise the range could restart with a lower
 *   threshold and serve reads whose versions are gone. A range that was split off since the last checkpoint has no
 *   threshold until the next one.
 * - Nothing is deleted from a range that a snapshot is replacing. The MVCC store looks up thresholds while it holds its
 *   writer lock, so no snapshot installation can begin in between.
 */
import { must } from '../../base/assert.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { maxTimestamp, TS_ZERO } from '../../base/timestamp.ts';
import type { Scheduler } from '../../base/env/env.ts';
import type { CollectCursor, Thresholds } from '../../storage/mvcc/mvcc-types.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import { RangeFinder } from './range-finder.ts';

export interface CollectedRange {
  readonly state: { readonly descriptor: Span };
  /** False while the replica is installing a snapshot or needs one. */
  readonly hasData: boolean;
}

export interface CollectorPorts {
  readonly mvcc: Pick<Mvcc, 'collect'>;
  readonly scheduler: Scheduler;
  readonly onFatal: (error: unknown) => void;
}

const PAUSE_MS = 20;

export class VersionCollector {
  readonly #ports: CollectorPorts;
  /** GC thresholds for the next pass, from a checkpoint that finished after the current pass began. */
  #next: ReadonlyMap<CollectedRange, Timestamp> | undefined;
  #isRunning = false;
  #isStopped = false;
  /** Versions deleted so far. */
  deletedTotal = 0;

  constructor(ports: CollectorPorts) {
    this.#ports = ports;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Schedules a garbage collection pass. The thresholds must be in a durable checkpoint. */
  schedulePass(thresholds: ReadonlyMap<CollectedRange, Timestamp>): void {
    if (this.#isStopped) return;
    this.#next = thresholds;
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#run().then(
      () => (this.#isRunning = false),
      (error: unknown) => {
        this.#isRunning = false;
        this.#ports.onFatal(error);
      },
    );
  }

  /** Stops garbage collection after the current step. */
  stop(): void {
    this.#isStopped = true;
  }

  async #run(): Promise<void> {
    while (this.#next !== undefined && !this.#isStopped) {
      const thresholds = new RangeThresholds(this.#next);
      this.#next = undefined;
      await this.#pass(thresholds);
    }
  }

  async #pass(thresholds: Thresholds): Promise<void> {
    const { mvcc, scheduler } = this.#ports;
    for (let from: CollectCursor | undefined; !this.#isStopped;) {
      const step = await mvcc.collect(thresholds, from);
      this.deletedTotal += step.deletedCount;
      if (step.resume === undefined) return;
      from = step.resume;
      await scheduler.sleep(PAUSE_MS);
    }
  }
}

class RangeThresholds implements Thresholds {
  readonly #thresholds: ReadonlyMap<CollectedRange, Timestamp>;
  readonly #finder: RangeFinder<CollectedRange>;
  readonly highest: Timestamp;

  constructor(thresholds: ReadonlyMap<CollectedRange, Timestamp>) {
    this.#thresholds = thresholds;
    this.#finder = new RangeFinder(thresholds.keys());
    this.highest = [...thresholds.values()].reduce(maxTimestamp, TS_ZERO);
  }

  of(key: Key): Timestamp {
    const range = this.#finder.at(key);
    if (range?.hasData !== true) return TS_ZERO;
    return must(this.#thresholds.get(range));
  }
}
