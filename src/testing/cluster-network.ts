/**
 * The network of one test cluster. Faults take effect immediately, as with a connection reset: both ends are notified,
 * and the frames in flight are lost.
 */
import { MemoryNetwork } from '../app/sim/memory-network.ts';
import type { NetworkHandlers } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import { nodeId } from '../../base/ids.ts';
import type { Timeline } from './timeline.ts';

export class ClusterNetwork extends MemoryNetwork {
  /** Returns the delay of the next frame. If undefined, frames arrive in the next event-loop iteration. */
  delayMs: (() => number) | undefined;
  readonly #timeline: Timeline;
  readonly #nodes: readonly NodeId[];
  /** The number of times that each direction was closed. A frame is lost if it changes while the frame is in flight. */
  readonly #closeCounts = new Map<number, number>();

  constructor(timeline: Timeline, nodes: readonly number[]) {
    super();
    this.#timeline = timeline;
    this.#nodes = nodes.map(nodeId);
  }

  /** Partitions the network into `groups`. Nodes that are not listed form one more group. */
  partition(groups: readonly (readonly number[])[]): void {
    const groupOf = (node: number): number => groups.findIndex((each) => each.includes(node));
    for (const from of this.#nodes) {
      for (const to of this.#nodes) {
        if (groupOf(from) === groupOf(to)) this.open(from, to);
        else this.close(from, to);
      }
    }
  }

  /** Returns the number of running nodes in this node's partition, including itself. Returns 0 if the node is down. */
  reachOf(node: number): number {
    const self = this.#nodes[node - 1];
    return this.#nodes.filter((peer) => self !== undefined && this.areConnected(self, peer)).length;
  }

  protected override close(from: NodeId, to: NodeId): void {
    super.close(from, to);
    const link = this.#linkOf(from, to);
    this.#closeCounts.set(link, (this.#closeCounts.get(link) ?? 0) + 1);
  }

  protected carry(
    from: NodeId,
    to: NodeId,
    frame: Uint8Array,
    receiver: () => NetworkHandlers | undefined,
  ): void {
    if (!this.ports.has(to)) return;
    const sender = this.ports.get(from);
    const link = this.#linkOf(from, to);
    const closeCount = this.#closeCounts.get(link);
    const arrive = (): void => {
      if (this.ports.get(from) !== sender || this.#closeCounts.get(link) !== closeCount) return;
      receiver()?.onFrame(from, frame);
    };
    if (this.delayMs === undefined) this.#timeline.deliver(arrive);
    else this.#timeline.after(this.delayMs(), arrive);
  }

  protected notice(notify: () => void): void {
    notify();
  }

  #linkOf(from: NodeId, to: NodeId): number {
    return from * this.#nodes.length + to;
  }
}
