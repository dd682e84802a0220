/**
 * The in-memory network of the simulator and of `quorate/testing`. As with the real TCP transport, each direction
 * between two nodes is a separate connection, and a peer is up while both connections are open. A subclass decides when
 * frames and notifications arrive, and closes connections to inject faults.
 */
import type { Network, NetworkHandlers } from '../../../base/env/env.ts';
import type { NodeId } from '../../../base/ids.ts';

export function linkOf(from: NodeId, to: NodeId): string {
  return `${from}>${to}`;
}

export abstract class MemoryNetwork {
  /** The running nodes. Each incarnation of a node has its own port object. */
  protected readonly ports = new Map<NodeId, { readonly handlers: NetworkHandlers }>();
  /** The directions that are closed, whether or not their nodes are running. */
  protected readonly closed = new Set<string>();

  /** Schedules the arrival of a frame. `receiver` returns undefined if the frame can no longer be delivered. */
  protected abstract carry(
    from: NodeId,
    to: NodeId,
    frame: Uint8Array,
    receiver: () => NetworkHandlers | undefined,
  ): void;

  /** Schedules a notification that a peer is up or down. */
  protected abstract notice(notify: () => void): void;

  /** Returns the network port for one incarnation of a node. */
  network(self: NodeId): Network {
    let own: { readonly handlers: NetworkHandlers } | undefined;
    return {
      start: (handlers) => {
        own = { handlers };
        this.ports.set(self, own);
        for (const peer of this.ports.keys()) if (peer !== self) this.introduce(self, peer);
        return Promise.resolve();
      },
      send: (to, frame) => {
        if (own === undefined || this.ports.get(self) !== own || !this.#isOpen(self, to)) return;
        const target = this.ports.get(to);
        this.carry(self, to, frame, () =>
          this.ports.get(to) === target && this.#isOpen(self, to) ? target?.handlers : undefined,
        );
      },
      stop: () => {
        this.disconnect(self);
        return Promise.resolve();
      },
    };
  }

  /** Removes a node whose process has ended, and notifies its peers. */
  disconnect(self: NodeId): void {
    this.ports.delete(self);
    for (const { handlers } of this.ports.values()) this.notice(() => handlers.onPeerDown(self));
  }

  /** Connects a node that has just started to a running peer. */
  protected introduce(self: NodeId, peer: NodeId): void {
    this.#notifyIfConnected('onPeerUp', self, peer);
  }

  /** Closes the connection `from` → `to`. The opposite direction keeps delivering frames. */
  protected close(from: NodeId, to: NodeId): void {
    this.#notifyIfConnected('onPeerDown', from, to);
    this.closed.add(linkOf(from, to));
  }

  protected open(from: NodeId, to: NodeId): void {
    if (this.closed.delete(linkOf(from, to))) this.#notifyIfConnected('onPeerUp', from, to);
  }

  /** Returns true if both nodes are running and both directions are open. */
  protected areConnected(a: NodeId, b: NodeId): boolean {
    return this.ports.has(a) && this.ports.has(b) && this.#isOpen(a, b) && this.#isOpen(b, a);
  }

  #isOpen(from: NodeId, to: NodeId): boolean {
    return this.closed.size === 0 || !this.closed.has(linkOf(from, to));
  }

  #notifyIfConnected(event: 'onPeerUp' | 'onPeerDown', a: NodeId, b: NodeId): void {
    if (!this.areConnected(a, b)) return;
    const [first, second] = [this.ports.get(a), this.ports.get(b)];
    this.notice(() => {
      first?.handlers[event](b);
      second?.handlers[event](a);
    });
  }
}
