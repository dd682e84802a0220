/**
 * Cache of compiled patterns and templates, keyed by their text. A workload usually repeats a few patterns over many
 * rows, so a full cache is simply cleared.
 */
import { requireHeap } from '../../errors/out-of-memory.ts';
import { registerWorkCache, spend } from '../../../base/work-budget.ts';

const ENTRIES_MAX = 512;
/** Limit on the total weight of the cache. One unit is the memory of one compiled pattern character. */
const WEIGHT_MAX = 1 << 16;
/** Estimated memory needed to compile one character of a pattern. */
const COMPILING_BYTES = 200;
const COMPILING_STEPS = 10;
/** A shorter pattern is not charged to the work budget, so that it gets into the cache instead of being offloaded. */
const INLINE_LENGTH_MAX = 40_000;

export class PatternCache<T> {
  readonly #entries = new Map<string, T>();
  #weight = 0;

  constructor() {
    registerWorkCache(() => this.#clear());
  }

  get(text: string): T | undefined {
    return this.#entries.get(text);
  }

  /** Compiles and caches a pattern. A pattern larger than the limit is cached alone, until the next one is added. */
  add(text: string, compile: () => T): T {
    if (text.length > INLINE_LENGTH_MAX) spend(text.length * COMPILING_STEPS);
    requireHeap(text.length * COMPILING_BYTES);
    const compiled = compile();
    if (this.#entries.size >= ENTRIES_MAX || this.#weight + text.length > WEIGHT_MAX) this.#clear();
    this.#weight += text.length;
    this.#entries.set(text, compiled);
    return compiled;
  }

  /** Accounts for entries that have grown during use, and clears the cache if it exceeds the limit. */
  addWeight(weight: number): void {
    if (weight === 0) return;
    this.#weight += weight;
    if (this.#weight > WEIGHT_MAX) this.#clear();
  }

  #clear(): void {
    this.#entries.clear();
    this.#weight = 0;
  }
}
