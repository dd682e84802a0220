/**
 * One snapshot at a time goes to a peer, and the next begins when that has ended. A range has one place in a peer's queue,
 * however often it is asked for: so a queue is no longer than this node has ranges.
 */
import type { NodeId, RangeId } from '../../src/base/ids.ts';

/** The index that is installed at the peer, or undefined when it did not come to that. Never rejects. */
type Outcome = Promise<number | undefined>;

interface Queue {
  /** With the one that is being sent. */
  readonly ranges: Map<RangeId, Outcome>;
  last: Outcome | undefined;
}

export class SnapshotQueues {
  readonly #queues = new Map<NodeId, Queue>();

  isEmpty(peer: NodeId): boolean {
    return !this.#queues.has(peer);
  }

  /** `send` is called at once where the queue is empty. */
  add(peer: NodeId, range: RangeId, send: () => Outcome): Outcome {
    const queue = this.#queues.get(peer) ?? {
      ranges: new Map<RangeId, Outcome>(),
      last: undefined,
    };
    const known = queue.ranges.get(range);
    if (known !== undefined) return known;
    this.#queues.set(peer, queue);
    const outcome = (queue.last?.then(send) ?? send()).finally(() => {
      queue.ranges.delete(range);
      if (queue.ranges.size === 0) this.#queues.delete(peer);
    });
    queue.ranges.set(range, outcome);
    queue.last = outcome;
    return outcome;
  }
}
