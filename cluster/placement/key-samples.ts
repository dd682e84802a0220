/**
 * Which keys the requests to a range touch, as a sample: every one at first, and ever fewer the more there are. For all
 * but those it is a count and a comparison.
 */
import type { Key, Span } from '../../src/base/span.ts';

/** The lowest and the highest key of a request. */
export interface Touch {
  readonly low: Key;
  readonly high: Key;
}

export interface Sample {
  /** Of all requests, noted or not. */
  readonly count: number;
  readonly touches: readonly Touch[];
}

const TOUCHES_MAX = 256;

export class KeySamples {
  #count = 0;
  #dueAt = 1;
  #stride = 1;
  #touches: Touch[] = [];

  /** Counts a request. True: its keys are to be noted. */
  isDue(): boolean {
    return ++this.#count >= this.#dueAt;
  }

  note(keys: readonly Key[], spans: readonly Span[] = []): void {
    // Not evenly, or it might be the same statement of each transaction.
    this.#dueAt = this.#count + this.#stride + (this.#touches.length % 3) - 1;
    const all = [...keys, ...spans.flatMap(({ start, end }) => [start, end])];
    let [low] = all;
    if (low === undefined) return;
    let high = low;
    for (const key of all) {
      if (key < low) low = key;
      if (key > high) high = key;
    }
    if (this.#touches.push({ low, high }) < TOUCHES_MAX) return;
    this.#touches = this.#touches.filter((_, i) => i % 2 === 0);
    this.#stride *= 2;
  }

  /** All since the last time. */
  take(): Sample {
    const sample = { count: this.#count, touches: this.#touches };
    this.#count = 0;
    this.#dueAt = 1;
    this.#stride = 1;
    this.#touches = [];
    return sample;
  }
}
