/**
 * Stores the closed timestamps that each node, including this one, has announced (TXN-19). A node has one timestamp for
 * all its closed ranges, and a log index for each range. A replica is updated lazily, when its closed timestamp is
 * requested or its index is about to be replaced. Advancing the timestamp therefore costs nothing per range.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO } from '../../base/timestamp.ts';
import type { Replica } from '../replica/replica.ts';
import type { Announcement } from '../protocol/bodies/heartbeats.ts';

/** The accumulated announcements of one node. */
interface NodeAnnouncements {
  /**
   * Number of the next expected announcement. Undefined after one was missed, which stops `ts` from advancing until a
   * full announcement arrives.
   */
  next: number | undefined;
  ts: Timestamp;
  readonly indexes: Map<RangeId, number>;
}

export class ClosedTimestampRegistry {
  readonly #replicaOf: (range: RangeId) => Replica | undefined;
  readonly #byNode = new Map<NodeId, NodeAnnouncements>();

  constructor(replicaOf: (range: RangeId) => Replica | undefined) {
    this.#replicaOf = replicaOf;
  }

  /**
   * Records an announcement. Returns false if an earlier one was missed, in which case only a full announcement from
   * that node is accepted.
   */
  take(from: NodeId, { number, ts, isWhole, closed, open }: Announcement): boolean {
    const page: NodeAnnouncements = this.#byNode.get(from) ?? {
      next: undefined,
      ts,
      indexes: new Map(),
    };
    this.#byNode.set(from, page);
    if (!isWhole && page.next !== number) {
      page.next = undefined;
      return false;
    }
    for (const range of isWhole ? page.indexes.keys() : open) {
      this.#updateReplica(range, page);
      page.indexes.delete(range);
    }
    for (const [range, index] of closed) {
      this.#updateReplica(range, page);
      page.indexes.set(range, index);
    }
    page.next = number + 1;
    page.ts = ts;
    return true;
  }

  /** Returns the closed timestamp of the range's local replica, or 0 if it is unknown or there is no replica. */
  closedTs(range: RangeId): Timestamp {
    for (const page of this.#byNode.values()) this.#updateReplica(range, page);
    return this.#replicaOf(range)?.closedTs ?? TS_ZERO;
  }

  #updateReplica(range: RangeId, { ts, indexes }: NodeAnnouncements): void {
    const index = indexes.get(range);
    if (index === undefined) return;
    const replica = this.#replicaOf(range);
    if (replica !== undefined && ts > replica.closedTs) replica.state.closed.note(ts, index);
  }
}
