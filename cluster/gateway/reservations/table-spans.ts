/**
 * What a node knows about the recent cycles in one table (TXN-44): their places, and the table's hull. Overlapping places
 * form one span. That span is *hot* if it has a window, and a *suspect* otherwise.
 */
import { must } from '../../../base/assert.ts';
import type { Span } from '../../../base/span.ts';
import { detachedKey, spansOverlap } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import { CycleHull } from './cycle-hull.ts';
import type { TurnWindow } from './turn-window.ts';

/** The oldest place is forgotten, and the spans are rebuilt from the others. */
const PLACES_MAX = threshold('table-spans.PLACES_MAX', 256, 2);
/** A suspect is forgotten after this many of the node's blocks have used it without a failure. */
const SUSPECT_USES = threshold('table-spans.SUSPECT_USES', 16, 2);

export interface KnownPlace extends Span {
  window: TurnWindow | undefined;
  uses: number;
}

export interface KnownSpan extends Span {
  readonly window: TurnWindow | undefined;
  readonly places: readonly KnownPlace[];
}

export class TableSpans {
  readonly evidence = new CycleHull();
  /** This node's blocks that have used the table and committed, since its last report of a cycle there. */
  commits = 0;
  /** This node's commits in the table since the last cycle on any node, and since its last commit with a turn. */
  idleCommits = 0;
  /** The oldest place comes first. */
  #places: KnownPlace[] = [];
  /** In key order, and disjoint. */
  #spans: KnownSpan[] = [];
  #hull: KnownSpan[] = [];

  get hasHull(): boolean {
    return this.#hull.length > 0;
  }

  /** Returns the spans that overlap the place, including those of the hull. */
  at(place: Span): KnownSpan[] {
    const spans = this.#spans;
    let [from, to] = [0, spans.length];
    while (from < to) {
      const middle = (from + to) >> 1;
      if (must(spans[middle]).end > place.start) to = middle;
      else from = middle + 1;
    }
    while (to < spans.length && must(spans[to]).start < place.end) to++;
    const found = spans.slice(from, to);
    for (const span of this.#hull) if (spansOverlap(span, place)) found.push(span);
    return found;
  }

  /** Adds the places of a cycle. Those with a window make the spans that they overlap hot. */
  add(places: readonly (Span & Pick<KnownPlace, 'window'>)[]): void {
    for (const { start, end, window } of places)
      this.#places.push({ start: detachedKey(start), end: detachedKey(end), window, uses: 0 });
    this.#rebuild(this.#places.slice(-PLACES_MAX.value));
  }

  setHull(spans: readonly Span[], window: TurnWindow | undefined): void {
    this.#hull = spans.map(({ start, end }) => ({ start, end, window, places: [] }));
  }

  /** Counts a block that has used these suspects, and has not failed. */
  noteUse(suspects: Iterable<KnownSpan>): void {
    let hasExpired = false;
    for (const { places } of suspects)
      for (const place of places) if (++place.uses === SUSPECT_USES.value) hasExpired = true;
    if (hasExpired)
      this.#rebuild(this.#places.filter((each) => each.window || each.uses < SUSPECT_USES.value));
  }

  forget(window: TurnWindow): void {
    const isKept = (each: KnownPlace | KnownSpan): boolean => each.window?.current !== window;
    this.#hull = this.#hull.filter(isKept);
    if (!this.#places.every(isKept)) this.#rebuild(this.#places.filter(isKept));
  }

  #rebuild(places: KnownPlace[]): void {
    this.#places = places;
    const groups: KnownPlace[][] = [];
    let end = '';
    for (const place of places.toSorted((a, b) => (a.start < b.start ? -1 : 1))) {
      if (place.start >= end) groups.push([]);
      must(groups.at(-1)).push(place);
      if (place.end > end) end = place.end;
    }
    this.#spans = groups.map(spanOf);
  }
}

/** The places overlap, and are in the order of their starts. They all get the window of the first hot one. */
function spanOf(places: readonly KnownPlace[]): KnownSpan {
  const window = places.find((each) => each.window !== undefined)?.window;
  const { start } = must(places[0]);
  let { end } = must(places[0]);
  for (const place of places) {
    place.window = window;
    if (place.end > end) end = place.end;
  }
  return { start, end, window, places };
}
