/** An immutable secondary index over descriptors, which is updated from the descriptors that changed. */
import type { Descriptor } from '../catalog/descriptors.ts';
import { LayeredMap } from './layered-map.ts';

/** Two versions of one object. `before` is undefined for a new object, and `after` for a dropped one. */
export interface DescriptorChange {
  readonly before: Descriptor | undefined;
  readonly after: Descriptor | undefined;
}

type EntriesOf<K, V> = (descriptor: Descriptor) => readonly (readonly [K, V])[];

interface Entry<V> {
  /** Id of the descriptor that the entry was made from. */
  readonly id: number;
  readonly value: V;
}

export class DescriptorIndex<K, V> {
  readonly #entriesOf: EntriesOf<K, V>;
  /** Each list is sorted by id, so that its order does not depend on the order of the changes. */
  readonly #entries: LayeredMap<K, readonly Entry<V>[]>;

  constructor(entriesOf: EntriesOf<K, V>, entries = new LayeredMap<K, readonly Entry<V>[]>()) {
    this.#entriesOf = entriesOf;
    this.#entries = entries;
  }

  get(key: K): V | undefined {
    return this.#entries.get(key)?.at(-1)?.value;
  }

  all(key: K): V[] {
    return this.#entries.get(key)?.map(({ value }) => value) ?? [];
  }

  with(changes: readonly DescriptorChange[]): DescriptorIndex<K, V> {
    const replaced = new Set(changes.map(({ before }) => before?.id));
    const lists = new Map<K, Entry<V>[]>();
    const listOf = (key: K): Entry<V>[] =>
      lists.getOrInsertComputed(
        key,
        () => this.#entries.get(key)?.filter(({ id }) => !replaced.has(id)) ?? [],
      );
    for (const { before, after } of changes) {
      if (before !== undefined) for (const [key] of this.#entriesOf(before)) listOf(key);
      if (after === undefined) continue;
      for (const [key, value] of this.#entriesOf(after)) listOf(key).push({ id: after.id, value });
    }
    if (lists.size === 0) return this;
    const sorted = new Map<K, readonly Entry<V>[] | undefined>();
    for (const [key, list] of lists) {
      sorted.set(key, list.length === 0 ? undefined : list.toSorted((a, b) => a.id - b.id));
    }
    return new DescriptorIndex(this.#entriesOf, this.#entries.with(sorted));
  }
}
