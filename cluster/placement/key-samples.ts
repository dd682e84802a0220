/**
 * Samples the keys that requests to a range access. Sampling starts with almost every request, and its rate halves each
 * time the sample fills up. A request that is not sampled costs only an increment and a comparison.
 */
import type { Key, Span } from '../../base/span.ts';
import { groupStartOf } from '../../base/kv/keyspace.ts';
import { threshold } from '../../base/thresholds.ts';

/** The lowest and the highest key of a request. */
export interface KeyBounds {
  readonly low: Key;
  readonly high: Key;
  /** Like `low`, but without the spans that a commit has read outside the partition groups, as in a shared table. */
  readonly ownLow: Key;
}

export interface Sample {
  /** Total number of requests, including those that were not sampled. */
  readonly count: number;
  readonly touches: readonly KeyBounds[];
}

const SAMPLES_MAX = threshold('key-samples.SAMPLES_MAX', 256, 8);

export class KeySamples {
  #count = 0;
  #dueAt = 1;
  #stride = 1;
  #samples: KeyBounds[] = [];

  /** Counts a request, and returns true if the caller should record its keys with `note`. */
  isDue(): boolean {
    return ++this.#count >= this.#dueAt;
  }

  note(keys: readonly Key[], spans: readonly Span[] = []): void {
    // Add jitter to the stride. A fixed stride could sample the same statement of every transaction.
    this.#dueAt = this.#count + this.#stride + (this.#samples.length % 3) - 1;
    let low = keys[0] ?? spans[0]?.start;
    if (low === undefined) return;
    let high = low;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (key < low) low = key;
      if (key > high) high = key;
    }
    for (let i = 0; i < spans.length; i++) {
      const { start, end } = spans[i] as Span;
      if (start < low) low = start;
      if (end > high) high = end;
    }
    let ownLow = high;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      if (key < ownLow) ownLow = key;
    }
    for (let i = 0; i < spans.length; i++) {
      const { start } = spans[i] as Span;
      if (start < ownLow && groupStartOf(start)) ownLow = start;
    }
    if (this.#samples.push({ low, high, ownLow }) < SAMPLES_MAX.value) return;
    this.#samples = this.#samples.filter((_, i) => i % 2 === 0);
    this.#stride *= 2;
  }

  /** Returns the sample collected since the last call, and starts a new one. */
  take(): Sample {
    const sample = { count: this.#count, touches: this.#samples };
    this.#count = 0;
    this.#dueAt = 1;
    this.#stride = 1;
    this.#samples = [];
    return sample;
  }
}
