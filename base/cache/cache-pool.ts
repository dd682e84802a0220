/**
 * Limits a group of caches in bytes. A cache has a `Charge` for each thing that it can evict separately. The pool
 * evicts with the clock algorithm: the oldest charge goes first, unless it has been used since the last pass.
 *
 * An eviction can happen during any charge and any check of the heap. A cache must therefore be consistent before it
 * charges, and a caller must not expect to find an entry again.
 */

export interface Evictable {
  /** Removes the data from its cache. Its charge has already been released. */
  evict(): void;
  /** Returns true if the data can never be used again. */
  isOutdated?(): boolean;
}

export class CachePool {
  readonly #bytesMax: number | (() => number);
  readonly #onGrowth: (charge: Charge) => void;
  /** Oldest first. */
  readonly #charges = new Set<Charge>();
  #bytes = 0;

  constructor(
    bytesMax: number | (() => number) = Infinity,
    onGrowth: (charge: Charge) => void = () => undefined,
  ) {
    this.#bytesMax = bytesMax;
    this.#onGrowth = onGrowth;
  }

  get bytesMax(): number {
    return typeof this.#bytesMax === 'number' ? this.#bytesMax : this.#bytesMax();
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Called by a charge whose size has changed by `difference`. It may exceed the limit alone. */
  update(charge: Charge, difference: number): void {
    this.#bytes += difference;
    if (charge.bytes === 0) this.#charges.delete(charge);
    else this.#charges.add(charge);
    if (difference <= 0) return;
    this.shrinkTo(this.bytesMax, charge);
    this.#onGrowth(charge);
  }

  shrinkTo(bytes: number, spared?: Charge): void {
    if (this.#bytes <= bytes) return;
    // The loop also visits the charges that it moves to the end.
    for (const charge of this.#charges) {
      if (charge === spared || charge === spared?.basis) continue;
      if (charge.isUsed || charge.dependentCount > 0) {
        charge.isUsed = false;
        this.#charges.delete(charge);
        this.#charges.add(charge);
      } else charge.evict();
      if (this.#bytes <= bytes) return;
    }
  }

  evictOutdated(): void {
    for (const charge of this.#charges) if (charge.data.isOutdated?.() === true) charge.evict();
  }
}

/** The pool keeps `data` alive while the size is not 0, so a cache that is discarded must release its charges. */
export class Charge {
  /** The cache sets this on every hit. */
  isUsed = false;
  /** The number of charges in the pool that have this one as their `basis`. */
  dependentCount = 0;
  readonly data: Evictable;
  readonly pool: CachePool;
  /** A charge whose eviction also evicts this one. The pool evicts this one first. */
  readonly basis: Charge | undefined;
  #bytes = 0;

  constructor(pool: CachePool, data: Evictable, basis?: Charge) {
    this.basis = basis;
    this.pool = pool;
    this.data = data;
  }

  get bytes(): number {
    return this.#bytes;
  }

  resize(bytes: number): void {
    const difference = bytes - this.#bytes;
    if (this.basis) this.basis.dependentCount += Math.sign(bytes) - Math.sign(this.#bytes);
    this.#bytes = bytes;
    this.pool.update(this, difference);
  }

  release(): void {
    this.resize(0);
  }

  evict(): void {
    this.release();
    this.data.evict();
  }
}
