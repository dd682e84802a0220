/**
 * A gather that a gateway starts and a leader finishes (CLOCK-7). A commit without a snapshot needs a gather at its
 * leader (TXN-1). Starting it there would add a round trip. So the gateway asks the acceptors to send their clocks to
 * the leader, while its request travels there too. That adds only half a round trip.
 *
 *   gateway ──── request with a ticket ────────────> leader
 *   gateway ──── relay ──> acceptors ── relayed ───> leader
 *
 * The ticket names the relay. If the clocks are overdue, the leader gathers by itself. A busy gateway asks for no
 * relays, because a leader's own rounds are shared by all its commits and cost the acceptors less.
 */
import { ChurnMap } from '../../base/collections/churn-map.ts';
import type { Env } from '../../base/env/env.ts';
import type { NodeId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { reached } from '../../base/sim-hooks/probe.ts';
import type { Relay } from '../protocol/bodies/clock-rounds.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Transport } from '../transport/transport.ts';
import { isQuorum } from './acceptors.ts';
import type { QuorumClock } from './quorum-clock.ts';
import { threshold } from '../../base/thresholds.ts';

/** A gateway counts as busy if it wanted its previous relay less than this long ago. */
const BUSY_MS = 5;
/** How many relays a leader remembers. Their clocks may arrive before the request. */
const RELAYS_MAX = threshold('relayed-gathers.RELAYS_MAX', 1024, 2);
const FIRST_TICKET_MAX = 2 ** 52;

export interface RelayPorts {
  readonly self: NodeId;
  readonly env: Pick<Env, 'clock' | 'random' | 'scheduler'>;
  readonly clock: QuorumClock;
  readonly transport: Pick<Transport, 'register' | 'cast'>;
  /** Returns whether this node accepts clock messages from the peer. */
  readonly accepts: (peer: NodeId) => boolean;
  /** Returns whether this node may ask for relays. */
  readonly isEnabled: boolean;
}

interface Arrivals {
  /** The generation of the acceptors that the gateway asked. */
  generation: number | undefined;
  readonly acceptors: NodeId[];
  /** The checks of the requests that wait for this relay. */
  readonly waiters: Set<() => void>;
}

export class RelayedGathers {
  readonly #ports: RelayPorts;
  /** Tickets start at a random value, so that no two processes use the same one. */
  #lastTicket: number;
  /** The tickets of this event-loop iteration, by leader. */
  readonly #unsent = new Map<NodeId, number>();
  #wantedMs = Number.NEGATIVE_INFINITY;
  /** By ticket, oldest first. */
  readonly #arrivals = new ChurnMap<number, Arrivals>();

  constructor(ports: RelayPorts) {
    const { env, transport, accepts } = ports;
    this.#ports = ports;
    this.#lastTicket = Math.floor(env.random.next() * FIRST_TICKET_MAX);
    transport.register(MESSAGES.clockRelay, (relay, { from }) => {
      ports.clock.delegation?.noteRequest(from, 1);
      if (accepts(from)) this.#forward(relay);
    });
    transport.register(MESSAGES.clockRelayed, (relay, { from }) => {
      if (accepts(from)) this.#onRelayed(from, relay);
    });
  }

  /* ---------- the gateway ---------- */

  /** Returns the ticket for a request that is about to go to `leader`, or undefined if there will be no relay. */
  ask(leader: NodeId): number | undefined {
    const { self, env, clock, isEnabled } = this.#ports;
    if (leader === self || clock.isMajorityWith(leader) || !isEnabled || clock.isCrowded)
      return undefined;
    if (clock.majorityWith(leader).length === 0 || clock.reading() === undefined) return undefined;
    if (this.#unsent.size === 0) {
      const previousMs = this.#wantedMs;
      this.#wantedMs = env.clock.monotonicMs();
      if (this.#wantedMs - previousMs < BUSY_MS) return undefined;
      // CLOCK-7: the relay must leave after every transaction that shares it has begun.
      env.scheduler.defer(() => this.#flush());
    }
    const ticket = this.#unsent.get(leader) ?? ++this.#lastTicket;
    this.#unsent.set(leader, ticket);
    return ticket;
  }

  #flush(): void {
    const { clock, transport } = this.#ports;
    const { generation } = clock.acceptors;
    for (const [leader, ticket] of this.#unsent) {
      for (const acceptor of clock.majorityWith(leader))
        transport.cast(acceptor, MESSAGES.clockRelay, { ticket, leader, generation });
    }
    this.#unsent.clear();
  }

  /* ---------- an acceptor ---------- */

  /** The frame's stamp carries the clock. */
  #forward(relay: Relay): void {
    const { clock, transport } = this.#ports;
    if (clock.reading() !== undefined) transport.cast(relay.leader, MESSAGES.clockRelayed, relay);
  }

  /* ---------- the leader ---------- */

  #onRelayed(from: NodeId, { ticket, generation }: Relay): void {
    const arrivals = this.#arrivalsOf(ticket);
    arrivals.generation = generation;
    arrivals.acceptors.push(from);
    for (const check of arrivals.waiters) check();
  }

  #arrivalsOf(ticket: number): Arrivals {
    let arrivals = this.#arrivals.get(ticket);
    if (arrivals === undefined) {
      const [oldest = 0] = this.#arrivals.size < RELAYS_MAX.value ? [] : this.#arrivals.keys();
      this.#arrivals.delete(oldest);
      arrivals = { generation: undefined, acceptors: [], waiters: new Set() };
      this.#arrivals.set(ticket, arrivals);
    }
    return arrivals;
  }

  /**
   * Waits until the HLC is at or above everything that was published before `gateway` asked for the relay. If the relay
   * is overdue, this node also gathers by itself, and the first to finish counts. Throws like `tryGather`.
   */
  whenGathered(gateway: NodeId, ticket: number): MaybePromise<unknown> {
    const { clock, env } = this.#ports;
    const arrivals = this.#arrivalsOf(ticket);
    if (this.#isComplete(gateway, arrivals)) return undefined;
    return new Promise((resolve, reject) => {
      const check = (): void => {
        if (!this.#isComplete(gateway, arrivals)) return;
        timer.cancel();
        arrivals.waiters.delete(check);
        resolve(undefined);
      };
      const timer = env.scheduler.after(clock.slowMs, () => {
        reached('clock: a relayed gather was overdue');
        Promise.resolve(clock.tryGather()).then(resolve, reject);
      });
      arrivals.waiters.add(check);
    });
  }

  /** The request itself has brought the gateway's clock. */
  #isComplete(gateway: NodeId, { generation, acceptors }: Arrivals): boolean {
    const { self, clock } = this.#ports;
    if (isBroken('CLOCK-7')) return true;
    if (!clock.isCurrent || generation !== clock.acceptors.generation) return false;
    const hasAnswered = (node: NodeId): boolean =>
      node === self ? clock.reading() !== undefined : node === gateway || acceptors.includes(node);
    if (!isQuorum(clock.acceptors, hasAnswered)) return false;
    reached('clock: a gather was relayed');
    return true;
  }
}
