/**
 * A sorted map with string keys and copy-on-write snapshots. Taking a snapshot (`state`) costs nothing. The first
 * change after it copies the list of leaves, and each leaf is copied before it is first modified.
 */
import { threshold } from '../thresholds.ts';
const LEAF_MAX = threshold('sorted-map.LEAF_MAX', 128, 2);
/** Inserting fewer entries than this into a leaf is cheaper than rebuilding it. */
const MERGED_MIN = threshold('sorted-map.MERGED_MIN', 12, 1);

interface Leaf<V> {
  readonly keys: string[];
  readonly values: V[];
  /**
   * The map's `#era` when this leaf was created. Taking a snapshot starts a new era, so a leaf with an older
   * one may be shared and must be copied before it is modified.
   */
  readonly era: number;
}

/** An immutable snapshot of a map. */
export type SortedMapState<V> = readonly {
  readonly keys: readonly string[];
  readonly values: readonly V[];
}[];

export interface SortedMapPosition {
  leaf: number;
  index: number;
}

let lastEra = 0;

export class SortedMap<V> {
  /** The leaves, in key order. No leaf is empty. */
  #leaves: Leaf<V>[] = [];
  /** True if a snapshot may refer to `#leaves`, so that the next change must copy the array first. */
  #isShared = false;
  /** Maps share leaves, so no two have the same era. A new one begins when a snapshot is taken. */
  #era = ++lastEra;

  /** Creates a map that starts from a snapshot, without copying it. */
  static from<V>(state: SortedMapState<V>): SortedMap<V> {
    const map = new SortedMap<V>();
    map.#leaves = state as Leaf<V>[];
    map.#isShared = true;
    return map;
  }

