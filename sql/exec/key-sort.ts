/**
 * A stable MSD radix sort of keys that are packed in one buffer. It allocates no strings and can yield at short
 * intervals. Four bytes of each key, its *word*, are cached next to its offset, so that the sort seldom has to read the
 * key itself.
 */
import type { Work } from '../../base/work.ts';
import { threshold } from '../../base/thresholds.ts';

/** Size of the length prefix that precedes each key. */
export const LENGTH_BYTES = 4;

/**
 * A range of sort positions whose keys share their first `depth` bytes. Their cached words hold the next four bytes.
 */
interface Bucket {
  readonly from: number;
  readonly to: number;
  readonly depth: number;
}

const WORD_BYTES = 4;
const DIGIT_BITS = 8;
const DIGIT_MASK = (1 << DIGIT_BITS) - 1;
/** Buckets of up to this many keys are sorted by insertion sort. */
const INSERTION_SORT_KEYS_MAX = threshold('key-sort.INSERTION_SORT_KEYS_MAX', 24, 1);
/**
 * The number of keys processed between two chances to yield. `KEYS_PER_ROW` keys count as the work of reading one row.
 */
const STEP_KEYS = threshold('key-sort.STEP_KEYS', 16_384, 1);
const KEYS_PER_ROW = 32;

/**
 * Sorts `offsets` in place by the keys that they point to. `bytes` must have four readable bytes after the last key.
 */
export function* sortKeys(bytes: DataView, offsets: Uint32Array): Work {
  const sort = new RadixSort(bytes, offsets);
  const all = { from: 0, to: offsets.length, depth: 0 };
  yield* inSteps(all, (from, to) => sort.load(from, to, 0));
  const left: Bucket[] = [all];
  for (let bucket = left.pop(); bucket !== undefined; bucket = left.pop()) {
    const shift = sort.shiftOf(bucket);
    if (shift === undefined) {
      const depth = bucket.depth + WORD_BYTES;
      sort.longest = 0;
      yield* inSteps(bucket, (from, to) => sort.load(from, to, depth));
      if (sort.longest > depth) left.push({ from: bucket.from, to: bucket.to, depth });
      // All keys have ended, so they can differ only in their number of trailing zero bytes.
      else sort.insert(bucket.from, bucket.to, depth);
      continue;
    }
    yield* inSteps(bucket, (from, to) => sort.count(from, to, shift));
    sort.place(bucket.from);
    yield* inSteps(bucket, (from, to) => sort.spread(from, to, shift));
    sort.part(bucket, left);
  }
}

function* inSteps({ from, to }: Bucket, handle: (from: number, to: number) => void): Work {
  for (let at = from; at < to; at += STEP_KEYS.value) {
    const end = Math.min(to, at + STEP_KEYS.value);
    handle(at, end);
    yield Math.ceil((end - at) / KEYS_PER_ROW);
  }
}

class RadixSort {
  readonly #bytes: DataView;
  readonly #order: Uint32Array;
  /** The cached four bytes of the key at each sort position, padded with zeros past the end of the key. */
  readonly #words: Uint32Array;
  readonly #spareOrder: Uint32Array;
  readonly #spareWords: Uint32Array;
  /**
   * Indexed by digit: first the number of keys with that digit, and after `place` the position for the next such key.
   */
  readonly #places = new Uint32Array(DIGIT_MASK + 1);
  /** Length of the longest key that `load` has seen since this field was reset. */
  longest = 0;

  constructor(bytes: DataView, order: Uint32Array) {
    const { length } = order;
    this.#bytes = bytes;
    this.#order = order;
    this.#words = new Uint32Array(length);
    this.#spareOrder = new Uint32Array(length);
    this.#spareWords = new Uint32Array(length);
  }

  load(from: number, to: number, depth: number): void {
    for (let i = from; i < to; i++) {
      const key = this.#order[i] ?? 0;
      this.#words[i] = this.#wordOf(key, depth);
      this.longest = Math.max(this.longest, this.#bytes.getInt32(key));
    }
  }

  /**
   * Returns the shift of the digit that starts at the first bit in which the bucket's words differ, or undefined if
   * they are all equal.
   */
  shiftOf({ from, to }: Bucket): number | undefined {
    const words = this.#words;
    const first = words[from] ?? 0;
    let differing = 0;
    for (let i = from; i < to; i++) differing |= (words[i] ?? 0) ^ first;
    return differing === 0 ? undefined : Math.max(0, 32 - DIGIT_BITS - Math.clz32(differing));
  }

  count(from: number, to: number, shift: number): void {
    const counts = this.#places;
    const words = this.#words;
    for (let i = from; i < to; i++) {
      const digit = ((words[i] ?? 0) >>> shift) & DIGIT_MASK;
      counts[digit] = (counts[digit] ?? 0) + 1;
    }
  }

  place(from: number): void {
    const places = this.#places;
    for (let digit = 0, at = from; digit < places.length; digit++) {
      const count = places[digit] ?? 0;
      places[digit] = at;
      at += count;
    }
  }

  spread(from: number, to: number, shift: number): void {
    const places = this.#places;
    for (let i = from; i < to; i++) {
      const word = this.#words[i] ?? 0;
      const digit = (word >>> shift) & DIGIT_MASK;
      const at = places[digit] ?? 0;
      this.#spareWords[at] = word;
      this.#spareOrder[at] = this.#order[i] ?? 0;
      places[digit] = at + 1;
    }
  }

  /**
   * Splits a bucket by digit after `spread`. Small sub-buckets are sorted at once, and large ones are pushed onto
   * `left`.
   */
  part({ from, to, depth }: Bucket, left: Bucket[]): void {
    this.#order.set(this.#spareOrder.subarray(from, to), from);
    this.#words.set(this.#spareWords.subarray(from, to), from);
    const places = this.#places;
    for (let digit = 0, start = from; start < to; digit++) {
      const end = places[digit] ?? 0;
      if (end - start > INSERTION_SORT_KEYS_MAX.value) left.push({ from: start, to: end, depth });
      else if (end - start > 1) this.insert(start, end, depth);
      start = end;
    }
    places.fill(0);
  }

  insert(from: number, to: number, depth: number): void {
    const order = this.#order;
    const words = this.#words;
    for (let i = from + 1; i < to; i++) {
      const key = order[i] ?? 0;
      const word = words[i] ?? 0;
      let at = i;
      for (; at > from; at--) {
        const other = order[at - 1] ?? 0;
        const otherWord = words[at - 1] ?? 0;
        if (word === otherWord ? !this.#isBelow(key, other, depth) : word > otherWord) break;
        order[at] = other;
        words[at] = otherWord;
      }
      order[at] = key;
      words[at] = word;
    }
  }

  /** Whether key `a` sorts before key `b`, given that they are equal up to and including their words at `depth`. */
  #isBelow(a: number, b: number, depth: number): boolean {
    const length = this.#bytes.getInt32(a);
    const otherLength = this.#bytes.getInt32(b);
    for (let at = depth + WORD_BYTES; at < length || at < otherLength; at += WORD_BYTES) {
      const word = this.#wordOf(a, at) >>> 0;
      const other = this.#wordOf(b, at) >>> 0;
      if (word !== other) return word < other;
    }
    return length < otherLength;
  }

  #wordOf(key: number, depth: number): number {
    const left = this.#bytes.getInt32(key) - depth;
    if (left <= 0) return 0;
    const word = this.#bytes.getInt32(key + LENGTH_BYTES + depth);
    return left >= WORD_BYTES ? word : word & ~(-1 >>> (8 * left));
  }
}
