/**
 * Tracks the highest HLC stamp that each node has put on a frame. A transaction whose id is above that stamp began
 * after the node had sent those frames (TXN-5).
 *
 * That holds only within one process, because a clock can go back at a restart. A `FrameSender` therefore expires as
 * soon as a frame of another process of its node arrives.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO } from '../../base/timestamp.ts';

export interface FrameSender {
  readonly node: NodeId;
  readonly epoch: number;
  /** The highest stamp from any process of the node. */
  stamp: Timestamp;
  isExpired: boolean;
}

export class FrameSenders {
  readonly #senders = new Map<NodeId, FrameSender>();

  note(node: NodeId, epoch: number, stamp: Timestamp): void {
    let sender = this.#senders.get(node);
    if (sender?.epoch !== epoch) {
      if (sender !== undefined) sender.isExpired = true;
      sender = { node, epoch, stamp: sender?.stamp ?? TS_ZERO, isExpired: false };
      this.#senders.set(node, sender);
    }
    if (stamp > sender.stamp) sender.stamp = stamp;
  }

  of(node: NodeId): FrameSender | undefined {
    return this.#senders.get(node);
  }
}
