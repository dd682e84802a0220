/**
 * Rate-limits a checkpoint. LevelDB's background compaction costs several times as much as the writes that cause it, so
 * an unthrottled checkpoint would use all CPU time for seconds.
 *
 * The checkpoint therefore pauses after each batch, for `spreadMs` in total. The pauses must not let the active
 * memtable fill up, so its free space is divided among the remaining batches, and a pause ends when its share is used.
 * With no free space there are no pauses.
 */
import type { Scheduler } from '../../../base/env/env.ts';

/** A pause consists of sleeps of this length, so that it ends promptly when the checkpoint becomes urgent. */
const SLEEP_STEP_MS = 20;

export class CheckpointPacer {
  readonly #scheduler: Scheduler;
  readonly #spreadMs: number;
  readonly #freeBytes: () => number;
  #pausedMs = 0;
  /** Progress (0 to 1) and free memtable space at the end of the last pause. */
  #progress = 0;
  #lastFreeBytes: number;

  constructor(
    scheduler: Scheduler,
    spreadMs: number,
    /** Returns the free space of the active memtable in bytes, or 0 or less while the checkpoint is urgent. */
    roomLeft: () => number,
  ) {
    this.#scheduler = scheduler;
    this.#spreadMs = spreadMs;
    this.#freeBytes = roomLeft;
    this.#lastFreeBytes = roomLeft();
  }

  /**
   * Pauses until the total pause time reaches `progress * spreadMs`, or until this batch's share of the free memtable
   * space is used up.
   */
  async pause(progress: number): Promise<void> {
    const untilMs = progress * this.#spreadMs;
    const leftAfter = this.#progress < 1 ? (1 - progress) / (1 - this.#progress) : 0;
    const roomAfter = Math.max(0, this.#lastFreeBytes * leftAfter);
    while (this.#pausedMs < untilMs && this.#freeBytes() > roomAfter) {
      await this.#scheduler.sleep(SLEEP_STEP_MS);
      this.#pausedMs += SLEEP_STEP_MS;
    }
    // Pause time that was skipped is not made up later.
    this.#pausedMs = Math.max(this.#pausedMs, untilMs);
    this.#progress = progress;
    this.#lastFreeBytes = this.#freeBytes();
  }
}
