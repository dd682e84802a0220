/**
 * Delays the first election in the right half of a split by dropping its Raft messages, so that other faults can hit
 * the range before it has a leader.
 */
import type { QuorateNode } from '../node/quorate-node.ts';
import type { EmbeddedCluster } from './cluster.ts';

export class SplitElectionDelay {
  readonly #cluster: EmbeddedCluster;
  readonly #watched = new WeakSet<QuorateNode>();
  #untilMs = 0;

  constructor(cluster: EmbeddedCluster) {
    this.#cluster = cluster;
  }

  delayFor(ms: number): void {
    this.#untilMs = this.#cluster.world.nowMs + ms;
    this.watchNodes();
  }

  /** Intercepts the Raft messages of nodes that are not intercepted yet. Call it after a node starts. */
  watchNodes(): void {
    for (const { node } of this.#cluster.alive()) {
      if (node !== undefined && !this.#watched.has(node)) this.#watch(node);
    }
  }

  #watch(node: QuorateNode): void {
    const { transport, store } = node;
    const send = transport.sendRaft.bind(transport);
    this.#watched.add(node);
    transport.sendRaft = (to, range, bytes) => {
      const isHeld = this.#cluster.world.nowMs < this.#untilMs;
      if (!isHeld || store.group(range)?.state.origin === undefined) send(to, range, bytes);
    };
  }
}
