/** K-way merge of sorted inputs. It is stable: among equal rows, those of an earlier input come first. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { SortKey } from '../key-order.ts';
import { compareKeys } from '../key-order.ts';
import type { Batch, Yielder, Operator } from '../operator.ts';
import { BATCH_BYTES, BATCH_ROWS } from '../operator.ts';
import { rowBytes } from '../../types/datum-size.ts';

interface Source {
  readonly input: Operator;
  readonly index: number;
  batch: Batch;
  at: number;
  /** Sort key values of the current row, `batch[at]`. */
  keys: readonly Datum[];
}

export class MergeOperator implements Operator {
  readonly #inputs: readonly Operator[];
  readonly #keys: readonly SortKey[];
  readonly #yielder: Yielder;
  /** Min-heap of the inputs, ordered by their current rows. Undefined until the first call of `next`. */
  #heap: Source[] | undefined;

  constructor(inputs: readonly Operator[], keys: readonly SortKey[], yielder: Yielder) {
    this.#yielder = yielder;
    this.#inputs = inputs;
    this.#keys = keys;
  }

  *next(): Steps<Batch | undefined> {
    const heap = (this.#heap ??= yield* this.#open());
    const out: Batch = [];
    for (let bytes = 0; out.length < BATCH_ROWS.value && bytes < BATCH_BYTES.value;) {
      const [source] = heap;
      if (source === undefined) break;
      const row = must(source.batch[source.at]);
      out.push(row);
      bytes += rowBytes(row);
      if (!(yield* this.#advance(source))) {
        const last = must(heap.pop());
        if (last === source) break;
        heap[0] = last;
      }
      this.#siftDown(heap);
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
    }
    return out.length === 0 ? undefined : out;
  }

  close(): void {
    for (const input of this.#inputs) input.close();
    this.#heap = [];
  }

  *#open(): Steps<Source[]> {
    const sources: Source[] = [];
    for (const [index, input] of this.#inputs.entries()) {
      const source: Source = { input, index, batch: [], at: -1, keys: [] };
      if (yield* this.#advance(source)) sources.push(source);
    }
    // A sorted array is a valid heap.
    return sources.sort((a, b) => this.#compare(a, b));
  }

  /** Moves `source` to its next row. Returns false if it has no more rows. */
  *#advance(source: Source): Steps<boolean> {
    source.at++;
    if (source.at >= source.batch.length) {
      source.batch = (yield* source.input.next()) ?? [];
      source.at = 0;
    }
    const row: Row | undefined = source.batch[source.at];
    if (row !== undefined) source.keys = this.#keys.map((key) => key.evaluate(row));
    return row !== undefined;
  }

  /** Restores the heap order after the top source has advanced (sift down). */
  #siftDown(heap: Source[]): void {
    for (let at = 0; ;) {
      let least = at;
      for (const child of [2 * at + 1, 2 * at + 2]) {
        const source = heap[child];
        if (source !== undefined && this.#compare(source, must(heap[least])) < 0) least = child;
      }
      if (least === at) return;
      const moved = must(heap[at]);
      heap[at] = must(heap[least]);
      heap[least] = moved;
      at = least;
    }
  }

  #compare(a: Source, b: Source): number {
    return compareKeys(this.#keys, a.keys, b.keys) || a.index - b.index;
  }
}
