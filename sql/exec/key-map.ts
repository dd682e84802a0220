/**
 * A sharded map and set for very many row keys. A `Map` rehashes all its entries at once when it grows, which blocks
 * the event loop for 70 ms at half a million entries. So only the first keys go into a single `Map`, in insertion
 * order, and later keys are spread over many. The caller is responsible for the memory budget.
 */
import { must } from '../../base/assert.ts';
import type { RowKey } from './row-keys.ts';
import { hashOf } from './row-keys.ts';
import { threshold } from '../../base/thresholds.ts';

const FIRST_KEYS_MAX = threshold('key-map.FIRST_KEYS_MAX', 1 << 18, 1);
const SHARDS = threshold('key-map.SHARDS', 64, 2);
/**
 * Must differ from the hash seeds used for spilling. Otherwise all keys of a spilled partition would land in two
 * shards.
 */
const SEED = 100;

export class KeyMap<V extends object | number | true> {
  readonly #first = new Map<RowKey, V>();
  #shards: Map<RowKey, V>[] | undefined;

  get size(): number {
    return this.#first.size + (this.#shards?.reduce((sum, { size }) => sum + size, 0) ?? 0);
  }

  get(key: RowKey): V | undefined {
    return this.#first.get(key) ?? (this.#shards && this.#shardOf(key).get(key));
  }

  set(key: RowKey, value: V): void {
    const isFirst = this.#first.size < FIRST_KEYS_MAX.value || this.#first.has(key);
    (isFirst ? this.#first : this.#shardOf(key)).set(key, value);
  }

  clear(): void {
    this.#first.clear();
    this.#shards = undefined;
  }

  *values(): Iterable<V> {
    for (const map of [this.#first, ...(this.#shards ?? [])]) yield* map.values();
  }

  *[Symbol.iterator](): Iterator<[RowKey, V]> {
    for (const map of [this.#first, ...(this.#shards ?? [])]) yield* map;
  }

  #shardOf(key: RowKey): Map<RowKey, V> {
    this.#shards ??= Array.from({ length: SHARDS.value }, () => new Map<RowKey, V>());
    return must(this.#shards[hashOf(key, SEED) % SHARDS.value]);
  }
}

export class KeySet extends KeyMap<true> {
  has(key: RowKey): boolean {
    return this.get(key) !== undefined;
  }

  add(key: RowKey): void {
    this.set(key, true);
  }
}