  /** Returns a snapshot of the map, which later changes do not affect. */
  state(): SortedMapState<V> {
    if (!this.#isShared) this.#era = ++lastEra;
    this.#isShared = true;
    return this.#leaves;
  }

  get(key: string): V | undefined {
    return getIn(this.#leaves, key);
  }

  /** Returns the value that it replaces. */
  set(key: string, value: V): V | undefined {
    const leaves = this.#isShared ? this.#own() : this.#leaves;
    if (leaves.length === 0) {
      this.#leaves = [{ keys: [key], values: [value], era: this.#era }];
      return undefined;
    }
    const at = leaves.length > 1 ? leafFor(leaves, key) : 0;
    const leaf = this.#ownLeaf(leaves, at);
    if (leaf === undefined) return undefined;
    const { keys, values } = leaf;
    const index = lowerBound(keys, key);
    if (keys[index] === key) {
      const replaced = values[index];
      values[index] = value;
      return replaced;
    }
    // `splice` would allocate its result.
    for (let i = keys.length; i > index; i--) {
      keys[i] = keys[i - 1] as string;
      values[i] = values[i - 1] as V;
    }
    keys[index] = key;
    values[index] = value;
    if (keys.length <= LEAF_MAX.value) return undefined;
    const half = keys.length >>> 1;
    const upper = { keys: keys.splice(half), values: values.splice(half), era: this.#era };
    leaves.splice(at + 1, 0, upper);
    return undefined;
  }

  /** Like `set` for each of the values, which must be in key order. */
  setSorted(
    sorted: readonly (V & { readonly key: string })[],
    onReplace: (value: V, replaced: V) => void,
  ): void {
    type Keyed = (typeof sorted)[number];
    for (let from = 0; from < sorted.length;) {
      const leaves = this.#own();
      const isFew = sorted.length - from < MERGED_MIN.value;
      const at = isFew ? leaves.length : leafFor(leaves, (sorted[from] as Keyed).key);
      const limit = leaves[at + 1]?.keys[0];
      let to = from + 1;
      while (to < sorted.length && (limit === undefined || (sorted[to] as Keyed).key < limit)) to++;
      if (to - from >= MERGED_MIN.value) {
        this.#replaceLeaf(at, mergedLeaf(leaves[at], sorted.slice(from, to), onReplace));
        from = to;
      }
      for (; from < to; from++) {
        const value = sorted[from] as Keyed;
        const replaced = this.set(value.key, value);
        if (replaced !== undefined) onReplace(value, replaced);
      }
    }
  }

  /** Replaces a leaf by as many as the entries need. */
  #replaceLeaf(at: number, { keys, values }: Entries<V>): void {
    const size = Math.ceil(keys.length / Math.ceil(keys.length / LEAF_MAX.value));
    const parts: Leaf<V>[] = [];
    for (let i = 0; i < keys.length; i += size)
      parts.push({
        keys: keys.slice(i, i + size),
        values: values.slice(i, i + size),
        era: this.#era,
      });
    this.#own().splice(at, 1, ...parts);
  }

  /** Returns the greatest key below `end`. */
  keyBefore(end: string): string | undefined {
    const at = leafFor(this.#leaves, end);
    const keys = this.#leaves[at]?.keys ?? [];
    const index = lowerBound(keys, end);
    if (index > 0) return keys[index - 1];
    return at > 0 ? this.#leaves[at - 1]?.keys.at(-1) : undefined;
  }

  delete(key: string): void {
    const leaves = this.#own();
    const at = leafFor(leaves, key);
    const leaf = this.#ownLeaf(leaves, at);
    if (leaf === undefined) return;
    const index = lowerBound(leaf.keys, key);
    if (leaf.keys[index] !== key) return;
    leaf.keys.splice(index, 1);
    leaf.values.splice(index, 1);
    if (leaf.keys.length === 0) leaves.splice(at, 1);
  }

  /** Returns a leaf that is safe to modify, copying it first if a snapshot may share it. */
  #ownLeaf(leaves: Leaf<V>[], at: number): Leaf<V> | undefined {
    const leaf = leaves[at];
    if (leaf === undefined || leaf.era === this.#era) return leaf;
    const own = { keys: leaf.keys.slice(), values: leaf.values.slice(), era: this.#era };
    leaves[at] = own;
    return own;
  }

  #own(): Leaf<V>[] {
    if (this.#isShared) {
      this.#leaves = this.#leaves.slice();
      this.#isShared = false;
    }
    return this.#leaves;
  }
}

type Entries<V> = SortedMapState<V>[number];

function mergedLeaf<V>(
  leaf: Entries<V> | undefined,
  sorted: readonly (V & { readonly key: string })[],
  onReplace: (value: V, replaced: V) => void,
): Entries<V> {
  const old = leaf ?? { keys: [], values: [] };
  const keys: string[] = [];
  const values: V[] = [];
  let next = 0;
  for (const value of sorted) {
    const { key } = value;
    for (; next < old.keys.length && (old.keys[next] as string) <= key; next++) {
      keys.push(old.keys[next] as string);
      values.push(old.values[next] as V);
    }
    if (keys.at(-1) === key) onReplace(value, values.pop() as V);
    else keys.push(key);
    values.push(value);
  }
  keys.push(...old.keys.slice(next));
  values.push(...old.values.slice(next));
  return { keys, values };
}

export function getIn<V>(leaves: SortedMapState<V>, key: string): V | undefined {
  const leaf = leaves[leaves.length > 1 ? leafFor(leaves, key) : 0];
  if (leaf === undefined) return undefined;
  const index = lowerBound(leaf.keys, key);
  return leaf.keys[index] === key ? leaf.values[index] : undefined;
}

/** Returns the entry at a position, or undefined if the position is out of bounds. */
export function entryAt<V>(
  leaves: SortedMapState<V>,
  position: SortedMapPosition,
): readonly [string, V] | undefined {
  const leaf = leaves[position.leaf];
  const key = leaf?.keys[position.index];
  return leaf === undefined || key === undefined
    ? undefined
    : [key, leaf.values[position.index] as V];
}

/** Returns the position of the first entry at or above `key`. */
export function positionOf<V>(leaves: SortedMapState<V>, key: string): SortedMapPosition {
  const leaf = leafFor(leaves, key);
  const found = leaves[leaf];
  if (found === undefined) return { leaf: 0, index: 0 };
  const index = lowerBound(found.keys, key);
  return index < found.keys.length ? { leaf, index } : { leaf: leaf + 1, index: 0 };
}

export function moveNext<V>(leaves: SortedMapState<V>, position: SortedMapPosition): void {
  position.index++;
  if (position.index < (leaves[position.leaf]?.keys.length ?? 0)) return;
  position.leaf++;
  position.index = 0;
}

export function movePrevious<V>(leaves: SortedMapState<V>, position: SortedMapPosition): void {
  position.index--;
  if (position.index >= 0) return;
  position.leaf--;
  position.index = (leaves[position.leaf]?.keys.length ?? 0) - 1;
}

/** Returns the index of the last leaf whose first key is at or below `key`, or 0 if there is none. */
function leafFor<V>(leaves: SortedMapState<V>, key: string): number {
  let low = 0;
  let high = leaves.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    const first = leaves[middle]?.keys[0];
    if (first !== undefined && first <= key) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Returns the index of the first of the sorted `keys` that is at or above `key`. */
export function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const at = keys[middle];
    if (at !== undefined && at < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
