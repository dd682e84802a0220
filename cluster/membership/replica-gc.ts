/**
 * Replica garbage collection. A replica is not notified when it is removed from its range, because its node may be down
 * at the time. Instead, a replica that has no contact with a leader asks the other nodes for the range's current state.
 * The replica is discarded if the range has continued without it or was merged away.
 *
 * Frozen replicas ask too. A restart undoes a merge that is not in a checkpoint yet, so a range that was merged away
 * can have a majority and a leader again.
 */
import type { NodeId } from '../../base/ids.ts';
import { replicaNodesOf, isNewer } from '../protocol/range-descriptor.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import type { RangeLocator } from './range-locator.ts';
import type { LocatedReplica } from '../protocol/bodies/placement.ts';
import { threshold } from '../../base/thresholds.ts';

/** Maximum number of ranges checked in one pass. Later passes check the rest. */
const RANGES_MAX = threshold('replica-gc.RANGES_MAX', 256, 1);

export class ReplicaGc {
  readonly #self: NodeId;
  readonly #store: Store;
  readonly #locator: RangeLocator;
  #isPolling = false;
  #passedCount = 0;

  constructor(self: NodeId, store: Store, locator: RangeLocator) {
    this.#self = self;
    this.#store = store;
    this.#locator = locator;
  }

  /** Finds stale replicas and discards them. Called periodically. */
  async poll(): Promise<void> {
    if (this.#isPolling) return;
    const inDoubt = [...this.#store.quiet.awake()].filter(
      ({ raft, state }) => raft.isLeaderless || state.merges.frozenBy > 0,
    );
    const from = this.#passedCount < inDoubt.length ? this.#passedCount : 0;
    const asked = inDoubt.slice(from, from + RANGES_MAX.value);
    this.#passedCount = from + asked.length;
    if (asked.length === 0) return;
    this.#isPolling = true;
    const sightings = await this.#locator.locate(asked.map(({ state }) => state.descriptor.start));
    this.#isPolling = false;
    for (const [i, group] of asked.entries()) {
      const sighting = sightings[i];
      if (sighting === undefined || !this.#isStale(group, sighting)) continue;
      this.#store.discard(group, sighting.descriptor);
    }
  }

  #isStale(group: RaftGroup, { descriptor, applied }: LocatedReplica): boolean {
    const own = group.state.descriptor;
    if (isNewer(own, descriptor)) return false;
    if (descriptor.rangeId === own.rangeId) {
      // RANGE-4: if the local log is ahead of the reported state, a later entry may have added this node back.
      const isAhead = group.raft.isAheadOf(applied.index, applied.term);
      return !replicaNodesOf(descriptor).includes(this.#self) && !isAhead;
    }
    // Keep the replica if its local left neighbor may still have to apply the merge, which needs these rows.
    const isAwaited = [...this.#store.groups()].some(
      ({ state }) =>
        state.descriptor.end === own.start && state.descriptor.generation < descriptor.generation,
    );
    return descriptor.generation > own.generation && !isAwaited;
  }
}
