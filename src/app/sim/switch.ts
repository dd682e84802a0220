/**
 * The simulated network. As with the real TCP transport, each direction between two nodes is a separate connection, and
 * a peer is up while both connections are open. A partitioned link drops frames silently. When a connection closes,
 * both nodes are notified.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Network, NetworkHandlers } from '../../base/env/env.ts';
import type { SimWorld } from './world.ts';

/** Delay before a node is notified that a peer is up or down. */
const NOTICE_MS = 1;

export interface LinkFaults {
  /** Probability that a frame is lost, from 0 to 1. */
  lossRate: number;
  duplicateRate: number;
  delayMinMs: number;
  delayMaxMs: number;
}

export const CALM_LINKS: Readonly<LinkFaults> = {
  lossRate: 0,
  duplicateRate: 0,
  delayMinMs: 0.1,
  delayMaxMs: 1,
};

/** Routes frames between simulated nodes. Each frame gets a random delay, so frames on one link can be reordered. */
export class SimSwitch {
  readonly #world: SimWorld;
  readonly #ports = new Map<NodeId, { handlers: NetworkHandlers; incarnation: number }>();
  readonly #cut = new Set<string>();
  /** Extra delay in milliseconds for each clogged link. */
  readonly #clogged = new Map<string, number>();
  /**
   * Directions that are still connecting. The value identifies the latest attempt, so that an older attempt has no
   * effect.
   */
  readonly #connecting = new Map<string, object>();
  #incarnation = 0;
  faults: Readonly<LinkFaults> = CALM_LINKS;
  /**
   * Returns the time needed to open a connection, and is called once for each. If undefined, connections open
   * instantly.
   */
  connectMs: (() => number) | undefined;

  constructor(world: SimWorld) {
    this.#world = world;
  }

  /** Drops all frames in the direction `from` → `to` until `heal` is called. */
  cut(from: NodeId, to: NodeId): void {
    this.#cut.add(`${from}>${to}`);
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#cut.has(`${from}>${to}`);
  }

  isolate(node: NodeId): void {
    for (const other of this.#ports.keys()) {
      this.cut(node, other);
      this.cut(other, node);
    }
  }

  clog(from: NodeId, to: NodeId, delayMs: number): void {
    this.#clogged.set(`${from}>${to}`, delayMs);
  }

  /** Whether no link is partitioned or clogged. */
  get isCalm(): boolean {
    return this.#cut.size === 0 && this.#clogged.size === 0;
  }

  heal(): void {
    this.#cut.clear();
    this.#clogged.clear();
  }

  network(self: NodeId): Network {
    const incarnation = ++this.#incarnation;
    return {
      start: (handlers) => {
        this.#ports.set(self, { handlers, incarnation });
        for (const peer of this.#ports.keys()) {
          if (peer === self) continue;
          if (this.connectMs === undefined) this.#notifyBoth('onPeerUp', self, peer);
          else {
            this.#connect(self, peer);
            this.#connect(peer, self);
          }
        }
        return Promise.resolve();
      },
      send: (to, frame) => this.#send(self, incarnation, to, frame),
      stop: () => {
        this.disconnect(self);
        return Promise.resolve();
      },
    };
  }

  /** Removes a node whose process has ended, and notifies its peers. */
  disconnect(self: NodeId): void {
    this.#ports.delete(self);
    for (const { handlers } of this.#ports.values()) {
      this.#world.after(NOTICE_MS, () => handlers.onPeerDown(self));
    }
  }

  /** Closes the connection `from` → `to` and starts to reopen it. The opposite direction keeps delivering frames. */
  reset(from: NodeId, to: NodeId): void {
    if (this.#areConnected(from, to)) this.#notifyBoth('onPeerDown', from, to);
    this.#connect(from, to);
  }

  #connect(from: NodeId, to: NodeId): void {
    const link = `${from}>${to}`;
    const attempt = {};
    this.#connecting.set(link, attempt);
    this.#world.after(this.connectMs?.() ?? 0, () => {
      if (this.#connecting.get(link) !== attempt) return;
      this.#connecting.delete(link);
      if (this.#areConnected(from, to)) this.#notifyBoth('onPeerUp', from, to);
    });
  }

  #areConnected(a: NodeId, b: NodeId): boolean {
    return !this.#isConnecting(a, b) && !this.#isConnecting(b, a);
  }

  #isConnecting(from: NodeId, to: NodeId): boolean {
    return this.#connecting.size > 0 && this.#connecting.has(`${from}>${to}`);
  }

  /** Notifies both nodes that the other is up or down. Does nothing unless both are running. */
  #notifyBoth(invalidations: 'onPeerUp' | 'onPeerDown', a: NodeId, b: NodeId): void {
    const [first, second] = [this.#ports.get(a), this.#ports.get(b)];
    if (first === undefined || second === undefined) return;
    this.#world.after(NOTICE_MS, () => {
      first.handlers[invalidations](b);
      second.handlers[invalidations](a);
    });
  }

  #send(from: NodeId, incarnation: number, to: NodeId, frame: Uint8Array): void {
    const { random } = this.#world;
    const { lossRate, duplicateRate, delayMinMs, delayMaxMs } = this.faults;
    if (this.#ports.get(from)?.incarnation !== incarnation || this.#isConnecting(from, to)) return;
    const copies = random.next() < lossRate ? 0 : random.next() < duplicateRate ? 2 : 1;
    const target = this.#ports.get(to)?.incarnation;
    for (let i = 0; i < copies; i++) {
      const clog = this.#clogged.get(`${from}>${to}`) ?? 0;
      const delay = clog + delayMinMs + random.next() * (delayMaxMs - delayMinMs);
      this.#world.after(delay, () => {
        const port = this.#ports.get(to);
        if (port === undefined || port.incarnation !== target) return;
        if (this.isCut(from, to) || this.#isConnecting(from, to)) return;
        this.#world.note(frame.length);
        port.handlers.onFrame(from, Buffer.from(frame));
      });
    }
  }
}
