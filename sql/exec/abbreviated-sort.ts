/**
 * A stable in-memory sort of rows by abbreviated keys (`SortOrder`). A radix sort, or an insertion sort if they are
 * few, orders the rows by the abbreviations of their first key. Each run of ties is then sorted by a deeper
 * abbreviation, by the next key, or by comparisons.
 */
import { must } from '../../base/assert.ts';
import { mergeSort, trySortRun } from '../../base/collections/merge-sort.ts';
import { NOTABLE_STEPS, stepsDone } from '../../base/work-budget.ts';
import type { Work } from '../../base/work.ts';
import type { Row } from '../types/datum.ts';
import type { SortKey } from './key-order.ts';
import { compareKeys } from './key-order.ts';
import { LENGTH_BYTES, sortKeys } from './key-sort.ts';
import type { MemoryPorts } from './memory-budget.ts';
import { MemoryBudget } from './memory-budget.ts';
import { threshold } from '../../base/thresholds.ts';

interface Keyed {
  /** The evaluated sort keys. */
  readonly keys: Row;
}

/** The items in `[from, to)` have equal keys before `column`, and equal abbreviations of that key before `depth`. */
interface Run {
  readonly from: number;
  readonly to: number;
  readonly column: number;
  readonly depth: number;
}

/** Shorter runs are sorted faster by comparisons. */
const RADIX_ITEMS_MIN = threshold('abbreviated-sort.RADIX_ITEMS_MIN', 32, 2);
/** Up to this length, an insertion sort of the abbreviations costs less than the buffers of a radix sort. */
const INSERTED_ITEMS_MAX = threshold('abbreviated-sort.INSERTED_ITEMS_MAX', 192, 4);
/** Bounds the passes over texts with a long common prefix. */
const DEPTH_MAX = threshold('abbreviated-sort.DEPTH_MAX', 16, 1);
const FLOAT_BYTES = 8;
const PACKED_BYTES = LENGTH_BYTES + FLOAT_BYTES;
/** A radix sort needs for each item a reference, a packed key, an offset, and the three words of `sortKeys`. */
const RADIX_ITEM_BYTES = 8 + PACKED_BYTES + 4 + 12;
/** A pass handles this many items between two chances to yield, which count as the work of `STEP_ROWS` rows. */
const STEP_ITEMS = threshold('abbreviated-sort.STEP_ITEMS', 256, 1);
const STEP_ROWS = 64;

export class AbbreviatedSort {
  readonly #keys: readonly SortKey[];
  /** Pays for the buffers of a radix sort. If the node is short of memory, the items are compared instead. */
  readonly #buffers: MemoryBudget;
  readonly compare: (a: Keyed, b: Keyed) => number;

  constructor(keys: readonly SortKey[], ports: MemoryPorts) {
    this.#buffers = MemoryBudget.forUnspillable('sort', ports);
    this.#keys = keys;
    this.compare = (a, b) => compareKeys(keys, a.keys, b.keys);
  }

  /** Sorts a few cheap items without yielding. Returns false if they need `sort`. */
  trySort(items: Keyed[], from = 0, to = items.length): boolean {
    return to - from < RADIX_ITEMS_MIN.value && trySortRun(items, from, to, this.compare);
  }

  *sort(items: Keyed[]): Work {
    const left: Run[] = [{ from: 0, to: items.length, column: 0, depth: 0 }];
    for (let run = left.pop(); run !== undefined; run = left.pop()) {
      const { from, to, column, depth } = run;
      const key = this.#keys[column];
      if (key === undefined) continue;
      const isLong = to - from >= RADIX_ITEMS_MIN.value;
      if (isLong && depth > 0 && (yield* areEqual(items, run, key))) {
        left.push({ from, to, column: column + 1, depth: 0 });
      } else if (
        isLong &&
        canAbbreviate(key, must(items[from]), run) &&
        this.#buffers.tryAdd((to - from) * RADIX_ITEM_BYTES, 0)
      ) {
        try {
          yield* to - from <= INSERTED_ITEMS_MAX.value
            ? this.#insertionSort(items, run, left)
            : this.#radixSort(items, run, left);
        } finally {
          this.#buffers.reset();
        }
      } else yield* mergeSort(items, this.compare, from, to);
    }
  }

