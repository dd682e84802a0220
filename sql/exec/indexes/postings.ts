/**
 * Posting lists of inverted indexes, and their intersection (AND) and union (OR). A posting list holds the encoded
 * primary keys of the rows that have one index key, in primary key order.
 *
 * A list is read in windows, each starting where the reader chooses. The rarest key can thus drive an intersection, and
 * little is read of the lists of common keys. A list may contain false positives, but never misses a row.
 */
import { must } from '../../../base/assert.ts';
import { mergeSort } from '../../../base/collections/merge-sort.ts';
import type { Key, Span } from '../../../base/span.ts';
import { keyAfter, prefixEnd } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import type { KvReads, KvRow, TableFence } from '../../../base/kv/kv-txn.ts';
import { ROW_END } from '../../../base/kv/keyspace.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { ExecPorts } from '../operator.ts';
import { Yielder } from '../operator.ts';
import { Runahead } from '../runahead.ts';
import type { Speculation } from '../speculation.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * All rows of a posting list from some position up to `end`, exclusive. `end` is undefined if the list has no more
 * rows.
 */
export interface Window {
  readonly rows: readonly string[];
  readonly end: string | undefined;
}

export interface Postings {
  /** Whether the list is not stored in primary key order, and so must be read in full before it can return a row. */
  readonly isUnordered: boolean;
  /**
   * Reads about `count` rows at or above `from`. The window ends above `from`. Returns undefined if the list cannot
   * answer cheaply. With `isNeeded` it ignores the cost, and undefined means that it will never be able to answer.
   */
  read(from: string, count: number, isNeeded: boolean): Steps<Window | undefined>;
  /** Makes the reads that `read` would make, speculatively, and changes nothing. */
  prefetch?(from: string, count: number, speculation: Speculation): Steps<unknown>;
}

export interface PostingPorts {
  readonly source: Pick<KvReads, 'scan' | 'prefetcher'>;
  readonly exec: ExecPorts;
  readonly fence: TableFence;
  readonly yielder: Yielder;
  /** The remaining memory, in bytes, that all unordered lists share. */
  room: number;
}

/** The number of rows read from each list to estimate which is the rarest. */
export const PROBE_ROWS = threshold('postings.PROBE_ROWS', 32, 1);
/** Fetching one row costs about as much as reading this many index entries. */
const ENTRIES_PER_ROW = 8;
/** An intersection stops reading a list that contains this many of its first rows. */
const SAMPLE_ROWS = threshold('postings.SAMPLE_ROWS', 16, 1);
/** The most lists that are intersected. Further conditions are checked only on the fetched rows. */
const INTERSECTED_MAX = threshold('postings.INTERSECTED_MAX', 24, 1);
const ENTRIES_AT_ONCE = threshold('postings.ENTRIES_AT_ONCE', 10_000, 2);
/** Memory overhead of a buffered row, in addition to its key. */
const ROW_BYTES = 48;

function* entriesIn(ports: PostingPorts, span: Span, limit: number): Steps<KvRow[]> {
  const entries: KvRow[] = [];
  if (span.start >= span.end) return entries;
  const cursor = ports.source.scan(span, ports.fence, { limit });
  try {
    while (entries.length < limit) {
      const rows = yield* wait(cursor.next());
      if (rows === undefined) break;
      for (const row of rows) entries.push(row);
    }
  } finally {
    cursor.close();
  }
  yield* ports.yielder.after(entries.length + 1);
  return entries;
}

/** Returns a position that sorts after `row` and before any following row. */
function positionAfter(row: string): string {
  return `${row}\x02`;
}

/** Returns how many of the sorted `rows` are below `end`. */
export function countBelow(rows: readonly string[], end: string | undefined): number {
  if (end === undefined) return rows.length;
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (must(rows[middle]) < end) low = middle + 1;
    else high = middle;
  }
  return low;
}

function reachesFurther(one: Window, other: Window): boolean {
  if (one.end === other.end) return one.rows.length < other.rows.length;
  return one.end === undefined || (other.end !== undefined && one.end > other.end);
}

/** The posting list of one index key: the entries that consist of `key` followed by a primary key. */
export class KeyPostings implements Postings {
  readonly isUnordered = false;
  readonly #key: Key;
  readonly #ports: PostingPorts;
  /** The window most recently read. It starts at `#lastFrom`. */
  #last: Window | undefined;
  #lastFrom = '';

