/**
 * A blocked Bloom filter that uses two bytes per key. `mayHave` is true for every key that was added, and for about 1%
 * of other keys. All bits of a key are in one word, so a lookup costs one CPU cache miss. When the filter is full,
 * further keys go to an additional filter of twice the size.
 */
import type { Key } from '../../../base/span.ts';

const KEYS_PER_WORD = 2;

export class KeyFilter {
  readonly #full: Int32Array[] = [];
  #words: Int32Array;
  #count = 0;

  constructor(expectedCount: number) {
    this.#words = new Int32Array(Math.ceil((expectedCount + 1) / KEYS_PER_WORD));
  }

  add(hash: number): void {
    if (++this.#count > this.#words.length * KEYS_PER_WORD) {
      this.#full.push(this.#words);
      this.#words = new Int32Array(this.#words.length * 2);
      this.#count = 1;
    }
    const at = hash % this.#words.length;
    this.#words[at] = (this.#words[at] ?? 0) | bitsOf(hash);
  }

  mayHave(hash: number): boolean {
    if (has(this.#words, hash)) return true;
    for (const words of this.#full) if (has(words, hash)) return true;
    return false;
  }
}

/** Returns the hash of a key for `KeyFilter`: FNV-1a with a final mixing step, reduced to 31 bits. */
export function hashOf(key: Key): number {
  let hash = 0x811c9dc5 | 0;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return Math.imul(hash ^ (hash >>> 15), 0x85ebca6b) >>> 1;
}

function has(words: Int32Array, hash: number): boolean {
  const bits = bitsOf(hash);
  return ((words[hash % words.length] ?? 0) & bits) === bits;
}

function bitsOf(hash: number): number {
  const mixed = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (
    (1 << (mixed >>> 27)) | (1 << (mixed >>> 22)) | (1 << (mixed >>> 17)) | (1 << (mixed >>> 12))
  );
}