  /** Sorts a run by one abbreviation, and adds the ties that it does not resolve to `left`. */
  *#radixSort(items: Keyed[], run: Run, left: Run[]): Work {
    const { from, to, column, depth } = run;
    const key = must(this.#keys[column]);
    const given = items.slice(from, to);
    const { length } = given;
    const packed = new DataView(new ArrayBuffer((length + 1) * PACKED_BYTES));
    const offsets = new Uint32Array(length);
    yield* pass(0, length, (i) => {
      offsets[i] = i * PACKED_BYTES;
      pack(abbreviationOf(key, must(given[i]), column, depth), packed, i * PACKED_BYTES);
      return true;
    });
    yield* sortKeys(packed, offsets);
    let start = from;
    yield* pass(0, length, (i) => {
      const offset = offsets[i] ?? 0;
      items[from + i] = must(given[offset / PACKED_BYTES]);
      if (i + 1 < length && isTie(packed, offset, offsets[i + 1] ?? 0)) return true;
      this.#resolveTies(items, run, start, from + i + 1, left);
      start = from + i + 1;
      return true;
    });
  }

  /** Like `#radixSort`, for a short run. */
  *#insertionSort(items: Keyed[], run: Run, left: Run[]): Work {
    const { from, to, column, depth } = run;
    const key = must(this.#keys[column]);
    const numbers: number[] = [];
    yield* pass(0, to - from, (i) => {
      const item = items[from + i] as Keyed;
      const number = abbreviationOf(key, item, column, depth);
      let at = i;
      for (; at > 0 && (numbers[at - 1] as number) > number; at--) {
        numbers[at] = numbers[at - 1] as number;
        items[from + at] = items[from + at - 1] as Keyed;
      }
      numbers[at] = number;
      items[from + at] = item;
      return true;
    });
    let start = from;
    yield* pass(0, to - from, (i) => {
      if (numbers[i] === numbers[i + 1]) return true;
      this.#resolveTies(items, run, start, from + i + 1, left);
      start = from + i + 1;
      return true;
    });
  }

  /** Sorts the items of `run` in `[from, to)`, which have equal abbreviations, or adds them to `left`. */
  #resolveTies(
    items: Keyed[],
    { column, depth }: Run,
    from: number,
    to: number,
    left: Run[],
  ): void {
    if (to - from > 1 && !this.trySort(items, from, to))
      left.push({ from, to, column, depth: depth + 1 });
  }
}

function canAbbreviate({ abbreviate }: SortKey, { keys }: Keyed, { column, depth }: Run): boolean {
  return (
    abbreviate !== undefined && depth < (typeof keys[column] === 'string' ? DEPTH_MAX.value : 1)
  );
}

function abbreviationOf(key: SortKey, { keys }: Keyed, column: number, depth: number): number {
  const value = keys[column] ?? null;
  if (value === null) return key.isNullsFirst ? -Infinity : Infinity;
  const number = must(key.abbreviate)(value, depth);
  return key.isDescending ? -number : number;
}

/** Writes a key for `sortKeys` whose bytes sort like the number. */
function pack(number: number, packed: DataView, offset: number): void {
  const at = offset + LENGTH_BYTES;
  packed.setInt32(offset, FLOAT_BYTES);
  // The addition turns -0 into 0.
  packed.setFloat64(at, number + 0);
  const sign = packed.getInt32(at) >> 31;
  packed.setInt32(at, packed.getInt32(at) ^ (sign | (1 << 31)));
  packed.setInt32(at + 4, packed.getInt32(at + 4) ^ sign);
}

function isTie(packed: DataView, offset: number, other: number): boolean {
  const a = offset + LENGTH_BYTES;
  const b = other + LENGTH_BYTES;
  return (
    packed.getInt32(a) === packed.getInt32(b) && packed.getInt32(a + 4) === packed.getInt32(b + 4)
  );
}

function areEqual(items: readonly Keyed[], { from, to, column }: Run, key: SortKey): Work<boolean> {
  const first = must(items[from]).keys[column] ?? null;
  return pass(from + 1, to, (i) => {
    const value = must(items[i]).keys[column] ?? null;
    return value === null || first === null ? value === first : key.compare(value, first) === 0;
  });
}

/** Visits the positions until `visit` returns false. Returns true if it never does. */
function* pass(from: number, to: number, visit: (at: number) => boolean): Work<boolean> {
  for (let at = from; at < to;) {
    const end = Math.min(to, at + STEP_ITEMS.value);
    const endSteps = stepsDone() + NOTABLE_STEPS.value;
    for (; at < end && stepsDone() < endSteps; at++) if (!visit(at)) return false;
    yield STEP_ROWS;
  }
  return true;
}
