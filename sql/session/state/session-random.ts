/** The generator that `random()` uses once the session has called `setseed()`, and the time of its last `uuidv7()`. */
import { SeededRandom } from '../../functions/math/seeded-random.ts';

export type RandomMark = SeededRandom | undefined;

export class SessionRandom {
  #seeded: SeededRandom | undefined;
  #lastNanos: bigint | undefined;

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

  ascending(nanos: bigint, step: bigint): bigint {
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
