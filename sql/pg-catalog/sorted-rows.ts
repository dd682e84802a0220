/**
 * The rows and index entries of a system table, held in memory in key order. The structure is immutable: applying
 * changes returns a new one, which shares the pages that have no changes.
 */
import { must } from '../../base/assert.ts';
import { type Key, type Span, pointSpan } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import type { LongWork } from '../../base/long-work.ts';
import type { KvCursor, KvRow, ScanOptions } from '../../base/kv/kv-txn.ts';
import {
  type PackedRows,
  allOf,
  packRows,
  partOf,
  patched,
  unpacked,
} from '../../base/packed-rows.ts';
import { threshold } from '../../base/thresholds.ts';

const BATCH_ROWS = threshold('sorted-rows.BATCH_ROWS', 1000, 2);
/** A page is split when it has more rows than this. */
const PAGE_ROWS_MAX = threshold('sorted-rows.PAGE_ROWS_MAX', 256, 2);
/** Number of rows to merge between checks for whether to yield to the event loop. */
const MERGED_AT_ONCE = threshold('sorted-rows.MERGED_AT_ONCE', 1000, 8);

/** A change to one key. An undefined `value` deletes the key. */
export interface ChangedRow {
  readonly key: Key;
  readonly value: Uint8Array | undefined;
}

/**
 * Sorts changes by key with an incremental merge sort, which can yield to the event loop. Each new run is merged with
 * earlier runs that are no longer than it.
 */
export class ChangeRuns {
  readonly #work: LongWork;
  readonly #runs: (readonly ChangedRow[])[] = [];

  constructor(work: LongWork) {
    this.#work = work;
  }

  *add(changes: ChangedRow[]): Steps<void> {
    let run: readonly ChangedRow[] = changes.sort((a, b) => (a.key < b.key ? -1 : 1));
    for (let last = this.#runs.at(-1); last !== undefined && last.length <= run.length;) {
      run = yield* this.#merged(last, run);
      this.#runs.pop();
      last = this.#runs.at(-1);
    }
    this.#runs.push(run);
  }

  *all(): Steps<readonly ChangedRow[]> {
    let all: readonly ChangedRow[] = [];
    for (const run of this.#runs.toReversed()) all = yield* this.#merged(run, all);
    return all;
  }

  /** Merges two sorted runs, which must have no key in common. */
  *#merged(one: readonly ChangedRow[], other: readonly ChangedRow[]): Steps<readonly ChangedRow[]> {
    const all: ChangedRow[] = [];
    let at = 0;
    for (const change of other) {
      for (let next = one[at]; next !== undefined && next.key < change.key; next = one[++at]) {
        all.push(next);
      }
      all.push(change);
      if (all.length % MERGED_AT_ONCE.value === 0) yield* this.#work.yieldNow();
    }
    for (let next = one[at]; next !== undefined; next = one[++at]) all.push(next);
    return all;
  }
}

/** Packed, because an object for each row would take several times as much memory. */
type Page = PackedRows;

export type TableRows = Pick<SortedRows, 'get' | 'getMany' | 'scan'>;

export class SortedRows {
  /** In key order. No page is empty. */
  readonly #pages: readonly Page[];

  constructor(pages: readonly Page[] = []) {
    this.#pages = pages;
  }

  /** Returns a copy with the changes applied. `changes` must be sorted by key. */
  with(changes: readonly ChangedRow[]): SortedRows {
    const old = this.#pages;
    const pages: Page[] = [];
    let copied = 0;
    for (let from = 0; from < changes.length;) {
      const at = Math.max(0, Math.min(this.#pageOf(must(changes[from]).key), old.length - 1));
      const page = old[at] ?? packRows([]);
      const last = at < old.length - 1 ? lastKeyOf(page) : undefined;
      let to = from + 1;
      while (to < changes.length && (last === undefined || must(changes[to]).key <= last)) to++;
      while (copied < at) pages.push(must(old[copied++]));
      addPages(pages, patched(page, changes.slice(from, to)));
      copied = at + 1;
      from = to;
    }
    return new SortedRows(pages.concat(old.slice(copied)));
  }

  get(key: Key): Uint8Array | undefined {
    const page = this.#pages[this.#pageOf(key)];
    return page && unpacked(partOf(page, pointSpan(key)))[0]?.value;
  }

  getMany(keys: readonly Key[]): (Uint8Array | undefined)[] {
    return keys.map((key) => this.get(key));
  }

  scan({ start, end }: Span, { reverse = false, limit = Infinity }: ScanOptions = {}): KvCursor {
    const pages = this.#pages;
    const [first, last] = [this.#pageOf(start), Math.min(this.#pageOf(end), pages.length - 1)];
    const size = Math.min(BATCH_ROWS.value, limit);
    let at = reverse ? last : first;
    let rest: readonly KvRow[] = [];
    return {
      next: () => {
        for (; rest.length < size && first <= at && at <= last; at += reverse ? -1 : 1) {
          const page = must(pages[at]);
          const rows = unpacked(partOf(page, { start, end }));
          rest = rest.concat(reverse ? rows.reverse() : rows);
        }
        const batch = rest.slice(0, size);
        rest = rest.slice(size);
        return batch.length === 0 ? undefined : batch;
      },
      close: () => {
        at = -1;
        rest = [];
      },
    };
  }

  /** Returns the index of the first page whose last key is at least `key`, or the number of pages if there is none. */
  #pageOf(key: Key): number {
    let [low, high] = [0, this.#pages.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (lastKeyOf(must(this.#pages[middle])) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function lastKeyOf(page: Page): Key {
  return page.key(page.count - 1);
}

/** Appends the rows as pages of equal size. */
function addPages(pages: Page[], all: Page): void {
  if (all.count === 0) return;
  if (all.count <= PAGE_ROWS_MAX.value) return void pages.push(all);
  const rows = unpacked(allOf(all));
  const size = Math.ceil(rows.length / Math.ceil(rows.length / PAGE_ROWS_MAX.value));
  for (let at = 0; at < rows.length; at += size) pages.push(packRows(rows.slice(at, at + size)));
}
