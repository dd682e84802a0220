/**
 * The simulator's network and its faults. A partitioned link drops frames silently. When a connection closes, both
 * nodes are notified.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { NetworkHandlers } from '../../../base/env/env.ts';
import { ByteReader } from '../../../base/bytes.ts';
import { ENVELOPE_MARK, decodeEnvelope } from '../../../cluster/transport/envelope.ts';
import { MemoryNetwork, linkOf } from './memory-network.ts';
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
export class SimSwitch extends MemoryNetwork {
  readonly #world: SimWorld;
  readonly #cut = new Set<string>();
  /** The pairs of nodes between which no other node may relay frames, in both directions. */
  readonly #unrelayed = new Set<string>();
  /** Extra delay in milliseconds for each clogged link. */
  readonly #clogged = new Map<string, number>();
  /** The deliveries that wait on each held link. */
  readonly #held = new Map<string, (() => void)[]>();
  /** The latest attempt to connect in each direction. An older attempt has no effect. */
  readonly #attempts = new Map<string, object>();
  faults: Readonly<LinkFaults> = CALM_LINKS;
  /**
   * Returns the time needed to open a connection, and is called once for each. If undefined, connections open
   * instantly.
   */
  connectMs: (() => number) | undefined;

  constructor(world: SimWorld) {
    super();
    this.#world = world;
  }

  /** Drops all frames on the link `from` → `to` until `heal` is called. Other nodes may relay them. */
  breakLink(from: NodeId, to: NodeId): void {
    this.#cut.add(linkOf(from, to));
  }

  /** Breaks the link, and also prevents a relay between the two nodes. */
  cut(from: NodeId, to: NodeId): void {
    this.breakLink(from, to);
    this.#unrelayed.add(linkOf(from, to)).add(linkOf(to, from));
  }

  isCut(from: NodeId, to: NodeId): boolean {
    return this.#cut.has(linkOf(from, to));
  }

  isolate(node: NodeId): void {
    for (const other of this.ports.keys()) {
      this.cut(node, other);
      this.cut(other, node);
    }
  }

  clog(from: NodeId, to: NodeId, delayMs: number): void {
    this.#clogged.set(linkOf(from, to), delayMs);
  }

  /** Holds back all frames in the direction `from` → `to`. `heal` delivers them in order. */
  hold(from: NodeId, to: NodeId): void {
    const link = linkOf(from, to);
    this.#held.getOrInsert(link, []);
  }

  /** Whether no link is partitioned, clogged or held. */
  get isCalm(): boolean {
    return this.#cut.size === 0 && this.#clogged.size === 0 && this.#held.size === 0;
  }

  heal(): void {
    this.#cut.clear();
    this.#unrelayed.clear();
    this.#clogged.clear();
    for (const deliver of [...this.#held.values()].flat()) this.#world.after(0, deliver);
    this.#held.clear();
  }

  /** Closes the connection `from` → `to` and starts to reopen it. */
  reset(from: NodeId, to: NodeId): void {
    this.close(from, to);
    this.#connect(from, to);
  }

  protected override introduce(self: NodeId, peer: NodeId): void {
    if (this.connectMs === undefined) super.introduce(self, peer);
    else {
      this.#connect(self, peer);
      this.#connect(peer, self);
    }
  }

  #connect(from: NodeId, to: NodeId): void {
    const link = linkOf(from, to);
    const attempt = {};
    this.closed.add(link);
    this.#attempts.set(link, attempt);
    this.#world.after(this.connectMs?.() ?? 0, () => {
      if (this.#attempts.get(link) === attempt) this.open(from, to);
    });
  }

  #isUnrelayed(frame: Uint8Array): boolean {
    if (this.#unrelayed.size === 0) return false;
    const reader = new ByteReader(frame);
    if (reader.remaining < 8 || reader.f64() !== ENVELOPE_MARK) return false;
    const {
      path: [origin],
      to,
    } = decodeEnvelope(reader);
    return origin !== undefined && this.#unrelayed.has(linkOf(origin, to));
  }

  protected notice(notify: () => void): void {
    this.#world.after(NOTICE_MS, notify);
  }

  protected carry(
    from: NodeId,
    to: NodeId,
    frame: Uint8Array,
    receiver: () => NetworkHandlers | undefined,
  ): void {
    if (this.#isUnrelayed(frame)) return;
    const { random } = this.#world;
    const { lossRate, duplicateRate, delayMinMs, delayMaxMs } = this.faults;
    const copies = random.next() < lossRate ? 0 : random.next() < duplicateRate ? 2 : 1;
    for (let i = 0; i < copies; i++) {
      const clog = this.#clogged.get(linkOf(from, to)) ?? 0;
      const delay = clog + delayMinMs + random.next() * (delayMaxMs - delayMinMs);
      const deliver = (): void => {
        const handlers = receiver();
        if (handlers === undefined || this.isCut(from, to)) return;
        this.#world.note(frame.length);
        handlers.onFrame(from, Buffer.from(frame));
      };
      const held = this.#held.size === 0 ? undefined : this.#held.get(linkOf(from, to));
      if (held === undefined) this.#world.after(delay, deliver);
      else held.push(deliver);
    }
  }
}
