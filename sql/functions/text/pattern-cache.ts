/** Cache of compiled patterns and templates, keyed by their text. */
import { requireHeap } from '../../errors/out-of-memory.ts';
import { registerWorkCache, spend } from '../../../base/work-budget.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The least weight of an entry. */
const ENTRY_WEIGHT = 64;
/** Limit on the total weight of the cache. One unit is the memory of one compiled pattern character. */
const WEIGHT_MAX = threshold('pattern-cache.WEIGHT_MAX', 1 << 16, 64);
/** Estimated memory needed to compile one character of a pattern. */
const COMPILING_BYTES = 200;
const COMPILING_STEPS = 10;
/** A shorter pattern is not charged to the work budget, so that it gets into the cache instead of being offloaded. */
const INLINE_LENGTH_MAX = threshold('pattern-cache.INLINE_LENGTH_MAX', 40_000, 2);

export class PatternCache<T> {
  readonly #entries = new ProcessCache<T>(() => WEIGHT_MAX.value * COMPILING_BYTES);

  constructor() {
    registerWorkCache(() => this.#entries.clear());
  }

  get(text: string): T | undefined {
    return this.#entries.get(text);
  }

  /** Compiles and caches a pattern. A pattern larger than the limit is cached alone, until the next one is added. */
  add(text: string, compile: () => T): T {
    if (text.length > INLINE_LENGTH_MAX.value) spend(text.length * COMPILING_STEPS);
    requireHeap(text.length * COMPILING_BYTES);
    const compiled = compile();
    this.#entries.set(text, compiled, Math.max(ENTRY_WEIGHT, text.length) * COMPILING_BYTES);
    return compiled;
  }

  /** Accounts for entries that have grown during use, and clears the cache if it exceeds the limit. */
  addWeight(weight: number): void {
    if (weight !== 0) this.#entries.grow(weight * COMPILING_BYTES);
  }
}
