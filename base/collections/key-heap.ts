/**
 * A binary min-heap for a k-way merge of sorted sources, ordered by each source's current key. On equal keys, the
 * earlier source comes first.
 */
import { must } from '../assert.ts';
import type { Key } from '../span.ts';

interface Keyed {
  /** The source's current key, or undefined when it is exhausted. */
  readonly key: Key | undefined;
}

interface HeapNode<T> {
  readonly source: T;
  readonly rank: number;
  key: Key;
}

export class KeyHeap<T extends Keyed> {
  readonly #nodes: HeapNode<T>[];

  constructor(sources: readonly T[]) {
    const nodes: HeapNode<T>[] = [];
    sources.forEach((source, rank) => {
      const { key } = source;
      if (key !== undefined) nodes.push({ source, rank, key });
    });
    this.#nodes = nodes.length > 1 ? nodes.sort((a, b) => (isBefore(a, b) ? -1 : 1)) : nodes;
  }

  /** The source with the lowest key. After advancing it, the caller must call `settle`. */
  get top(): T | undefined {
    return this.#nodes[0]?.source;
  }

  /** The lowest key among all sources except `top`. */
  get nextKey(): Key | undefined {
    return this.#nodes[this.#lowerChild(0)]?.key;
  }

  settle(): void {
    const places = this.#nodes;
    let moved = must(places[0]);
    if (moved.source.key === undefined) moved = must(places.pop());
    else moved.key = moved.source.key;
    for (let at = 0; at < places.length;) {
      const below = this.#lowerChild(at);
      const child = places[below];
      if (child === undefined || isBefore(moved, child)) {
        places[at] = moved;
        return;
      }
      places[at] = child;
      at = below;
    }
  }

  #lowerChild(at: number): number {
    const left = 2 * at + 1;
    const right = this.#nodes[left + 1];
    return right !== undefined && isBefore(right, must(this.#nodes[left])) ? left + 1 : left;
  }
}

function isBefore<T>(a: HeapNode<T>, b: HeapNode<T>): boolean {
  return a.rank < b.rank ? a.key <= b.key : a.key < b.key;
}
