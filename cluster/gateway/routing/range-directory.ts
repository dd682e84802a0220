/**
 * A gateway's cache of range descriptors. They are in key order and cover the whole key space without gaps. When two
 * descriptors overlap, the newer one wins. A span whose range is unknown is covered by a *guess*: a placeholder
 * descriptor with generation 0.
 */
import { must } from '../../../base/assert.ts';
import type { NodeId } from '../../../base/ids.ts';
import { rangeId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { firstReplicas, isNewer } from '../../protocol/range-descriptor.ts';

export class RangeDirectory {
  readonly #descriptors: RangeDescriptor[];
  /** The descriptors by range id, without the guesses. */
  readonly #known = new Map<number, RangeDescriptor>();

  constructor(replicas: readonly NodeId[]) {
    this.#descriptors = [
      {
        rangeId: rangeId(1),
        generation: 0,
        start: KEY_MIN,
        end: KEY_MAX,
        ...firstReplicas(replicas),
      },
    ];
  }

  /** Returns the guesses (placeholders for unknown ranges) that border on the span. */
  guessesNextTo({ start, end }: Span): RangeDescriptor[] {
    const near = [this.#indexOf(start) - 1, this.#indexOf(end)];
    return near.flatMap((at) => this.#descriptors[at] ?? []).filter(isGuess);
  }

  /** Returns whether the cache has a descriptor with the same id, generation and span. Its replicas may differ. */
  has({ rangeId: id, generation, start, end }: RangeDescriptor): boolean {
    const known = this.find(start);
    const isSame = known.rangeId === id && known.generation === generation;
    return isSame && known.start === start && known.end === end;
  }

  /** Returns the cached descriptor of the range that contains the key. It may be stale. */
  find(key: Key): RangeDescriptor {
    const descriptors = this.#descriptors;
    return descriptors[descriptors.length === 1 ? 0 : this.#indexOf(key)] as RangeDescriptor;
  }

  /** Returns the range that contains the keys just below `end`. */
  findBefore(end: Key): RangeDescriptor {
    const at = this.#indexOf(end);
    const found = must(this.#descriptors[at]);
    return found.start < end ? found : must(this.#descriptors[at - 1]);
  }

  /** Returns the ranges that overlap the span, in key order. */
  covering(span: Span): RangeDescriptor[] {
    const first = this.#indexOf(span.start);
    return this.#descriptors.slice(first, this.#endOf(span, first));
  }

  byId(range: number): RangeDescriptor | undefined {
    const [first] = this.#descriptors;
    return this.#known.get(range) ?? (first?.rangeId === range ? first : undefined);
  }

  /** Adds each descriptor that is newer than all cached descriptors that it overlaps, and evicts those. */
  learn(descriptors: readonly RangeDescriptor[]): void {
    for (const descriptor of descriptors) {
      const first = this.#indexOf(descriptor.start);
      const end = this.#endOf(descriptor, first);
      const overlapping = this.#descriptors.slice(first, end);
      if (overlapping.some((known) => !isNewer(descriptor, known))) continue;
      for (const old of overlapping) if (!isGuess(old)) this.#known.delete(old.rangeId);
      if (!isGuess(descriptor)) this.#known.set(descriptor.rangeId, descriptor);
      const by = replaced(overlapping, descriptor);
      this.#descriptors.splice(first, end - first, ...by);
      this.#guessAround(first, first + by.length - 1);
    }
  }

  /**
   * Points the guesses (placeholders for unknown ranges) around the entries `first` to `last` at their new neighbors.
   * All guesses up to the nearest known range on each side are updated.
   */
  #guessAround(first: number, last: number): void {
    const all = this.#descriptors;
    let [from, to] = [first, last];
    while (from > 0 && (from === first || isGuess(must(all[from])))) from--;
    while (all[to + 1]?.generation === 0) to++;
    const near = all.slice(from, to + 1);
    all.splice(from, near.length, ...retargetGuesses(near));
  }

  #indexOf(key: Key): number {
    let low = 0;
    let high = this.#descriptors.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#descriptors[middle] as RangeDescriptor).start <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /**
   * Returns the index after the last descriptor that overlaps the span. `first` is the index of the first such
   * descriptor.
   */
  #endOf(span: Span, first: number): number {
    let end = first + 1;
    while ((this.#descriptors[end]?.start ?? KEY_MAX) < span.end) end++;
    return end;
  }
}

function isGuess({ generation }: RangeDescriptor): boolean {
  return generation === 0;
}

/**
 * Returns the entries that replace `old`: the descriptor `by`, and a guess for any part of `old` that extends beyond it
 * on either side.
 */
function replaced(old: readonly RangeDescriptor[], by: RangeDescriptor): RangeDescriptor[] {
  const guess = { rangeId: by.rangeId, generation: 0, ...firstReplicas(by.replicas) };
  const { start } = must(old[0]);
  const { end } = must(old.at(-1));
  const found = [by];
  if (start < by.start) found.unshift({ ...guess, start, end: by.start });
  if (end > by.end) found.push({ ...guess, start: by.end, end });
  return found;
}

/**
 * Points each guess at an adjacent known range. That range rejects a request for the unknown keys, but replies with the
 * descriptors of its neighbors, so every request makes progress. A range that is not adjacent would reveal nothing
 * about those keys.
 */
function retargetGuesses(descriptors: readonly RangeDescriptor[]): RangeDescriptor[] {
  const found: RangeDescriptor[] = [];
  descriptors.forEach((descriptor, i) => {
    const near = found.at(-1) ?? descriptors.slice(i).find(({ generation }) => generation > 0);
    const isRight = descriptor.generation > 0 || near?.rangeId === descriptor.rangeId;
    if (isRight || near === undefined) {
      found.push(descriptor);
      return;
    }
    reached('router: a guessed descriptor was redirected to a new neighbor');
    found.push({ ...descriptor, rangeId: near.rangeId, replicas: near.replicas });
  });
  return found;
}
