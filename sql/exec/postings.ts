/**
 * Lists of rows in the order of the table, as inverted indexes have one for each key, and what AND and OR make of them. Rows
 * are known by the pieces of their primary key. A list is read in windows, from where its reader wants to go on: so a rare
 * key leads, and of a common one beside it little is read. A list may name rows too many, never one too few.
 */
import { must } from '../../src/base/assert.ts';
import { mergeSort } from '../../src/base/merge-sort.ts';
import type { Key, Span } from '../../src/base/span.ts';
import { keyAfter, prefixEnd } from '../../src/base/span.ts';
import type { Steps } from '../../src/base/steps.ts';
import { wait } from '../../src/base/steps.ts';
import type { KvReads, KvRow, TableFence } from '../../src/kv/kv-client.ts';
import { ROW_END } from '../../src/kv/keyspace.ts';
import type { Breather } from './operator.ts';

/** All rows of a list from some place on, and below `end`; undefined: there are no more. */
export interface Window {
  readonly rows: readonly string[];
  readonly end: string | undefined;
}

export interface Postings {
  /** It has to be read whole before it names its first row. */
  readonly isUnordered: boolean;
  /**
   * About `count` rows at or above `from`, and an end above that. Undefined: it cannot say; if `isNeeded`, then it never will.
   */
  read(from: string, count: number, isNeeded: boolean): Steps<Window | undefined>;
}

export interface PostingPorts {
  readonly source: KvReads;
  readonly fence: TableFence;
  readonly breather: Breather;
  /** Bytes that all unordered lists may still keep. */
  room: number;
}

/** Enough to see which of some lists is the rarest. */
export const PROBE_ROWS = 32;
/** A row is fetched in the time in which so many entries are read. */
const ENTRIES_PER_ROW = 8;
/** More are left to the rows. */
const INTERSECTED_MAX = 24;
const ENTRIES_AT_ONCE = 10_000;
/** Of a row that is kept, beside its pieces. */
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
  yield* ports.breather.after(entries.length + 1);
  return entries;
}

/** Above a row, and below the next. */
function behind(row: string): string {
  return `${row}\x02`;
}

/** How many of the rows are below it. */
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

/** The entries that are this and then a row. */
export class KeyPostings implements Postings {
  readonly isUnordered = false;
  readonly #key: Key;
  readonly #ports: PostingPorts;
  /** What was read last, and from where on. */
  #last: Window | undefined;
  #lastFrom = '';

  constructor(key: Key, ports: PostingPorts) {
    this.#key = key;
    this.#ports = ports;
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
      end: entries.length < count ? undefined : behind(must(kept.at(-1))),
    };
    return this.#last;
  }
}

/** Entries in another order than their rows: they are gathered, the more patiently the more is asked for, and sorted. */
export class SpanPostings implements Postings {
  readonly isUnordered = true;
  /** What is left of them, the next one last. */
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

  *#gather(patience: number): Steps<string[] | undefined> {
    const gathered = this.#gathered;
    if (gathered === undefined) return undefined;
    const ports = this.#ports;
    for (let left = patience; this.#spans.length > 0;) {
      if (ports.room < 0) this.#gathered = undefined;
      if (left <= 0 || ports.room < 0) return undefined;
      const span = must(this.#spans.pop());
      const limit = Math.min(left, ENTRIES_AT_ONCE);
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
    yield* ports.breather.through(mergeSort(rows, (a, b) => (a < b ? -1 : 1)));
    return rows;
  }
}

/** Rows that at least so many of the lists have. */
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
    const each = Math.max(PROBE_ROWS, Math.ceil((count * this.#least) / this.#lists.length));
    const windows: Window[] = [];
    let end: string | undefined;
    for (const list of this.#lists) {
      const window = yield* list.read(from, each, isNeeded);
      if (window === undefined) return undefined;
      windows.push(window);
      if (end === undefined || (window.end !== undefined && window.end < end)) end = window.end;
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
      if (this.#ports.breather.isDue(within.length + 1)) yield* this.#ports.breather.giveWay();
    }
    yield* this.#ports.breather.through(mergeSort(rows, (a, b) => (a < b ? -1 : 1)));
    return { rows, end };
  }
}

interface Probed {
  readonly list: Postings;
  readonly window: Window;
}

/** Rows that all lists have: those of the rarest, but for what the others can rule out at less cost than the rows would. */
export class AllPostings implements Postings {
  readonly isUnordered: boolean;
  readonly #lists: readonly Postings[];

  constructor(lists: readonly Postings[]) {
    this.isUnordered = lists.every((list) => list.isUnordered);
    const sorted = lists.toSorted((a, b) => Number(a.isUnordered) - Number(b.isUnordered));
    this.#lists = sorted.slice(0, INTERSECTED_MAX);
  }

  *read(from: string, count: number, isNeeded: boolean): Steps<Window | undefined> {
    const probed: Probed[] = [];
    for (const list of this.#lists) {
      const asked = list.isUnordered ? count : PROBE_ROWS;
      const window = yield* list.read(from, asked, isNeeded && probed.length === 0);
      if (window === undefined) continue;
      if (window.end === undefined && window.rows.length < PROBE_ROWS) return window;
      probed.push({ list, window });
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

/** Without those that the list has not, as long as it has not many more. */
function* narrowed(rows: readonly string[], list: Postings): Steps<readonly string[]> {
  const kept: string[] = [];
  let at = 0;
  for (let count = PROBE_ROWS; (rows.length - at) * ENTRIES_PER_ROW > PROBE_ROWS;) {
    const seen = yield* list.read(must(rows[at]), count, false);
    if (seen === undefined) break;
    const there = new Set(seen.rows);
    const covered = rows.slice(at, countBelow(rows, seen.end));
    for (const row of covered) if (there.has(row)) kept.push(row);
    at += covered.length;
    const density = seen.rows.length / covered.length;
    if (density > ENTRIES_PER_ROW) break;
    count = Math.min(PROBE_ROWS + Math.ceil((rows.length - at) * density), ENTRIES_AT_ONCE);
  }
  return kept.concat(rows.slice(at));
}
