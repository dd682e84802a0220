/**
 * A queue of one range's committed entries that are waiting to be applied. It needs no limit of its own: the entries
 * are also in Raft's log, whose backlog is bounded in bytes (`RaftNode.backlogBytes`).
 */
import type { Entry } from '../raft/messages.ts';
import { threshold } from '../../base/thresholds.ts';

const TAKEN_MAX = threshold('apply-queue.TAKEN_MAX', 10_000, 1);

export class ApplyQueue {
  /**
   * Entries before `#next` have already been taken. They are not removed one by one, because shifting a long array is
   * slow.
   */
  #entries: Entry[] = [];
  #next = 0;

  add(entries: readonly Entry[]): void {
    if (this.#entries.length > 0) this.#entries.push(...entries);
    else if (entries.length > 0) this.#entries = entries.slice();
  }

  take(): Entry | undefined {
    const entry = this.#entries[this.#next];
    if (entry === undefined) {
      if (this.#next > 0) this.clear();
      return undefined;
    }
    this.#next++;
    // Drop the taken entries periodically, in case the queue never becomes empty.
    if (this.#next > TAKEN_MAX.value) {
      this.#entries.splice(0, this.#next);
      this.#next = 0;
    }
    return entry;
  }

  clear(): void {
    this.#entries.length = 0;
    this.#next = 0;
  }
}
