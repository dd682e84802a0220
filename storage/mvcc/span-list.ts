/**
 * A sorted set of items with disjoint spans, searchable by key. It uses two levels of short arrays, so that an
 * insertion or removal moves few elements. Its size is unbounded.
 */
import { assert } from '../../base/assert.ts';
import type { Key, Span } from '../../base/span.ts';
import { threshold } from '../../base/thresholds.ts';

const BLOCK_MAX = threshold('span-list.BLOCK_MAX', 128, 2);

export class SpanList<T extends Span> {
  /** The items, in key order. No block is empty. */
  #blocks: T[][] = [];
  size = 0;
  /** The last result of `endingAbove`. The keys of one request often lie in the same item. */
  #lastFound: T | undefined;

  get first(): T | undefined {
    return this.#blocks[0]?.[0];
  }

  /** Returns the first item whose end is above `key`. That item contains `key` or comes after it. */
  endingAbove(key: Key): T | undefined {
    const last = this.#lastFound;
    if (last !== undefined && last.start <= key && key < last.end) return last;
    const at = this.#blockFor(key);
    const block = this.#blocks[at] ?? [];
    let low = 0;
    let high = block.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const item = block[middle];
      if (item !== undefined && item.end <= key) low = middle + 1;
      else high = middle;
    }
    return (this.#lastFound = block[low] ?? this.#blocks[at + 1]?.[0]);
  }

  /**
   * Returns the first item whose end is at or above `key`. That item contains the keys just below `key` or comes after
   * them.
   */
  endingFrom(key: Key): T | undefined {
    const at = this.#blockFor(key);
    // If this block begins exactly at `key`, the last item of the previous block may end there.
    const before = this.#blocks[at - 1];
    const last = before?.[before.length - 1];
    if (last !== undefined && last.end >= key) return last;
    const block = this.#blocks[at] ?? [];
    let low = 0;
    let high = block.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const item = block[middle];
      if (item !== undefined && item.end < key) low = middle + 1;
      else high = middle;
    }
    return block[low] ?? this.#blocks[at + 1]?.[0];
  }

  /** Returns the last item that lies entirely below `key`. No item may contain the key. */
  lastEndingAtOrBelow(key: Key): T | undefined {
    const block = this.#blocks[this.#blockFor(key)] ?? [];
    const index = firstStartingFrom(block, key);
    return index === 0 ? undefined : block[index - 1];
  }

  insert(item: T): void {
    this.size++;
    const at = this.#blockFor(item.start);
    const block = this.#blocks[at];
    if (block === undefined) {
      this.#blocks.push([item]);
      return;
    }
    const index = firstStartingFrom(block, item.start);
    block.splice(index, 0, item);
    if (block.length > BLOCK_MAX.value)
      this.#blocks.splice(at + 1, 0, block.splice(BLOCK_MAX.value >>> 1));
  }

  remove(item: T): void {
    const at = this.#blockFor(item.start);
    const block = this.#blocks[at] ?? [];
    const index = firstStartingFrom(block, item.start);
    assert(block[index] === item, 'item to remove is not in the span list');
    this.size--;
    this.#lastFound = undefined;
    block.splice(index, 1);
    if (block.length === 0) this.#blocks.splice(at, 1);
  }

  /** Returns the index of the last block whose first item begins at or below `key`, or 0 if there is none. */
  #blockFor(key: Key): number {
    let low = 0;
    let high = this.#blocks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      const first = this.#blocks[middle]?.[0];
      if (first !== undefined && first.start <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

function firstStartingFrom(block: readonly Span[], key: Key): number {
  let low = 0;
  let high = block.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const item = block[middle];
    if (item !== undefined && item.start < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
