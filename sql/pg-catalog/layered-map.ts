/**
 * An immutable map that is cheap to update. It consists of a large base map, which versions share, and a small overlay
 * of later changes. The overlay is merged into a new base when it outgrows a multiple of the base's square root, which
 * balances the cost of copying it against the cost of merging.
 */
import { threshold } from '../../base/thresholds.ts';

const OVERLAY_FACTOR = threshold('layered-map.OVERLAY_FACTOR', 4, 0);

export class LayeredMap<K, V> {
  readonly #base: ReadonlyMap<K, V>;
  /** An undefined value hides the base's entry. */
  readonly #overlay: ReadonlyMap<K, V | undefined>;

  constructor(
    base: ReadonlyMap<K, V> = new Map(),
    overlay: ReadonlyMap<K, V | undefined> = new Map(),
  ) {
    this.#base = base;
    this.#overlay = overlay;
  }

  get(key: K): V | undefined {
    return this.#overlay.has(key) ? this.#overlay.get(key) : this.#base.get(key);
  }

  /** Returns the keys in no particular order. */
  keys(): K[] {
    const kept = [...this.#base.keys()].filter((key) => !this.#overlay.has(key));
    for (const [key, value] of this.#overlay) if (value !== undefined) kept.push(key);
    return kept;
  }

  /** Returns a map with the changes applied. An undefined value deletes its key. */
  with(changes: ReadonlyMap<K, V | undefined>): LayeredMap<K, V> {
    if (changes.size === 0) return this;
    const overlay = new Map(this.#overlay);
    for (const [key, value] of changes) overlay.set(key, value);
    if (overlay.size <= OVERLAY_FACTOR.value * Math.sqrt(this.#base.size)) {
      return new LayeredMap(this.#base, overlay);
    }
    const base = new Map(this.#base);
    for (const [key, value] of overlay) {
      if (value === undefined) base.delete(key);
      else base.set(key, value);
    }
    return new LayeredMap(base);
  }

  /** Returns the keys whose values are not identical in the two maps. A shared base is not visited. */
  keysThatDiffer(other: LayeredMap<K, V>): K[] {
    const keys = new Set([...this.#overlay.keys(), ...other.#overlay.keys()]);
    if (this.#base !== other.#base) {
      for (const key of [...this.#base.keys(), ...other.#base.keys()]) keys.add(key);
    }
    return [...keys].filter((key) => this.get(key) !== other.get(key));
  }
}
