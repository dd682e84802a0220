/**
 * The generator behind `random()` after `setseed()`. It produces the same sequence as PostgreSQL 15 for the same seed.
 * The algorithm is xoroshiro128**, seeded by splitmix64, both by Blackman and Vigna.
 */

const fit = (value: bigint): bigint => BigInt.asUintN(64, value);
const rotate = (value: bigint, by: bigint): bigint => fit(value << by) | (value >> (64n - by));

export class SeededRandom {
  #low: bigint;
  #high: bigint;

  /** `seed` must be between -1 and 1. */
  constructor(seed: number) {
    let state = fit(BigInt(Math.trunc((2 ** 52 - 1) * seed)));
    const next = (): bigint => {
      state = fit(state + 0x9e3779b97f4a7c15n);
      let value = fit((state ^ (state >> 30n)) * 0xbf58476d1ce4e5b9n);
      value = fit((value ^ (value >> 27n)) * 0x94d049bb133111ebn);
      return value ^ (value >> 31n);
    };
    this.#low = next();
    this.#high = next();
  }

  copy(): SeededRandom {
    const copy = new SeededRandom(0);
    [copy.#low, copy.#high] = [this.#low, this.#high];
    return copy;
  }

  /** Returns a uniformly distributed number in [0, 1) with 52 random bits. */
  next(): number {
    return Number(this.nextBits() >> 12n) / 2 ** 52;
  }

  nextBits(): bigint {
    const result = fit(rotate(fit(this.#low * 5n), 7n) * 9n);
    const mixed = this.#low ^ this.#high;
    this.#low = rotate(this.#low, 24n) ^ mixed ^ fit(mixed << 16n);
    this.#high = rotate(mixed, 37n);
    return result;
  }
}
