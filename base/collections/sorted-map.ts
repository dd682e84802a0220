/**
 * A sorted map with string keys and copy-on-write snapshots. Taking a snapshot (`state`) costs nothing. The first
 * change after it copies the list of leaves, and each leaf is copied before it is first modified.
 */
const LEAF_MAX = 128;

interface Leaf<V> {
  readonly keys: string[];
  readonly values: V[];
  /**
   * The map's `#era` token when this leaf was created. Taking a snapshot replaces the token, so a leaf with an older
   * one may be shared and must be copied before it is modified.
   */
  readonly era: object;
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

export class SortedMap<V> {
  /** The leaves, in key order. No leaf is empty. */
  #leaves: Leaf<V>[] = [];
  /** True if a snapshot may refer to `#leaves`, so that the next change must copy the array first. */
  #isShared = false;
  /** An identity token that is replaced when a snapshot is taken. */
  #era = {};

  /** Creates a map that starts from a snapshot, without copying it. */
  static from<V>(state: SortedMapState<V>): SortedMap<V> {
    const map = new SortedMap<V>();
    map.#leaves = state as Leaf<V>[];
    map.#isShared = true;
    return map;
  }

  /** Returns a snapshot of the map, which later changes do not affect. */
  state(): SortedMapState<V> {
    if (!this.#isShared) this.#era = {};
    this.#isShared = true;
    return this.#leaves;
  }

  get(key: string): V | undefined {
    return getIn(this.#leaves, key);
  }

  /** Returns the value that it replaces. */
  set(key: string, value: V): V | undefined {
    const leaves = this.#own();
    if (leaves.length === 0) {
      this.#leaves = [{ keys: [key], values: [value], era: this.#era }];
      return undefined;
    }
    const at = leafFor(leaves, key);
    const leaf = this.#ownLeaf(leaves, at);
    if (leaf === undefined) return undefined;
    const { keys, values } = leaf;
    const index = lowerBound(keys, key);
    if (keys[index] === key) {
      const replaced = values[index];
      values[index] = value;
      return replaced;
    }
    if (index === keys.length) {
      keys.push(key);
      values.push(value);
    } else {
      keys.splice(index, 0, key);
      values.splice(index, 0, value);
    }
    if (keys.length <= LEAF_MAX) return undefined;
    const half = keys.length >>> 1;
    const upper = { keys: keys.splice(half), values: values.splice(half), era: this.#era };
    leaves.splice(at + 1, 0, upper);
    return undefined;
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

export function getIn<V>(leaves: SortedMapState<V>, key: string): V | undefined {
  const leaf = leaves[leafFor(leaves, key)];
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
