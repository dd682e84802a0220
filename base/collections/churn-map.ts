/**
 * A map for few, short-lived entries, which avoids a garbage collection problem of V8's `Map`.
 *
 * A `Map` allocates a new hash table whenever deleted entries fill the current one, and links the old table to the new
 * one. Once a dead table has been promoted to the old generation, that chain keeps all later tables and their contents
 * alive until the next full collection. Objects that a request needs for a millisecond are then copied twice and
 * promoted. This class breaks the chain by periodically replacing the whole `Map`.
 *
 * An iteration may miss changes once an entry has been added. While iterating, do not add entries or remove any but the
 * current one.
 */
import { threshold } from '../thresholds.ts';
const CHANGES_MAX = threshold('churn-map.CHANGES_MAX', 64, 1);

export class ChurnMap<K, V> {
  #map = new Map<K, V>();
  /** Number of `set` calls since the map was last replaced. */
  #changes = 0;
  size = 0;

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  has(key: K): boolean {
    return this.#map.has(key);
  }

  set(key: K, value: V): void {
    // Copying allocates about twice the table, so a multiple of the size keeps its amortized cost below that of `set`.
    if (++this.#changes > CHANGES_MAX.value + 4 * this.#map.size) {
      this.#changes = 0;
      this.#map = new Map(this.#map);
    }
    this.size = this.#map.set(key, value).size;
  }

  delete(key: K): boolean {
    const isDeleted = this.#map.delete(key);
    if (isDeleted) this.size--;
    return isDeleted;
  }

  clear(): void {
    this.#map = new Map();
    this.size = this.#changes = 0;
  }

  keys(): IterableIterator<K> {
    return this.#map.keys();
  }

  values(): IterableIterator<V> {
    return this.#map.values();
  }

  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.#map[Symbol.iterator]();
  }
}
