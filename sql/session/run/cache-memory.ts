/**
 * Limits the caches of parsed statements and plans in bytes, for all databases and sessions of a node together. When they
 * exceed their part of the node's memory, the largest cache evicts its least recently used entries.
 */
import type { NodeMemory } from '../../exec/node-memory.ts';
import { LruCache } from '../../../base/lru-cache.ts';

const CACHES_FRACTION = 1 / 4;
/** Maximum size of one entry, as a fraction of the cache budget. A larger entry would evict too many others. */
const ENTRY_FRACTION = 1 / 4;

interface Evicting {
  readonly bytes: number;
  evictOldest(): void;
}

export class CacheMemory {
  readonly #node: NodeMemory;
  /** The caches that are not empty. */
  readonly #caches = new Set<Evicting>();

  constructor(node: NodeMemory) {
    this.#node = node;
  }

  get #bytesMax(): number {
    return this.#node.bytesMax * CACHES_FRACTION;
  }

  get isHalfFull(): boolean {
    return this.#node.cacheBytes * 2 > this.#bytesMax;
  }

  isCacheable(bytes: number): boolean {
    return bytes <= this.#bytesMax * ENTRY_FRACTION;
  }

  add(cache: Evicting, bytes: number): void {
    this.#caches.add(cache);
    this.#node.cacheBytes += bytes;
    while (this.#node.cacheBytes > this.#bytesMax && this.#caches.size > 0) {
      [...this.#caches].reduce((a, b) => (b.bytes > a.bytes ? b : a)).evictOldest();
    }
  }

  remove(cache: Evicting, bytes: number): void {
    this.#node.cacheBytes -= bytes;
    if (cache.bytes === 0) this.#caches.delete(cache);
  }
}

/** An LRU cache whose entries know their size, which must be positive. */
export class SizedCache<V extends { readonly bytes: number }> extends LruCache<string, V> {
  readonly #memory: CacheMemory;
  bytes = 0;

  constructor(sizeMax: number, memory: CacheMemory) {
    super(sizeMax);
    this.#memory = memory;
  }

  override set(key: string, value: V): void {
    if (!this.#memory.isCacheable(value.bytes)) return;
    super.set(key, value);
    this.bytes += value.bytes;
    this.#memory.add(this, value.bytes);
  }

  protected override get mayEvict(): boolean {
    return super.mayEvict || this.#memory.isHalfFull;
  }

  protected override onRemoved({ bytes }: V): void {
    this.bytes -= bytes;
    this.#memory.remove(this, bytes);
  }
}
