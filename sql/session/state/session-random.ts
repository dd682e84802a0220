/** The generator that `random()` uses once the session has called `setseed()`, and the time of its last `uuidv7()`. */
import { SeededRandom } from '../../functions/math/seeded-random.ts';

export type RandomMark = SeededRandom | undefined;

export class SessionRandom {
  #seeded: SeededRandom | undefined;
  #lastNanos: bigint | undefined;
  #dateOffsetMs = 0;

  seed(seed: number): void {
    this.#seeded = new SeededRandom(seed);
  }

  /** Returns undefined if the session has no seed. */
  next(): number | undefined {
    return this.#seeded?.next();
  }

  nextBits(): bigint | undefined {
    return this.#seeded?.nextBits();
  }

  /** The values start again when a test has set the date. */
  ascending(nanos: bigint, step: bigint, dateOffsetMs: number): bigint {
    if (dateOffsetMs !== this.#dateOffsetMs) this.#lastNanos = undefined;
    this.#dateOffsetMs = dateOffsetMs;
    const least = this.#lastNanos === undefined ? nanos : this.#lastNanos + step;
    return (this.#lastNanos = nanos > least ? nanos : least);
  }

  mark(): RandomMark {
    return this.#seeded?.copy();
  }

  rewind(mark: RandomMark): void {
    this.#seeded = mark?.copy();
  }
}
