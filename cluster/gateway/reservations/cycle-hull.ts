/**
 * Decides whether the hot spans of a table widen to a *hull*: in each index, one span around the places of the recent
 * cycles (TXN-44). A hull also delays the blocks between those places. So it is only for frequent cycles that keep
 * coming on new rows, which would take too many failures to learn one by one.
 *
 * The hull is computed again at every cycle. It therefore shrinks, or ends, when the cycles concentrate on fewer rows.
 */
import type { Key, Span } from '../../../base/span.ts';
import { prefixSpan, spanHull, spansOverlap } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import { type Place, indexOfPlace } from './places.ts';

/** The hull is computed from this many of the latest contended places. */
const SAMPLE_SIZE = threshold('cycle-hull.SAMPLE_SIZE', 32, 4);
/**
 * A hull begins if this share of the sample is new, and ends below the second share. A place is new if it overlaps no
 * other one in the sample or the sample before. The sample alone would mislead: hot rows have few further cycles, so its
 * places seldom repeat even when nearly all rows are known.
 */
const BEGIN_SHARE = 3 / 4;
const END_SHARE = 1 / 3;
/** A hull begins only after `EXCESS_CYCLES` more cycles than one for every `COMMITS_PER_CYCLE` commits. */
const EXCESS_CYCLES = threshold('cycle-hull.EXCESS_CYCLES', 8, 1);
const COMMITS_PER_CYCLE = 128;

export class CycleHull {
  /** The latest contended places, and the latest other ones. The oldest comes first. */
  #contended: readonly Span[] = [];
  #locked: readonly Span[] = [];
  #excess = 0;

  /** `commits` counts the blocks that have used the table on the victim's node since that node's previous cycle. */
  noteCycle(places: readonly Place[], commits: number): void {
    [this.#contended, this.#locked] = this.#historyWith(places);
    if (places.some(({ isContended }) => isContended))
      this.#excess = Math.min(2 * EXCESS_CYCLES.value, this.#excessAfter(commits));
  }

  /** Returns the hull that the table should have after such a cycle, or no spans. */
  spansAfter(places: readonly Place[], commits: number, hasHull: boolean): Span[] {
    const [contended, locked] = this.#historyWith(places);
    const sample = contended.slice(-SAMPLE_SIZE.value);
    if (sample.length < SAMPLE_SIZE.value) return [];
    if (!hasHull && this.#excessAfter(commits) < EXCESS_CYCLES.value) return [];
    const lone = sample.filter((a) => !contended.some((b) => a !== b && spansOverlap(a, b)));
    if (lone.length < sample.length * (hasHull ? END_SHARE : BEGIN_SHARE)) return [];
    // The locked rows narrow the margins that the sample has missed.
    return Array.from(Map.groupBy(sample, indexOfPlace), ([index, own]) =>
      locked.filter((each) => indexOfPlace(each) === index).reduce(spanHull, hullOf(index, own)),
    );
  }

  #historyWith(places: readonly Place[]): [contended: Span[], locked: Span[]] {
    const added = (isContended: boolean): Span[] =>
      places.filter((each) => each.isContended === isContended);
    return [
      [...this.#contended, ...added(true)].slice(-2 * SAMPLE_SIZE.value),
      [...this.#locked, ...added(false)].slice(-2 * SAMPLE_SIZE.value),
    ];
  }

  #excessAfter(commits: number): number {
    return Math.max(0, this.#excess - commits / COMMITS_PER_CYCLE) + 1;
  }
}

/** If the cycles move through the index, as they do with ascending keys, only the whole index covers the next one. */
function hullOf(prefix: Key, places: readonly Span[]): Span {
  const quarter = Math.floor(SAMPLE_SIZE.value / 4);
  const around = (spans: readonly Span[]): Span => spans.reduce(spanHull);
  const isMoving =
    places.length >= 2 * quarter &&
    !spansOverlap(around(places.slice(0, quarter)), around(places.slice(-quarter)));
  const { start, end } = isMoving ? prefixSpan(prefix) : around(places);
  return { start, end };
}
