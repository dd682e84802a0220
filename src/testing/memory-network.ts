/**
 * The in-memory network between the nodes of one test cluster. When a link is partitioned, both ends are notified
 * immediately, as with a connection reset.
 */
import type { NodeId } from '../base/ids.ts';
import type { Network, NetworkHandlers } from '../base/env/env.ts';
import type { Timeline } from './timeline.ts';

interface Port {
  readonly id: NodeId;
  readonly handlers: NetworkHandlers;
  /** Links to the connected peers. Frames in flight are lost when their link is removed. */
  readonly links: Map<NodeId, { readonly to: Port }>;
}

export class MemoryNetwork {
  /** Returns the delay of the next frame. If undefined, frames arrive in the next event-loop iteration. */
  delayMs: (() => number) | undefined;
  readonly #timeline: Timeline;
  readonly #ports = new Map<number, Port>();
  #groups: readonly (readonly number[])[] = [];

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
  }

  /** Partitions the network into `groups`. Nodes that are not listed form one more group. */
  partition(groups: readonly (readonly number[])[]): void {
    this.#groups = groups;
    this.#rewire();
  }

  /** Returns the number of running nodes in this node's partition, including itself. Returns 0 if the node is down. */
  reachOf(node: number): number {
    const port = this.#ports.get(node);
    return port === undefined ? 0 : port.links.size + 1;
  }

  portOf(id: NodeId): Network {
    let port: Port | undefined;
    return {
      start: (handlers) => {
        port = { id, handlers, links: new Map() };
        this.#ports.set(id, port);
        this.#rewire();
        return Promise.resolve();
      },
      send: (to, frame) => {
        if (port !== undefined) this.#send(port, to, frame);
      },
      stop: () => {
        this.unplug(id);
        return Promise.resolve();
      },
    };
  }

  unplug(node: number): void {
    const port = this.#ports.get(node);
    if (port === undefined) return;
    this.#ports.delete(node);
    port.links.clear();
    this.#rewire();
  }

  #send(from: Port, to: NodeId, frame: Uint8Array): void {
    const link = from.links.get(to);
    if (link === undefined) return;
    const arrive = (): void => {
      if (from.links.get(to) === link) link.to.handlers.onFrame(from.id, Buffer.from(frame));
    };
    if (this.delayMs === undefined) this.#timeline.defer(arrive);
    else this.#timeline.after(this.delayMs(), arrive);
  }

  #rewire(): void {
    const groupOf = (node: number): number => this.#groups.findIndex((each) => each.includes(node));
    const invalidations: (() => void)[] = [];
    for (const { id, links, handlers } of this.#ports.values()) {
      for (const [peer, { to }] of links) {
        if (this.#ports.get(peer) === to && groupOf(peer) === groupOf(id)) continue;
        links.delete(peer);
        invalidations.push(() => handlers.onPeerDown(peer));
      }
      for (const to of this.#ports.values()) {
        if (to.id === id || links.has(to.id) || groupOf(to.id) !== groupOf(id)) continue;
        links.set(to.id, { to });
        invalidations.push(() => handlers.onPeerUp(to.id));
      }
    }
    for (const tell of invalidations) tell();
  }
}
