/**
 * Caches the results of a pure function, such as a parser, for the whole process. A workload usually repeats a few
 * arguments, so a full cache is simply cleared.
 */
import { CachePool, Charge } from './cache-pool.ts';
import { threshold } from '../thresholds.ts';

/** This also bounds the caches whose owners are gone, which the pool keeps alive. */
const POOL_BYTES_MAX = threshold('process-cache.POOL_BYTES_MAX', 32 << 20, 8000);

/**
 * A node that has a process to itself counts this pool against its budget. Simulated nodes do not, because a run must
 * not depend on what the process has run before.
 */
export const PROCESS_CACHES = new CachePool(() => POOL_BYTES_MAX.value);

const BYTES_MAX = threshold('process-cache.BYTES_MAX', 2 << 20, 2000);
/** The default estimate suits a small object, or a list of the names in the key. */
const ENTRY_BYTES = 400;
const CHARACTER_BYTES = 4;

export class ProcessCache<V, K extends string | number = string> {
  readonly #entries = new Map<K, V>();
  readonly #charge = new Charge(PROCESS_CACHES, { evict: () => this.#entries.clear() });
  readonly #bytesMax: () => number;

  constructor(bytesMax = (): number => BYTES_MAX.value) {
    this.#bytesMax = bytesMax;
  }

  get(key: K): V | undefined {
    return this.#entries.get(key);
  }

  /** An entry that is larger than the limit is cached alone, until the next one is added. */
  set(key: K, value: V, bytes = ENTRY_BYTES + String(key).length * CHARACTER_BYTES): void {
    if (this.#charge.bytes + bytes > this.#bytesMax()) this.clear();
    this.#entries.set(key, value);
    this.#charge.resize(this.#charge.bytes + bytes);
  }

  /** Accounts for entries that have grown during use. */
  grow(bytes: number): void {
    this.#charge.resize(this.#charge.bytes + bytes);
    if (this.#charge.bytes > this.#bytesMax()) this.clear();
  }

  clear(): void {
    this.#charge.evict();
  }
}
