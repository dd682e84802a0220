/** A cache whose entries are charged to a pool. It is also bounded by count. */
import { LruCache } from '../lru-cache.ts';
import { type CachePool, Charge } from './cache-pool.ts';

/** Maximum size of one entry, as a fraction of the pool. A larger entry would evict too many others. */
const ENTRY_FRACTION = 1 / 4;
/** The size of an entry without its key and value. */
const ENTRY_BYTES = 384;

interface Entry<V> {
  readonly value: V;
  readonly charge: Charge;
}

class Entries<V> extends LruCache<string, Entry<V>> {
  protected override onRemoved({ charge }: Entry<V>): void {
    charge.release();
  }
}

export class SizedCache<V> {
  readonly #entries: Entries<V>;
  readonly #pool: CachePool;
  readonly #isOutdated: ((value: V) => boolean) | undefined;

  constructor(sizeMax: number, pool: CachePool, isOutdated?: (value: V) => boolean) {
    this.#entries = new Entries(sizeMax);
    this.#pool = pool;
    this.#isOutdated = isOutdated;
  }

  get(key: string): V | undefined {
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    entry.charge.isUsed = true;
    return entry.value;
  }

  set(key: string, value: V, bytes: number): void {
    if (bytes > this.#pool.bytesMax * ENTRY_FRACTION) {
      this.delete(key);
      return;
    }
    const charge = new Charge(this.#pool, {
      evict: () => this.delete(key),
      isOutdated: () => this.#isOutdated?.(value) === true,
    });
    this.#entries.set(key, { value, charge });
    charge.resize(ENTRY_BYTES + bytes);
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }

  clear(): void {
    this.#entries.clear();
  }
}
