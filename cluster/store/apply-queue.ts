/** The committed entries of one range that wait to be applied. */
import type { Entry } from '../raft/messages.ts';

/** Beyond this Raft is not asked for more. */
const ENTRIES_MAX = 10_000;

export class ApplyQueue {
  /** Those before `#next` are taken: to shift a long array moves all of it. */
  readonly #entries: Entry[] = [];
  #next = 0;

  get isFull(): boolean {
    return this.#entries.length - this.#next > ENTRIES_MAX;
  }

  add(entries: readonly Entry[]): void {
    this.#entries.push(...entries);
  }

  take(): Entry | undefined {
    const entry = this.#entries[this.#next];
    if (entry === undefined) {
      this.clear();
      return undefined;
    }
    this.#next++;
    // A queue that never runs empty lets go of what was taken now and then.
    if (this.#next > ENTRIES_MAX) {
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