  constructor(key: Key, ports: PostingPorts) {
    this.#key = key;
    this.#ports = ports;
  }

  prefetch(from: string, count: number, { prefetch, ports }: Speculation): Steps<unknown> {
    const copy = new KeyPostings(this.#key, {
      ...this.#ports,
      source: prefetch.reads,
      yielder: new Yielder(ports),
    });
    copy.#last = this.#last;
    copy.#lastFrom = this.#lastFrom;
    return copy.read(from, count);
  }

  *read(from: string, count: number): Steps<Window> {
    const last = from < this.#lastFrom ? undefined : this.#last;
    const kept = last?.rows.slice(countBelow(last.rows, from)) ?? [];
    if (last !== undefined && (last.end === undefined || kept.length * 2 >= count)) {
      return { rows: kept, end: last.end };
    }
    const key = this.#key;
    const start = last?.end !== undefined && last.end > from ? last.end : from;
    const span = { start: (key + start) as Key, end: prefixEnd(key) };
    const entries = yield* entriesIn(this.#ports, span, count);
    for (const entry of entries) kept.push(entry.key.slice(key.length, -ROW_END.length));
    this.#lastFrom = from;
    this.#last = {
      rows: kept,
      end: entries.length < count ? undefined : positionAfter(must(kept.at(-1))),
    };
    return this.#last;
  }
}

/**
 * A posting list over index spans, whose entries are not in primary key order. They are collected and then sorted. The
 * more rows a read asks for, the more entries it collects before giving up.
 */
export class SpanPostings implements Postings {
  readonly isUnordered = true;
  /** The spans still to be read, in reverse order. */
  readonly #spans: Span[];
  readonly #rowOf: (entry: KvRow) => string;
  readonly #ports: PostingPorts;
  #gathered: Set<string> | undefined = new Set();
  #sorted: string[] | undefined;

  constructor(spans: readonly Span[], rowOf: (entry: KvRow) => string, ports: PostingPorts) {
    this.#spans = spans.toReversed();
    this.#rowOf = rowOf;
    this.#ports = ports;
  }

