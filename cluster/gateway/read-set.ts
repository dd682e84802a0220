/**
 * What a transaction has read: spans, absence included, in the order they were read, so that a restarted statement can
 * drop its own. Beyond `SPANS_MAX` neighbours are merged into covering spans: more conflicts, never fewer. Presences
 * (TXN-18) stand among the spans.
 */
import type { Key, Span } from '../../src/base/span.ts';
import {
  hasPrefix,
  isPresence,
  keyAfter,
  pointSpan,
  presenceOf,
  readWithin,
  spanContains,
  spanCovers,
} from '../../src/base/span.ts';
import { indexPrefixOf } from '../../src/kv/keyspace.ts';

/** A COPY or an INSERT of some thousand new rows is not to conflict with others between its keys. */
const SPANS_MAX = 5000;
/** The same of presences, which are merged as if the rows themselves had been read. */
const PRESENCES_MAX = 50_000;
/** Up to so many spans are looked through; beyond, points are found in a set. */
const FEW_SPANS = 16;

export class ReadSet {
  #spans: Span[] = [];
  /** Made when there are more than a few. */
  #points: Set<Key> | undefined;
  readonly #present = new Set<Key>();
  /** Reads so far; after a merge, marks from before it keep everything. */
  #count = 0;
  #mergedAt = 0;
  readonly #tables: number[] = [];

  /** A mark for `dropSince`. */
  get count(): number {
    return this.#count;
  }

  get tables(): readonly number[] {
    return this.#tables;
  }

  addTable(tableId: number): void {
    if (!this.#tables.includes(tableId)) this.#tables.push(tableId);
  }

  addPoint(key: Key): void {
    if (this.#points === undefined) {
      for (const { start, end } of this.#spans) {
        if (start === key && end.length === key.length + 1) return;
      }
    } else if (this.#points.has(key)) return;
    else this.#points.add(key);
    this.#push({ start: key, end: keyAfter(key) });
  }

  /** Where points are being merged anyway, a batch of them counts as the span that it covers in each index. */
  addPoints(keys: readonly Key[]): void {
    if (this.#count < 2 * SPANS_MAX || this.#mergedAt === 0 || keys.length <= FEW_SPANS) {
      for (const key of keys) this.addPoint(key);
      return;
    }
    const covers: { readonly prefix: Key; low: Key; high: Key }[] = [];
    for (const key of keys) {
      const cover = covers.find(({ prefix }) => hasPrefix(key, prefix));
      if (cover === undefined) {
        const prefix = indexPrefixOf(key);
        if (prefix === undefined) this.addPoint(key);
        else covers.push({ prefix, low: key, high: key });
      } else if (key > cover.high) cover.high = key;
      else if (key < cover.low) cover.low = key;
    }
    for (const { low, high } of covers) this.#push({ start: low, end: keyAfter(high) });
  }

  /** Of keys of which there is a row, no more than that; the absence of the others. Gives the rows back. */
  addPresences<T>(keys: readonly Key[], rows: readonly (T | undefined)[]): typeof rows {
    for (const [i, key] of keys.entries()) {
      if (rows[i] === undefined) this.addPoint(key);
      else if (!this.#present.has(key)) {
        this.#present.add(key);
        this.#push(presenceOf(key));
      }
    }
    return rows;
  }

  addSpan(span: Span): void {
    if (span.start >= span.end) return;
    const last = this.#spans.at(-1);
    // A scan goes on where its last batch ended.
    if (last?.end === span.start && !isPresence(last) && last.end !== keyAfter(last.start)) {
      this.#spans[this.#spans.length - 1] = { start: last.start, end: span.end };
      return;
    }
    this.#push(span);
  }

  /** Drops reads since the mark, of all keys or `within` some; those that were merged since stay, which is safe. */
  dropSince(count: number, within?: Span): void {
    if (count < this.#mergedAt) return;
    const keep = this.#spans.length - (this.#count - count);
    this.#count = count;
    for (const span of this.#spans.splice(Math.max(0, keep))) {
      if (within === undefined || spanCovers(within, span)) {
        (isPresence(span) ? this.#present : this.#points)?.delete(span.start);
      } else {
        this.#spans.push(span);
        this.#count++;
      }
    }
  }

  has(key: Key): boolean {
    return this.#spans.some((span) => spanContains(span, key));
  }

  spans(): readonly Span[] {
    return this.#spans;
  }

  within(span: Span): Span[] {
    const found: Span[] = [];
    for (const each of this.#spans) {
      const part = readWithin(each, span);
      if (part !== undefined) found.push(part);
    }
    return found;
  }

  #push(span: Span): void {
    this.#spans.push(span);
    this.#count++;
    if (this.#spans.length > FEW_SPANS && this.#points === undefined) {
      const points = this.#spans.filter(({ start, end }) => end === keyAfter(start));
      this.#points = new Set(points.map(({ start }) => start));
    }
    const presences = this.#present.size;
    if (this.#spans.length - presences > SPANS_MAX || presences > PRESENCES_MAX) this.#merge();
  }

  /** Sorts, joins what overlaps, then joins neighbours pairwise. */
  #merge(): void {
    const keepsPresences = this.#present.size <= PRESENCES_MAX;
    const presences = keepsPresences ? this.#spans.filter(isPresence) : [];
    const spans = keepsPresences
      ? this.#spans.filter((span) => !isPresence(span))
      : this.#spans.map((span) => (isPresence(span) ? pointSpan(span.start) : span));
    const sorted = spans.sort((a, b) => (a.start < b.start ? -1 : 1));
    const merged: Span[] = [];
    sorted.forEach((span, i) => {
      const last = merged.at(-1);
      if (last !== undefined && (span.start <= last.end || i % 2 === 1)) {
        const end = span.end > last.end ? span.end : last.end;
        merged[merged.length - 1] = { start: last.start, end };
      } else merged.push(span);
    });
    this.#spans = [...merged, ...presences];
    this.#points?.clear();
    if (!keepsPresences) this.#present.clear();
    this.#mergedAt = this.#count;
  }
}
