/** A bounded map that evicts the least recently used entry. */
export class LruCache<K, V> {
  readonly #entries = new Map<K, V>();
  readonly #sizeMax: number;
  /** True once evictions are near enough to keep the entries in order of use. */
  protected mayEvict = false;

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: K): V | undefined {
    const value = this.#entries.get(key);
    // Moving an entry costs more than looking it up, so the order of use is maintained only when an eviction may be
    // near.
    if (value !== undefined && this.mayEvict) {
      this.#entries.delete(key);
      this.#entries.set(key, value);
    }
    return value;
  }

  set(key: K, value: V): void {
    this.delete(key);
    this.#entries.set(key, value);
    this.mayEvict ||= this.#entries.size * 2 > this.#sizeMax;
    if (this.#entries.size > this.#sizeMax) this.evictOldest();
  }

  values(): Iterable<V> {
    return this.#entries.values();
  }

  entries(): Iterable<readonly [K, V]> {
    return this.#entries.entries();
  }

  evictOldest(): void {
    const oldest = this.#entries.keys().next();
    if (oldest.done !== true) this.delete(oldest.value);
  }

  delete(key: K): void {
    const value = this.#entries.get(key);
    if (this.#entries.delete(key)) this.onRemoved?.(value as V);
  }

  clear(): void {
    for (const key of this.#entries.keys()) this.delete(key);
  }

  protected onRemoved?(value: V): void;
}