  *read(from: string, count: number, isNeeded: boolean): Steps<Window | undefined> {
    this.#sorted ??= yield* this.#gather(isNeeded ? Infinity : count * ENTRIES_PER_ROW);
    if (this.#sorted === undefined) return undefined;
    const first = countBelow(this.#sorted, from);
    return { rows: this.#sorted.slice(first, first + count), end: this.#sorted[first + count] };
  }

  *#gather(timeouts: number): Steps<string[] | undefined> {
    const gathered = this.#gathered;
    if (gathered === undefined) return undefined;
    const ports = this.#ports;
    for (let left = timeouts; this.#spans.length > 0;) {
      if (ports.room < 0) this.#gathered = undefined;
      if (left <= 0 || ports.room < 0) return undefined;
      const span = must(this.#spans.pop());
      const limit = Math.min(left, ENTRIES_AT_ONCE.value);
      const entries = yield* entriesIn(ports, span, limit);
      for (const entry of entries) {
        gathered.add(this.#rowOf(entry));
        ports.room -= ROW_BYTES + entry.key.length;
      }
      left -= entries.length + 1;
      const last = entries.length < limit ? undefined : entries.at(-1);
      if (last !== undefined) this.#spans.push({ start: keyAfter(last.key), end: span.end });
    }
    const rows = [...gathered];
    this.#gathered = undefined;
    yield* ports.yielder.through(mergeSort(rows, (a, b) => (a < b ? -1 : 1)));
    return rows;
  }
}

/** Returns the runahead of a loop that reads the same window of several lists. */
function listsRunahead(
  { source, exec }: PostingPorts,
  from: string,
  count: number,
): Runahead<Postings> {
  return new Runahead(
    source,
    exec,
    (list: Postings, speculation) => list.prefetch?.(from, count, speculation) ?? NO_STEPS,
  );
}

/** The rows that appear in at least `least` of the lists. With `least` = 1 this is their union. */
export class SomePostings implements Postings {
  readonly isUnordered: boolean;
  readonly #lists: readonly Postings[];
  readonly #least: number;
  readonly #ports: PostingPorts;

  constructor(lists: readonly Postings[], least: number, ports: PostingPorts) {
    this.isUnordered = lists.some((list) => list.isUnordered);
    this.#lists = lists;
    this.#least = least;
    this.#ports = ports;
  }

  *read(from: string, count: number, isNeeded: boolean): Steps<Window | undefined> {
    const each = Math.max(PROBE_ROWS.value, Math.ceil((count * this.#least) / this.#lists.length));
    const windows: Window[] = [];
    let end: string | undefined;
    const runahead = listsRunahead(this.#ports, from, each);
    try {
      for (const [at, list] of this.#lists.entries()) {
        const window = yield* runahead.during(list.read(from, each, isNeeded), this.#lists, at);
        if (window === undefined) return undefined;
        windows.push(window);
        if (end === undefined || (window.end !== undefined && window.end < end)) end = window.end;
      }
    } finally {
      runahead.close();
    }
    const counts = new Map<string, number>();
    const rows: string[] = [];
    for (const window of windows) {
      const within = window.rows.slice(0, countBelow(window.rows, end));
      for (const row of within) {
        const times = (counts.get(row) ?? 0) + 1;
        counts.set(row, times);
        if (times === this.#least) rows.push(row);
      }
      if (this.#ports.yielder.isDue(within.length + 1)) yield* this.#ports.yielder.yieldNow();
    }
    yield* this.#ports.yielder.through(mergeSort(rows, (a, b) => (a < b ? -1 : 1)));
    return { rows, end };
  }
}

interface Probed {
  readonly list: Postings;
  readonly window: Window;
}

/**
 * The intersection of posting lists. It takes the rows of the rarest list, and filters them by each other list for as
 * long as that is cheaper than fetching the rows.
 */
export class AllPostings implements Postings {
  readonly isUnordered: boolean;
  readonly #lists: readonly Postings[];
  readonly #ports: PostingPorts;

  constructor(lists: readonly Postings[], ports: PostingPorts) {
    this.#ports = ports;
    this.isUnordered = lists.every((list) => list.isUnordered);
    const sorted = lists.toSorted((a, b) => Number(a.isUnordered) - Number(b.isUnordered));
    this.#lists = sorted.slice(0, INTERSECTED_MAX.value);
  }

  *read(from: string, count: number, isNeeded: boolean): Steps<Window | undefined> {
    const probed: Probed[] = [];
    const runahead = listsRunahead(this.#ports, from, PROBE_ROWS.value);
    try {
      for (const [at, list] of this.#lists.entries()) {
        const asked = list.isUnordered ? count : PROBE_ROWS.value;
        const probe = list.read(from, asked, isNeeded && probed.length === 0);
        const window = yield* runahead.during(probe, this.#lists, at);
        if (window === undefined) continue;
        if (window.end === undefined && window.rows.length < PROBE_ROWS.value) return window;
        probed.push({ list, window });
      }
    } finally {
      runahead.close();
    }
    const [rarest, ...others] = probed.sort((a, b) =>
      reachesFurther(a.window, b.window) ? -1 : 1,
    );
    if (rarest === undefined) return undefined;
    const led = (yield* rarest.list.read(from, count, false)) ?? rarest.window;
    let { rows } = led;
    for (const { list } of others) rows = yield* narrowed(rows, list);
    return { rows, end: led.end };
  }
}

/**
 * Removes the rows that are not in `list`. If `list` is too dense to be worth reading, or has removed none of a
 * sample, the remaining rows are kept unchecked. The latter is common among the trigrams of one word.
 */
function* narrowed(rows: readonly string[], list: Postings): Steps<readonly string[]> {
  const kept: string[] = [];
  let at = 0;
  for (let count = PROBE_ROWS.value; (rows.length - at) * ENTRIES_PER_ROW > PROBE_ROWS.value;) {
    const seen = yield* list.read(must(rows[at]), count, false);
    if (seen === undefined) break;
    const there = new Set(seen.rows);
    const covered = rows.slice(at, countBelow(rows, seen.end));
    for (const row of covered) if (there.has(row)) kept.push(row);
    at += covered.length;
    const density = seen.rows.length / covered.length;
    const keepsAll = kept.length === at && isRewriteOn('skip unselective postings');
    if (density > ENTRIES_PER_ROW || (keepsAll && at >= SAMPLE_ROWS.value)) break;
    const wanted = keepsAll ? Math.min(SAMPLE_ROWS.value, rows.length) : rows.length;
    count = Math.min(PROBE_ROWS.value + Math.ceil((wanted - at) * density), ENTRIES_AT_ONCE.value);
  }
  return kept.concat(rows.slice(at));
}
