/** The generator that `random()` uses once the session has called `setseed()`. */
import { SeededRandom } from '../../functions/math/seeded-random.ts';

export type RandomMark = SeededRandom | undefined;

export class SessionRandom {
  #seeded: SeededRandom | undefined;

  seed(seed: number): void {
    this.#seeded = new SeededRandom(seed);
  }

  /** Returns undefined if the session has no seed. */
  next(): number | undefined {
    return this.#seeded?.next();
  }

  mark(): RandomMark {
    return this.#seeded?.copy();
  }

  rewind(mark: RandomMark): void {
    this.#seeded = mark?.copy();
  }
}
