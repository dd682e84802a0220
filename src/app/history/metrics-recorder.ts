/**
 * Samples a node's status into its metrics history. Only a node process has a recorder, so simulations and the test
 * library do none of this work. The node never waits for the recorder, and no failure here stops the node.
 */
import type { Disk } from '../../../base/env/disk.ts';
import type { Env, Timer } from '../../../base/env/env.ts';
import type { NodeStatus } from '../admin/status.ts';
import type { HistoryPoints, HistoryQuery } from './metrics-history.ts';
import { GAP_MS, MetricsHistory, SAMPLE_MS } from './metrics-history.ts';
import { recentStatusOf } from './recent-status.ts';
import type { Sample } from './sample.ts';
import { measurementsBetween } from './sample.ts';

export interface RecordedNode {
  readonly env: Pick<Env, 'clock' | 'log' | 'scheduler'>;
  status(): NodeStatus;
  measurePeers(): void;
}

/** Keeps the round-trip times and clock offsets in the status fresh, although no client asks for them. */
const SAMPLES_PER_PEER_MEASUREMENT = 6;
const ATTACH_RETRY_MS = 60_000;

export class MetricsRecorder {
  readonly #node: RecordedNode;
  readonly #history: MetricsHistory;
  /** The status at the end of the last sample. */
  #last: { readonly status: NodeStatus; readonly atMs: number };
  #sampleCount = 0;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(node: RecordedNode) {
    this.#node = node;
    this.#history = new MetricsHistory(node.env);
    this.#last = { status: node.status(), atMs: node.env.clock.monotonicMs() };
  }

  /** `openDisk` returns the disk for the history, or throws. */
  start(openDisk: () => Disk): void {
    this.#schedule();
    void this.#attach(openDisk);
  }

  /** Stores a last sample. Never rejects. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#sample();
    return this.#history.close();
  }

  /** Returns the node's status with a summary of its history. */
  status(): NodeStatus {
    const status = this.#node.status();
    return { ...status, recent: recentStatusOf(this.#history, this.#sampleUpTo(status)) };
  }

  points(query: HistoryQuery): HistoryPoints {
    return this.#history.points(query, this.#sampleUpTo(this.#node.status()));
  }

  async #attach(openDisk: () => Disk): Promise<void> {
    while (!this.#isStopped && !(await this.#history.attach(openDisk))) {
      await this.#node.env.scheduler.sleep(ATTACH_RETRY_MS);
    }
  }

  #schedule(): void {
    this.#timer = this.#node.env.scheduler.after(SAMPLE_MS, () => {
      this.#schedule();
      this.#sample();
    });
  }

  #sample(): void {
    const { clock, log } = this.#node.env;
    try {
      const status = this.#node.status();
      this.#history.add(this.#sampleUpTo(status));
      this.#last = { status, atMs: clock.monotonicMs() };
      if (this.#sampleCount++ % SAMPLES_PER_PEER_MEASUREMENT === 0 && !this.#isStopped)
        this.#node.measurePeers();
    } catch (error) {
      log.error({ error: String(error) }, 'metrics: could not take a sample');
    }
  }

  /** A process that was paused did no work meanwhile, so the pause is left as a gap. */
  #sampleUpTo(status: NodeStatus): Sample {
    const { clock } = this.#node.env;
    const ms = clock.monotonicMs() - this.#last.atMs;
    return {
      ...measurementsBetween(this.#last.status, status, ms > GAP_MS ? SAMPLE_MS : ms),
      endMs: Math.round(clock.bootMs()),
    };
  }
}
