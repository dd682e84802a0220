/**
 * Assigns consecutive numbers, starting at 0, to distinct keys. Most keys are 32-bit integers. These go into an
 * open-addressing hash table in one typed array, where a lookup touches one memory location instead of the three of a
 * `Map`. The caller is responsible for the memory budget.
 */
import { KeyMap } from './key-map.ts';
import type { RowKey } from './row-keys.ts';
import { threshold } from '../../base/thresholds.ts';

export const ABSENT = -1;

const FIRST_BITS = threshold('numbered-keys.FIRST_BITS', 3, 1);
/** Integer keys beyond this count go into `#others`, because rehashing a larger table would block the event loop. */
const SMALL_MAX = threshold('numbered-keys.SMALL_MAX', 1 << 19, 1);

export class NumberedKeys {
  size = 0;
  /** The hash table: pairs of a key and its number plus one (0 marks an empty slot). It is at most half full. */
  #places = new Int32Array(2 << FIRST_BITS.value);
  #bits = FIRST_BITS.value;
  #smallCount = 0;
  readonly #others = new KeyMap<number>();

  find(key: RowKey): number {
    if (isSmall(key)) {
      const number = (this.#places[this.#placeOf(key) + 1] ?? 0) - 1;
      if (number !== ABSENT || this.#smallCount < SMALL_MAX.value) return number;
    }
    return this.#others.get(key) ?? ABSENT;
  }

  /** Adds a key that is not present yet, and returns its number. */
  add(key: RowKey): number {
    const number = this.size++;
    if (!isSmall(key) || this.#smallCount === SMALL_MAX.value) this.#others.set(key, number);
    else {
      if (++this.#smallCount * 4 > this.#places.length) this.#grow();
      this.#put(key, number + 1);
    }
    return number;
  }

  /** Returns the slot that holds `key`, or the empty slot where it would be inserted (linear probing). */
  #placeOf(key: number): number {
    const places = this.#places;
    const mixed = Math.imul(key ^ (key >>> 16), 0x9e3779b1);
    let at = (mixed >>> (32 - this.#bits)) << 1;
    while (places[at + 1] !== 0 && places[at] !== key) at = (at + 2) & (places.length - 1);
    return at;
  }

  #put(key: number, value: number): void {
    const at = this.#placeOf(key);
    this.#places[at] = key;
    this.#places[at + 1] = value;
  }

  #grow(): void {
    const before = this.#places;
    this.#places = new Int32Array(2 << ++this.#bits);
    for (let at = 0; at < before.length; at += 2) {
      const value = before[at + 1] ?? 0;
      if (value !== 0) this.#put(before[at] ?? 0, value);
    }
  }
}

function isSmall(key: RowKey): key is number {
  return typeof key === 'number' && (key | 0) === key;
}
