/**
 * An index that speeds up the binary search of sorted, immutable keys. It holds each key's *abbreviation*: the first
 * four bytes after the prefix that all the keys share, as one integer. A search compares these integers, which lie in
 * one small array, and has to read only the keys whose abbreviation equals that of the wanted key.
 */
import type { Key } from './span.ts';
import { threshold } from './thresholds.ts';

/** The memory of the index, per key. */
export const ABBREVIATION_BYTES = 4;

/** Abbreviations have this bit flipped, so that the signed integers sort like their bytes. */
const SIGN_BIT = 1 << 31;
/** Building the index costs about as much as one search for every this many keys. */
const KEYS_PER_SEARCH = 16;
const SHARED_BYTES_MAX = threshold('abbreviated-keys.SHARED_BYTES_MAX', 128, 1);
/** Fewer keys are searched fast enough without an index. */
const KEYS_MIN = threshold('abbreviated-keys.KEYS_MIN', 32, 2);

/** Returns whether `count` keys have been searched often enough to build their index. */
export function isWorthAbbreviating(count: number, searches: number): boolean {
  return count >= KEYS_MIN.value && searches * KEYS_PER_SEARCH >= count;
}

export class AbbreviatedKeys {
  /**
   * The result of `narrow`. The keys before `low` are below the wanted key, and those from `high` on are above it. The
   * keys in between begin with the same `sharedBytes` bytes as the wanted key.
   */
  low = 0;
  high = 0;
  readonly sharedBytes: number;
  /** The shared bytes. A key may be a slice of a page, whose characters are slow to read. */
  readonly #prefix: readonly number[];
  readonly #abbreviations: Int32Array;
  readonly #lowest: number;
  /** The difference between neighboring abbreviations if it is constant, as for serial keys, and otherwise 0. */
  readonly #step: number;

  /**
   * `count` must be at least 1. `wordAt` returns the `ABBREVIATION_BYTES` bytes of a key from an offset on, as a
   * big-endian number, without building a string. Bytes beyond the key's end are 0.
   */
  constructor(
    count: number,
    keyOf: (index: number) => Key,
    wordAt: (index: number, from: number) => number,
  ) {
    const first = keyOf(0);
    const last = keyOf(count - 1);
    let shared = 0;
    while (
      shared < first.length &&
      shared < SHARED_BYTES_MAX.value &&
      first[shared] === last[shared]
    )
      shared++;
    this.#prefix = Array.from({ length: shared }, (_, at) => first.charCodeAt(at));
    this.sharedBytes = shared;
    this.#abbreviations = new Int32Array(count);
    for (let i = 0; i < count; i++) this.#abbreviations[i] = wordAt(i, shared) ^ SIGN_BIT;
    const lowest = (this.#lowest = this.#abbreviations[0] ?? 0);
    const step = (this.#abbreviations[1] ?? lowest) - lowest;
    let regular = 2;
    while (regular < count && this.#abbreviations[regular] === lowest + regular * step) regular++;
    this.#step = regular >= count ? step : 0;
  }

  /** Sets `low` and `high` for a search of `key`. */
  narrow(key: Key): void {
    const abbreviations = this.#abbreviations;
    const count = abbreviations.length;
    for (let at = 0; at < this.sharedBytes; at++) {
      const order = at < key.length ? key.charCodeAt(at) - (this.#prefix[at] ?? 0) : -1;
      if (order === 0) continue;
      this.low = this.high = order < 0 ? 0 : count;
      return;
    }
    const wanted = abbreviationOf(key, this.sharedBytes);
    if (this.#step > 0) {
      this.low = Math.min(Math.max(0, Math.ceil((wanted - this.#lowest) / this.#step)), count) | 0;
      this.high = Math.min(this.low + 1, count);
      return;
    }
    const low = (this.low = this.#firstFrom(wanted, 0));
    const hasTies = low + 1 < count && abbreviations[low + 1] === wanted;
    this.high = hasTies ? this.#firstFrom(wanted + 1, low) : Math.min(low + 1, count);
  }

  /** Returns the probable index of the key, if it is among the keys. It is always a valid index. */
  guess(key: Key): number {
    const wanted = abbreviationOf(key, this.sharedBytes);
    const at =
      this.#step > 0 ? ((wanted - this.#lowest) / this.#step) | 0 : this.#firstFrom(wanted, 0);
    return Math.max(0, Math.min(at, this.#abbreviations.length - 1));
  }

  #firstFrom(wanted: number, from: number): number {
    const abbreviations = this.#abbreviations;
    let low = from;
    let high = abbreviations.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((abbreviations[middle] ?? 0) < wanted) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** A short key is padded with zeros. */
function abbreviationOf(key: Key, from: number): number {
  let word = 0;
  for (let at = from; at < from + ABBREVIATION_BYTES; at++)
    word = (word << 8) | (at < key.length ? key.charCodeAt(at) : 0);
  return word ^ SIGN_BIT;
}
