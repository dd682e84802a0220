/**
 * Nobody tells a replica that it has been removed: it may be down at that time. So one that hears of no leader asks what has
 * become of its range, and is discarded if the range has gone on without it, or was merged away. One that is frozen asks, too:
 * a restart undoes a merge that is in no checkpoint, so a range that is gone may have a majority, and a leader, again.
 */
import type { NodeId } from '../../src/base/ids.ts';
import { holdersOf, isNewer } from '../protocol/range-descriptor.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import type { RangeLocator, Sighting } from './range-locator.ts';

/** Asked about at a look; the others' turn comes. */
const RANGES_MAX = 256;

export class Strays {
  readonly #self: NodeId;
  readonly #store: Store;
  readonly #locator: RangeLocator;
  #isLooking = false;
  #passedCount = 0;

  constructor(self: NodeId, store: Store, locator: RangeLocator) {
    this.#self = self;
    this.#store = store;
    this.#locator = locator;
  }

  /** To be called now and then. */
  async look(): Promise<void> {
    if (this.#isLooking) return;
    const inDoubt = [...this.#store.quiet.awake()].filter(
      ({ raft, state }) => raft.isOrphaned || state.merges.frozenBy > 0,
    );
    const from = this.#passedCount < inDoubt.length ? this.#passedCount : 0;
    const asked = inDoubt.slice(from, from + RANGES_MAX);
    this.#passedCount = from + asked.length;
    if (asked.length === 0) return;
    this.#isLooking = true;
    const sightings = await this.#locator.locate(asked.map(({ state }) => state.descriptor.start));
    this.#isLooking = false;
    for (const [i, group] of asked.entries()) {
      const sighting = sightings[i];
      if (sighting === undefined || !this.#hasLeft(group, sighting)) continue;
      this.#store.discard(group, sighting.descriptor);
    }
  }

  #hasLeft(group: RaftGroup, { descriptor, applied }: Sighting): boolean {
    const own = group.state.descriptor;
    if (isNewer(own, descriptor)) return false;
    if (descriptor.rangeId === own.rangeId) {
      // RANGE-4: a log that goes further may have made this node a replica again.
      const isAhead = group.raft.isAheadOf(applied.index, applied.term);
      return !holdersOf(descriptor).includes(this.#self) && !isAhead;
    }
    // Its left neighbour here may have the merge still before it, and wants the rows.
    const isAwaited = [...this.#store.groups()].some(
      ({ state }) =>
        state.descriptor.end === own.start && state.descriptor.generation < descriptor.generation,
    );
    return descriptor.generation > own.generation && !isAwaited;
  }
}
