/**
 * A map and a set for very many keys of rows. A `Map` that is full moves all its entries at once, which for half a million
 * holds the event loop for 70 ms. So the first keys are in one, in the order in which they came, and all others are spread
 * over many. Who fills them keeps to a memory budget.
 */
import { must } from '../../src/base/assert.ts';
import type { RowKey } from './row-keys.ts';
import { hashOf } from './row-keys.ts';

const FIRST_KEYS_MAX = 1 << 18;
const SHARDS = 64;
/** Not one by which rows are put aside: those of one part would all be in two shards. */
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
    const isFirst = this.#first.size < FIRST_KEYS_MAX || this.#first.has(key);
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
    this.#shards ??= Array.from({ length: SHARDS }, () => new Map<RowKey, V>());
    return must(this.#shards[hashOf(key, SEED) % SHARDS]);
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
