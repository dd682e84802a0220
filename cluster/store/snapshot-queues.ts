/**
 * Queues outgoing snapshots, so that each peer is sent one at a time. A range appears at most once in a peer's queue,
 * so a queue is never longer than this node's number of ranges.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';

/** Resolves to the log index that the peer has reached, or undefined if the transfer failed. Never rejects. */
type Outcome = Promise<number | undefined>;

interface Queue {
  /** The queued ranges, including the one that is being sent. */
  readonly ranges: Map<RangeId, Outcome>;
  last: Outcome | undefined;
}

export class SnapshotQueues {
  readonly #queues = new Map<NodeId, Queue>();

  isEmpty(peer: NodeId): boolean {
    return !this.#queues.has(peer);
  }

  /**
   * Queues a snapshot, or returns the pending result if the range is already queued. If the queue is empty, `send` is
   * called immediately.
   */
  add(peer: NodeId, range: RangeId, send: () => Outcome): Outcome {
    const queue = this.#queues.getOrInsertComputed(peer, () => ({
      ranges: new Map<RangeId, Outcome>(),
      last: undefined,
    }));
    const known = queue.ranges.get(range);
    if (known !== undefined) return known;
    const outcome = (queue.last?.then(send) ?? send()).finally(() => {
      queue.ranges.delete(range);
      if (queue.ranges.size === 0) this.#queues.delete(peer);
    });
    queue.ranges.set(range, outcome);
    queue.last = outcome;
    return outcome;
  }
}
