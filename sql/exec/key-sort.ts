/**
 * Sorts keys that lie in one piece of memory, by their bytes from the first on (a radix sort): no string is made, and it can be
 * interrupted anywhere.
 */
import type { Steps } from '../../src/base/steps.ts';
import type { Breather } from './operator.ts';

/** Before each key stands its length. */
export const LENGTH_BYTES = 4;

export function lengthAt(bytes: Buffer, at: number): number {
  return (
    ((bytes[at] ?? 0) << 24) |
    ((bytes[at + 1] ?? 0) << 16) |
    ((bytes[at + 2] ?? 0) << 8) |
    (bytes[at + 3] ?? 0)
  );
}

/** Places whose keys begin with the same `depth` bytes. */
interface Bucket {
  readonly from: number;
  readonly to: number;
  readonly depth: number;
}

/** So few are sorted by insertion. */
const FEW_KEYS = 24;
/** Looked at between two chances to give way; that takes as long as to read a tenth as many rows. */
const STEP_KEYS = 10_000;

/** Puts the offsets of keys in the order of these. All begin with the same `depth` bytes. */
export function* sortKeys(
  bytes: Buffer,
  offsets: Uint32Array,
  depth: number,
  breather: Breather,
): Steps<void> {
  const sort = new RadixSort(bytes, offsets);
  const left: Bucket[] = [{ from: 0, to: offsets.length, depth }];
  for (let bucket = left.pop(); bucket !== undefined; bucket = left.pop()) {
    for (let at = bucket.from; at < bucket.to; at += STEP_KEYS) {
      const to = Math.min(bucket.to, at + STEP_KEYS);
      sort.count(at, to, bucket.depth);
      yield* breather.after(Math.ceil((to - at) / 10));
    }
    sort.spread(bucket, left);
  }
}

class RadixSort {
  readonly order: Uint32Array;
  readonly #bytes: Buffer;
  readonly #spare: Uint32Array;
  /** By place: the key's byte plus one, or 0 where it has ended. */
  readonly #digits: Uint16Array;
  readonly #counts = new Uint32Array(257);

  constructor(bytes: Buffer, order: Uint32Array) {
    const { length } = order;
    this.#bytes = bytes;
    this.order = order;
    this.#spare = new Uint32Array(length);
    this.#digits = new Uint16Array(length);
  }

  count(from: number, to: number, depth: number): void {
    const counts = this.#counts;
    for (let i = from; i < to; i++) {
      const digit = this.#digitOf(this.order[i] ?? 0, depth);
      this.#digits[i] = digit;
      counts[digit] = (counts[digit] ?? 0) + 1;
    }
  }

  /** Orders a bucket that has been counted by one more byte; what is not in order by that is added to `left`. */
  spread({ from, to, depth }: Bucket, left: Bucket[]): void {
    const { order } = this;
    const places = this.#counts;
    for (let digit = 0, at = from; digit < places.length; digit++) {
      const count = places[digit] ?? 0;
      places[digit] = at;
      at += count;
    }
    for (let i = from; i < to; i++) {
      const digit = this.#digits[i] ?? 0;
      const at = places[digit] ?? 0;
      this.#spare[at] = order[i] ?? 0;
      places[digit] = at + 1;
    }
    order.set(this.#spare.subarray(from, to), from);
    for (let digit = 1; digit < places.length; digit++) {
      const start = places[digit - 1] ?? 0;
      const end = places[digit] ?? 0;
      if (end - start > FEW_KEYS) left.push({ from: start, to: end, depth: depth + 1 });
      else if (end - start > 1) this.#insert(start, end, depth + 1);
    }
    places.fill(0);
  }

  #insert(from: number, to: number, depth: number): void {
    const { order } = this;
    for (let i = from + 1; i < to; i++) {
      const key = order[i] ?? 0;
      let at = i;
      for (; at > from && this.#isBelow(key, order[at - 1] ?? 0, depth); at--)
        order[at] = order[at - 1] ?? 0;
      order[at] = key;
    }
  }

  #isBelow(a: number, b: number, depth: number): boolean {
    for (let at = depth; ; at++) {
      const digit = this.#digitOf(a, at);
      const other = this.#digitOf(b, at);
      if (digit !== other || digit === 0) return digit < other;
    }
  }

  #digitOf(key: number, depth: number): number {
    const bytes = this.#bytes;
    return depth < lengthAt(bytes, key) ? (bytes[key + LENGTH_BYTES + depth] ?? 0) + 1 : 0;
  }
}
