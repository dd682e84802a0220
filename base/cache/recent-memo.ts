/**
 * Remembers a function's results for its last few arguments. A plain `WeakMap` would keep a result for every descriptor
 * of a catalog, as long as the catalog is cached.
 */
import { threshold } from '../thresholds.ts';

const RESULTS_MAX = threshold('recent-memo.RESULTS_MAX', 256, 2);

export class RecentMemo<K extends object, V> {
  #results = new WeakMap<K, V>();
  #count = 0;

  get(key: K): V | undefined {
    return this.#results.get(key);
  }

  set(key: K, value: V): void {
    if (++this.#count % RESULTS_MAX.value === 0) this.#results = new WeakMap();
    this.#results.set(key, value);
  }
}
