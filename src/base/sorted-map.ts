/**
 * An ordered map from strings whose past states stay readable. Taking a state is free; the first
 * change after it copies the list of leaves, and each leaf is copied before its first change. Synchronous.
 */
const LEAF_MAX = 128;

interface Leaf<V> {
  readonly keys: string[];
  readonly values: V[];
  /** That of its map when it was made: in another one it may be part of states. */
  readonly era: object;
}

/** A state of a map: never changes. */
export type SortedMapState<V> = readonly {
  readonly keys: readonly string[];
  readonly values: readonly V[];
}[];

export interface SortedMapPosition {
  leaf: number;
  index: number;
}

export class SortedMap<V> {
  /** Leaves in key order, none empty. */
  #leaves: Leaf<V>[] = [];
  /** Someone may hold `#leaves`: the next change copies it first. */
  #isShared = false;
  /** Another one after each state that was taken. */
  #era = {};

  /** One that goes on from a state, without a copy. */
  static from<V>(state: SortedMapState<V>): SortedMap<V> {
    const map = new SortedMap<V>();
    map.#leaves = state as Leaf<V>[];
    map.#isShared = true;
    return map;
  }

  /** The present state, readable for as long as it is held. */
  state(): SortedMapState<V> {
    if (!this.#isShared) this.#era = {};
    this.#isShared = true;
    return this.#leaves;
  }

  get(key: string): V | undefined {
    return getIn(this.#leaves, key);
  }

  set(key: string, value: V): void {
    const leaves = this.#own();
    if (leaves.length === 0) {
      leaves.push({ keys: [key], values: [value], era: this.#era });
      return;
    }
    const at = leafFor(leaves, key);
    const leaf = this.#ownLeaf(leaves, at);
    if (leaf === undefined) return;
    const { keys, values } = leaf;
    const index = lowerBound(keys, key);
    if (keys[index] === key) {
      values[index] = value;
      return;
    }
    if (index === keys.length) {
      keys.push(key);
      values.push(value);
    } else {
      keys.splice(index, 0, key);
      values.splice(index, 0, value);
    }
    if (keys.length <= LEAF_MAX) return;
    const half = keys.length >>> 1;
    const upper = { keys: keys.splice(half), values: values.splice(half), era: this.#era };
    leaves.splice(at + 1, 0, upper);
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

  /** One that no state has: to be changed. */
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

/** The entry at a position, or undefined outside. */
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

/** The position of the first entry at or above `key`. */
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

/** The last leaf whose first key is at or below `key`, or the first one. */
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

function lowerBound(keys: readonly string[], key: string): number {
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
